import CBaseline
import KafkaProtocol
import LoadGenerator
import LogStorage

/// A pass at full speed, beside a consumer that reads the same bytes from the disk.
final class ScrubCostBenchmark: ColdBrokerBenchmark, Benchmark {
    let title = "broker, a scrub at full speed"
    let baselineName = "backfill"
    let metrics: [Metric] = [.throughput, .processorTime, .userTime, .systemTime]

    init(_ options: BrokerOptions, _ directory: WorkDirectory) {
        super.init(options, directory, targets: [Target(.processorTime, .atMost(0.5))])
    }

    func run() throws -> Sample {
        let server = try coldServer().server
        let node = try ScrubbedNode(port: server.port)
        return try Sample.measured(.child(server.child)) {
            $0.byteCount = UInt64(try node.scrub().verifiedBytes)
        }
    }

    func runBaseline() throws -> Sample {
        let loaded = try coldServer()
        var noLatencies: [UInt64] = []
        return try Sample.measured(.child(loaded.server.child)) {
            $0.byteCount = try loaded.fetchAll(latencies: &noLatencies).byteCount
        }
    }
}

/// A producer's latency with and without a pass at the default pace.
final class ScrubLatencyBenchmark: ColdBrokerBenchmark, Benchmark {
    private static let latency = Metric.latencies("acknowledged") { $0.operationLatency }

    var title: String { "broker, \(options.rate) records a second beside a scheduled scrub" }
    let baselineName = "alone"

    var metrics: [Metric] { Self.latency + [.diskReads, .brokerCoreShare] }

    init(_ options: BrokerOptions, _ directory: WorkDirectory) {
        var options = options
        options.durability = .synced
        super.init(options, directory, targets: [Target(Self.latency[1], .ratioAtMost(1.2))])
    }

    func run() throws -> Sample { try measure(scrubs: true) }

    func runBaseline() throws -> Sample { try measure(scrubs: false) }

    private func measure(scrubs: Bool) throws -> Sample {
        // A pass keeps its pace until a restart, after which it continues at that of the default interval.
        if scrubs { try ScrubbedNode(port: try coldServer().server.port).beginScheduledPass() }
        let loaded = try coldServer()
        let (node, child) = (try ScrubbedNode(port: loaded.server.port), loaded.server.child)
        let sample = try BlockingTraffic.run(try liveTraffic(loaded)) { traffic in
            let before = dmq_child_disk_reads(child)
            var sample = try traffic.measure(.child(child))
            if before >= 0 { sample.diskReadByteCount = UInt64(max(dmq_child_disk_reads(child) - before, 0)) }
            return sample
        }
        // An unfinished pass would continue in the next run.
        _ = try node.scrub()
        return sample
    }
}
