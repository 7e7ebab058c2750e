internal import Base

/// The time at which requests begin and end, with fewer looks at the clock than requests: each costs 0.4 % of
/// what a small request does.
///
/// A lane reads the clock when a turn begins. Within the turn this clock is read again for each response
/// whose request came in the same turn, and for every eighth request. So a request that waits for others is
/// taken to have begun at most seven short requests too early.
struct TurnClock {
    private let timeSource: any TimeSource
    private var turn: UInt64 = 0
    private var latest: UInt64 = 0
    private var startCount = 0

    private static let startsPerReading = 8

    init(_ timeSource: any TimeSource) { self.timeSource = timeSource }

    /// A request is taken up.
    /// - Parameter turn: when the lane's turn began, as for `end`.
    mutating func start(turn: UInt64) -> UInt64 {
        if turn != self.turn {
            self.turn = turn
            latest = turn
            startCount = 0
        }
        startCount += 1
        if startCount.isMultiple(of: Self.startsPerReading) { read() }
        return latest
    }

    /// A request that came in the turn `arrival` has its response.
    mutating func end(arrival: UInt64, turn: UInt64) -> UInt64 {
        if arrival != turn { return turn }
        read()
        return latest
    }

    private mutating func read() { latest = max(timeSource.monotonicNanoseconds(), latest) }
}
