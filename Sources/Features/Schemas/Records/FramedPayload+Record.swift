public import RecordFormat
public import SchemaFormat

extension FramedPayload {
    /// The key or value of a record that may hold any data; nil if it is null, or names no schema.
    public init?(_ part: RecordPart, of record: Record) {
        guard let bytes = part == .key ? record.key : record.value else { return nil }
        self.init(bytes, header: record.headers.last { $0.key.elementsEqual(part.headerName.utf8) }?.value)
        // Small binary numbers begin with zeros, and no schema has such an ID.
        if case .number(...0) = id { return nil }
    }
}
