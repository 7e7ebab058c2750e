public import RecordFormat

/// Decides when a node that has started is ready: when another node can stop without harm to `acks=all`.
///
/// A node that was ready once stays ready. Otherwise the failure of one node would take the others out of
/// their load balancer, and so would each replica that the balancer adds.
public struct Readiness: Sendable {
    /// Some of the node's replicas.
    public struct Replicas: Sendable, Equatable {
        public private(set) var count = 0
        /// The first one that was added.
        public private(set) var example: TopicPartition?

        mutating func add(_ partition: TopicPartition) {
            count += 1
            example = example ?? partition
        }
    }

    /// What the node knows about itself.
    public struct Facts: Sendable {
        let hasQuorum: Bool
        let isFenced: Bool
        fileprivate var behind = Replicas()
        fileprivate var repairing = Replicas()
        fileprivate var failed = Replicas()
        fileprivate var leaderless = Replicas()

        /// - Parameter hasQuorum: the quorum has a leader, and the node has caught up with its metadata.
        public init(hasQuorum: Bool, isFenced: Bool) {
            self.hasQuorum = hasQuorum
            self.isFenced = isFenced
        }

        /// Adds one of the node's replicas.
        /// - Parameter isAdding: a reassignment adds the replica. Such a replica is not needed for
        ///   `min.insync.replicas`, and may be copied for hours.
        /// - Parameter isRepairing: the replica is incomplete, and its repair has not failed. A hole that no
        ///   copy can fill must not keep the node unready.
        public mutating func add(
            _ partition: TopicPartition, hasLeader: Bool, isInSync: Bool, isAdding: Bool, hasDirectory: Bool,
            isRepairing: Bool = false
        ) {
            if !hasLeader { return leaderless.add(partition) }
            if isRepairing, !isAdding { return repairing.add(partition) }
            if isInSync || isAdding { return }
            if hasDirectory { behind.add(partition) } else { failed.add(partition) }
        }
    }

    /// Why a node is not ready.
    public enum Obstacle: Sendable, Equatable {
        case noQuorum
        case fenced
        /// The log directory of these replicas is offline, so they cannot catch up.
        case failedDirectory(Replicas)
        case catchingUp(Replicas)
        case repairing(Replicas)
    }

    /// The result of a check.
    public enum Verdict: Sendable, Equatable {
        /// Replicas without a leader are not waited for: they have nothing to copy from, and their leader may
        /// be on a node that starts only when this one is ready.
        case ready(leaderless: Replicas)
        case waiting(Obstacle)
    }

    /// Whether a check has found the node ready. No more checks are needed then.
    public private(set) var isReached = false

    public init() {}

    /// Checks the node, unless it has been ready before.
    public mutating func check(_ facts: Facts) -> Verdict {
        if !isReached {
            if !facts.hasQuorum { return .waiting(.noQuorum) }
            if facts.isFenced { return .waiting(.fenced) }
            if facts.failed.example != nil { return .waiting(.failedDirectory(facts.failed)) }
            if facts.behind.example != nil { return .waiting(.catchingUp(facts.behind)) }
            if facts.repairing.example != nil { return .waiting(.repairing(facts.repairing)) }
        }
        isReached = true
        return .ready(leaderless: facts.leaderless)
    }
}
