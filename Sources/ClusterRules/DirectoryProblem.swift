internal import Base

/// What is wrong with a log directory.
public enum DirectoryProblem: Sendable, Equatable {
    /// Committed or possibly committed records were truncated, because a new leader lacked them.
    case lostRecords(count: Int64)
    case offline
    /// The broker refuses records.
    case full(freeByteCount: Int64)
    case nearlyFull
    /// Its disk stalls again and again, or has not been prompt for long enough since.
    case slow
    /// Its disk does not answer.
    case hanging

    /// After it was full, a directory needs this space in addition to the reserve to accept records again.
    private static let reopenByteCount: Int64 = 1 << 20
    /// A directory is nearly full if less than this share of its volume is free.
    private static let scarceShare = 0.05

    /// Finds the problems in a broker's description of a directory.
    /// - Parameters:
    ///   - freeByteCount: nil or negative if the broker does not report it, like `totalByteCount`.
    ///   - reserveByteCount: the broker's `dmq.disk.reserve.bytes`, or 0 if that is unknown.
    ///   - trouble: as the broker reports it; Kafka and earlier releases report none.
    public static func all(
        isOffline: Bool, freeByteCount: Int64?, totalByteCount: Int64?, reserveByteCount: Int64,
        lostRecordCount: Int64, trouble: DiskTrouble? = nil
    ) -> [DirectoryProblem] {
        var found: [DirectoryProblem] = lostRecordCount > 0 ? [.lostRecords(count: lostRecordCount)] : []
        if isOffline { return found + [.offline] }
        if trouble == .slow { found.append(.slow) }
        if trouble == .hanging { found.append(.hanging) }
        guard let free = freeByteCount, free >= 0 else { return found }
        let isReportedFull = trouble == .full && reserveByteCount == 0
        if isReportedFull || free < reserveByteCount.addingSaturated(reopenByteCount) {
            return found + [.full(freeByteCount: free)]
        }
        return Double(free) < Double(totalByteCount ?? 0) * scarceShare ? found + [.nearlyFull] : found
    }

    /// Something does not work now, or records are gone.
    public var isSevere: Bool { self != .nearlyFull && self != .slow }
}
