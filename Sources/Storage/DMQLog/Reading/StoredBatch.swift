internal import RecordFormat
internal import SystemIO

/// A batch as it was read from a segment. Its checksum has not been verified.
struct StoredBatch: Sendable {
    /// The size of one read. It bounds a reader's memory, and how long a read delays appends.
    static let readByteCount = 1 << 20

    let header: RecordBatchHeader
    let bytes: BufferSlice
    let path: String
    let position: Int64

    func verify() throws(DurableLogError) {
        do { try RecordBatch.validate(bytes.bytes, header: header) } catch { throw failure(error) }
    }

    /// Verifies the batch, and copies its records from `offset` on. Control batches have none for readers.
    func records(from offset: Offset, _ decompressor: Decompressor) throws(DurableLogError) -> [LogRecord] {
        try verify()
        if header.attributes.isControl { return [] }
        var records: [LogRecord] = []
        do throws(RecordBatchError) {
            var cursor = try RecordCursor(bytes.bytes, header: header, decompressor: decompressor)
            while let view = try cursor.next() {
                guard view.offset >= offset else { continue }
                let record = Record(view)
                records.append(
                    LogRecord(
                        offset: record.offset.rawValue, timestamp: record.timestamp.rawValue, key: record.key,
                        value: record.value, headers: record.headers.map { LogHeader($0.name, $0.value) }))
            }
        } catch {
            throw failure(error)
        }
        return records
    }

    /// The type of a control batch; nil if it is unknown, or compaction has emptied the batch.
    func controlType(_ decompressor: Decompressor) throws(DurableLogError) -> ControlRecordType? {
        do {
            var cursor = try RecordCursor(bytes.bytes, header: header, decompressor: decompressor)
            guard let record = try cursor.next() else { return nil }
            return try ControlRecord.type(ofKey: record.key)
        } catch {
            throw .damaged(path: path, position: position, reason: "\(error)")
        }
    }

    private func failure(_ error: RecordBatchError) -> DurableLogError {
        if case .decompressionFailed(_, .notBuilt) = error { return .codecUnavailable("\(path): \(error)") }
        return .damaged(path: path, position: position, reason: "\(error)")
    }
}
