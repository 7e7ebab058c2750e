internal import Base
internal import SystemIO

/// The machine's clocks plus the time that a test has skipped.
final class AdvancingClock: TimeSource {
    private let system = SystemClock()
    private let skippedMilliseconds = Locked<Int64>(0)

    func advance(milliseconds: Int64) { skippedMilliseconds.withLock { $0 += milliseconds } }

    func monotonicNanoseconds() -> UInt64 {
        system.monotonicNanoseconds() + UInt64(skippedMilliseconds.withLock { $0 }) * 1_000_000
    }

    func wallClockMilliseconds() -> Int64 {
        system.wallClockMilliseconds() + skippedMilliseconds.withLock { $0 }
    }
}
