/// Counts produce requests by their latency, and learns which latency is usual while nothing is copied.
public struct ProduceLatencies: Sendable {
    /// Of the current period: four buckets for each power of two of nanoseconds.
    @usableFromInline var counts = [Int64](repeating: 0, count: bucketCount)
    /// The same of the periods without copies, the older ones with less weight.
    private var usual = [Double](repeating: 0, count: bucketCount)

    private static let bucketCount = 256
    private static let keptShare = 0.8
    /// Fewer requests say nothing about a percentile.
    private static let leastCount = 20.0
    private static let slowFactor = 1.5
    /// No request is slow below the first; while the usual latency is unknown, above the second it is.
    private static let leastSlowNanoseconds = 1e6
    private static let unknownSlowNanoseconds = 50e6

    public init() {}

    /// Counts a request. Allocates nothing.
    @inlinable public mutating func record(nanoseconds: UInt64) { counts[Self.bucket(of: nanoseconds)] &+= 1 }

    @inlinable static func bucket(of nanoseconds: UInt64) -> Int {
        let value = nanoseconds | 4
        let power = 63 &- value.leadingZeroBitCount
        return power &<< 2 | Int(truncatingIfNeeded: value &>> UInt64(truncatingIfNeeded: power &- 2)) & 3
    }

    private static func middle(of bucket: Int) -> Double {
        Double(sign: .plus, exponent: bucket >> 2, significand: 1.125 + Double(bucket & 3) / 4)
    }

    /// Ends a period.
    ///
    /// - Parameter isUsual: no copies ran in it.
    /// - Returns: its requests, and those that took half as long again as the usual p99.
    public mutating func takeCounts(isUsual: Bool) -> (all: Int64, slow: Int64) {
        let all = counts.reduce(0, &+)
        if all == 0 { return (0, 0) }
        let limit = slowNanoseconds
        var slow: Int64 = 0
        for bucket in counts.indices {
            if Self.middle(of: bucket) > limit { slow &+= counts[bucket] }
            if isUsual { usual[bucket] = usual[bucket] * Self.keptShare + Double(counts[bucket]) }
            counts[bucket] = 0
        }
        return (all, slow)
    }

    private var slowNanoseconds: Double {
        let total = usual.reduce(0, +)
        if total < Self.leastCount { return Self.unknownSlowNanoseconds }
        var above = 0.0
        let p99 = usual.indices.reversed().first { bucket in
            above += usual[bucket]
            return above > total / 100
        }
        return max(Self.middle(of: p99 ?? 0) * Self.slowFactor, Self.leastSlowNanoseconds)
    }
}
