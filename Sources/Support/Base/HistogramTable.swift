/// Several histograms with the same buckets, one for each row, as Prometheus reads them. Their memory is
/// taken at the start: `record` allocates nothing, as long as the table is not copied between two calls.
///
/// For counters on the way of a request. Percentiles as exact as those of `LatencyHistogram` would need a
/// hundred times the memory, and too many lines on a page of metrics.
public struct HistogramTable: Sendable {
    /// The largest value of each bucket, rising. One bucket more has no limit.
    public let bounds: [Int]
    public let rowCount: Int
    /// For each row the counts of its buckets, and the sum of its values.
    private var cells: [Int]

    public init(rowCount: Int, bounds: [Int]) {
        self.rowCount = rowCount
        self.bounds = bounds
        cells = [Int](repeating: 0, count: rowCount * (bounds.count + 2))
    }

    private var cellsPerRow: Int { bounds.count + 2 }

    /// Counts a value. Traps where there is no such row.
    public mutating func record(_ value: Int, row: Int) {
        var bucket = 0
        while bucket < bounds.count && value > bounds[bucket] { bucket += 1 }
        let start = row * cellsPerRow
        let sum = start &+ bounds.count &+ 1
        var cells = cells.mutableSpan
        cells[start &+ bucket] &+= 1
        cells[sum] &+= value
    }

    /// Adds all that a table with the same rows and buckets has counted.
    public mutating func merge(_ other: HistogramTable) {
        for index in cells.indices { cells[index] &+= other.cells[index] }
    }

    /// The same in memory of its own, for another thread: the original goes on without being copied.
    public func separated() -> HistogramTable {
        var copy = HistogramTable(rowCount: rowCount, bounds: bounds)
        copy.merge(self)
        return copy
    }

    public subscript(row: Int) -> Histogram {
        let start = row * cellsPerRow
        return Histogram(
            bounds: bounds, counts: Array(cells[start..<(start + bounds.count + 1)]),
            sum: cells[start + bounds.count + 1])
    }

    /// One row.
    public struct Histogram: Sendable, Equatable {
        public let bounds: [Int]
        /// Of each bucket; one more than there are bounds.
        public let counts: [Int]
        public let sum: Int

        /// How many values were recorded.
        public var count: Int { counts.reduce(0, &+) }
    }
}

extension HistogramTable {
    /// The buckets of durations, in nanoseconds: from 0.1 ms to 30 s.
    public static let durations = [
        100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000, 25_000_000, 50_000_000,
        100_000_000, 250_000_000, 500_000_000, 1_000_000_000, 2_500_000_000, 5_000_000_000,
        10_000_000_000, 30_000_000_000,
    ]
}
