internal import KafkaProtocol
internal import RecordFormat

/// A tagged field of dmq's own in each partition of a follower's Fetch request: the offset before which all
/// records are on the follower's stable storage. Kafka's brokers skip the field, and for Kafka's followers,
/// which do not send it, the fetch offset counts.
enum SyncedEndOffsetField {
    private static let tag: UInt32 = 10_000

    static func make(_ offset: Offset) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, number: offset.rawValue)
    }

    static func read(_ fields: [UnknownTaggedField]) -> Offset? {
        fields.number(tag: tag).map { Offset($0) }
    }
}

/// A tagged field of dmq's own in a follower's Fetch request: its place among the requests of the follower's
/// lane. Those that a follower sends over two connections can arrive in another order.
enum FetchNumberField {
    private static let tag: UInt32 = 10_001

    static func make(_ number: UInt64) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, number: Int64(bitPattern: number))
    }

    static func read(_ fields: [UnknownTaggedField]) -> UInt64? {
        fields.number(tag: tag).map { UInt64(bitPattern: $0) }
    }
}
