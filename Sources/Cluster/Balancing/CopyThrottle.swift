internal import Base

/// Steers the rate of copies by the latency of producers, about once a second.
///
/// A produce request is slow if it takes half as long again as the usual p99 (`ProduceLatencies`). As long as
/// at most one in a hundred is, the p99 is within that bound.
///
/// | in the last step | the rate |
/// | --- | --- |
/// | few requests were slow | rises: fast while it is far below the rate that last hurt, then slowly |
/// | more were slow | falls below what the copies have reached |
/// | no request came, three times in a row | has no limit |
public struct CopyThrottle: Hashable, Sendable {
    /// In bytes per second for each receiving broker; nil: no limit.
    public private(set) var rate: Int64? = initialRate
    /// The rate at which producers last suffered.
    private var ceiling = Double.infinity
    /// Slow requests that may still come. It is saved up, so that one of few requests is no alarm.
    private var credit = leastCredit
    private var quietCount = 0

    /// Copies begin with this, before anything is known.
    public static let initialRate: Int64 = 16 << 20
    private static let lowestRate = Double(64 << 10)
    private static let slowShare = 0.01
    private static let leastCredit = 2.0
    /// One step without responses may be a stall that the copies have caused.
    private static let quietLimit = 3
    /// Restoring a lost replica matters more than the latency of producers.
    private static let restoringFactor: Int64 = 4

    public init() {}

    /// - Parameters:
    ///   - requestCount: produce requests since the last step, at the brokers that the copies involve.
    ///   - reachedRate: the highest rate at which a broker has received copies.
    public mutating func step(requestCount: Int64, slowCount: Int64, reachedRate: Int64) {
        guard requestCount > 0 else {
            quietCount = min(quietCount + 1, Self.quietLimit)
            if quietCount == Self.quietLimit { rate = nil }
            return
        }
        quietCount = 0
        let (requests, slow, reached) = (Double(requestCount), Double(slowCount), Double(reachedRate))
        var next = rate.map { Double($0) } ?? max(reached, Double(Self.initialRate))
        let allowed = requests * Self.slowShare
        credit = min(credit, Self.leastCredit) + allowed - slow
        if credit < 0 {
            credit = 0
            if reached > 0 { next = min(next, reached) }
            ceiling = next
            next *= slow > allowed * 5 ? 0.5 : 0.75
        } else if next < reached * 2 {
            // A rate that the copies do not use has not been tried, so it does not rise.
            if next > ceiling * 1.25 { ceiling = .infinity }
            next *= next < ceiling * 0.6 ? 1.25 : 1.02
        }
        rate = Int64(min(max(next, Self.lowestRate), 0x1p60))
    }

    /// The rate for one broker, at which its copies end whatever the producers do; nil: no limit.
    ///
    /// - Parameters:
    ///   - growth: bytes per second that producers write to the partitions that the broker is copying.
    ///   - floor: how much faster than that they are copied at least.
    public func limit(growth: Int64, floor: Int64, isRestoring: Bool) -> Int64? {
        // The growth was measured some seconds ago, and may have risen.
        let least = floor.multipliedSaturated(by: isRestoring ? Self.restoringFactor : 1)
            .addingSaturated(growth).addingSaturated(growth / 2)
        return rate.map { max($0, least) }
    }
}
