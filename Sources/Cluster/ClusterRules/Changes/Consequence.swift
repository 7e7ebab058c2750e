internal import Base
public import RecordFormat

/// Something that a cluster could not do after a change.
public enum Consequence: Sendable, Equatable {
    /// What follows for the change.
    public enum Weight: String, Sendable, CaseIterable {
        /// The change is not made, unless the operator insists where that is possible.
        case refused
        /// A stop has this effect even in a healthy cluster, so waiting does not help.
        case unavoidable
        /// The change is made, with a warning.
        case warning
    }

    // The quorum
    case noMajority(leftCount: Int, voterCount: Int, missing: [Int32], isUnavoidable: Bool)
    case noVoter(Int32)
    case twoVoters

    // Brokers that stop
    case noLeader(Shortage)
    /// Only incomplete replicas would be left.
    case recordsMissing(Shortage)
    case noWrites(Shortage)
    case onlyReplicaStops([TopicPartition])
    case neededReplicaStops([TopicPartition])

    // Brokers that leave
    case lastCopy(Int32, [TopicPartition])
    case replicasStay(Int32, count: Int)
    case voteStays(Int32)
    case fewOpenBrokers(Int)
    case noPlace([TopicPartition])
    case noSource([TopicPartition])
    case movesWait([Int32])
    case setAsideStays(count: Int64)

    // Topics
    case protectedOnOneDisk(String)
    case oneReplica(String)
    case allReplicasNeeded(String, count: Int)
    case stateLost(String, contents: String)

    // Permissions and limits
    /// - Parameter needsSuperUser: an ACL would not help a cluster that starts.
    case nodesLockedOut(String, needsSuperUser: Bool)
    case loginLost(String, nodes: [Int32])
    case clientsStalled(String, byteRate: Int)
    case throttleStays(String)
    case copiesThrottled(byteRate: Int64)

    public var weight: Weight {
        switch self {
        case .noMajority(_, _, _, let isUnavoidable): isUnavoidable ? .unavoidable : .refused
        case .noVoter, .noLeader, .recordsMissing, .noWrites, .lastCopy, .noPlace, .noSource,
            .protectedOnOneDisk, .stateLost, .nodesLockedOut, .loginLost:
            .refused
        case .onlyReplicaStops, .neededReplicaStops: .unavoidable
        case .twoVoters, .replicasStay, .voteStays, .fewOpenBrokers, .movesWait, .setAsideStays, .oneReplica,
            .allReplicasNeeded, .clientsStalled, .throttleStays, .copiesThrottled:
            .warning
        }
    }

    /// The effect and how to go on, for a terminal.
    public var line: String { "\(text); \(remedy)" }
}

/// Partitions that would have too few replicas, and the brokers that they wait for.
public struct Shortage: Sendable, Equatable {
    public private(set) var partitions: [TopicPartition] = []
    public private(set) var brokers: Set<Int32> = []

    mutating func add(_ partition: TopicPartition, _ awaited: [Int32]) {
        partitions.append(partition)
        brokers.formUnion(awaited)
    }
}

/// The effects of a stop as programs read them.
extension Consequence {
    /// Nil for the consequences of other changes. A released code keeps its meaning.
    public var stopEffect: (code: String, nodes: [Int32], partitions: [TopicPartition])? {
        switch self {
        case .noMajority(_, _, let missing, _): ("no-majority", missing, [])
        case .noLeader(let found): ("no-leader", found.brokers.sorted(), found.partitions)
        case .recordsMissing(let found): ("records-missing", found.brokers.sorted(), found.partitions)
        case .noWrites(let found): ("no-writes", found.brokers.sorted(), found.partitions)
        case .onlyReplicaStops(let partitions): ("no-leader", [], partitions)
        case .neededReplicaStops(let partitions): ("no-writes", [], partitions)
        default: nil
        }
    }
}
