public import KafkaProtocol

/// A dmq-specific tagged field in RegisterBrokerRecord that stores `BrokerImage.lastUnfencedEpoch` in eight
/// bytes, big endian. Kafka skips it. A registration without the field counts as having been unfenced.
public enum LastUnfencedEpochField {
    private static let tag: UInt32 = 10_000

    /// Encodes the broker's last unfenced epoch, for the record of a fenced registration.
    public static func make(_ epoch: Int64) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, number: epoch)
    }

    /// Decodes the epoch from a record's tagged fields; nil if the field is absent.
    static func read(_ fields: [UnknownTaggedField]) -> Int64? { fields.number(tag: tag) }
}
