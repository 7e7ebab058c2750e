internal import LogStorage
internal import RecordFormat

/// What a fetcher remembers of one partition.
struct FetchState {
    /// As the leader's session has it; nil: the session does not have the partition.
    var session: ReplicaFetchPartition?
    /// What the leader was told last.
    var told: ReplicaFetchPartition?
    /// It is among the replicas that may have something to tell.
    var isNoted = false
    /// After an error, nothing is asked before.
    var retryTime: Duration?
    /// Nothing is asked because of the throttle, not after an error.
    var isThrottled = false
    /// In a row.
    var failureCount = 0
    /// What the leader sent could not be appended.
    var hasRefused = false
    /// Whether a fetch has brought records in this leader epoch, and since the replica has left a stream.
    /// Partitions without traffic need no stream.
    var hasFetchedRecords = false
    /// The replica joins no stream before this time, because the leader has ended its slot.
    var streamTime = Duration.zero
    /// The leader's lane with the partition; nil until the leader names one.
    var leaderLane: Int?

    /// Whether the replica is not as `last` says.
    func hasChanges(of replica: FollowerReplica, since last: ReplicaFetchPartition?) -> Bool {
        guard let last else { return true }
        let log = replica.log
        return last.fetchOffset != log.logEndOffset || last.currentLeaderEpoch != replica.leaderEpoch
            || last.lastFetchedEpoch != log.latestLeaderEpoch ?? .none
            || last.logStartOffset != log.checkpoints.confirmedLogStartOffset
            || last.topicID != replica.topicID
            || last.syncedEndOffset != replica.durableEndOffset
    }

    /// For a poll.
    mutating func ask(_ replica: FollowerReplica) -> ReplicaFetchPartition {
        let request = replica.request
        session = request
        told = request
        return request
    }

    /// For an immediate request: wants records only if the poll that waits does not ask for them. A poll
    /// with a lower offset brings them too.
    mutating func tell(_ replica: FollowerReplica) -> ReplicaFetchPartition {
        var request = replica.request
        if let session, session.fetchOffset <= request.fetchOffset,
            session.currentLeaderEpoch == request.currentLeaderEpoch, session.topicID == request.topicID
        {
            request.wantsRecords = false
        }
        told = request
        return request
    }
}
