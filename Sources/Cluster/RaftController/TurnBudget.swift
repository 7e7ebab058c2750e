internal import Base

/// Counts the controller's work in one turn of its lane, so that Raft's messages are answered in between. An
/// item is a record that is decided, appended or applied, or a partition whose next state is computed.
final class TurnBudget {
    private var budget: WorkBudget
    private let timeSource: any TimeSource
    private unowned let quorum: QuorumDriver
    /// The items of all turns.
    private(set) var itemCount = 0
    /// A time just after the last work, in nanoseconds. A timer for it fires in the next turn.
    private(set) var nextTurn: UInt64 = 0

    init(itemsPerTurn: Int, _ quorum: QuorumDriver, _ timeSource: any TimeSource) {
        budget = WorkBudget(units: itemsPerTurn)
        self.quorum = quorum
        self.timeSource = timeSource
    }

    /// The only voter has no limit: it cannot lose an election, and may run without timers.
    var remaining: Int { quorum.isOnlyVoter ? .max : budget.remainingUnits }

    var isSpent: Bool { budget.isSpent && !quorum.isOnlyVoter }

    func spend(_ count: Int) {
        budget.spend(count)
        itemCount += count
        nextTurn = timeSource.monotonicNanoseconds() + 1
    }

    func beginTurn() { budget.renew() }
}
