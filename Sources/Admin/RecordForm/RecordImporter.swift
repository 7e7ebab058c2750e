internal import RecordFormat
public import SchemaFormat
internal import Schemas
internal import TextFormats

/// Makes incoming records fit the registry of their topic: encodes JSON, and gives exported keys and values
/// the ID that their schema has here.
public final class RecordImporter {
    private typealias Entry = SchemaCatalog.Entry

    private let topic: String
    private let keepsIDs: Bool
    private let catalog: SchemaCatalog
    private var matches: [WantedSchema: Entry] = [:]
    /// Set by the first exported record that has a schema ID, and does not say what it stands for.
    public private(set) var warning: String?

    /// Higher numbers are most likely the beginning of other binary data.
    private static let highestLikelyID: Int32 = 1 << 20

    /// - Parameter keepsIDs: trusts that the IDs in records mean the same here.
    public init(topic: String, keepsIDs: Bool, _ catalog: SchemaCatalog) {
        self.topic = topic
        self.keepsIDs = keepsIDs
        self.catalog = catalog
    }

    /// Makes the record's `content` final. After a question it goes on where it was.
    public func complete(_ record: inout IncomingRecord) throws(RecordFault) {
        if record.isExported, !record.isExamined, !keepsIDs, warning == nil { warning = doubt(about: record) }
        record.isExamined = true
        while let next = record.schemaParts.first {
            do throws(RecordFault) {
                if let json = next.json {
                    try encode(json, next.part, next.wanted, &record.content)
                } else if !keepsIDs {
                    try replaceID(next.part, next.wanted, &record.content)
                }
            } catch var fault {
                fault.part = next.part
                throw fault
            }
            record.schemaParts.removeFirst()
        }
    }

    /// Throws what would keep any JSON from being encoded with a schema.
    public func check(_ wanted: WantedSchema, for part: RecordPart) throws(RecordFault) {
        _ = try writer(entry(wanted, part), message: wanted.message)
    }

    private func doubt(about record: IncomingRecord) -> String? {
        for part in RecordPart.allCases {
            let wanted = record.schemaParts.first { $0.part == part }?.wanted
            if let wanted, wanted.guid != nil || wanted.isChosen { continue }
            let id = wanted == nil ? FramedPayload(part, of: record.content)?.id : wanted?.original
            guard case .number(let number) = id, number <= Self.highestLikelyID else { continue }
            return
                "the \(part.rawValue) seems to have the schema ID \(number), and the export does not say which "
                + "schema that is; such IDs are kept, and another registry may read them as other schemas"
        }
        return nil
    }

    // MARK: Bytes

    private func replaceID(_ part: RecordPart, _ wanted: WantedSchema, _ record: inout Record)
        throws(RecordFault)
    {
        guard let old = FramedPayload(part, of: record)?.id else {
            let names = part.fields
            throw RecordFault(
                "the \(names.text) has no schema ID; leave out \(names.schema), or put JSON in \(names.json)")
        }
        var wanted = wanted
        wanted.original = old
        let new = Self.id(of: try entry(wanted, part), like: old)
        if new == old { return }
        if let index = record.schemaHeaderIndex(of: part) {
            record.headers[index].value?.replaceSubrange(..<old.byteCount, with: new.bytes)
        } else {
            record[part]?.replaceSubrange(..<old.byteCount, with: new.bytes)
        }
    }

