import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
internal import SchemaFormat
internal import Schemas
import SystemIO
internal import TextFormats

/// A schema from `--file` or the standard input, with its type and references.
struct SchemaFile {
    static let options = [
        CommandOption(
            "type", .choice(["avro", "protobuf", "json"]),
            summary: "the format [by the file's extension or content]"),
        CommandOption(
            "reference", .text, placeholder: "NAME=SUBJECT[:VERSION]", repeats: true,
            summary: "the schema that a type name, an import or a $ref stands for"),
        CommandOption(
            "normalize", .flag, summary: "use the normal form, with full names and sorted attributes"),
    ]

    /// UTF-16 takes twice the bytes of the text that is sent.
    private static let maximumByteCount = 2 * SchemaLimits.textByteCount + 2

    let name: String
    let source: SchemaSource

    init(_ command: ParsedCommand, _ registry: RegistryCaller) async throws {
        let path = command.textIfGiven("file") ?? "-"
        let name = path == "-" ? "the standard input" : path
        let text = try Self.text(of: Self.read(path, name), name)
        let given = command.textIfGiven("type").flatMap { SchemaType(rawValue: $0.uppercased()) }
        var type = try given ?? Self.type(of: text, name)
        if type == nil {
            let path = ["subjects", command.arguments[0], "versions", "latest"]
            let latest = try await registry.call("GET", path, tolerating: [.subjectNotFound])
            if let latest { type = try SchemaSource(latest).type }
        }
        guard let type else {
            throw CommandFailure("\(name) could be Avro or JSON Schema; add --type avro or --type json")
        }
        var references: [SchemaReference] = []
        for text in command.texts("reference") { references.append(try await Self.reference(text, registry)) }
        self.name = name
        source = SchemaSource(type: type, text: text, references: references)
    }

    private static func read(_ path: String, _ name: String) throws -> [UInt8] {
        let input = path == "-" ? SequentialInput.standard : try SequentialInput(path: path)
        if input.isTerminal { Terminal.complain("type the schema and Ctrl-D, or name a --file") }
        do throws(IOError) {
            return try input.readToEnd(maximumByteCount: maximumByteCount)
        } catch {
            guard error.errno == .fileTooLarge else { throw error }
            let limit = ByteCountText.format(Int64(SchemaLimits.textByteCount))
            throw CommandFailure("\(name) has more than \(limit), the limit of a schema")
        }
    }

    private static func text(of bytes: [UInt8], _ name: String) throws -> String {
        let unified: [UInt8] = TextEncoding.utf8(bytes).replacing([0x0D, 0x0A], with: [0x0A])
        var lines: [String] = []
        for line in unified.split(
            omittingEmptySubsequences: false, whereSeparator: { $0 == 0x0A || $0 == 0x0D })
        {
            guard !line.contains(0), let text = String(validating: line, as: UTF8.self) else {
                throw CommandFailure(
                    "line \(lines.count + 1) of \(name) is not text in UTF-8 or UTF-16; save it as UTF-8"
                )
            }
            lines.append(text)
        }
        let text = lines.joined(separator: "\n")
        if text.allSatisfy(\.isWhitespace) {
            throw CommandFailure("\(name) is empty; --file names the schema")
        }
        return text
    }

    /// Nil for JSON that fits both formats or neither. The extension `.json` is in use for both.
    private static func type(of text: String, _ name: String) throws -> SchemaType? {
        if name.lowercased().hasSuffix(".avsc") { return .avro }
        if name.lowercased().hasSuffix(".proto") { return .protobuf }
        if name.lowercased().hasSuffix(".avdl") {
            throw CommandFailure("\(name) is Avro IDL; convert it to JSON with avro-tools idl2schemata")
        }
        let json: OrderedJSON
        do throws(JSONError) {
            json = try OrderedJSON.parse(
                Array(text.utf8), maximumDepth: SchemaLayout.maximumDepth, allowsComments: true)
        } catch {
            let first: Character = text.first { !$0.isWhitespace } ?? " "
            guard "{[\"".contains(first) || name.lowercased().hasSuffix(".json") else { return .protobuf }
            throw CommandFailure("\(name) is not JSON: \(error)")
        }
        // As a JSON Schema this would be valid, and accept every value.
        if json["schema"]?.text != nil, json["type"] == nil {
            throw CommandFailure(
                "\(name) is a request or response of a registry; take its schema with jq -r .schema")
        }
        return type(of: json)
    }

    private static func type(of json: OrderedJSON) -> SchemaType? {
        if json.fields == nil { return json.boolean == nil ? .avro : .json }
        let word = json["type"]?.text ?? ""
        let avroTypes = [
            "record", "error", "enum", "fixed", "map", "int", "long", "float", "double", "bytes",
        ]
        if avroTypes.contains(word) { return .avro }
        let keywords = [
            "$schema", "$id", "$ref", "$defs", "definitions", "properties", "oneOf", "anyOf", "allOf", "enum",
        ]
        if ["object", "integer", "number"].contains(word) || keywords.contains(where: { json[$0] != nil }) {
            return .json
        }
        return json["items"].flatMap { $0.array == nil ? type(of: $0) : nil }
    }

    private static func reference(_ text: String, _ registry: RegistryCaller) async throws -> SchemaReference
    {
        let parts = text.split(separator: "=", maxSplits: 1).map(String.init)
        guard parts.count == 2 else {
            throw CommandLineError.badValue(
                option: "--reference", value: text, reason: "write NAME=SUBJECT or NAME=SUBJECT:VERSION")
        }
        let (name, subject) = (parts[0], parts[1])
        var target: (subject: String, version: VersionChoice) = (subject, .latest)
        if let colon = subject.lastIndex(of: ":"),
            let version = VersionChoice(String(subject[colon...].dropFirst()))
        {
            target = (String(subject[..<colon]), version)
        }
        do {
            let found = try await registry.version(target.version, of: target.subject)
            return SchemaReference(name: name, subject: found.subject, version: found.number)
        } catch let refusal as RegistryCaller.Refusal {
            throw CommandFailure("the reference \(quotedText(text)): \(refusal)")
        }
    }
}
