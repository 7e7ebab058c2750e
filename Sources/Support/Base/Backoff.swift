public import Base

/// Exponential backoff with jitter: each pause is twice as long as the one before, up to a maximum.
public struct Backoff: Sendable {
    private let first: Int64
    private let longest: Int64
    private var failures = 0

    /// - Parameters:
    ///   - first: the first pause in milliseconds.
    ///   - longest: the longest one in milliseconds, before jitter.
    public init(first: Int64, longest: Int64) {
        self.first = max(first, 1)
        self.longest = max(longest, first)
    }

    /// The pause after one more failure, in milliseconds.
    public mutating func next(_ random: inout SeededGenerator) -> Int64 {
        // No maximum needs more than 20 doublings.
        let doubled = first.multipliedSaturated(by: 1 << min(failures, 20))
        failures += 1
        let pause = min(doubled, longest)
        let spread = UInt64(pause.multipliedSaturated(by: 2) / 5 + 1)
        return max(1, (pause - pause / 5).addingSaturated(Int64(random.next() % spread)))
    }

    /// Begins with the first pause again.
    public mutating func reset() { failures = 0 }
}
