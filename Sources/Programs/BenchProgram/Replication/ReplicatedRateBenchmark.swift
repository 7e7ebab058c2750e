import Base
internal import TextFormats

/// Single records at a rate: how long acknowledgements take.
final class ReplicatedRateBenchmark: ReplicationBenchmark, Benchmark {
    private var replicated: ClusterLoad?
    private var single: ClusterLoad?

    var title: String {
        "replication, latency of \(ByteCountText.format(Int64(options.recordByteCount))) records, "
            + "\(options.rate) a second"
    }

    override var settings: [(name: String, value: String)] {
        super.settings + [("run", DurationText.format(nanoseconds: options.durationNanoseconds))]
    }

    private static let latency = Metric.latencies("acknowledged") { $0.operationLatency }

    init(_ options: BrokerOptions, _ directory: WorkDirectory) {
        let latency = Self.latency
        super.init(
            options, directory,
            targets: [Target(latency[1], .ratioAtMost(3)), Target(latency[2], .ratioAtMost(3))])
    }

    var metrics: [Metric] { Self.latency + [.timePerRecord, .coreShare, .memory] }

    func prepare() throws {
        replicated = try prepare(nodeCount: Self.nodeCount)
        single = try prepare(nodeCount: 1)
    }

    private func prepare(nodeCount: Int) throws -> ClusterLoad {
        let load = try ClusterLoad(
            nodeCount: nodeCount, connectionCount: Self.nodeCount, options, directory, recordsPerBatch: 1)
        // A second of it, unmeasured.
        _ = try measure(load, options.rate)
        return load
    }

    func run() throws -> Sample { try measure(replicated, recordCount) }

    func runBaseline() throws -> Sample { try measure(single, recordCount) }

    func finish() throws {
        replicated = nil
        single = nil
    }

    private var interval: UInt64 { 1_000_000_000 / UInt64(options.rate) }

    private var recordCount: Int { max(1, Int(options.durationNanoseconds / interval)) }

    /// More than ever wait at the rate, unless the server stands still for longer.
    private static let inFlight = 256

    private func measure(_ load: ClusterLoad?, _ count: Int) throws -> Sample {
        try load?.produce(count, inFlight: Self.inFlight, interval: interval) ?? Sample()
    }
}
