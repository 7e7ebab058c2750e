import Base
internal import ClusterTools
internal import CommandSupport
import DMQClient
internal import RecordForm
internal import SchemaFormat
import SystemIO
internal import TextFormats

/// Turns the lines of `dmq produce --from-json` or `--schema` into records, and words faults for a shell.
final class LineImport {
    private let options: ProduceOptions
    private let admin: Admin
    private let catalog = SchemaCatalog()
    private let importer: RecordImporter

    init(_ options: ProduceOptions, _ client: Client) {
        self.options = options
        admin = Admin(client)
        importer = RecordImporter(topic: options.topic, keepsIDs: options.keepsSchemaIDs, catalog)
    }

    /// A JSON string has no bare carriage return, so that one ends a line too.
    static func lines(ofJSON bytes: [UInt8]) -> [[UInt8]] {
        // A loop without an exit can compare many bytes at once.
        var distance = UInt8.max
        for byte in bytes { distance = min(distance, byte ^ 0x0D) }
        guard distance == 0 else { return [bytes] }
        return bytes.split(separator: 0x0D, omittingEmptySubsequences: false).map { Array($0) }
    }

    /// None for an empty line, and several for a response of REST.
    static func records(in line: [UInt8]) throws -> [IncomingRecord] {
        if RecordReader.isBlank(line[...]) { return [] }
        do throws(RecordFault) {
            // Files that were joined have a byte order mark before each of them.
            var reader = try RecordReader(TextEncoding.utf8(line))
            return try (0..<reader.count).map { index throws(RecordFault) in
                try reader.record(at: index, needsValue: true, now: SystemClock().wallClockMilliseconds())
            }
        } catch {
            guard case .syntax(let place) = error.kind, error.part == nil else { throw error }
            throw CommandFailure(
                "it is not valid JSON at column \(place.column); write one object on each line")
        }
    }

    /// An unknown subject or message is not the fault of the first line.
    func checkChoices() async throws {
        for case let choice? in [options.keySchema, options.valueSchema] {
            try await catalog.answering(admin) { () throws(RecordFault) in
                try importer.check(choice.wanted, for: choice.part)
            }
        }
    }

    /// A record for the schemas of the options.
    func record(key: [UInt8]?, value: [UInt8]?) throws -> IncomingRecord {
        var record = IncomingRecord(key: key, value: value)
        for case (let choice?, let text?) in [(options.keySchema, key), (options.valueSchema, value)] {
            do throws(RecordFault) {
                try record.encode(choice.part, with: choice.wanted)
            } catch {
                throw Self.explanation(of: error, choice.part, text)
            }
        }
        return record
    }

    /// Explains text that is no JSON in terms of the input, of which the parser has seen only a piece.
    private static func explanation(of fault: RecordFault, _ part: RecordPart, _ text: [UInt8]) -> any Error {
        if String(validating: text, as: UTF8.self) == nil {
            return CommandFailure("it is not UTF-8; save the file in that encoding")
        }
        guard case .syntax(let error) = fault.kind, error.exceededDepth == nil, !text.contains(0x0A) else {
            return fault
        }
        let isCut = part == .value && error.column > text.count
        return CommandFailure(
            "the \(part.rawValue) \(quotedText(text[...])) is not JSON at column \(error.column)"
                + (isCut ? "; write it on one line, or use --whole-file" : ""))
    }

    /// Encodes the key and the value, or gives them this cluster's schema IDs.
    func complete(_ record: inout IncomingRecord, at place: InputPlace) async throws {
        do throws(RecordFault) {
            try await catalog.answering(admin) { () throws(RecordFault) in try importer.complete(&record) }
        } catch {
            guard let guid = error.missingGUID, let part = error.part else { throw error }
            let copying =
                "get it from the source with dmq schema show --id \(guid) --only-schema, and give it to dmq "
                + "schema register \(options.topic)-\(part.rawValue), with the same references; or "
            throw CommandFailure(
                "\(error); \(error.kind == .unknownSchema ? copying : "")use --keep-schema-ids to leave the "
                    + "IDs as they are")
        }
        for warning in exchange(&importer.warnings, with: []) {
            Terminal.complain("warning: \(place): \(warning); --keep-schema-ids omits this warning")
        }
    }

    /// Looks up the schemas of a record ahead of its turn.
    func check(_ record: IncomingRecord, at place: InputPlace) async throws {
        var record = importer.announce(record)
        try await complete(&record, at: place)
    }
}
