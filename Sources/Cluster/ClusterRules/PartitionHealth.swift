/// How well a partition is replicated, with the meanings of Kafka's metrics.
public struct PartitionHealth: Sendable, Equatable {
    public let hasLeader: Bool
    /// Fewer replicas are in sync than the replication factor. Replicas that a reassignment is adding do not
    /// raise the factor.
    public let isUnderReplicated: Bool
    /// `acks=all` is refused.
    public let isUnderMinimum: Bool
    /// With one in-sync replica less, `acks=all` is refused.
    public let isAtMinimum: Bool

    /// - Parameters:
    ///   - replicaCount: includes the replicas that a reassignment is adding.
    ///   - neededCount: the in-sync replicas that `acks=all` needs; nil if that is unknown.
    public init(hasLeader: Bool, replicaCount: Int, addingCount: Int, inSyncCount: Int, neededCount: Int?) {
        self.hasLeader = hasLeader
        isUnderReplicated = inSyncCount < replicaCount - addingCount
        isUnderMinimum = inSyncCount < neededCount ?? 0
        isAtMinimum = inSyncCount == neededCount
    }

    /// The worst thing that holds for the partition; nil if it is healthy.
    public var problem: PartitionProblem? {
        if !hasLeader { return .offline }
        if isUnderMinimum { return .underMinimum }
        return isUnderReplicated ? .underReplicated : nil
    }
}

/// What is wrong with a partition, the worst first.
public enum PartitionProblem: Sendable {
    case offline
    case underMinimum
    case underReplicated
}

/// Counts partitions by their health. A partition can be in several of the counts.
public struct PartitionCounts: Sendable, Equatable {
    public private(set) var total = 0
    public private(set) var underReplicated = 0
    public private(set) var underMinimum = 0
    public private(set) var atMinimum = 0
    /// Without a leader.
    public private(set) var offline = 0
    /// Replicas are being added or removed.
    public private(set) var reassigning = 0

    public init() {}

    /// Counts one more partition.
    public mutating func add(_ health: PartitionHealth, isReassigning: Bool) {
        total += 1
        if !health.hasLeader { offline += 1 }
        if health.isUnderReplicated { underReplicated += 1 }
        if health.isUnderMinimum { underMinimum += 1 }
        if health.isAtMinimum { atMinimum += 1 }
        if isReassigning { reassigning += 1 }
    }
}
