public import KafkaProtocol

/// A tagged field that dmq adds to RegisterBrokerRecord, and that Kafka skips. It stores the latest broker
/// epoch in which the broker was unfenced, in eight bytes, big endian. If a record lacks the field, the
/// broker is assumed to have been unfenced in the record's own epoch.
public enum LastUnfencedEpochField {
    private static let tag: UInt32 = 10_000

    /// Encodes the latest epoch in which a broker was unfenced. The field goes into the registration record
    /// of a broker that is fenced.
    public static func make(_ epoch: Int64) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, number: epoch)
    }

    /// Decodes the epoch from a record's tagged fields; nil if the field is absent.
    static func read(_ fields: [UnknownTaggedField]) -> Int64? { fields.number(tag: tag) }
}
