internal import LogStorage
internal import RecordFormat
internal import Replication
internal import SystemIO

/// The records of a batch that are to blame for its refusal, and why (KIP-467): a producer fails these alone,
/// and can send the others again.
struct RecordFaults: Sendable {
    let indexes: [Int32]
    let message: String

    /// More are not told.
    private static let maximumCount = 1_000

    /// Nil where no single record is to blame.
    init?(_ error: ReplicaError, in records: BufferSlice?) {
        guard case .log(_, .batch(.malformedRecord(let first, let defect), _)) = error else { return nil }
        message = "\(defect)"
        // The only fault that leaves the records after it readable.
        let others = defect == .missingKey ? records.flatMap { Self.keyless(in: $0) } : nil
        indexes = others ?? [Int32(clamping: first)]
    }

    private static func keyless(in records: BufferSlice) -> [Int32]? {
        guard let header = try? RecordBatchHeader(parsing: records.bytes),
            var cursor = try? RecordCursor(records.bytes, header: header, decompressor: Decompressor())
        else { return nil }
        var found: [Int32] = []
        var index: Int32 = 0
        while found.count < maximumCount, let record = try? cursor.next() {
            if record.key == nil { found.append(index) }
            index += 1
        }
        return found.isEmpty ? nil : found
    }
}
