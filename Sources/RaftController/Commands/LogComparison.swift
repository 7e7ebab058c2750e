public import ClusterMetadata

/// What a crashed replica says while its partition has no leader.
public struct LogEndReport: Hashable, Sendable {
    public let logEnd: LogEnd
    /// It has waited for other replicas for `dmq.replica.comparison.timeout.ms`.
    public let isOverdue: Bool

    public init(_ logEnd: LogEnd, isOverdue: Bool) {
        self.logEnd = logEnd
        self.isOverdue = isOverdue
    }
}

/// Chooses a leader among crashed replicas, so that one disk that has lost synced records does not decide
/// what the others keep. See docs/decisions/0021-crashed-replicas-compare-their-logs.md.
struct LogComparison {
    /// In the order of the partition's replicas.
    let replicas: [CrashedReplica]

    func includes(_ nodeID: Int32) -> Bool { replicas.contains { $0.nodeID == nodeID } }

    /// An active replica with the longest of two or more logs.
    func winner(_ isActive: (Int32) -> Bool) -> Int32? {
        let ends = replicas.compactMap(\.logEnd)
        return ends.count < 2 ? nil : first(endingAt: ends.max(), isActive)
    }

    /// The active replica with the longest log, whatever the others may have.
    func bestActive(_ isActive: (Int32) -> Bool) -> Int32? {
        first(endingAt: replicas.compactMap { isActive($0.nodeID) ? $0.logEnd : nil }.max(), isActive)
    }

    private func first(endingAt end: LogEnd?, _ isActive: (Int32) -> Bool) -> Int32? {
        replicas.first { $0.logEnd == end && isActive($0.nodeID) }?.nodeID
    }
}
