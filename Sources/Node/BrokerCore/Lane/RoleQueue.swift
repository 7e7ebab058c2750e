internal import Base
internal import RecordFormat
internal import Transport

/// The partitions of a lane whose replicas have yet to follow the metadata.
///
/// One update can create, delete or re-elect thousands of partitions. The first ones follow at once, and the
/// others in later turns, by the metadata of then. Until that, they behave as on a broker that lags behind.
package final class RoleQueue {
    enum Kind: Int, CaseIterable {
        /// A new leader or in-sync set. Clients wait for these, so they go first.
        case role
        /// A log is created or deleted.
        case log

        /// In the units of `SlicedWork`.
        var cost: Int { self == .role ? 2 : 16 }
    }

    private unowned let broker: BrokerLane
    private let core: LaneCore
    private var kinds: [TopicPartition: Kind] = [:]
    /// By kind. An entry that `kinds` lacks has had its turn.
    private var lines = Kind.allCases.map { _ in Backlog<TopicPartition>() }
    private var spent = (turn: 0, units: 0)
    private var waiters: [() -> Void] = []

    init(_ broker: BrokerLane) {
        self.broker = broker
        core = broker.core
    }

    var isEmpty: Bool { kinds.isEmpty }
    var partitions: some Sequence<TopicPartition> { kinds.keys }

    /// Takes a partition if this turn has done enough.
    /// - Returns: false if the caller has to update the replica now.
    func postpone(_ partition: TopicPartition, _ kind: Kind) -> Bool {
        let turn = core.lane.counters.turns.value
        if turn != spent.turn { spent = (turn, 0) }
        spent.units += kind.cost
        // A small change takes effect at once, however slow the machine is.
        let isLate = spent.units > SlicedWork.sliceBudget && isOverdue(since: core.lane.now)
        guard spent.units > SlicedWork.turnBudget || isLate else { return false }
        if kinds.updateValue(kind, forKey: partition) != kind { lines[kind.rawValue].append(partition) }
        if !exchange(&broker.hasQueuedRoles, with: true) { core.background.add(runSlice) }
        return true
    }

    /// Updates a partition's replica now if it waits.
    func expedite(_ partition: TopicPartition) {
        guard kinds.removeValue(forKey: partition) != nil, broker.owns(partition) else { return }
        broker.roles.applyMetadata(to: partition)
    }

    /// Calls `done` when no partition waits, unless the lane ends first.
    package func whenEmpty(_ done: @escaping () -> Void) {
        if isEmpty { done() } else { waiters.append(done) }
    }

    func end() { (kinds, waiters) = ([:], []) }

    private func isOverdue(since start: UInt64) -> Bool {
        core.lane.timeSource.monotonicNanoseconds() - start > SlicedWork.turnNanoseconds
    }

    private func runSlice() -> Int {
        let start = core.lane.timeSource.monotonicNanoseconds()
        var work = 0
        for kind in Kind.allCases {
            while work < SlicedWork.turnBudget, let partition = lines[kind.rawValue].removeFirst() {
                work += kinds[partition]?.cost ?? 0
                expedite(partition)
                if isOverdue(since: start) { work = SlicedWork.turnBudget }
            }
        }
        if !isEmpty {
            core.background.add(runSlice)
            return work
        }
        (kinds, lines, broker.hasQueuedRoles) = ([:], lines.map { _ in Backlog() }, false)
        for done in exchange(&waiters, with: []) { done() }
        return work
    }
}
