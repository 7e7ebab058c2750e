/// What the planner knows about a cluster: placement, load reports and the moves in flight.
public struct ClusterState: Sendable {
    /// The registered brokers. A replica on any other broker counts as lost.
    public var brokers: [BrokerState]
    public var topics: [TopicState]

    public init(brokers: [BrokerState], topics: [TopicState]) {
        self.brokers = brokers
        self.topics = topics
    }
}

/// A registered broker.
public struct BrokerState: Sendable {
    /// Whether a broker serves.
    public enum Presence: Hashable, Sendable {
        case active
        /// Fenced or shutting down, since this time.
        case absent(milliseconds: Int64)
    }

    /// An operator's request to take all replicas off a broker.
    public enum Drain: Hashable, Sendable {
        case toAnyBroker
        /// The replicas go to this broker, unless it has one of the partition already.
        case to(Int32)
    }

    public var id: Int32
    public var rack: String?
    public var presence = Presence.active
    /// The controller has taken the broker's leaderships. It gets neither those nor replicas.
    public var isDemoted = false
    /// The broker keeps its replicas, and gets no more.
    public var isCordoned = false
    /// A user has moved replicas off it. It gets others only to heal or drain, and as the last choice.
    public var isRelieved = false
    public var drain: Drain?
    /// The previous plan had the broker in `Plan.filling`, also if another controller made that plan.
    public var isFilling = false
    /// Whether sizes and traffic of its replicas are current. Moves for load need this of all brokers.
    public var hasLoadReport = true
    /// Empty if the broker has not reported them.
    public var directories: [DirectoryState] = []
    public var laneCount = 1
    /// The time for which the broker has had the same working log directories.
    public var directoriesAgeMilliseconds: Int64 = 0

    public init(id: Int32, rack: String? = nil) {
        self.id = id
        self.rack = rack
    }
}

/// A log directory of a broker.
public struct DirectoryState: Sendable {
    /// The size of the volume.
    public var totalByteCount: Int64
    /// Free space beyond the broker's reserve, as if moves between its directories were complete.
    public var freeByteCount: Int64
    /// False if the directory is cordoned, offline or in trouble.
    public var acceptsReplicas: Bool
    /// False while the directory is slow, hanging or full.
    public var mayLead: Bool

    public init(
        totalByteCount: Int64, freeByteCount: Int64, acceptsReplicas: Bool = true, mayLead: Bool = true
    ) {
        self.totalByteCount = totalByteCount
        self.freeByteCount = freeByteCount
        self.acceptsReplicas = acceptsReplicas
        self.mayLead = mayLead
    }
}

/// A topic.
public struct TopicState: Sendable {
    public var name: String
    /// By their numbers.
    public var partitions: [PartitionState]
    /// The rack that the topic prefers for its leaders.
    public var leaderRack: String?

    public init(name: String, partitions: [PartitionState], leaderRack: String? = nil) {
        self.name = name
        self.partitions = partitions
        self.leaderRack = leaderRack
    }
}

/// A partition. The lists of brokers have the meanings of Kafka's metadata.
public struct PartitionState: Sendable {
    /// The preferred leader first. During a reassignment this includes `adding` and `removing`.
    public var replicas: [Int32]
    public var inSync: [Int32]
    public var adding: [Int32] = []
    public var removing: [Int32] = []
    /// The active brokers whose replica is in a log directory that has failed.
    public var offline: [Int32] = []
    public var leader: Int32?
    /// Where the replicas are on their brokers, in the order of `replicas`; empty if that is unknown.
    public var places: [ReplicaPlace] = []
    public var load = PartitionLoad()
    /// A user has chosen the replicas. They move only off brokers that are lost or drained.
    public var isPlacedByHand = false
    /// The partition has moved recently, so it does not move for load.
    public var isResting = false

    /// A partition whose replicas are all in sync, and whose first replica leads.
    public init(replicas: [Int32]) {
        self.replicas = replicas
        inSync = replicas
        leader = replicas.first
    }
}

/// Where a replica is on its broker. A negative number means that the broker has not reported it.
public struct ReplicaPlace: Hashable, Sendable {
    /// An index of `BrokerState.directories`. For a replica that is moving between them: the target.
    public var directory: Int16
    public var lane: Int16

    public init(directory: Int16 = -1, lane: Int16 = -1) {
        self.directory = directory
        self.lane = lane
    }
}

/// Size and traffic of a partition, as its leader reports them.
public struct PartitionLoad: Hashable, Sendable {
    public var byteCount: Int64
    /// What a new replica copies, if tiered storage makes that less. It grows to `byteCount` later.
    public var copyByteCount: Int64?
    /// From producers.
    public var bytesInPerSecond: Int64
    /// To consumers; what followers fetch is not included.
    public var bytesOutPerSecond: Int64

    public init(byteCount: Int64 = 0, bytesInPerSecond: Int64 = 0, bytesOutPerSecond: Int64 = 0) {
        self.byteCount = byteCount
        self.bytesInPerSecond = bytesInPerSecond
        self.bytesOutPerSecond = bytesOutPerSecond
    }
}
