public import RecordFormat

/// Which topics a member of a group reads.
public enum TopicSubscription: Sendable, Hashable {
    case names([String])
    /// Topics whose whole name matches a regular expression in Swift's syntax, also those that are created
    /// later. Internal topics never match.
    case pattern(String)
}

/// The protocol in which a group divides its partitions.
public enum GroupProtocol: Sendable, Hashable {
    /// One of the members. All brokers and clients support it.
    case classic
    /// The coordinator (KIP-848). Rebalances are shorter, and members go on reading the partitions that they
    /// keep. Needs dmq or Kafka 4.0.
    case consumer
}

/// Settings of a member of a consumer group. Times are in milliseconds.
public struct GroupConsumerConfiguration: Sendable {
    public var groupID: String
    public var subscription: TopicSubscription
    public var groupProtocol = GroupProtocol.classic
    /// With the classic protocol: the assignors that this member supports, the preferred one first. The group
    /// uses one that all members support. The default is that of Kafka's clients.
    public var assignors: [PartitionAssignor] = [.range, .cooperativeSticky]
    /// With the consumer protocol: `uniform` or `range`; nil for the group's default.
    public var serverAssignor: String?
    /// Makes the member a static one (`group.instance.id`): if it comes back within `sessionMilliseconds`, it
    /// gets its partitions again without a rebalance. Each member needs another one.
    public var instanceID: String?
    /// The coordinator removes a member that sends no heartbeat for this time. The broker's setting counts
    /// with the consumer protocol.
    public var sessionMilliseconds: Int32 = 45_000
    /// The pause between two heartbeats with the classic protocol.
    public var heartbeatMilliseconds: Int64 = 3_000
    /// A member leaves the group if its reader takes longer than this for a record or a batch. Heartbeats go
    /// on until then, so a slow reader is not taken for a dead process. A rebalance waits as long for each
    /// member.
    public var pollMilliseconds: Int32 = 300_000
    /// The pause between two automatic commits; nil: the program commits itself. The offsets of thousands of
    /// partitions are committed in several requests, because Kafka refuses a commit of over 1 MiB.
    public var commitMilliseconds: Int64? = 5_000
    /// Where to begin in partitions without a committed offset.
    public var start = StartPosition.latest
    /// How records are fetched. Without a `resetPosition`, a member whose offset is not in the log continues
    /// at the earliest record.
    public var fetching = ConsumerConfiguration()
    /// Called when partitions come or go, from the task that reads. The next record waits for its end.
    public var rebalanced: (@Sendable (GroupConsumer, Rebalance) async -> Void)?

    public init(groupID: String, subscription: TopicSubscription) {
        self.groupID = groupID
        self.subscription = subscription
    }

    public init(groupID: String, topics: [String]) {
        self.init(groupID: groupID, subscription: .names(topics))
    }

    func check() throws(ClientError) {
        if groupID.isEmpty {
            throw .configuration(setting: "group ID", value: "empty", reason: "it needs a name")
        }
        if assignors.isEmpty {
            throw .configuration(setting: "assignors", value: "none", reason: "name at least one")
        }
        if heartbeatMilliseconds < 1 || heartbeatMilliseconds >= Int64(sessionMilliseconds) {
            throw .configuration(
                setting: "heartbeat interval", value: "\(heartbeatMilliseconds) ms",
                reason: "1 ms up to the session time-out (\(sessionMilliseconds) ms) are possible")
        }
        if pollMilliseconds < 1 {
            throw .configuration(
                setting: "poll interval", value: "\(pollMilliseconds) ms", reason: "it must be positive")
        }
    }

    /// Whether the member keeps its partitions during a rebalance. All assignors have to allow it, because
    /// the group may choose any of them.
    var isCooperative: Bool { groupProtocol == .consumer || assignors.allSatisfy(\.isCooperative) }
}

/// A change of the partitions that a member reads.
public enum Rebalance: Sendable, Hashable {
    /// The member reads these partitions from now on. `GroupConsumer.seek` can change where.
    case assigned(Set<TopicPartition>)
    /// Other members may get these partitions. Automatic commits are done; now is the last time for others.
    case revoked(Set<TopicPartition>)
    /// Other members may have these partitions already, so that their offsets cannot be committed any more.
    case lost(Set<TopicPartition>, PartitionLoss)
}

/// Why a member has lost its partitions.
public enum PartitionLoss: Sendable, Hashable {
    /// The reader has taken longer than `pollMilliseconds` for a record or a batch.
    case readerTooSlow
    /// The coordinator could not be reached for `sessionMilliseconds`.
    case sessionExpired
    /// The coordinator has removed the member.
    case removed
    /// Another member has the same `instanceID`. This one cannot continue.
    case replaced
}
