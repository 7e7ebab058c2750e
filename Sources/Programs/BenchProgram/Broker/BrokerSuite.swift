import Base
import LogStorage

/// The benchmarks that each subcommand of `dmq-bench broker` runs.
struct BrokerSuite {
    private let options: BrokerOptions

    init(_ options: BrokerOptions) { self.options = options }

    func benchmarks(_ action: BrokerCommand.Action) throws -> [Benchmark] {
        switch action {
        case .produce: [.produce(options)]
        case .consume: [.consume(options)]
        case .latency: [.latency(options)]
        case .start: [.start(options)]
        case .restart: [.restart(options)]
        case .replication: Benchmark.replication(options)
        case .replicationCost: Benchmark.replicationCosts(options)
        case .replicationLatency: [.replicationLatency(options)]
        case .replicationPartitions: [.replicatedPartitions(options)]
        case .workload: [try .workload(options)]
        case .keyed: Benchmark.keyed(options.keyed.points, options)
        case .batchCost: Benchmark.keyed(options.keyed.batchCostPoints, options).map { $0.expecting([]) }
        case .smallBatches: [.smallBatches(options)]
        case .backfill: [.backfill(options)]
        case .scrub: [.scrubCost(options), .scrubLatency(options), .repair(options)]
        case .tiering:
            (options.tieringPart.map { [$0] } ?? TieringPart.allCases).map { $0.benchmark(options) }
        case .all: singleNode + Benchmark.replication(synced(with(recordByteCount: 1 << 10)))
        // These compare nothing, and their command runs them itself.
        case .requests, .idleFetches, .mirror, .ceiling, .bareNode: []
        }
    }

    private var singleNode: [Benchmark] {
        let small = with(recordByteCount: 100)
        let large = with(recordByteCount: 1 << 10)
        let asFast = [Target(.throughput, .ratioAtLeast(0.8))]
        let idle = Target(.coreShare, .atMost(0.1))
        func cpu(_ limit: Double) -> [Target] { [Target(.processorTime, .atMost(limit))] }
        return [
            .produce(small).expecting(cpu(0.8)),
            .produce(large).expecting(cpu(0.5)),
            .produce(synced(small)),
            .produce(synced(large)),
            .produce(synced(small), besidePageCache: true).expecting(asFast),
            .produce(synced(large), besidePageCache: true).expecting(asFast),
            .consume(small).expecting(cpu(0.25)),
            .consume(large).expecting(cpu(0.25)),
            // In milliseconds: 0.8 for one in a hundred, 3 for one in a thousand.
            .latency(large).expecting([
                Target(Metric.acknowledged[1], .atMost(800)), Target(Metric.acknowledged[2], .atMost(3000)),
            ]),
            .latency(synced(large)),
            .start(large).expecting([Target(.start, .atMost(50)), Target(.memory, .atMost(30)), idle]),
            .restart(large).expecting([Target(.start, .atMost(3000)), idle]),
        ]
    }

    private func with(recordByteCount: Int) -> BrokerOptions {
        options.with(\.recordByteCount, recordByteCount).with(\.durability, .pageCache)
    }

    /// Less of it, as disks are slow, and more of it at once: with few requests in flight the time of a sync
    /// decides how many there are in a second, whatever the server does.
    private func synced(_ options: BrokerOptions) -> BrokerOptions {
        options.with(\.durability, .synced).with(\.totalByteCount, options.totalByteCount / 4)
            .with(\.inFlight, 64)
    }
}
