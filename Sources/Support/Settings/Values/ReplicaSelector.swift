internal import Base

/// Chooses the replica that a consumer reads from (`replica.selector.class`, KIP-392).
public enum ReplicaSelector: Sendable {
    /// Consumers read from the leader.
    case leader
    /// Consumers whose rack is known read from an in-sync replica there, if there is one.
    case rackAware

    /// The names of Kafka's classes that do the same.
    private static let classNames: [String: ReplicaSelector] = [
        "": .leader,
        "org.apache.kafka.common.replica.LeaderSelector": .leader,
        "org.apache.kafka.common.replica.RackAwareReplicaSelector": .rackAware,
    ]

    /// Nil for a class that dmq does not have.
    public init?(className: String?) {
        guard let known = Self.classNames[className ?? ""] else { return nil }
        self = known
    }

    /// The known classes as a phrase for messages.
    static var form: String { classNames.keys.filter { !$0.isEmpty }.sorted().joined(separator: " or ") }
}
