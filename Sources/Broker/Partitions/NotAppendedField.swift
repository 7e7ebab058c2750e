public import KafkaProtocol

/// Marks a NOT_LEADER_OR_FOLLOWER in a Produce response that came before the append.
///
/// The error alone does not tell: a leader also gives it for records that were waiting for followers when its
/// leadership ended, and the next leader may commit those. Only records with this mark can be sent again
/// without an idempotent producer. Other nodes and the REST interface get it, Kafka clients do not.
enum NotAppendedField {
    fileprivate static let tag: UInt32 = 10_000

    static func make() -> UnknownTaggedField { UnknownTaggedField(tag: tag, bytes: []) }
}

extension ProduceResponse.PartitionProduceResponse {
    /// Whether the broker does not lead the partition, and is certain that it has not appended the records.
    public var isRefusedBeforeAppend: Bool {
        errorCode == .notLeaderOrFollower && unknownTaggedFields.contains { $0.tag == NotAppendedField.tag }
    }
}
