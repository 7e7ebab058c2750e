import Base
import CBaseline
import LoadGenerator
import LogStorage
import SystemIO
internal import TextFormats

/// Producers whose keys spread small batches over all partitions: synced beside page-cache durability, or
/// beside another build.
final class KeyedBenchmark: BrokerBenchmark, Benchmark {
    private let point: KeyedPoint
    /// The latencies of the last run with page-cache durability.
    private var pageCacheLatency: LatencyHistogram?
    /// Nil unless the model stands in for the disk.
    private var model: ModelledVolume?

    private static let topic = "benchmark"
    private static let producerCount = 4
    private static let keyCount = 100_000
    private static let lingerMilliseconds = 5
    /// The C program has no rolls or checkpoints to wait for.
    private static let longestReferenceNanoseconds: UInt64 = 3_000_000_000
    private static let syncTimes = [
        Metric("sync time of the disk", "us") { $0.addedSyncTimes.map { Double($0.syncNanoseconds) / 1000 } },
        Metric("added to p50", "sync times") { $0.addedSyncTimes?.median },
        Metric("added to p99", "sync times") { $0.addedSyncTimes?.tail },
    ]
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
            ("lanes", options.keyed.laneCount.map { "\($0)" } ?? "default"),
            ("consumers", "\(options.keyed.consumerCount)"),
            ("disk", options.keyed.disk.rawValue),
        ] + volumeSettings + options.settings.map { ("set", $0) }
    }

    private var volumeSettings: [(name: String, value: String)] {
        options.keyed.disk == .real ? [] : [("volume", model == nil ? fileSystem : "model")]
    }

    private var fileSystem: String { options.keyed.fileSystem ?? "xfs" }

    var metrics: [Metric] {
        let groups: [[Metric]] = [
            Self.latency, [.worstLatency], point.rate == nil ? [.worstRecords] : Self.syncTimes,
            Metric.latencies("end to end") { $0.deliveryLatency },
            [.throughput, .records, .processorTime, .timePerBatch, .recordsPerBatch],
            [.brokerCoreShare, .clientCoreShare, .memory], DiskWork.metrics, LogUpkeep.metrics,
        ]
        return groups.flatMap(\.self)
    }

    var references: [Reference] {
        if let kafka = options.keyed.kafka {
            return [("Kafka", AckDurability.pageCache), ("Kafka, synced", .synced)].map { name, durability in
                Reference(name: name) { [self] in try measure(options.server, durability, kafka: kafka) }
            }
        }
        // The C program has one real disk and a fixed rate.
        guard point.nodeCount == 1, options.keyed.disk == .real, let rate = point.rate else { return [] }
        return ScatteredAppends(
            fileCount: point.partitionCount, recordByteCount: options.recordByteCount, rate: rate,
            durationNanoseconds: min(options.durationNanoseconds, Self.longestReferenceNanoseconds),
            directory: directory
        ).references
    }

    func prepare() throws {
        if options.keyed.disk == .model { model = .cloud }
        guard options.keyed.allowsModel else { return }
        do {
            _ = try makeVolumes(count: 1)
        } catch let error as BenchmarkError {
            dmq_show("dmq-bench: \(error)\ndmq-bench: using --disk model, which only delays syncs\n")
            model = .cloud
        }
    }

    /// Returns none if the run uses the real disk or the model.
    private func makeVolumes(count: Int) throws -> [LimitedVolume] {
        guard options.keyed.wantsLimitedVolume, model == nil else { return [] }
        return try (0..<count).map { _ in
            try LimitedVolume(profile: options.keyed.disk.rawValue, fileSystem: fileSystem, in: directory)
        }
    }

    private func syncNanoseconds() throws -> UInt64 {
        if let model { return UInt64(model.syncMicroseconds) * 1000 }
        guard let volume = try makeVolumes(count: 1).first else {
            return try DiskWork.syncTime(in: directory)
        }
        defer { withExtendedLifetime(volume) {} }
        return try DiskWork.syncTime(in: WorkDirectory(in: volume.path))
    }

    func run() throws -> Sample {
        let syncTime = try syncNanoseconds()
        var sample = try measure(options.server, .synced)
        guard let cached = pageCacheLatency else { return sample }
        let added = [50.0, 99].map { percent -> Double in
            (Double(sample.operationLatency.percentile(percent)) - Double(cached.percentile(percent)))
                / Double(max(syncTime, 1))
        }
        sample.addedSyncTimes = (added[0], added[1], syncTime)
        return sample
    }

    func runBaseline() throws -> Sample {
        if let other = options.keyed.baselineServer { return try measure(other, .synced) }
        let sample = try measure(options.server, .pageCache)
        pageCacheLatency = sample.operationLatency
        return sample
    }

    func finish() throws {}

    /// One run, on nodes of its own.
    private func measure(_ server: String, _ durability: AckDurability, kafka: KafkaInstallation? = nil)
        throws -> Sample
    {
        var options = options
        options.server = server
        options.durability = durability
        options.settings =
            LogUpkeep.settings(
                partitionCount: point.partitionCount, runNanoseconds: options.durationNanoseconds,
                hasConsumers: options.keyed.consumerCount > 0)
            + options.settings
        if let count = options.keyed.laneCount { options.settings.append("dmq.lanes=\(count)") }
        if kafka != nil, !options.suite.isSmoke {
            options.warmUp = max(options.warmUp, KafkaInstallation.warmUp)
        }
        var directory = directory
        if let model {
            directory = try WorkDirectory(in: "/dev/shm")
            try directory.write("\(model)", to: "\(directory.path)/disk")
            options.settings += ["dmq.disk.fault.file=\(directory.path)/disk", "dmq.io.back.end=epoll"]
        }
        let cluster = try TestedCluster(
            nodeCount: point.nodeCount, options, directory, named: "keyed", kafka: kafka,
            volumes: makeVolumes(count: point.nodeCount))
        do {
            return try measure(cluster, options)
        } catch BenchmarkError.wrongResult(let reason) where kafka != nil {
            throw BenchmarkError.wrongResult("with Kafka: \(reason)")
        }
    }

    private func measure(_ cluster: TestedCluster, _ options: BrokerOptions) throws -> Sample {
        // The nodes must outlast the clients.
        defer { withExtendedLifetime(cluster) {} }
        try cluster.makeTopic(Self.topic, partitionCount: point.partitionCount)
        let consumers =
            options.keyed.consumerCount > 0 ? ["--consumers", "\(options.keyed.consumerCount)"] : []
        // A smoke run would take seconds to empty full buffers.
        let buffer = options.suite.isSmoke ? ["--buffer", "1MiB"] : []
        var load = try options.traffic(
            options.keyed.consumerCount > 0 ? .mixed : .produce, port: cluster.port(of: 0),
            [
                "--topic", Self.topic, "--connections", "\(Self.producerCount)", "--keys", "\(Self.keyCount)",
                "--batch", "\(point.batchByteCount)", "--linger", "\(Self.lingerMilliseconds)ms",
            ] + consumers + buffer)
        load.rate = point.rate
        return try BlockingTraffic.run(load) { traffic in
            var sample = try LogUpkeep.counted(
                in: cluster.dataPath(of: 0), topic: Self.topic, partitionCount: point.partitionCount
            ) { try DiskWork.counted(of: cluster) { try traffic.measure(.children(cluster.children)) } }
            sample.residentByteCount = cluster.residentByteCount
            return sample
        }
    }
}
