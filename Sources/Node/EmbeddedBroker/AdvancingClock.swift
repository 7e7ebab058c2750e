internal import Base
internal import SystemIO

/// The machine's clocks plus the time that a test has skipped.
final class AdvancingClock: TimeSource {
    private let system = SystemClock()
    private let skippedMilliseconds = Locked<Int64>(0)

    func advance(milliseconds: Int64) { skippedMilliseconds.withLock { $0 += milliseconds } }

    func monotonicNanoseconds() -> UInt64 {
        system.monotonicNanoseconds().adding(milliseconds: skippedMilliseconds.withLock { $0 })
    }

    func wallClockMilliseconds() -> Int64 {
        system.wallClockMilliseconds().addingSaturated(skippedMilliseconds.withLock { $0 })
    }
}
