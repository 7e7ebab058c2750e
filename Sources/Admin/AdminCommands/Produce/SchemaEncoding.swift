import Base
internal import ClusterTools
internal import CommandLineKit
internal import SchemaFormat
internal import Schemas
internal import TextFormats

/// The options of `dmq produce` that choose a schema for keys or for values.
struct SchemaChoice {
    let part: RecordPart
    let subject: String
    let version: VersionChoice
    let message: String?

    static func options(for part: RecordPart) -> [CommandOption] {
        let names = optionNames(part)
        return [
            CommandOption(
                names.subject, .text, placeholder: "SUBJECT",
                summary: "\(part.rawValue)s are JSON, to be encoded with a schema of this subject"),
            VersionChoice.option(names.version, "the version of --\(names.subject) [latest]"),
            CommandOption(
                names.message, .text, placeholder: "NAME",
                summary: "the Protobuf message in --\(names.subject) [the first]"),
        ]
    }

    private static func optionNames(_ part: RecordPart) -> (subject: String, version: String, message: String)
    {
        part == .key
            ? ("key-schema", "key-schema-version", "key-message") : ("schema", "schema-version", "message")
    }

    /// Nil if the part is written as it is.
    init?(_ command: ParsedCommand, _ part: RecordPart) throws(CommandLineError) {
        let names = Self.optionNames(part)
        guard let subject = command.textIfGiven(names.subject) else {
            guard let other = [names.version, names.message].first(where: command.has) else { return nil }
            throw .missingOption("--\(names.subject)", expected: "with --\(other)")
        }
        if command.flag("from-json") {
            throw .badValue(
                option: "--\(names.subject)", value: subject,
                reason: "--from-json copies the bytes of records")
        }
        if part == .key, !command.has("key"), !command.has("key-separator") {
            throw .missingOption("--key or --key-separator", expected: "with --\(names.subject)")
        }
        self.part = part
        self.subject = subject
        version = try VersionChoice(command, names.version) ?? .latest
        message = command.textIfGiven(names.message)
    }
}

/// Turns JSON into keys or values that begin with their schema's ID.
struct SchemaEncoding {
    private let choice: SchemaChoice
    private let version: RegisteredVersion
    private let schema: any ParsedSchema
    private let prefix: [UInt8]

    init(_ choice: SchemaChoice, _ registry: RegistryCaller) async throws {
        let version = try await registry.version(choice.version, of: choice.subject, withReferences: true)
        let source = version.schema.source
        if choice.message != nil, source.type != .protobuf {
            throw CommandFailure("\(version) is \(source.type.rawValue), and only Protobuf has messages")
        }
        try version.schema.checkWritable()
        schema = try source.type.parse(source.text, references: version.schema.references)
        // An unknown message is not the fault of the first line.
        _ = try schema.selector(ofMessage: choice.message)
        self.choice = choice
        self.version = version
        prefix = SchemaID.number(version.schema.id).bytes
    }

    func encode(_ json: [UInt8]) throws -> [UInt8] {
        do throws(SchemaError) {
            return prefix + (try schema.payload(of: json, message: choice.message))
        } catch {
            try checkSyntax(json)
            throw CommandFailure("the \(choice.part.rawValue) does not fit \(version): \(error)")
        }
    }

    /// Explains text that is no JSON in terms of the input, of which the parser has seen only a piece.
    private func checkSyntax(_ json: [UInt8]) throws {
        if String(validating: json, as: UTF8.self) == nil {
            throw CommandFailure("it is not UTF-8; save the file in that encoding")
        }
        do throws(JSONError) {
            _ = try OrderedJSON.parse(json, maximumDepth: SchemaLimits.depth)
        } catch {
            if error.exceededDepth != nil || json.contains(0x0A) { return }
            let isCut = choice.part == .value && error.column > json.count
            throw CommandFailure(
                "the \(choice.part.rawValue) \(quotedText(json[...])) is not JSON at column \(error.column)"
                    + (isCut ? "; write it on one line, or use --whole-file" : ""))
        }
    }
}
