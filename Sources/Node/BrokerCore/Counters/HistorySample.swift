internal import Base

/// What one lane, one broker or a whole cluster has done in an interval of ten seconds.
///
/// `HistoryField` has the count of numbers in each sample, so that later releases can append some, and then:
///
/// | numbers | content |
/// | --- | --- |
/// | 1 | `timestamp` |
/// | 4 | `bytesIn`, `bytesOut`, `recordsIn`, `recordsOut` |
/// | 3 | `logBytes`, `diskUsedBytes`, `diskTotalBytes` |
/// | 1 | `lag`, or -1 |
/// | 18 | `produceCounts` |
public struct HistorySample: Sendable, Equatable {
    /// Intervals end at multiples of this on the wall clock, so that those of all brokers coincide.
    public static let intervalMilliseconds: Int64 = 10_000
    /// How far back a history goes.
    public static let keptMilliseconds: Int64 = 3_600_000

    /// The end of the interval, in milliseconds since the Unix epoch.
    public let timestamp: Int64
    /// How many lanes or brokers are added up in it.
    public private(set) var partCount = 1
    public package(set) var bytesIn: Int64 = 0
    public package(set) var bytesOut: Int64 = 0
    public package(set) var recordsIn: Int64 = 0
    public package(set) var recordsOut: Int64 = 0
    public package(set) var logBytes: Int64 = 0
    /// Of the volumes of the log directories.
    public package(set) var diskUsedBytes: Int64 = 0
    public package(set) var diskTotalBytes: Int64 = 0
    /// Records that groups have not read; nil until it has been measured.
    public package(set) var lag: Int64? = 0
    /// Produce requests in each bucket of `HistogramTable.durations`. Unlike percentiles, these can be added.
    package var produceCounts = [Int64](repeating: 0, count: bucketCount)

    package static let bucketCount = HistogramTable.durations.count + 1
    private static let scalarCount = 9

    package init(timestamp: Int64) { self.timestamp = timestamp }

    /// Adds the sample of another lane or broker for the same interval.
    public mutating func merge(_ other: HistorySample) {
        partCount += other.partCount
        bytesIn = bytesIn.addingSaturated(other.bytesIn)
        bytesOut = bytesOut.addingSaturated(other.bytesOut)
        recordsIn = recordsIn.addingSaturated(other.recordsIn)
        recordsOut = recordsOut.addingSaturated(other.recordsOut)
        logBytes = logBytes.addingSaturated(other.logBytes)
        diskUsedBytes = diskUsedBytes.addingSaturated(other.diskUsedBytes)
        diskTotalBytes = diskTotalBytes.addingSaturated(other.diskTotalBytes)
        lag = lag.flatMap { other.lag?.addingSaturated($0) }
        for bucket in produceCounts.indices {
            produceCounts[bucket] = produceCounts[bucket].addingSaturated(other.produceCounts[bucket])
        }
    }

    public var produceCount: Int64 { produceCounts.reduce(0) { $0.addingSaturated($1) } }

    /// Estimates a percentile of the produce latency by linear interpolation within its bucket.
    /// - Returns: nil without requests; at most the last bound.
    public func produceMilliseconds(percentile: Int) -> Double? {
        if produceCount == 0 { return nil }
        var rank = Double(produceCount) * Double(percentile) / 100
        var lower = 0.0
        for (bound, count) in zip(HistogramTable.durations, produceCounts) {
            let upper = Double(bound) / 1e6
            if count > 0, rank <= Double(count) { return lower + (upper - lower) * rank / Double(count) }
            rank -= Double(count)
            lower = upper
        }
        return lower
    }

    // MARK: Between brokers

    package static func numbers(of samples: [HistorySample]) -> [Int64] {
        var numbers = [Int64(scalarCount + bucketCount)]
        for sample in samples {
            numbers += [
                sample.timestamp, sample.bytesIn, sample.bytesOut, sample.recordsIn, sample.recordsOut,
            ]
            numbers += [sample.logBytes, sample.diskUsedBytes, sample.diskTotalBytes, sample.lag ?? -1]
            numbers += sample.produceCounts
        }
        return numbers
    }

    /// Reads the numbers of a `HistoryField`; nil if they are not whole samples.
    public static func samples(in numbers: [Int64]) -> [HistorySample]? {
        guard let width = numbers.first.map({ Int($0) }), width >= scalarCount + bucketCount,
            (numbers.count - 1) % width == 0
        else { return nil }
        return stride(from: 1, to: numbers.count, by: width).map { start in
            let row = numbers[start..<start + scalarCount + bucketCount].map { max($0, 0) }
            var sample = HistorySample(timestamp: row[0])
            (sample.bytesIn, sample.bytesOut) = (row[1], row[2])
            (sample.recordsIn, sample.recordsOut) = (row[3], row[4])
            (sample.logBytes, sample.diskUsedBytes, sample.diskTotalBytes) = (row[5], row[6], row[7])
            sample.lag = numbers[start + 8] < 0 ? nil : row[8]
            sample.produceCounts = Array(row[scalarCount...])
            return sample
        }
    }
}

/// The samples of a broker's last hour, oldest first: about 100 KB.
package struct BrokerHistory: Sendable {
    private let laneCount: Int
    private var samples: [HistorySample] = []

    package init(laneCount: Int) { self.laneCount = laneCount }

    /// Adds the sample of one lane.
    package mutating func add(_ part: HistorySample) {
        if let last = samples.last, last.timestamp == part.timestamp, last.partCount < laneCount {
            return samples[samples.count - 1].merge(part)
        }
        // Samples are in the future if the clock was set back.
        while let last = samples.last, last.timestamp >= part.timestamp { samples.removeLast() }
        let expired = part.timestamp - HistorySample.keptMilliseconds
        samples.removeFirst(samples.firstIndex { $0.timestamp > expired } ?? samples.count)
        samples.append(part)
    }

    package mutating func setLag(_ lag: Int64, at timestamp: Int64) {
        if let index = samples.lastIndex(where: { $0.timestamp == timestamp }) { samples[index].lag = lag }
    }

    /// An interval that a stalled lane has missed is left out: its sums would be too low.
    package func samples(after timestamp: Int64) -> [HistorySample] {
        samples.filter { $0.timestamp > timestamp && $0.partCount == laneCount }
    }
}
