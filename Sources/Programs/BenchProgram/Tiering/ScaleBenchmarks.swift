import DMQClient
import LoadGenerator
import RecordFormat
internal import RemoteLog
import SystemIO

/// The time until a new replica of a tiered partition is in sync, beside a partition that has only the tail.
final class NewReplicaBenchmark: TieringBenchmark, Benchmark {
    private var prepared: (site: TieredSite, tiered: ClusterLoad, plain: ClusterLoad)?

    /// Less than a segment, so that it is not uploaded.
    private static let tailByteCount = 48 << 20

    let title = "tiered storage, new replica"
    let baselineName = "tail"
    let metrics: [Metric] = [.elapsed, .totalTime]

    func prepare() throws {
        let site = try TieredSite(options, directory)
        let (tiered, plain) = (try cluster(site), try cluster(site))
        _ = try tiered.produce(site.options.batchCount, inFlight: 64)
        try TieredSite.upload(port: tiered.cluster.port(of: 0))
        let tailCount = min(site.options.batchCount, Self.tailByteCount / options.batchByteCount)
        for load in [tiered, plain] { _ = try load.produce(tailCount, inFlight: 64) }
        prepared = (site, tiered, plain)
    }

    func run() throws -> Sample { try measure(prepared?.tiered) }
    func runBaseline() throws -> Sample { try measure(prepared?.plain) }

    func finish() throws {
        for node in 0..<2 { prepared?.tiered.cluster.kill(node) }
        prepared = nil
    }

    private func cluster(_ site: TieredSite) throws -> ClusterLoad {
        let load = try ClusterLoad(
            nodeCount: 2, connectionCount: 1, site.options, WorkDirectory(in: directory.path),
            recordsPerBatch: options.recordsPerBatch)
        try assign([1], load)
        return load
    }

    private func measure(_ load: ClusterLoad?) throws -> Sample {
        guard let load else { return Sample() }
        let sample = try Sample.measured(.children(load.cluster.children)) { _ in try assign([1, 2], load) }
        try assign([1], load)
        return sample
    }

    /// Returns when exactly these replicas are in sync.
    private func assign(_ replicas: [Int32], _ load: ClusterLoad) throws {
        try TieredSite.withClient(load.cluster.port(of: 0)) { client in
            let (admin, topic) = (Admin(client), TieredSite.partition.topic)
            for result in try await admin.reassign([TieredSite.partition: replicas]).values {
                try result.get()
            }
            try await TieredSite.wait(for: "the replicas") {
                let found = try await admin.describeTopics([topic])[topic]?.get()
                return found?.partitions.first?.inSyncReplicas.count == replicas.count
            }
        }
    }
}

/// The start of a broker with many remote segments, beside that with one. Each restores a manifest whose
/// segments have no objects, which a start does not read.
final class ManySegmentsBenchmark: TieringBenchmark, Benchmark {
    private var sites: [Int: TieredSite] = [:]
    private var baselineByteCount: UInt64 = 0

    static let memoryPerSegment = Metric("memory per segment", "bytes") { sample in
        sample.operationCount == 0 ? nil : Double(sample.byteCount) / Double(sample.operationCount)
    }

    var title: String { "tiered storage, start with \(segmentCount) segments" }
    let baselineName = "one"
    let metrics: [Metric] = [.start, .memory, ManySegmentsBenchmark.memoryPerSegment]
    override var settings: [(name: String, value: String)] { super.settings.filter { $0.name == "store" } }

    private var segmentCount: Int { options.suite.isSmoke ? 100 : 100_000 }

    func prepare() throws { for count in [1, segmentCount] { sites[count] = try restore(count) } }
    func finish() throws { sites = [:] }

    func runBaseline() throws -> Sample {
        let sample = try start(1)
        baselineByteCount = sample.residentByteCount
        return sample
    }

    func run() throws -> Sample {
        var sample = try start(segmentCount)
        sample.operationCount = UInt64(segmentCount)
        sample.byteCount = max(sample.residentByteCount, baselineByteCount) - baselineByteCount
        return sample
    }

    private func restore(_ count: Int) throws -> TieredSite {
        let site = try TieredSite(options, directory)
        let now = SystemClock().wallClockMilliseconds()
        let segments = (0..<Int64(count)).map { number -> RemoteSegment in
            var segment = RemoteSegment(
                Offset(number)..<Offset(number + 1), leaderEpoch: LeaderEpoch(0), nonce: SystemRandom.seed())
            (segment.byteCount, segment.newestMilliseconds, segment.lastEpoch) = (
                1 << 30, now, LeaderEpoch(0)
            )
            return segment
        }
        guard let manifest = RemoteManifest().applying(RemoteLogChange(segments: segments)) else {
            throw BenchmarkError.wrongResult("the segments make no manifest")
        }
        let keys = PartitionKeys(folder: "benchmark", partition: 0)
        try BucketWriter(site.store).publish(manifest, keys)
        let server = try TestedServer(.dmq, site.options, in: directory.makeDirectory("segments-\(count)"))
        try TieredSite.withClient(server.port) { client in
            let topic = NewTopic(
                TieredSite.partition.topic, partitions: 1,
                settings: [(TieredSite.enableSetting, "true"), ("dmq.remote.restore.folder", keys.folder)])
            for result in try await Admin(client).createTopics([topic]).values { _ = try result.get() }
        }
        try awaitSegments(count, server)
        try server.stop()
        return site
    }

    private func start(_ count: Int) throws -> Sample {
        guard let site = sites[count] else { return Sample() }
        let server = try TestedServer(.dmq, site.options, in: "\(directory.path)/segments-\(count)")
        try awaitSegments(count, server)
        // A new leader publishes its manifest and sweeps, which takes memory for a moment.
        Pause().wait(nanoseconds: options.warmUp.nanoseconds)
        var sample = Sample()
        (sample.startNanoseconds, sample.residentByteCount) = (
            server.startNanoseconds, server.residentByteCount
        )
        try server.stop()
        return sample
    }

    private func awaitSegments(_ count: Int, _ server: TestedServer) throws {
        try TieredSite.withClient(server.port) { client in
            try await TieredSite.wait(for: "the segments") {
                try await TieredSite.remoteLog(client)?.segmentCount == Int64(count)
            }
        }
    }
}
