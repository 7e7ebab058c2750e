internal import LogStorage
public import RecordFormat

/// What the log start offset of a leader means to its followers.
public enum LeaderStart: Sendable {
    /// DeleteRecords or the retention of all brokers has moved it. Followers delete the records below it.
    case agreed
    /// The leader deletes by its own clock and settings. Followers set aside what they would have kept.
    case unchecked
    /// The leader lacks its first records. Followers keep theirs.
    case late
}

extension FollowerReplica {
    /// Examines a leader's log start offset that is above this log's, before the log follows it.
    @inline(never)
    func examineLeaderStart(_ start: Offset) {
        switch assignment.leaderStart {
        case .late: break
        case .unchecked: log.retention.doubtLogStart(start)
        case .agreed:
            // DeleteRecords waits for the in-sync replicas, so a new leader cannot know of more than they do.
            guard leaderOffsets == nil, let nodeID = fetcher?.context.nodeID,
                inSyncAtElection.contains(nodeID)
            else { return }
            log.retention.doubtLogStart(start)
        }
    }

    /// Why the records of a log go that ends below the leader's start.
    var reasonBelowLeaderStart: RemovalReason { assignment.leaderStart == .agreed ? .retention : .laterStart }
}

extension ReplicaManager {
    /// Whether a log lacks first records that another replica may have. Once it is known that none has, the
    /// log's start is the partition's.
    public func reviewLateStart(of partition: TopicPartition) -> Bool {
        guard let log = logs[partition], log.retention.startsLate else { return false }
        if let follower = follower(of: partition) {
            log.retention.startsLate =
                follower.assignment.leaderStart == .late
                || follower.leaderOffsets?.logStart ?? .zero < log.logStartOffset
        } else if let leader = try? leader(of: partition) {
            log.retention.startsLate = leader.followers.contains { $0.logStartOffset < log.logStartOffset }
        }
        return log.retention.startsLate
    }
}
