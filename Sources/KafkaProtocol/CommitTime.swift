/// When an offset was committed. dmq's coordinators add it to the partitions of an OffsetFetch response if
/// the group in the request has the same tagged field, which is then empty.
///
/// The value has 8 bytes: milliseconds since 1970.
public enum CommitTime {
    private static let tag: UInt32 = 10_000

    /// For a group in a request.
    public static let question = UnknownTaggedField(tag: tag, bytes: [])

    /// Whether the group in a request has the field.
    public static func isAsked(_ fields: [UnknownTaggedField]) -> Bool {
        fields.contains { $0.tag == tag }
    }

    /// For a partition in a response.
    public static func field(_ milliseconds: Int64) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, number: milliseconds)
    }

    /// Nil if the response has no such field, as with other brokers than dmq's.
    public static func read(_ fields: [UnknownTaggedField]) -> Int64? { fields.number(tag: tag) }
}
