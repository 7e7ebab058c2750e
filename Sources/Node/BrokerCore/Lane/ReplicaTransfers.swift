internal import Synchronization

/// Counts the replicas of a node that have left a lane, and those that have reached the next. Any thread.
final class ReplicaTransfers: Sendable {
    private let begun = Atomic(0)
    private let ended = Atomic(0)

    /// How often lanes are asked for their replicas while some are on their way. A transfer passes through
    /// the same inboxes as the question, so it rarely disturbs more than two attempts.
    static let attemptLimit = 8

    var begunCount: Int { begun.load(ordering: .sequentiallyConsistent) }
    var endedCount: Int { ended.load(ordering: .sequentiallyConsistent) }

    func noteBegun() { begun.add(1, ordering: .sequentiallyConsistent) }
    func noteEnded() { ended.add(1, ordering: .sequentiallyConsistent) }
}
