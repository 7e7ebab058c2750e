internal import Base

/// A replica's replication progress, as the leader reports it in DescribeQuorum.
public struct ReplicaStatus: Hashable, Sendable {
    public var key: ReplicaKey
    /// The end of the replica's synced log; nil until it has fetched in this epoch.
    public var logEndOffset: RaftOffset?
    /// When the replica last fetched; nil if not in this epoch. Likewise `lastCaughtUp`: when it last had all
    /// of the leader's records.
    public var lastFetch: Duration?
    public var lastCaughtUp: Duration?
}

/// The quorum as its leader sees it (DescribeQuorum).
public struct QuorumDescription: Hashable, Sendable {
    public var leaderID: Int32
    public var epoch: RaftEpoch
    /// When the leader was elected.
    public var since: Duration
    public var highWatermark: RaftOffset
    public var voters: [ReplicaStatus]
    /// The replicas that fetch but do not vote, sorted by node ID.
    public var observers: [ReplicaStatus]
}

extension RaftNode {
    /// Returns the state of the quorum at `now`; nil if this node is not the leader.
    public func describeQuorum(now: Duration) -> QuorumDescription? {
        guard let leadership else { return nil }
        let quorum = log.voters.quorum
        func status(_ key: ReplicaKey, _ progress: FollowerProgress?) -> ReplicaStatus {
            if key.id == replica.id {
                return ReplicaStatus(
                    key: replica, logEndOffset: log.endOffset, lastFetch: now, lastCaughtUp: now)
            }
            return ReplicaStatus(
                key: key, logEndOffset: progress?.endOffset, lastFetch: progress?.lastFetch,
                lastCaughtUp: progress?.lastCaughtUp)
        }
        let observers = leadership.progress.filter { !quorum.contains($0.key) }
            .map { status($0.key, $0.value) }
            .sorted { ($0.key.id, $0.key.description) < ($1.key.id, $1.key.description) }
        return QuorumDescription(
            leaderID: replica.id, epoch: promise.epoch, since: leadership.since, highWatermark: highWatermark,
            voters: quorum.voters.map { status($0.key, leadership.progress(of: $0)) }, observers: observers)
    }
}
