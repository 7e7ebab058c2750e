package import Base

/// The records that went one way, to the brokers or from them, interval by interval.
package struct Flow: Sendable {
    /// What was acknowledged, or read, in one interval.
    struct Point: Sendable {
        var recordCount = 0
        /// The size of keys and values, before compression.
        var byteCount = 0
        var latency = Distribution()

        mutating func merge(_ other: Point) {
            recordCount += other.recordCount
            byteCount += other.byteCount
            latency.merge(other.latency)
        }
    }

    /// A longer run has longer intervals, so that memory and result files stay small.
    static let maximumPointCount = 360

    var intervalNanoseconds: UInt64
    var points: [Point] = []
    /// From the start to the last record, and at least as long as records were offered.
    var nanoseconds: UInt64 = 0
    /// The number of acknowledged record batches, and their size after compression.
    package var batchCount = 0
    var batchByteCount = 0

    package var recordCount: Int { points.reduce(0) { $0 + $1.recordCount } }
    package var byteCount: Int { points.reduce(0) { $0 + $1.byteCount } }
    var seconds: Double { Double(nanoseconds) / 1e9 }
    var recordsPerSecond: Double { nanoseconds > 0 ? Double(recordCount) / seconds : 0 }
    package var megabytesPerSecond: Double { nanoseconds > 0 ? Double(byteCount) / 1e6 / seconds : 0 }

    /// In nanoseconds, from when a record was due.
    package var latency: LatencyHistogram { points.map(\.latency).histogram }

    /// The intervals that lie within the first `nanoseconds`; at least the first one.
    func wholePoints(within nanoseconds: UInt64) -> [Point] {
        let count = max(1, min(Int(nanoseconds / intervalNanoseconds), Self.maximumPointCount))
        return points.prefix(count) + Array(repeating: Point(), count: max(0, count - points.count))
    }

    /// The highest p99 of any whole interval. Later records count for the last one.
    package func worstLatency(within nanoseconds: UInt64) -> UInt64 {
        let last = wholePoints(within: nanoseconds).count - 1
        let parts = points.prefix(last).map { [$0.latency] } + [points.dropFirst(last).map(\.latency)]
        return parts.map { $0.histogram.percentile(99) }.max() ?? 0
    }

    /// The rate of the slowest whole interval.
    package func worstRecordsPerSecond(within nanoseconds: UInt64) -> Double {
        let count = wholePoints(within: nanoseconds).map(\.recordCount).min() ?? 0
        return Double(count) * 1e9 / Double(intervalNanoseconds)
    }

    /// Adds to the interval that begins so long after the start.
    mutating func add(_ point: Point, at moment: UInt64) {
        while moment / intervalNanoseconds >= Self.maximumPointCount { doubleInterval() }
        let place = Int(moment / intervalNanoseconds)
        while points.count <= place { points.append(Point()) }
        points[place].merge(point)
    }

    private mutating func doubleInterval() {
        let old = exchange(&points, with: [])
        intervalNanoseconds *= 2
        for (place, point) in old.enumerated() {
            if place % 2 == 0 { points.append(point) } else { points[place / 2].merge(point) }
        }
    }

    /// Adds the records of another thread or machine, which began at the same time with the same interval.
    mutating func merge(_ other: Flow) {
        while intervalNanoseconds < other.intervalNanoseconds { doubleInterval() }
        for (place, point) in other.points.enumerated() {
            add(point, at: UInt64(place) * other.intervalNanoseconds)
        }
        nanoseconds = max(nanoseconds, other.nanoseconds)
        batchCount += other.batchCount
        batchByteCount += other.batchByteCount
    }
}
