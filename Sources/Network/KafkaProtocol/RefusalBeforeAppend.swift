extension ProduceResponse.PartitionProduceResponse {
    /// Whether the broker does not lead the partition, and is certain that it has not appended the records.
    ///
    /// NOT_LEADER_OR_FOLLOWER alone does not tell: a leader also gives it for records that were waiting for
    /// followers when its leadership ended, and the next leader may commit those. Only records with
    /// `NotAppendedField` can be sent again without an idempotent producer.
    public var isRefusedBeforeAppend: Bool {
        errorCode == .notLeaderOrFollower && NotAppendedField.isPresent(in: unknownTaggedFields)
    }
}
