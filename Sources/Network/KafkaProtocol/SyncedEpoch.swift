/// A broker that did not stop cleanly may still have every record that it had synced. It says so with
/// `SyncedEpochField` in its registration.
public enum SyncedEpoch {
    /// The field for the epoch in which the broker's process ended.
    public static func field(_ epoch: Int64) -> UnknownTaggedField { SyncedEpochField.make(epoch) }

    /// Nil if the request has no such field, as from other brokers than dmq's.
    public static func epoch(_ fields: [UnknownTaggedField]) -> Int64? { SyncedEpochField.read(fields) }
}
