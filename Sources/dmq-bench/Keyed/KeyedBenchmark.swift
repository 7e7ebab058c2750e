import LogStorage
internal import TextFormats

/// Producers whose keys spread small batches over all partitions: synced beside page-cache durability, or
/// beside another build.
final class KeyedBenchmark: BrokerBenchmark, Benchmark {
    private let point: KeyedPoint

    private static let topic = "benchmark"
    private static let producerCount = 4
    private static let keyCount = 100_000
    private static let lingerMilliseconds = 5
    /// The C program has no rolls or checkpoints to wait for.
    private static let longestReferenceNanoseconds: UInt64 = 3_000_000_000
    private static let latency = Metric.latencies("acknowledged") { $0.operationLatency }

    init(_ point: KeyedPoint, _ options: BrokerOptions, _ directory: WorkDirectory, hasTargets: Bool) {
        self.point = point
        let isBesidePageCache = options.keyed.baselineServer == nil
        super.init(options, directory, targets: hasTargets && isBesidePageCache ? Self.targets(point) : [])
    }

    private static func targets(_ point: KeyedPoint) -> [Target] {
        if point.rate != nil {
            return [Target(latency[0], .ratioAtMost(1.5)), Target(latency[1], .ratioAtMost(3))]
        }
        // With few partitions batches are full, and the disk's bandwidth decides.
        return point.partitionCount < 100 ? [] : [Target(.throughput, .ratioAtLeast(0.8))]
    }

    var title: String {
        "broker, keyed, \(point.nodeCount) \(point.nodeCount == 1 ? "node" : "nodes"), "
            + "\(point.partitionCount) partitions, "
            + (point.rate.map { "\($0) records a second" } ?? "unlimited")
            + (point.batchByteCount <= options.recordByteCount ? ", single records" : "")
    }

    var baselineName: String { options.keyed.baselineServer == nil ? "page cache" : "other" }

    var settings: [(name: String, value: String)] {
        [
            ("nodes", "\(point.nodeCount)"), ("partitions", "\(point.partitionCount)"),
            ("rate", point.rate.map { "\($0)" } ?? "unlimited"),
            ("record", ByteCountText.format(Int64(options.recordByteCount))),
            ("batch", ByteCountText.format(Int64(point.batchByteCount))),
            ("linger", "\(Self.lingerMilliseconds) ms"), ("producers", "\(Self.producerCount)"),
            ("run", DurationText.format(nanoseconds: options.durationNanoseconds)),
        ] + options.settings.map { ("set", $0) }
    }

    var metrics: [Metric] {
        Self.latency + [.worstLatency, .throughput, .records] + (point.rate == nil ? [.worstRecords] : [])
            + [.processorTime, .timePerBatch, .recordsPerBatch, .brokerCoreShare, .clientCoreShare, .memory]
            + LogUpkeep.metrics
    }

    /// The C program has one disk and a fixed rate.
    var references: [Reference] {
        guard point.nodeCount == 1, let rate = point.rate else { return [] }
        return ScatteredAppends(
            fileCount: point.partitionCount, recordByteCount: options.recordByteCount, rate: rate,
            durationNanoseconds: min(options.durationNanoseconds, Self.longestReferenceNanoseconds),
            directory: directory
        ).references
    }

    func prepare() throws {}

    func run() throws -> Sample { try measure(options.server, .synced) }

    func runBaseline() throws -> Sample {
        guard let other = options.keyed.baselineServer else { return try measure(options.server, .pageCache) }
        return try measure(other, .synced)
    }

    func finish() throws {}

    /// One run, on nodes of its own.
    private func measure(_ server: String, _ durability: AckDurability) throws -> Sample {
        var options = options
        options.server = server
        options.durability = durability
        options.settings =
            LogUpkeep.settings(
                partitionCount: point.partitionCount, runNanoseconds: options.durationNanoseconds)
            + options.settings
        let cluster = try TestedCluster(nodeCount: point.nodeCount, options, directory, named: "keyed")
        // The nodes must outlast the clients.
        defer { withExtendedLifetime(cluster) {} }
        try cluster.makeTopic(Self.topic, partitionCount: point.partitionCount)
        var load = try options.traffic(
            .produce, port: cluster.port(of: 0),
            [
                "--topic", Self.topic, "--connections", "\(Self.producerCount)", "--keys", "\(Self.keyCount)",
                "--batch", "\(point.batchByteCount)", "--linger", "\(Self.lingerMilliseconds)ms",
            ])
        load.rate = point.rate
        // A smoke run would take seconds to empty full buffers.
        if options.suite.isSmoke { load.producer.bufferByteCount = 1 << 20 }
        return try BlockingTraffic.run(load) { traffic in
            var sample = try LogUpkeep.counted(
                in: cluster.dataPath(of: 0), topic: Self.topic, partitionCount: point.partitionCount
            ) { try traffic.measure(.children(cluster.children)) }
            sample.residentByteCount = cluster.residentByteCount
            return sample
        }
    }
}
