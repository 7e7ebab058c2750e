/// Decides which replication streams of a follower share a connection.
///
/// A request with keys has a small batch for each of many lanes, and a shared connection carries them in one
/// packet. One lane then sends or receives for all, so a lane with much traffic gets its own connection.
/// docs/decisions/0071-replication.md has the figures.
struct StreamSharing {
    /// The lanes whose streams share connections with those of this lane.
    private let group: Range<Int>

    /// Larger brokers form several groups, so that no lane has to serve all others.
    private static let usualLaneCount = 16
    /// With fewer lanes, sharing saves too few packets to pay for the way through another lane.
    private static let leastLaneCount = 8

    /// - Parameter setting: the value of `dmq.replica.stream.shared.lanes`.
    init(lane: Int, of laneCount: Int, setting: Int) {
        let size = setting > 0 ? setting : laneCount >= Self.leastLaneCount ? Self.usualLaneCount : 1
        let first = lane / size * size
        group = first..<min(first + size, laneCount)
    }

    /// The lane with the shared connection to a leader; nil if this lane shares none.
    func carrier(for leader: Int32) -> Int? {
        guard group.count > 1 else { return nil }
        // Fibonacci hashing spreads IDs such as 1, 2, 3 as well as 100, 200, 300.
        let fraction = Int(UInt32(bitPattern: leader) &* 0x9E37_79B9)
        return group.lowerBound + (fraction * group.count) >> 32
    }

    /// The window of a stream on a shared connection, and the most that its lane may get in a second. With
    /// the defaults a group stays within 40 MiB/s, which one TCP connection carries at 100 ms.
    static func lightByteCount(windowByteCount: Int) -> Int { max(windowByteCount / 4, 1) }

    /// Measures what one lane receives from one leader.
    ///
    /// | state | on | next |
    /// | --- | --- | --- |
    /// | light | more than `lightByteCount` within a second | heavy |
    /// | heavy | less than an eighth of that rate for a minute | light |
    struct Traffic {
        private(set) var isHeavy = false
        private var start: Duration?
        private var byteCount = 0

        private static let calmSeconds = 60

        /// - Returns: whether `isHeavy` has changed.
        mutating func noteMessage(byteCount size: Int, limit: Int, now: Duration) -> Bool {
            let wasHeavy = isHeavy
            let period = Duration.seconds(isHeavy ? Self.calmSeconds : 1)
            if start.map({ now - $0 >= period }) ?? true {
                if byteCount < limit * Self.calmSeconds / 8 { isHeavy = false }
                (start, byteCount) = (now, 0)
            }
            byteCount += size
            if byteCount > limit { isHeavy = true }
            return isHeavy != wasHeavy
        }
    }
}
