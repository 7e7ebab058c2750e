internal import RecordFormat
public import SchemaFormat

/// What a topic demands of its records.
public struct ValidationRule: Sendable, Equatable {
    let topic: String
    /// A part without a strategy is not checked.
    let key: SubjectStrategy?
    let value: SubjectStrategy?
    let checksPayloads: Bool

    public init(topic: String, key: SubjectStrategy?, value: SubjectStrategy?, checksPayloads: Bool) {
        self.topic = topic
        self.key = key
        self.value = value
        self.checksPayloads = checksPayloads
    }
}

extension RecordView {
    /// The value of the last header that names the part's schema.
    func schemaHeader(of part: RecordPart) -> [UInt8]? {
        if headerCount == 0 { return nil }
        let name = part.headerName.utf8
        var found: [UInt8]?
        var cursor = headers
        while let header = cursor.next() {
            guard header.key.byteCount == name.count, [UInt8](copying: header.key).elementsEqual(name),
                let value = header.value
            else { continue }
            found = [UInt8](copying: value)
        }
        return found
    }
}
