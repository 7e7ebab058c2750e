public import Base
public import ClusterMetadata
public import KafkaProtocol
public import RecordFormat

/// A request to the controller. `decide` is a pure function of the metadata, the command and the context: it
/// changes nothing.
public protocol ControllerCommand: Sendable {
    /// The answer, given once the records are committed.
    associatedtype Outcome: Sendable

    /// Whether an answer that writes nothing waits until the quorum has confirmed that this node still leads:
    /// it is then as good as one that is written. Otherwise it may rest on outdated metadata.
    var isLinearizable: Bool { get }

    /// - Throws: why the command as a whole is refused; then nothing is written.
    func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Outcome>
}

extension ControllerCommand {
    public var isLinearizable: Bool { false }
}

/// Why a command was refused: Kafka's code, and a sentence that says what was wrong and what to do.
public struct CommandRefusal: Error, Hashable, Sendable, CustomStringConvertible {
    public let code: ErrorCode
    public let message: String

    public init(_ code: ErrorCode, _ message: String) {
        self.code = code
        self.message = message
    }

    public var description: String { "\(code): \(message)" }
}

/// Records to be written, and what is answered when they are committed.
public struct Decision<Outcome: Sendable>: Sendable {
    public var records: [MetadataRecord]
    public var outcome: Outcome
    /// Whether the records must be committed as a whole. If not, a crash may leave the first of them.
    public var isAtomic: Bool
    /// The quorum keeps this feature level itself, in control records.
    var raisesKRaftVersion = false

    public init(_ outcome: Outcome, records: [MetadataRecord] = [], isAtomic: Bool = true) {
        self.records = records
        self.outcome = outcome
        self.isAtomic = isAtomic
    }
}

/// Rules of the settings table, which this module does not import.
public struct ConfigurationRules: Sendable {
    /// Checks all settings of a resource as they would be; nil when they are valid, else what is wrong.
    public var problem: @Sendable (ConfigurationResource, [String: String]) -> String?
    /// Whether a setting is a list, to which entries can be added.
    public var isList: @Sendable (ConfigurationResourceType, String) -> Bool
    /// The value of a setting that the resource does not have.
    public var defaultValue: @Sendable (ConfigurationResourceType, String) -> String?

    public init(
        problem: @escaping @Sendable (ConfigurationResource, [String: String]) -> String?,
        isList: @escaping @Sendable (ConfigurationResourceType, String) -> Bool,
        defaultValue: @escaping @Sendable (ConfigurationResourceType, String) -> String?
    ) {
        self.problem = problem
        self.isList = isList
        self.defaultValue = defaultValue
    }

    /// Accepts everything; every setting may be a list.
    public static let permissive = ConfigurationRules(
        problem: { _, _ in nil }, isList: { _, _ in true }, defaultValue: { _, _ in nil })
}

/// Limits of commands, and defaults for what they leave open.
public struct CommandPolicy: Sendable {
    /// `num.partitions`.
    public var defaultPartitionCount: Int32 = 1
    /// `default.replication.factor`; nil: one for each broker, at most 3.
    public var defaultReplicationFactor: Int16?
    /// `delete.topic.enable`
    public var allowsDeletion = true
    /// The most records that one command may write, as in Kafka: one request cannot hold up the quorum.
    public var maximumRecordCount = 10_000
    /// How many partitions a broker can hold; nil: any number.
    public var partitionLimit: PartitionLimit?
    /// `unclean.leader.election.enable` of topics without their own, where the metadata has none for all
    /// brokers.
    public var allowsUncleanLeaders = false
    /// `min.insync.replicas` of topics without their own, where the metadata has none for all brokers: the
    /// value of this node's configuration file or the default, which all nodes should share.
    public var minimumInSyncReplicas = 2
    /// `dmq.ack.durability` is `synced`, for topics without their own, where the metadata has none for all
    /// brokers. Brokers whose configuration file says otherwise do not claim to have all records.
    public var acknowledgesOnlySynced = true
    /// Whether brokers copy partitions from each other. Where they do not, a partition has one replica.
    public var copiesPartitions = true
    public var rules: ConfigurationRules

    public init(rules: ConfigurationRules) { self.rules = rules }

    /// Whether partitions may have several replicas.
    func copiesPartitions(in image: MetadataImage) -> Bool { copiesPartitions && image.copiesPartitions }

    /// Why a request for several replicas is refused.
    static let noCopiesReason =
        "brokers do not copy partitions from each other yet; ask for a replication factor of 1, or upgrade "
        + "all nodes and set metadata.version to \(MetadataVersion.newest)"
}

/// What a decision may use besides the metadata.
public struct DecisionContext {
    /// The offset of the first record that the decision will write.
    public let nextOffset: Offset
    /// The wall clock.
    public let now: Timestamp
    public let policy: CommandPolicy
    /// How the quorum names its voters.
    public let kraftVersion: Int16
    /// For IDs, and to break ties.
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

    /// 128 random bits.
    mutating func newID() -> UniqueID { UniqueID(high: generator.next(), low: generator.next()) }

    /// An ID that no topic has.
    mutating func newTopicID(_ topics: TopicsImage) -> TopicID {
        while true {
            let id = TopicID(newID())
            // A dash in front looks like an option on command lines.
            if !id.isReserved, topics[id] == nil, !id.description.hasPrefix("-") { return id }
        }
    }

    /// Changes of partitions, then the record about the broker that they come from: where a crash leaves only
    /// the first of them, the broker's next heartbeat or registration finds the rest. Changes that one
    /// command may make are written as a whole.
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
