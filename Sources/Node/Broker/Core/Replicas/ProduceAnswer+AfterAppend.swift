internal import KafkaProtocol
internal import Replication

extension ProduceAnswer {
    /// The answer for records that were appended, but will not be acknowledged.
    ///
    /// With acks=1 Kafka responds in the same step as it appends, so producers take NOT_LEADER_OR_FOLLOWER
    /// as proof that nothing was written. Here the leadership can end while the write is queued, and the
    /// records may stay in the log: REQUEST_TIMED_OUT says that the outcome is unknown.
    init(afterAppend error: ReplicaError, acks: RequiredAcks) {
        if acks == .leader && ErrorMapping.code(error) == .notLeaderOrFollower {
            self.init(.requestTimedOut, "the leadership has ended after the append")
        } else {
            self.init(error)
        }
    }
}
