/// A broker that did not stop cleanly may still have every record that it had synced. It says so in its
/// registration, in a tagged field of dmq's own, with the epoch in which its process ended: 8 bytes, big
/// endian.
public enum SyncedEpoch {
    private static let tag: UInt32 = 10_001

    /// The field for an epoch.
    public static func field(_ epoch: Int64) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, number: epoch)
    }

    /// Nil if the request has no such field, as from other brokers than dmq's.
    public static func epoch(_ fields: [UnknownTaggedField]) -> Int64? { fields.number(tag: tag) }
}