    private func encode(
        _ json: OrderedJSON, _ part: RecordPart, _ wanted: WantedSchema, _ record: inout Record
    ) throws(RecordFault) {
        let entry = try entry(wanted, part)
        var message = wanted.message
        // Decoded lines of earlier releases name their message only in a header, if at all.
        let lacksMessage =
            entry.type == .protobuf && message == nil && wanted.original != nil && !wanted.isChosen
        if lacksMessage, let index = record.schemaHeaderIndex(of: part),
            let indexes = FramedPayload([], header: record.headers[index].value)?.payload
        {
            message = try catalog.schema(of: entry).recordName(of: indexes.span.bytes)
        }
        let (schema, selector) = try writer(entry, message: message)
        let payload: [UInt8]
        do throws(EncodingFault) {
            payload = try schema.locatingEncode(json, message: message)
        } catch {
            let hint =
                lacksMessage ? "; for another message, add \"\(part.fields.schema)\":{\"message\":NAME}" : ""
            throw RecordFault(
                "the \(part.rawValue) does not fit \(entry.name): \(error)\(hint)",
                .mismatch(pointer: error.pointer)
            )
        }
        if let index = record.schemaHeaderIndex(of: part), let header = record.headers[index].value {
            let id = Self.id(of: entry, like: SchemaID(prefixOf: header.span.bytes))
            record.headers[index].value = id.bytes + selector
            record[part] = Array(payload.dropFirst(selector.count))
        } else {
            record[part] = Self.id(of: entry, like: wanted.original).bytes + payload
        }
    }

    private func writer(_ entry: Entry, message: String?) throws(RecordFault) -> (any ParsedSchema, [UInt8]) {
        if message != nil, entry.type != .protobuf {
            throw RecordFault("\(entry.name) is \(entry.type.rawValue), and only Protobuf has messages")
        }
        let schema = try catalog.schema(of: entry)
        do throws(SchemaError) {
            try entry.writability.get()
            return (schema, try schema.selector(ofMessage: message))
        } catch {
            throw RecordFault(error.description)
        }
    }

    private static func id(of entry: Entry, like old: SchemaID?) -> SchemaID {
        if case .guid = old { .guid(entry.guid) } else { .number(entry.id) }
    }

    // MARK: Finding the schema

    private func entry(_ wanted: WantedSchema, _ part: RecordPart) throws(RecordFault) -> Entry {
        if let text = wanted.guid, !keepsIDs || wanted.original == nil {
            if let known = matches[wanted] { return known }
            let found = try match(wanted, guid: WantedSchema.guid(text), part)
            matches[wanted] = found
            return found
        }
        if let id = wanted.id { return try catalog.entry(.schema(.number(id))) }
        if let id = wanted.original, !wanted.isChosen { return try catalog.entry(.schema(id)) }
        return try catalog.entry(.version(wanted.version, subject: wanted.subject ?? part.subject(of: topic)))
    }

    /// Finds the schema of an export: under its old ID, by its GUID, or among the versions of the topic.
    private func match(_ wanted: WantedSchema, guid: SchemaGUID, _ part: RecordPart) throws(RecordFault)
        -> Entry
    {
        var (reason, kind) = ("is not registered here", RecordFault.Kind.unknownSchema)
        func candidate(_ question: RegistryQuestion) throws(RecordFault) -> Entry? {
            do throws(RecordFault) {
                let entry = try catalog.entry(question)
                if entry.fingerprint == wanted.fingerprint { return entry }
                if entry.guid != guid { return nil }
                if wanted.fingerprint == nil || !entry.hasReferences { return entry }
                reason = "refers to other schemas here than where it was exported"
            } catch {
                if error.question != nil || error.kind == .unavailable { throw error }
                if error.kind == .denied, question == .schema(.guid(guid)) {
                    (reason, kind) = ("may not be read (\(error))", .denied)
                }
            }
            return nil
        }
        do throws(RecordFault) {
            for id in [wanted.original ?? .guid(guid), .guid(guid)] {
                if let entry = try candidate(.schema(id)) { return entry }
            }
            let subject = part.subject(of: topic)
            for version in try catalog.versions(of: subject).reversed() {
                if let entry = try candidate(.version(version, subject: subject)) { return entry }
            }
        } catch {
            if error.question != nil { throw error }
            if error.kind == .unavailable {
                (reason, kind) = ("cannot be looked up (\(error))", .unavailable)
            }
        }
        var fault = RecordFault("the schema \(guid) of the \(part.rawValue) \(reason)", kind)
        fault.missingGUID = guid
        throw fault
    }
}
