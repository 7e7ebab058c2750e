internal import LogStorage
public import RecordFormat

/// A follower of a partition, as its leader knows it.
public struct FollowerStatus: Sendable, Hashable {
    /// Node ID of the follower.
    public let nodeID: Int32
    public let isInSync: Bool
    /// Nil until the follower has fetched from this leader.
    public let logEndOffset: Offset?
    /// Likewise.
    public let logStartOffset: Offset?
    /// The time since the follower had all records of the leader, zero if it has them now. Nil if it never
    /// had them while this leader was in office.
    public let lag: Duration?
}

extension LeaderReplica {
    /// All other replicas.
    public func followerStatus(now: Duration) -> [FollowerStatus] {
        followers.map { follower in
            let isInSync = inSync.committed.contains(follower.nodeID)
            var lag = follower.lag(behind: log.writtenEndOffset, isSynced: isSynced, now: now)
            // A follower says nothing of a partition without new records.
            if isInSync, let known = lag, let quietUntil { lag = min(known, now - quietUntil) }
            return FollowerStatus(
                nodeID: follower.nodeID, isInSync: isInSync,
                logEndOffset: follower.logEndOffset == RemoteReplica.unknownOffset
                    ? nil : follower.logEndOffset,
                logStartOffset: follower.logStartOffset == RemoteReplica.unknownOffset
                    ? nil : follower.logStartOffset,
                lag: lag)
        }
    }
}
