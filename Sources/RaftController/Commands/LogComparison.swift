public import ClusterMetadata

/// The log end that a crashed replica reports to the controller while its partition has no leader.
public struct LogEndReport: Hashable, Sendable {
    public let logEnd: LogEnd
    /// Whether the replica has already waited `dmq.replica.comparison.timeout.ms` for the others to report.
    public let isOverdue: Bool

    public init(_ logEnd: LogEnd, isOverdue: Bool) {
        self.logEnd = logEnd
        self.isOverdue = isOverdue
    }
}

/// Elects a leader among crashed replicas by comparing their log ends, so that a replica whose disk has lost
/// synced records cannot make the others truncate. See
/// docs/decisions/0021-crashed-replicas-compare-their-logs.md.
struct LogComparison {
    /// The crashed replicas, in the order of the partition's replica list.
    let replicas: [CrashedReplica]

    func includes(_ nodeID: Int32) -> Bool { replicas.contains { $0.nodeID == nodeID } }

    /// An active replica whose log is the longest of all reported; nil until at least two have reported.
    func winner(_ isActive: (Int32) -> Bool) -> Int32? {
        let ends = replicas.compactMap(\.logEnd)
        return ends.count < 2 ? nil : first(endingAt: ends.max(), isActive)
    }

    /// The active replica with the longest log, even if an inactive one has a longer log.
    func bestActive(_ isActive: (Int32) -> Bool) -> Int32? {
        first(endingAt: replicas.compactMap { isActive($0.nodeID) ? $0.logEnd : nil }.max(), isActive)
    }

    private func first(endingAt end: LogEnd?, _ isActive: (Int32) -> Bool) -> Int32? {
        replicas.first { $0.logEnd == end && isActive($0.nodeID) }?.nodeID
    }
}
