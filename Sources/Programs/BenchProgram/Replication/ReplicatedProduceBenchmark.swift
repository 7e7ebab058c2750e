internal import TextFormats

/// Large batches, as fast as they are acknowledged.
final class ReplicatedProduceBenchmark: ReplicationBenchmark, Benchmark {
    var title: String {
        "replication, produce \(ByteCountText.format(Int64(options.recordByteCount))) records"
    }

    override var settings: [(name: String, value: String)] {
        super.settings + [
            ("batch", ByteCountText.format(Int64(options.batchByteCount))),
            ("in flight", "\(options.inFlight)"),
            ("run", ByteCountText.format(Int64(options.totalByteCount))),
        ]
    }

    static let targets = [
        Target(.totalTime, .ratioAtMost(4)), Target(.records, .atLeast(150_000)),
        Target(.memory, .atMost(200)),
    ]

    var metrics: [Metric] {
        [.throughput, .records, .totalTime, .processorTime, .userTime, .systemTime, .memory]
            + Metric.latencies("acknowledged") { $0.operationLatency }
    }

    func prepare() throws {}

    func run() throws -> Sample { try measure(nodeCount: Self.nodeCount) }

    func runBaseline() throws -> Sample { try measure(nodeCount: 1) }

    func finish() throws {}

    /// One run, on nodes of its own.
    private func measure(nodeCount: Int) throws -> Sample {
        let load = try ClusterLoad(
            nodeCount: nodeCount, connectionCount: Self.nodeCount, options, directory,
            recordsPerBatch: options.recordsPerBatch)
        _ = try load.produce(options.warmUpBatchCount, inFlight: options.inFlight)
        return try load.produce(options.batchCount, inFlight: options.inFlight)
    }
}
