/// The size and traffic of a replica, and where it is on its broker.
public struct ReplicaLoad: Hashable, Sendable {
    public var byteCount: Int64
    /// The part of it that is in tiered storage too.
    public var uploadedByteCount: Int64 = 0
    /// The number of its log directory; of the target while it moves between them.
    public var directory: Int16
    public var isMoving: Bool
    /// From producers and to consumers; -1 for a follower, and until a leader has been measured.
    public var bytesInPerSecond: Int64 = -1
    public var bytesOutPerSecond: Int64 = -1

    public init(byteCount: Int64, directory: Int16, isMoving: Bool) {
        self.byteCount = byteCount
        self.directory = directory
        self.isMoving = isMoving
    }
}

/// Counts the traffic of a replica, and finds out when its load has changed enough to be reported again.
public struct ReplicaMeter: Sendable {
    var bytesIn = 0
    var bytesOut = 0
    /// When the counts were zero.
    private var start: Duration?
    private var reported: ReplicaLoad?

    /// Rates over less time are mostly noise.
    private static let shortestPeriod = Duration.milliseconds(500)
    /// Lower rates count as none, so that heartbeats and commits of idle clients cause no reports.
    private static let leastRate: Int64 = 1 << 10
    private static let leastSizeChange: Int64 = 64 << 10

    public init() {}

    /// Measures the replica.
    ///
    /// - Parameters:
    ///   - found: without rates.
    ///   - isExact: any change of the size counts, not only one of a few percent.
    /// - Returns: nil if the load is about the one that was returned last.
    public mutating func takeChange(
        _ found: ReplicaLoad, isLeader: Bool, isExact: Bool, now: Duration
    ) -> ReplicaLoad? {
        var load = found
        if let start, now - start < Self.shortestPeriod {
            load.bytesInPerSecond = reported?.bytesInPerSecond ?? -1
            load.bytesOutPerSecond = reported?.bytesOutPerSecond ?? -1
        } else {
            if let start, isLeader {
                load.bytesInPerSecond = Self.rate(bytesIn, now - start)
                load.bytesOutPerSecond = Self.rate(bytesOut, now - start)
            }
            (start, bytesIn, bytesOut) = (now, 0, 0)
        }
        if let old = reported, old.directory == load.directory, old.isMoving == load.isMoving,
            Self.isNear(old.bytesInPerSecond, load.bytesInPerSecond),
            Self.isNear(old.bytesOutPerSecond, load.bytesOutPerSecond),
            old.uploadedByteCount == load.uploadedByteCount,
            abs(old.byteCount - load.byteCount)
                <= (isExact ? 0 : max(old.byteCount / 64, Self.leastSizeChange))
        {
            return nil
        }
        reported = load
        return load
    }

    private static func rate(_ byteCount: Int, _ period: Duration) -> Int64 {
        let rate = Int64(min(max(Double(byteCount) / (period / .seconds(1)), 0), 0x1p60))
        return rate < leastRate ? 0 : rate
    }

    private static func isNear(_ old: Int64, _ new: Int64) -> Bool { abs(old - new) <= max(old, 0) / 20 }
}
