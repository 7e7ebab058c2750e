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
    /// The search runs on the lane, so it ends after this many decompressed bytes.
    private static let searchedByteCount = 2 << 20

    /// Nil where no single record is to blame.
    init?(_ error: ReplicaError, in records: BufferSlice?) {
        switch error {
        case .log(_, .batch(.malformedRecord(let first, let defect), _)):
            message = "\(defect)"
            // The only defect that leaves the records after it readable.
            let all = defect == .missingKey ? Self.indexes(in: records) { hasKey, _ in !hasKey } : nil
            indexes = all ?? [Int32(clamping: first)]
        case .log(_, let reason):
            guard case .timestampOutOfRange(_, _, let earliest, let latest) = reason else { return nil }
            let all = Self.indexes(in: records) { _, time in
                time != .none && (time < earliest || time > latest)
            }
            guard let all else { return nil }
            message = "\(reason)"
            indexes = all
        default: return nil
        }
    }

    private static func indexes(
        in records: BufferSlice?, where isFaulty: (_ hasKey: Bool, Timestamp) -> Bool
    ) -> [Int32]? {
        guard let records, let header = try? RecordBatchHeader(parsing: records.bytes) else { return nil }
        var found: [Int32] = []
        var index: Int32 = 0
        try? RecordBatch.scanRecords(
            records.bytes, header: header, decompressor: Decompressor(), maximumByteCount: searchedByteCount
        ) { _, timestamp, hasKey in
            if isFaulty(hasKey, timestamp) { found.append(index) }
            index += 1
            return found.count < maximumCount
        }
        return found.isEmpty ? nil : found
    }
}
