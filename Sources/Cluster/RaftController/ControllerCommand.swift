public import Base
public import ClusterMetadata
internal import ClusterRules
public import KafkaProtocol
public import RecordFormat

/// A request to the controller. `decide` is a pure function of the metadata, the command and the context: it
/// changes nothing.
public protocol ControllerCommand: Sendable {
    /// The command's result, which the caller gets once the records are committed.
    associatedtype Outcome: Sendable

    /// Whether the command needs up-to-date metadata even if it writes no records. If so, its result is
    /// returned only after the quorum has confirmed that this node is still the leader. Without that check, a
    /// deposed leader could respond from stale metadata.
    var isLinearizable: Bool { get }

    /// The outcome, if the committed metadata suffice for it and the command changes nothing. While other
    /// commands wait for their turn, such a command overtakes them.
    func outcomeWithoutWaiting(_ image: MetadataImage) -> Outcome?

    /// Returns the records to append and the command's outcome.
    /// - Throws: if the whole command is refused. Then nothing is written.
    func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Outcome>
}

extension ControllerCommand {
    public var isLinearizable: Bool { false }

    public func outcomeWithoutWaiting(_ image: MetadataImage) -> Outcome? { nil }
}

/// Why a command was refused: a Kafka error code, and a message with the problem and its remedy.
public struct CommandRefusal: Error, Hashable, Sendable, CustomStringConvertible {
    public let code: ErrorCode
    public let message: String

    public init(_ code: ErrorCode, _ message: String) {
        self.code = code
        self.message = message
    }

    public var description: String { "\(code): \(message)" }
}

/// The result of deciding a command: the records to append, and the outcome to report once they commit.
public struct Decision<Outcome: Sendable>: Sendable {
    public var records: [MetadataRecord]
    public var outcome: Outcome
    /// Whether the records must commit all or none. If false, a crash may leave only a prefix of them.
    public var isAtomic: Bool
    /// Whether the command also raises kraft.version, which Raft stores in control records, not in `records`.
    var raisesKRaftVersion = false

    public init(_ outcome: Outcome, records: [MetadataRecord] = [], isAtomic: Bool = true) {
        self.records = records
        self.outcome = outcome
        self.isAtomic = isAtomic
    }
}

/// Closures that validate topic and broker settings and look up their defaults. The caller supplies them, so
/// that this module does not depend on the Settings module.
public struct ConfigurationRules: Sendable {
    /// Validates the complete new settings of a resource. Returns an error message, or nil if they are valid.
    public var problem: @Sendable (ConfigurationResource, [String: String]) -> String?
    /// Whether a setting is a list, so that the operations append and subtract apply to it.
    public var isList: @Sendable (ConfigurationResourceType, String) -> Bool
    /// The default value of a setting, for resources that do not set it.
    public var defaultValue: @Sendable (ConfigurationResourceType, String) -> String?
    /// Takes the name and the stored value of a setting, and returns the value as dmq writes it.
    public var normalized: @Sendable (ConfigurationResourceType, String, String) -> String = { $2 }
    /// Takes old and new settings, and finds a topic that would lose records. See `TopicProtection.refusal`.
    public var firstLoss: @Sendable (SettingLayers, SettingLayers) -> (index: Int, harm: String)? = { _, _ in
        nil
    }
    /// Takes the metadata, and those after a change of the brokers' settings. Returns nil without rules.
    public var topicRules: @Sendable (MetadataImage, MetadataImage?) -> TopicRuleCheck? = { _, _ in nil }
    /// Takes the features with which a broker registers, and its former registration. Returns those to store.
    public var registeredFeatures:
        @Sendable ([String: ClosedRange<Int16>], BrokerImage?) -> [String: ClosedRange<Int16>] = { new, _ in
            new
        }
    /// Takes a broker's ID and features, and returns why its settings keep it from registering, if they do.
    public var obstacleToBroker: @Sendable (Int32, [String: ClosedRange<Int16>], MetadataImage) -> String? = {
        _, _, _ in nil
    }
    /// Returns why the brokers' settings allow no new ACL, if they do not.
    public var obstacleToAccessEntries: @Sendable (MetadataImage) -> String? = { _ in nil }

    public init(
        problem: @escaping @Sendable (ConfigurationResource, [String: String]) -> String?,
        isList: @escaping @Sendable (ConfigurationResourceType, String) -> Bool,
        defaultValue: @escaping @Sendable (ConfigurationResourceType, String) -> String?
    ) {
        self.problem = problem
        self.isList = isList
        self.defaultValue = defaultValue
    }

