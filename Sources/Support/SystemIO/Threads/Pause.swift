internal import Base
internal import Glibc

/// A wait for time to pass that can be ended early, for threads that do their work at a bounded rate.
public final class Pause: @unchecked Sendable {
    // @unchecked: `isOver` is touched only with the monitor's lock held.
    private let monitor = Monitor()
    private let clock = SystemClock()
    private var isOver = false

    public init() {}

    /// Blocks the calling thread for `nanoseconds`, or until `end`.
    /// - Returns: false after `end`.
    @discardableResult
    public func wait(nanoseconds: UInt64) -> Bool {
        let deadline = clock.monotonicNanoseconds().addingSaturated(nanoseconds)
        return monitor.locked {
            while !isOver && monitor.wait(untilMonotonic: deadline) {}
            return !isOver
        }
    }

    /// Ends every wait, those that are to come included.
    public func end() {
        monitor.locked {
            isOver = true
            monitor.wakeAll()
        }
    }
}
