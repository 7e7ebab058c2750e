public import RecordFormat

/// A tagged field of dmq's own in each partition of a follower's Fetch request: the offset before which all
/// records are on the follower's stable storage. Kafka's brokers skip the field, and for Kafka's followers,
/// which do not send it, the fetch offset counts.
public enum SyncedEndOffsetField {
    static let tag: UInt32 = 10_000

    /// The field for an offset. `FlatFetchRequest` reads it.
    public static func make(_ offset: Offset) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, number: offset.rawValue)
    }
}

/// A tagged field of dmq's own in a follower's Fetch request: its place among the requests of the follower's
/// lane. Those that a follower sends over two connections can arrive in another order.
public enum FetchNumberField {
    static let tag: UInt32 = 10_001

    /// The field for a number. `FlatFetchRequest` reads it.
    public static func make(_ number: UInt64) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, number: Int64(bitPattern: number))
    }
}
