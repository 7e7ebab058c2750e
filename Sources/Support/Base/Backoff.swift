/// Exponential backoff: each pause is twice as long as the one before, up to a maximum. Pauses have the unit
/// of the two limits, which is usually milliseconds.
public struct Backoff: Sendable {
    private let first: Int64
    private let longest: Int64
    private var failureCount = 0

    /// - Parameters:
    ///   - first: the first pause.
    ///   - longest: the longest pause before jitter. It is raised to `first` if it is shorter.
    public init(first: Int64, longest: Int64 = .max) {
        self.first = first
        self.longest = max(longest, first)
    }

    /// The pause after a failure that follows `count` others, for callers that count failures themselves.
    public func pause(after count: Int) -> Int64 { doubled(first, times: count) }

    /// The pause after one more failure, without jitter.
    public mutating func next() -> Int64 {
        defer { failureCount += 1 }
        return pause(after: failureCount)
    }

    /// The pause after one more failure. It varies by a fifth in both directions, and is at least 1.
    public mutating func next(_ random: inout SeededGenerator) -> Int64 {
        let pause = doubled(max(first, 1), times: failureCount)
        failureCount += 1
        let spread = UInt64(pause.multipliedSaturated(by: 2) / 5 + 1)
        return max(1, (pause - pause / 5).addingSaturated(Int64(random.next() % spread)))
    }

    /// Begins with the first pause again.
    public mutating func reset() { failureCount = 0 }

    private func doubled(_ pause: Int64, times: Int) -> Int64 {
        // A longer shift would reach the sign bit.
        min(pause.multipliedSaturated(by: 1 << min(times, 62)), longest)
    }
}
