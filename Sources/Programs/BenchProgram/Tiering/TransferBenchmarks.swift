import CBaseline
import LoadGenerator
internal import ObjectStore
import SystemIO

/// A broker that uploads a topic, beside plain uploads of the same files, one after the other.
final class UploadBenchmark: TieringBenchmark, Benchmark {
    let title = "tiered storage, upload"
    let baselineName = "plain"
    let metrics: [Metric] = [.throughput, .processorTime]

    func prepare() throws {}
    func finish() throws {}

    func run() throws -> Sample {
        let site = try TieredSite(options, directory)
        let loaded = try filledServer(site)
        var sample = try Sample.measured(.child(loaded.server.child)) { _ in
            try TieredSite.upload(port: loaded.server.port)
        }
        loaded.server.kill()
        for object in try site.store.listAll(prefix: "segments/") {
            sample.byteCount += UInt64(object.byteCount)
        }
        return sample
    }

    func runBaseline() throws -> Sample {
        let site = try TieredSite(options, directory)
        let loaded = try filledServer(site)
        try loaded.server.stop()
        let segments = try loaded.openSegments()
        return try Sample.measured(.process) { sample in
            for (number, file) in segments.enumerated() {
                let byteCount = try file.byteCount()
                try site.store.put("\(number)", [.file(file, 0..<byteCount)]) { _ in true }
                sample.byteCount += UInt64(byteCount)
            }
        }
    }
}

/// One that keeps a broker whose records are only in the store.
class EvictedTopicBenchmark: TieringBenchmark {
    private(set) var prepared: (site: TieredSite, loaded: LoadedServer)?

    func prepare() throws {
        let site = try TieredSite(options, directory)
        let loaded = try filledServer(site)
        try TieredSite.upload(port: loaded.server.port)
        try TieredSite.evict(port: loaded.server.port)
        prepared = (site, loaded)
    }

    func finish() throws {
        prepared?.loaded.server.kill()
        prepared = nil
    }
}

/// A consumer of remote records, beside a plain download of their objects into memory, one GET each.
final class DownloadBenchmark: EvictedTopicBenchmark, Benchmark {
    /// For the baseline, one request for a chunk of the default size.
    static let firstRecord = Metric("first record", "ms") { Double($0.startNanoseconds) / 1e6 }
    private static let chunkByteCount = 4 << 20

    let title = "tiered storage, backfill"
    let baselineName = "plain"
    let metrics: [Metric] = [.throughput, DownloadBenchmark.firstRecord, .processorTime, .memory]

    func run() throws -> Sample {
        guard let loaded = prepared?.loaded else { return Sample() }
        // Empties the cache.
        try loaded.restart()
        var read = Sample()
        let cost = try Sample.measured(.child(loaded.server.child)) { _ in
            read = try TieredSite.consume(port: loaded.server.port)
        }
        (read.userNanoseconds, read.systemNanoseconds) = (cost.userNanoseconds, cost.systemNanoseconds)
        read.residentByteCount = loaded.server.residentByteCount
        return read
    }

    func runBaseline() throws -> Sample {
        guard let store = prepared?.site.store else { return Sample() }
        let objects = try store.listAll(prefix: "segments/")
        guard let largest = objects.map(\.byteCount).max() else {
            throw BenchmarkError.wrongResult("no objects")
        }
        let buffer = IOBuffer(byteCount: max(Int(largest), Self.chunkByteCount))
        let request = try Sample.measured(.process) { _ in
            _ = try store.read(objects[0].key, at: 0, into: BufferSlice(buffer, 0..<Self.chunkByteCount))
        }
        return try Sample.measured(.process) { sample in
            sample.startNanoseconds = request.wallNanoseconds
            for object in objects {
                sample.byteCount += UInt64(try store.read(object.key, at: 0, into: BufferSlice(buffer)))
            }
        }
    }
}

/// A producer with and without a consumer of remote records.
final class RemoteBackfillBenchmark: EvictedTopicBenchmark, Benchmark {
    static let latency = Metric.latencies("acknowledged") { $0.operationLatency }

    var title: String { "tiered storage, \(options.rate) records a second beside a backfill" }
    let baselineName = "alone"
    let metrics: [Metric] = RemoteBackfillBenchmark.latency + [.backfill, .brokerCoreShare]

    func run() throws -> Sample { try measure(backfillNanoseconds: options.durationNanoseconds) }
    func runBaseline() throws -> Sample { try measure(backfillNanoseconds: 0) }

    private func measure(backfillNanoseconds: UInt64) throws -> Sample {
        guard let server = prepared?.loaded.server else { return Sample() }
        var load = try options.traffic(.endToEnd, port: server.port, ["--topic", "live"])
        load.rate = options.rate
        return try BlockingTraffic.run(load) { traffic in
            var byteCount: UInt64 = 0
            var sample = try traffic.measure(.child(server.child)) {
                let deadline = dmq_nanoseconds() + backfillNanoseconds
                while dmq_nanoseconds() < deadline {
                    byteCount += try TieredSite.consume(port: server.port, until: deadline).byteCount
                }
            }
            sample.backfillByteCount = byteCount
            return sample
        }
    }
}
