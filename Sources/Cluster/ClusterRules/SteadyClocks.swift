public import Base

/// The usual state of a `ClockTable` in two numbers, which threads can share without a lock. Both are
/// distances from this node's monotonic clock, in milliseconds.
public struct SteadyClocks: Sendable {
    public let own: Int64
    public let earliestPeer: Int64

    /// The table has to judge a wall clock that has moved further. Rounding alone moves it by 1.
    static let driftMilliseconds: Int64 = 10

    public init(own: Int64, earliestPeer: Int64) { (self.own, self.earliestPeer) = (own, earliestPeer) }

    /// What `ClockTable.time` would be; nil if the wall clock has jumped.
    public func time(wall: Int64, monotonic: Int64) -> ClusterTime? {
        let drift = wall.subtractingSaturated(monotonic).subtractingSaturated(own)
        guard drift.magnitude <= Self.driftMilliseconds else { return nil }
        var time = ClusterTime(wall)
        time.earliest = min(wall, monotonic.addingSaturated(earliestPeer))
        return time
    }
}
