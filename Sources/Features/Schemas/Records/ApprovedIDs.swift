public import RecordFormat
internal import SchemaFormat

/// The IDs that are enough to accept a topic's keys and values. With them a lane checks a batch by itself.
public struct ApprovedIDs: Sendable {
    var keys: Set<SchemaID> = []
    var values: Set<SchemaID> = []
    /// The decompressed bytes that the lane will still read. Each byte that arrives adds `expansion`, so the
    /// lane's work grows only with the traffic, and workers get the batches that expand much more.
    private var credit = ValidationTurn.briefByteCount

    private static let expansion = 32

    public init() {}

    /// Adds the IDs that a later validation has approved.
    public mutating func formUnion(_ other: ApprovedIDs) {
        keys.formUnion(other.keys)
        values.formUnion(other.values)
    }

    /// False means only that a `BatchValidation` has to decide.
    public mutating func cover(_ batches: RawSpan, _ rule: ValidationRule, _ decompressor: Decompressor)
        -> Bool
    {
        if keys.isEmpty && values.isEmpty { return false }
        var left = min(credit, ValidationTurn.briefByteCount) + Self.expansion * batches.byteCount
        defer { credit = left }
        var (keyCheck, valueCheck) = (PartCheck(part: .key, ids: keys), PartCheck(part: .value, ids: values))
        let (checksKeys, checksValues) = (rule.key != nil, rule.value != nil)
        var isCovered = true
        do throws(RecordBatchError) {
            try RecordBatch.forEachBatch(in: batches) { batch, header throws(RecordBatchError) in
                if left < 0 { isCovered = false }
                guard isCovered else { return }
                var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
                while let record = try cursor.next() {
                    left -= record.byteCount
                    guard isCovered else { continue }
                    if checksKeys, let key = record.key, !keyCheck.accepts(key, of: record) {
                        isCovered = false
                    }
                    if checksValues, let value = record.value, !valueCheck.accepts(value, of: record) {
                        isCovered = false
                    }
                }
            }
        } catch {
            left -= decompressor.maximumByteCount
            return false
        }
        return isCovered
    }

    private struct PartCheck {
        let part: RecordPart
        let ids: Set<SchemaID>
        /// The records of a batch mostly have one schema, and hashing costs more than the rest of the check.
        var lastNumber: Int32?

        mutating func accepts(_ bytes: RawSpan, of record: RecordView) -> Bool {
            if let header = record.schemaHeader(of: part) {
                return SchemaID(prefixOf: header.span.bytes).map(ids.contains) ?? false
            }
            guard let id = SchemaID(prefixOf: bytes) else { return false }
            guard case .number(let number) = id else { return ids.contains(id) }
            if number != lastNumber, ids.contains(id) { lastNumber = number }
            return number == lastNumber
        }
    }
}
