internal import Base

/// Finds the turns of a lane that take long, and what they spent their time on.
///
/// It measures CPU time, so a busy machine raises no alarm. Reading that takes a system call, which the meter
/// makes only every few milliseconds. A figure may therefore include that much of the turns before.
public struct TurnMeter {
    /// A turn above `longNanoseconds`.
    struct LongTurn: Equatable {
        let nanoseconds: UInt64
        /// The longest step, if that took at least a quarter of the turn.
        let cause: String?
    }

    static let longNanoseconds: UInt64 = 50_000_000
    static let resolutionNanoseconds: UInt64 = 4_000_000
    /// Longer than the usual interval of scrapes.
    private static let windowNanoseconds: UInt64 = 60_000_000_000

    /// The turns that have taken more than 50 ms.
    public private(set) var longCount = 0
    private var reading: (time: UInt64, cpu: UInt64)
    private var step: (cause: String, start: UInt64, nanoseconds: UInt64)?
    private var window: UInt64 = 0
    private var longest: (previous: UInt64, current: UInt64) = (0, 0)

    init(now: UInt64, cpu: UInt64) { reading = (now, cpu) }

    /// The CPU time of the longest turn in this minute and the one before.
    public var longestNanoseconds: UInt64 { max(longest.previous, longest.current) }

    @inline(__always)
    func isDue(at now: UInt64) -> Bool { now &- reading.time >= Self.resolutionNanoseconds }

    /// Takes the CPU time of the lane's thread between two turns.
    mutating func read(cpu: UInt64, at now: UInt64) -> LongTurn? {
        let spent = cpu.subtractingSaturated(exchange(&reading, with: (now, cpu)).cpu)
        let current = now / Self.windowNanoseconds
        if current != window { longest = (current == window + 1 ? longest.current : 0, 0) }
        window = current
        longest.current = max(longest.current, spent)
        let step = step.take()
        guard spent > Self.longNanoseconds else { return nil }
        longCount += 1
        return LongTurn(nanoseconds: spent, cause: step?.nanoseconds ?? 0 >= spent / 4 ? step?.cause : nil)
    }

    mutating func noteStep(from start: UInt64, to end: UInt64, _ cause: () -> String) {
        let length = end - start
        guard length >= Self.resolutionNanoseconds, length > step?.nanoseconds ?? 0 else { return }
        // A step within this one says more.
        if let step, step.start >= start, step.nanoseconds >= length / 2 { return }
        step = (cause(), start, length)
    }
}
