public import RecordFormat

/// What the planner wants to change, and what it cannot.
public struct Plan: Sendable, Equatable {
    /// The most urgent first, and at most one for each partition. Each is safe without the others, so any of
    /// them can begin now and the rest be planned again later.
    public var moves: [Move] = []
    /// The most urgent first.
    public var blockers: [Blocker] = []
    /// Brokers that are getting their share of replicas: `BrokerState.isFilling` of the next plan.
    public var filling: Set<Int32> = []

    public init() {}
}

/// One change of one partition.
public struct Move: Hashable, Sendable {
    /// The kinds of moves, the cheapest first.
    public enum Action: Hashable, Sendable {
        /// An in-sync replica becomes the preferred leader, and leads.
        case leader(from: Int32, to: Int32)
        case lane(broker: Int32, from: Int, to: Int)
        /// Between indexes of `BrokerState.directories`.
        case directory(broker: Int32, from: Int, to: Int)
        /// A new replica is copied from the leader. The old one is removed when all others are in sync. If
        /// several replicas leave lost or drained brokers, this names the first; `replicas` has them all.
        case copy(from: Int32, to: Int32)
    }

    public let partition: TopicPartition
    public let action: Action
    public let reason: MoveReason
    /// The partition's replicas after the move, the preferred leader first.
    public let replicas: [Int32]
    /// What has to be copied.
    public let byteCount: Int64

    public init(
        partition: TopicPartition, action: Action, reason: MoveReason, replicas: [Int32], byteCount: Int64
    ) {
        self.partition = partition
        self.action = action
        self.reason = reason
        self.replicas = replicas
        self.byteCount = byteCount
    }
}

/// Why a partition moves, in the order of priority. The raw values are the names in REST and metrics.
public enum MoveReason: String, CaseIterable, Sendable {
    /// A replica's broker is gone for good.
    case lostBroker = "lost-broker"
    /// The replicas are in fewer racks than they could be.
    case rackSpread = "rack-spread"
    case drain
    /// A log directory is filling up.
    case diskSpace = "disk-space"
    /// No replica is in the rack that the topic prefers for its leaders.
    case leaderRack = "leader-rack"
    /// A broker has fewer replicas than its share, as a new one has.
    case newBroker = "new-broker"
    case leaderTraffic = "leader-traffic"
    case laneTraffic = "lane-traffic"
    case replicaTraffic = "replica-traffic"
    case replicaSize = "replica-size"
    /// A broker has more replicas of a topic than its share.
    case replicaCount = "replica-count"
    case leaderCount = "leader-count"
}

/// Why moves that are needed are not in the plan.
public struct Blocker: Hashable, Sendable {
    /// What stands in the way.
    public enum Cause: Hashable, Sendable {
        /// The broker is absent, and counts as lost after this time. Moves that can wait do so until then.
        case absentBroker(Int32, remainingMilliseconds: Int64)
        /// A log directory of the broker has failed. Its replicas count as lost after this time.
        case failedDirectory(Int32, remainingMilliseconds: Int64)
        /// So many brokers are absent that the network or the controller is the more likely cause.
        case manyAbsentBrokers([Int32])
        /// The broker is demoted. Moves that can wait do so until it has recovered.
        case demotedBroker(Int32)
        /// The broker has not reported its load.
        case noLoadReport(Int32)
        /// The partitions have no leader to copy from.
        case noLeader
        /// Replicas that would stay are not in sync.
        case outOfSync
        /// All other brokers have a replica already, or accept none.
        case noBroker
        /// The brokers that could take the replicas are in racks that have one already.
        case noRack
        /// The brokers that could take the replicas lack the disk space.
        case noSpace
        case placedByHand
        /// Only copies would help, and `PlanOptions.copiesForLoad` is off.
        case copiesForLoadAreOff
    }

    public let cause: Cause
    /// The moves that are held up; nil if that is not one kind of them.
    public let reason: MoveReason?
    /// How many partitions are affected; 0 if the cause is not in partitions.
    public var partitionCount: Int
    /// One of these partitions.
    public let example: TopicPartition?

    public init(
        _ cause: Cause, reason: MoveReason? = nil, partitionCount: Int = 0, example: TopicPartition? = nil
    ) {
        self.cause = cause
        self.reason = reason
        self.partitionCount = partitionCount
        self.example = example
    }
}
