public import ClusterMetadata

/// The end of a replica's log, which the replica reports to the controller if the partition has no leader.
/// The controller uses these reports to elect the replica with the longest log.
public struct LogEndReport: Hashable, Sendable {
    public let logEnd: LogEnd
    /// Whether the replica has already waited `dmq.replica.comparison.timeout.ms` for the others to report.
    public let isOverdue: Bool
    /// Whether that time has passed for a replica that cannot end the wait for absent eligible leaders. It
    /// ends the wait for brokers that are starting, or that run and do not report.
    public var hasWaited = false
    /// See `ReplicaReport.coveredEnds`.
    public var coveredEnds: [LogEnd] = []

    public init(_ logEnd: LogEnd, isOverdue: Bool) {
        self.logEnd = logEnd
        self.isOverdue = isOverdue
    }
}

/// Chooses a leader among replicas that have all crashed: the one with the longest log. A faulty disk can
/// lose even synced records. If its replica became the leader, the other replicas would truncate those
/// records too. See docs/decisions/0021-elections.md.
struct LogComparison {
    /// The crashed replicas, in the order of the partition's replica list.
    let replicas: [CrashedReplica]

    func includes(_ nodeID: Int32) -> Bool { replicas.contains { $0.nodeID == nodeID } }

    /// Returns the replica with the longest reported log. Nil if fewer than two replicas have reported their
    /// log end, or if no replica with the longest log is active.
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
