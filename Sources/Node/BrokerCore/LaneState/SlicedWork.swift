internal import Base
package import LogStorage
internal import Transport

/// Spreads work over the turns of a lane, so that requests and heartbeats are served in between.
///
/// Slices run in order, until the turn's `WorkBudget` is spent. One unit is a record, an offset or a similar
/// item of a few microseconds.
package final class SlicedWork: @unchecked Sendable {
    // @unchecked: touched on its lane only.

    /// Returns the units of work that it has done.
    package typealias Slice = () -> Int

    /// Several milliseconds. The last slice of a turn may exceed it.
    package static let turnBudget = 1_000
    /// The work that a slice should aim for, and that is not worth handing to another thread.
    package static let sliceBudget = 250

    static let turnNanoseconds: UInt64 = 15_000_000

    private let lane: Lane
    /// Has at most one slice for each coordinator, duty and request in flight.
    private var waiting = Backlog<(slice: Slice, origin: StaticString)>()
    private var budget = WorkBudget(units: turnBudget, nanoseconds: turnNanoseconds)
    /// The turn whose work `budget` counts.
    private var countedTurn = 0
    private var isScheduled = false
    private var hasEnded = false

    init(_ lane: Lane) { self.lane = lane }

    /// Runs a slice at once if none waits and the turn has budget left, and otherwise later.
    /// - Parameter origin: names the slice in the log if it takes long.
    package func run(origin: StaticString = #fileID, _ slice: @escaping Slice) {
        if waiting.isEmpty && hasBudget() { perform(slice) } else { add(origin: origin, slice) }
    }

    /// Runs a slice after this call has returned, unless the lane ends first.
    package func add(origin: StaticString = #fileID, _ slice: @escaping Slice) {
        if hasEnded { return }
        waiting.append((slice, origin))
        if !isScheduled { schedule() }
    }

    /// Divides a walk over many items into slices of this queue.
    package func slicer(origin: StaticString = #fileID) -> Slicer {
        Slicer(budget: Self.turnBudget, timeLimit: (Self.turnNanoseconds, lane.timeSource)) { [self] in
            add(origin: origin, $0)
        }
    }

    /// Drops the slices that wait, because they hold the lane.
    func end() {
        hasEnded = true
        _ = exchange(&waiting, with: Backlog())
    }

    private func hasBudget() -> Bool {
        let turn = lane.counters.turns.value
        if exchange(&countedTurn, with: turn) != turn { budget.renew() }
        return !budget.isSpent
    }

    private func perform(_ slice: Slice) {
        let start = lane.timeSource.monotonicNanoseconds()
        let units = slice()
        budget.spend(max(units, 1), nanoseconds: lane.timeSource.monotonicNanoseconds() - start)
    }

    private func schedule() {
        isScheduled = true
        if lane.submit({ [self] in runWaiting() }) { return }
        // The inbox is full, and no further slice may come to try again.
        lane.schedule(afterMilliseconds: 1) { [weak self] in self?.runWaiting() }
    }

    private func runWaiting() {
        while hasBudget(), let next = waiting.removeFirst() {
            lane.attribute(to: "work of \(next.origin)") { perform(next.slice) }
        }
        if waiting.isEmpty { isScheduled = false } else { schedule() }
    }
}