    /// Rules that accept all settings and treat each as a list.
    public static let permissive = ConfigurationRules(
        problem: { _, _ in nil }, isList: { _, _ in true }, defaultValue: { _, _ in nil })
}

/// The limits on controller commands, and the defaults for values that requests omit.
public struct CommandPolicy: Sendable {
    /// `num.partitions`.
    public var defaultPartitionCount: Int32 = 1
    /// `default.replication.factor`. If nil, a topic gets as many replicas as there are brokers, at most 3.
    public var defaultReplicationFactor: Int16?
    /// `delete.topic.enable`
    public var allowsDeletion = true
    /// `dmq.delete.grace.ms` of the topic with this name.
    public var graceMilliseconds: @Sendable (String, MetadataImage) -> Int64 = { _, _ in 0 }
    /// The maximum records of one command, as in Kafka, so that a single request cannot stall the quorum.
    public var maximumRecordCount = 10_000
    /// The value of `dmq.broker.partitions.max` to use if it is set neither for a broker nor cluster-wide.
    public var partitionLimit = Int.max
    /// The value of `unclean.leader.election.enable` to use if it is set neither for the topic nor
    /// cluster-wide.
    public var allowsUncleanLeaders = false
    /// The value of `min.insync.replicas` to use if it is set neither for the topic nor cluster-wide. It
    /// comes from this node's configuration, and should be the same on all nodes.
    public var minimumInSyncReplicas = 2
    /// Whether brokers acknowledge records only after syncing them (`dmq.ack.durability=synced`), unless that
    /// is set for the topic or cluster-wide. The value comes from this node's configuration. A broker with a
    /// weaker setting is still handled safely: after a crash it registers as having possibly lost records.
    public var acknowledgesOnlySynced = true
    public var rules: ConfigurationRules

    public init(rules: ConfigurationRules) { self.rules = rules }
}

/// The inputs of a command's decision besides the metadata: offset, time, policy and randomness.
public struct DecisionContext {
    /// The offset in the metadata log that the command's first record will get.
    public let nextOffset: Offset
    /// The current wall-clock time.
    public let now: Timestamp
    public let policy: CommandPolicy
    /// The quorum's kraft.version: 1 if voters have directory IDs, else 0.
    public let kraftVersion: Int16
    /// Whether Kafka runs a node, so that records of dmq's own cannot be stored.
    var hasKafkaNode = false
    /// The voters of the quorum. The metadata do not name those that are no brokers.
    var voterIDs: [Int32] = []
    /// When this cluster was founded.
    var origin: ClusterOrigin?
    /// Lets one search of all partitions take several turns.
    var scan: PartitionScan?
    /// The source of randomness for new IDs and for breaking ties.
    public var generator: SeededGenerator

    public init(
        nextOffset: Offset, now: Timestamp, policy: CommandPolicy, kraftVersion: Int16 = 0,
        generator: SeededGenerator
    ) {
        self.kraftVersion = kraftVersion
        self.nextOffset = nextOffset
        self.now = now
        self.policy = policy
        self.generator = generator
    }

    /// Returns a new random 128-bit ID.
    mutating func newID() -> UniqueID { UniqueID(high: generator.next(), low: generator.next()) }

    /// Returns a random topic ID that is neither reserved nor in use.
    /// - Parameter mark: the low half of the ID; nil for a random one.
    mutating func newTopicID(_ topics: TopicsImage, mark: UInt64? = nil) -> TopicID {
        while true {
            let id = TopicID(UniqueID(high: generator.next(), low: mark ?? generator.next()))
            // An ID with a leading dash would look like an option on a command line.
            if !id.isReserved, topics[id] == nil, !id.description.hasPrefix("-") { return id }
        }
    }

    /// Builds a decision from partition changes and from `last`, the broker record that causes them, such as
    /// the record that fences the broker.
    ///
    /// The records are written atomically unless there are more than `maximumRecordCount`. In that case a
    /// crash may leave only the first ones. The broker record comes last, so it is then missing, and the
    /// broker's next heartbeat or registration triggers the remaining changes.
    func decision<Outcome>(
        _ outcome: Outcome, _ changes: [MetadataRecord], last: MetadataRecord? = nil
    ) -> Decision<Outcome> {
        let records = changes + (last.map { [$0] } ?? [])
        return Decision(outcome, records: records, isAtomic: records.count <= policy.maximumRecordCount)
    }

    /// Refuses a command that would write too many records.
    func checkCount(_ count: Int) throws(CommandRefusal) {
        guard count <= policy.maximumRecordCount else {
            throw CommandRefusal(
                .policyViolation,
                "the request would change \(count) things at once, more than the "
                    + "\(policy.maximumRecordCount) that one may; split it")
        }
    }
}
