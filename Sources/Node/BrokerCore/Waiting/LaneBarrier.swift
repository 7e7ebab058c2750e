internal import Synchronization
package import Transport

extension Lane {
    /// Runs `body` on this lane: at once if the calling thread is the lane's own, or visits it.
    /// - Returns: false if the lane has ended; then `body` will not run.
    @discardableResult
    package func perform(_ body: @escaping @Sendable () -> Void) -> Bool {
        if isCurrent {
            body()
            return true
        }
        return submit(body)
    }

    /// Runs `body` on this lane: at once if that is `sender`, and otherwise as `submit(from:)` does.
    /// - Returns: false if the lane has ended; then `body` will not run.
    @inline(__always) @discardableResult
    func perform(from sender: Lane, mayVisit: Bool = false, _ body: @escaping @Sendable () -> Void) -> Bool {
        guard sender === self else { return submit(from: sender, mayVisit: mayVisit, body) }
        body()
        return true
    }
}

/// Orders work behind what was handed to several lanes before.
package enum LaneBarrier {
    /// Calls `done` on `lane` once all `lanes` have run what was submitted to them before this call. New
    /// metadata that were published before are then known on every lane.
    package static func wait(for lanes: [Lane], then lane: Lane, _ done: @escaping @Sendable () -> Void) {
        let left = Countdown(lanes.count)
        for one in lanes {
            let isSent = one.perform { if left.countDown() { lane.perform(done) } }
            // A lane that has ended has nothing left to run.
            if !isSent, left.countDown() { lane.perform(done) }
        }
    }
}

/// Counts down from several threads.
final class Countdown: Sendable {
    private let left: Atomic<Int>

    init(_ count: Int) { left = Atomic(count) }

    /// - Returns: whether this was the last.
    func countDown() -> Bool { left.subtract(1, ordering: .acquiringAndReleasing).newValue == 0 }
}
