import LoadGenerator
import SystemIO
internal import TextFormats

/// A benchmark of one broker whose stored topic is on the disk only when a run begins.
class ColdBrokerBenchmark: BrokerBenchmark {
    private var loaded: LoadedServer?

    var settings: [(name: String, value: String)] {
        options.settingsText + [
            ("stored", ByteCountText.format(Int64(options.totalByteCount))),
            ("stored batch", ByteCountText.format(Int64(options.batchByteCount))),
        ]
    }

    func prepare() throws {
        loaded = try LoadedServer(.dmq, options, directory, recordsPerBatch: options.recordsPerBatch)
        try loaded?.produce(options.batchCount, inFlight: 64)
    }

    func finish() throws { loaded = nil }

    /// Restarts the broker, and drops the stored topic from the page cache.
    func coldServer() throws -> LoadedServer {
        guard let loaded else { throw BenchmarkError.broker("no broker runs") }
        // A broker trusts the batches that it has just written or read, and checks those that it finds.
        try loaded.restart()
        try evict(try loaded.openSegments())
        return loaded
    }

    func evict(_ segments: [any File]) throws {
        for segment in segments {
            if let error = segment.discardCache(from: 0) { throw error }
        }
    }

    /// A producer at the rate of the options, and a consumer at the end of its topic.
    func liveTraffic(_ loaded: LoadedServer) throws -> TrafficOptions {
        var load = try options.traffic(
            .endToEnd, port: loaded.server.port,
            ["--topic", "live", "--partitions", "\(options.partitionCount)"])
        load.rate = options.rate
        return load
    }
}
