public import RecordFormat
public import SchemaFormat
internal import Schemas

/// What the registry knows of a key or value that names a schema.
public struct DecodedPart {
    public let part: RecordPart
    public let id: SchemaID
    /// The JSON in UTF-8; nil if it was not asked for.
    public var content: Result<[UInt8], RecordFault>?
    /// The schema, unless the bytes only seem to begin with its ID.
    var identified: SchemaCatalog.Entry?
    /// The Protobuf message, which the JSON does not tell.
    var message: String?

    public var text: [UInt8]? { try? content?.get() }

    public init(part: RecordPart, id: SchemaID, failure: RecordFault) {
        self.part = part
        self.id = id
        content = .failure(failure)
    }

    /// Nil if the part is null, or names no schema.
    /// - Parameter decodes: false only identifies the schema.
    /// - Throws: only questions.
    public init?(
        _ part: RecordPart, of record: Record, topic: String, decodes: Bool, _ catalog: SchemaCatalog
    ) throws(RecordFault) {
        guard let framed = FramedPayload(part, of: record) else { return nil }
        self.part = part
        id = framed.id
        do throws(RecordFault) {
            let entry = try catalog.entry(.schema(id))
            let isExplicit = id == .guid(entry.guid) || record.schemaHeaderIndex(of: part) != nil
            if isExplicit {
                identified = entry
            } else if try isWritten(with: entry, framed.payload, topic: topic, catalog) {
                identified = entry
            }
            guard decodes else { return }
            if entry.type == .protobuf {
                let payload = framed.payload
                message = try catalog.schema(of: entry).recordName(of: payload.span.bytes)
            }
            content = .success(try Self.text(of: framed, catalog))
        } catch {
            if error.question != nil { throw error }
            if decodes { content = .failure(error) }
        }
    }

    /// Only the JSON of a key or value.
    public static func text(of framed: FramedPayload, _ catalog: SchemaCatalog) throws(RecordFault) -> [UInt8]
    {
        let schema = try catalog.schema(of: catalog.entry(.schema(framed.id)))
        do throws(SchemaError) {
            return Array(try schema.json(of: framed.payload).utf8)
        } catch {
            throw RecordFault(error.description)
        }
    }

    /// An import replaces the ID of an identified schema, so other binary data must not pass. Java's Long
    /// 20,000,000 begins with the ID 1, and its other three bytes may well fit that schema.
    private func isWritten(
        with entry: SchemaCatalog.Entry, _ payload: [UInt8], topic: String, _ catalog: SchemaCatalog
    ) throws(RecordFault) -> Bool {
        let subjects = try catalog.subjects(of: entry)
        if subjects.contains(part.subject(of: topic)) { return true }
        let schema = try catalog.schema(of: entry)
        guard (try? schema.validate(payload.span.bytes)) != nil else { return false }
        if id.byteCount + payload.count != MemoryLayout<Int64>.size { return true }
        let name = schema.recordName(of: payload.span.bytes)
        return [SubjectStrategy.recordName, .topicRecordName].contains {
            $0.subject(of: part, topic: topic, record: name).map(subjects.contains) ?? false
        }
    }
}
