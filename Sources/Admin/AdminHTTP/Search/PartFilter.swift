internal import RecordFormat
internal import SchemaFormat

/// Selects records by text in their keys, or in their values. Decoding costs many times as much as a
/// comparison, so it rejects by their bytes all records that it can.
final class PartFilter {
    private let part: RecordPart
    private let text: SearchText
    private let decoder: CallDecoder?
    private let schemaHeader: ByteSearch
    /// For the few schemas that the decoder has looked up, what a payload must contain so that its JSON can
    /// contain the text; nil if the schema is not available.
    private var requirements: [(id: SchemaID, words: [SearchText]?)] = []

    init(_ part: RecordPart, contains text: String, decoder: CallDecoder?) {
        self.part = part
        self.text = SearchText(text.utf8)
        self.decoder = decoder
        schemaHeader = ByteSearch(part.headerName.utf8)
    }

    func mayMatch(_ record: borrowing RecordView) -> Bool {
        guard let bytes = part == .key ? record.key : record.value else { return false }
        if text.isIn(bytes) || text.isIn(binary: bytes) { return true }
        guard decoder != nil, let id = schemaID(of: bytes, in: record), let words = requiredWords(id) else {
            return false
        }
        for word in words where !word.isIn(bytes) { return false }
        return true
    }

    func matches(_ record: Record) -> Bool {
        guard let bytes = part == .key ? record.key : record.value else { return false }
        // A Long can fit the schema that it seems to name, so it counts even if there is JSON.
        if text.isIn(bytes.span.bytes) || text.isIn(binary: bytes.span.bytes) { return true }
        guard let decoder, let json = FramedPayload(part, of: record).flatMap(decoder.text) else {
            return false
        }
        return text.isIn(json.span.bytes)
    }

    /// The ID that `FramedPayload` finds in a copy of the record.
    private func schemaID(of bytes: RawSpan, in record: borrowing RecordView) -> SchemaID? {
        let prefix = SchemaID(prefixOf: bytes)
        var id = prefix
        var headers = record.headers
        while let header = headers.next() {
            guard schemaHeader.equals(header.key) else { continue }
            if let value = header.value { id = SchemaID(prefixOf: value) } else { id = prefix }
        }
        if case .number(...0) = id { return nil }
        return id
    }

    private func requiredWords(_ id: SchemaID) -> [SearchText]? {
        if let index = requirements.firstIndex(where: { $0.id == id }) { return requirements[index].words }
        guard let known = decoder?.knownSchema(id) else { return [] }
        let words: [SearchText]? = (try? known.get()).map { schema in
            (schema as? any SearchableSchema)?.vocabulary.map(text.words) ?? []
        }
        requirements.append((id, words))
        return words
    }
}
