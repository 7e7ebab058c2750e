public import KafkaProtocol

/// A tagged field of dmq's own in RegisterBrokerRecord, which Kafka skips: `BrokerImage.lastUnfencedEpoch`,
/// eight bytes, big endian. Without it the registration counts as one that has been unfenced.
public enum LastUnfencedEpochField {
    private static let tag: UInt32 = 10_000

    /// The field for a registration that is fenced, and replaces one with this epoch.
    public static func make(_ epoch: Int64) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, number: epoch)
    }

    /// Nil without the field.
    static func read(_ fields: [UnknownTaggedField]) -> Int64? { fields.number(tag: tag) }
}
