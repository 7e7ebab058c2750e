import Base

/// A figure of a sample.
struct Metric: Sendable {
    let name: String
    let unit: String
    let isBetterHigh: Bool
    /// Nil where the sample says nothing about it.
    let value: @Sendable (Sample) -> Double?

    init(
        _ name: String, _ unit: String, isBetterHigh: Bool = false,
        _ value: @escaping @Sendable (Sample) -> Double?
    ) {
        self.name = name
        self.unit = unit
        self.isBetterHigh = isBetterHigh
        self.value = value
    }

    /// One whose value a benchmark notes itself, with `sample[metric] = value`.
    init(_ name: String, _ unit: String, isBetterHigh: Bool = false) {
        self.init(name, unit, isBetterHigh: isBetterHigh) { $0.notedValues[name] }
    }
}

extension Metric {
    static let throughput = Metric("throughput", "MB/s", isBetterHigh: true) { sample in
        sample.perSecond(sample.byteCount).map { $0 / 1e6 }
    }
    static let records = Metric("records", "1/s", isBetterHigh: true) { $0.perSecond($0.recordCount) }
    static let operations = Metric("operations", "1/s", isBetterHigh: true) {
        $0.perSecond($0.operationCount)
    }
    static let userTime = Metric("CPU, user", "s/GB") { perGigabyte($0.userNanoseconds, $0) }
    static let systemTime = Metric("CPU, system", "s/GB") { perGigabyte($0.systemNanoseconds, $0) }
    static let processorTime = Metric("CPU", "s/GB") { sample in
        perGigabyte(sample.userNanoseconds + sample.systemNanoseconds, sample)
    }
    static let totalTime = Metric("CPU in total", "s") { $0.cpuNanoseconds / 1e9 }
    static let timePerRecord = timePer("record") { $0.recordCount }
    static let timePerBatch = timePer("batch") { $0.operationCount }
    static let recordsPerBatch = Metric("records per batch", "", isBetterHigh: true) { sample in
        sample.operationCount == 0 ? nil : Double(sample.recordCount) / Double(sample.operationCount)
    }
    static let coreShare = Metric("CPU", "% of a core") { sample in
        sample.wallNanoseconds == 0 ? nil : 100 * sample.cpuNanoseconds / Double(sample.wallNanoseconds)
    }
    /// `coreShare` under a name that differs from that of `processorTime`.
    static let brokerCoreShare = Metric("CPU of the brokers", coreShare.unit, coreShare.value)
    static let elapsed = Metric("time", "ms") { Double($0.wallNanoseconds) / 1e6 }
    static let allocations = Metric("allocations per operation", "") { sample in
        sample.operationCount == 0 ? nil : Double(sample.allocationCount) / Double(sample.operationCount)
    }
    static let operationsPerSync = Metric("appends per sync", "", isBetterHigh: true) { sample in
        sample.syncCount == 0 ? nil : Double(sample.operationCount) / Double(sample.syncCount)
    }

    static let acknowledged = latencies("acknowledged") { $0.operationLatency }
    static let endToEnd = latencies("end to end") { $0.deliveryLatency }
    static let storageCosts: [Metric] = [.throughput, .records, .userTime, .systemTime, .processorTime]
    /// What a broker moves, and at what cost.
    static let brokerCosts: [Metric] = [
        .throughput, .records, .processorTime, .userTime, .systemTime, .memory,
    ]

    static let memory = Metric("resident memory", "MiB")
    static let clientCoreShare = Metric("CPU of the load", "% of a core")
    /// The records that consumers got.
    static let delivered = Metric("delivered", "1/s", isBetterHigh: true)
    /// What a consumer of old records got.
    static let backfill = Metric("backfill", "MB/s", isBetterHigh: true)
    static let diskReads = Metric("read from the disk", "MB/s", isBetterHigh: true)
    static let start = Metric("start to metadata", "ms")
    /// The time for making all topics.
    static let creation = Metric("creation", "ms")
    // The worst values of a run's seconds need not be from the same second.
    static let worstLatency = Metric("acknowledged p99, worst second", "us")
    static let worstDeliveryLatency = Metric("tail consumer p99, worst second", "us")
    static let worstRecords = Metric("records, worst second", "1/s", isBetterHigh: true)

    /// Processor time, user and system, for one of what `count` counts.
    static func timePer(_ name: String, _ count: @escaping @Sendable (Sample) -> UInt64) -> Metric {
        Metric("CPU per \(name)", "us") {
            count($0) == 0 ? nil : $0.cpuNanoseconds / Double(count($0)) / 1000
        }
    }

    /// Median, tails and maximum of the latency of `name`, in microseconds.
    static func latencies(_ name: String, of histogram: @escaping @Sendable (Sample) -> LatencyHistogram)
        -> [Metric]
    {
        let percentiles: [(String, Double)] = [("p50", 50), ("p99", 99), ("p99.9", 99.9), ("max", 100)]
        return percentiles.map { title, percent in
            Metric("\(name) \(title)", "us") { sample in
                let histogram = histogram(sample)
                return histogram.count == 0 ? nil : Double(histogram.percentile(percent)) / 1000
            }
        }
    }

    private static func perGigabyte(_ nanoseconds: UInt64, _ sample: Sample) -> Double? {
        sample.byteCount == 0 ? nil : Double(nanoseconds) / Double(sample.byteCount)
    }
}
