internal import KafkaProtocol

/// A tagged field of dmq's own in BrokerRegistration, which Kafka skips: `RegisterBroker.knownEpoch` in 8
/// bytes, big endian.
enum KnownEpochField {
    private static let tag: UInt32 = 10_002

    static func make(_ epoch: Int64) -> UnknownTaggedField { UnknownTaggedField(tag: tag, number: epoch) }

    static func read(_ fields: [UnknownTaggedField]) -> Int64? { fields.number(tag: tag) }
}
