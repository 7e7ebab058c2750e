/// How much a restoration sends before it waits for all acknowledgements: what the link carries in a few
/// seconds. A producer's time-outs include the wait behind earlier batches, so on a thin link a full buffer
/// would fail although its bytes move.
struct RestoreWindow {
    private var limit = RestoreWindow.smallestByteCount
    private var byteCount = 0
    private var start: UInt64

    private static let smallestByteCount = 1 << 20
    /// Long against a round trip, and short against the default of `--timeout`.
    private static let nanoseconds = 3e9
    /// A short burst can be faster than the link.
    private static let largestGrowth = 4.0

    /// - Parameter now: nanoseconds of the monotonic clock.
    init(now: UInt64) { start = now }

    var isFull: Bool { byteCount >= limit }

    mutating func add(_ count: Int) { byteCount += count }

    /// All bytes are acknowledged.
    mutating func reopen(now: UInt64) {
        let growth = min(Self.nanoseconds / Double(max(now - start, 1)), Self.largestGrowth)
        limit = max(Int(Double(byteCount) * growth), Self.smallestByteCount)
        (byteCount, start) = (0, now)
    }
}
