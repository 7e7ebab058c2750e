import Base
import KafkaProtocol
import LogStorage
import RecordFormat
internal import TextFormats

/// What one small batch costs, summed over the nodes of a cluster. Each run has nodes of its own.
final class SmallBatchBenchmark: BrokerBenchmark, Benchmark {
    private var load: SmallBatchOptions { options.smallBatches }

    var title: String { "broker, small batches" }

    var baselineName: String { load.sides[0].name }

    var settings: [(name: String, value: String)] {
        [
            ("nodes", "\(load.nodeCount)"), ("partitions", "\(load.partitionCount)"),
            ("lanes", options.keyed.laneCount.map { "\($0)" } ?? "default"),
            ("rate", options.keyed.rate.map { "\($0)" } ?? "unlimited"),
            ("producers", "\(load.producerCount)"), ("in flight", "\(options.inFlight)"),
            ("batches per request", "\(load.batchesPerRequest)"),
            ("record", ByteCountText.format(Int64(load.recordByteCount))),
            ("idempotent", "\(load.isIdempotent)"), ("consumers", "\(options.keyed.consumerCount)"),
            ("run", DurationText.format(nanoseconds: options.durationNanoseconds)),
        ] + options.settings.map { ("set", $0) }
    }

    var metrics: [Metric] {
        let costs: [Metric] = [
            Metric("batches", "1/s", isBetterHigh: true, Metric.operations.value), .delivered, .timePerBatch,
            Self.perBatch("CPU per batch, user", "us") { Double($0.userNanoseconds) / 1000 },
            Self.perBatch("CPU per batch, kernel", "us") { Double($0.systemNanoseconds) / 1000 },
            Self.perBatch("reads and writes", "per batch") {
                $0.kernelCounts.readsAndWrites.map { Double($0) }
            },
            Self.perBatch("packets", "per batch") { $0.kernelCounts.packets.map { Double($0) } },
        ]
        let latencies = Metric.latencies("acknowledged") { $0.operationLatency }
        return costs + latencies.prefix(2) + [.brokerCoreShare, .clientCoreShare]
    }

    private static func perBatch(
        _ name: String, _ unit: String, _ total: @escaping @Sendable (Sample) -> Double?
    ) -> Metric {
        Metric(name, unit) { sample in total(sample).map { $0 / Double(max(1, sample.operationCount)) } }
    }

    var references: [Reference] {
        load.sides.dropFirst().map { side in Reference(name: side.name) { [self] in try measure(side) } }
    }

    func prepare() throws {}

    func run() throws -> Sample { try measureBrokers(.synced) }

    func runBaseline() throws -> Sample { try measure(load.sides[0]) }

    func finish() throws {}

    private func measure(_ side: SmallBatchOptions.Side) throws -> Sample {
        switch side {
        case .bare: try measureBareNodes()
        case .pageCache: try measureBrokers(.pageCache)
        case .other: try measureBrokers(.synced, server: options.keyed.baselineServer)
        case .kafka: try measureBrokers(.pageCache, kafka: options.keyed.kafka)
        }
    }

    /// The bare nodes ignore producer IDs, and serve no consumers.
    private func measureBareNodes() throws -> Sample {
        let cluster = try BareCluster(
            nodeCount: load.nodeCount, partitionCount: load.partitionCount, directory)
        defer { withExtendedLifetime(cluster) {} }
        let producers = try SmallBatchProducers(options, ports: cluster.ports) { ProducerID(0) }
        _ = try producers.produce(for: options.warmUp, nodes: cluster.children)
        return try producers.produce(for: options.duration, nodes: cluster.children)
    }

    private func measureBrokers(
        _ durability: AckDurability, server: String? = nil, kafka: KafkaInstallation? = nil
    ) throws -> Sample {
        var options = options
        options.server = server ?? options.server
        options.durability = durability
        if let count = options.keyed.laneCount { options.settings.append("dmq.lanes=\(count)") }
        if kafka != nil, !options.suite.isSmoke {
            // The compilers of all nodes share the cores.
            options.warmUp = max(options.warmUp, KafkaInstallation.warmUp * load.nodeCount)
        }
        let cluster = try TestedCluster(
            nodeCount: load.nodeCount, options, directory, named: "small-batches", kafka: kafka)
        defer { withExtendedLifetime(cluster) {} }
        try cluster.makeTopic(ClusterLoad.topic, partitionCount: load.partitionCount)
        try awaitOpenLogs(in: cluster)
        let group = try joinGroup(in: cluster)
        let producers = try SmallBatchProducers(options, ports: (0..<cluster.count).map(cluster.port)) {
            try newProducerID(in: cluster)
        }
        let warmUpCount = try producers.produce(for: options.warmUp, nodes: cluster.children).operationCount
        try group?.awaitRecords(warmUpCount)
        var sample = try producers.produce(for: options.duration, nodes: cluster.children)
        if let group {
            sample.deliveredRecordCount = group.recordCount - warmUpCount
            try group.awaitRecords(warmUpCount + sample.operationCount)
        }
        return sample
    }

    /// The metadata can name a leader before it has opened its log, and the producers do not retry.
    private func awaitOpenLogs(in cluster: TestedCluster) throws {
        for node in 0..<cluster.count {
            let partitions = stride(from: node, to: load.partitionCount, by: cluster.count).map {
                ListOffsetsRequest.ListOffsetsPartition(partitionIndex: Int32($0), timestamp: -1)
            }
            let request = ListOffsetsRequest(
                replicaID: -1, topics: [.init(name: ClusterLoad.topic, partitions: partitions)])
            try cluster.wait(for: "the leaders to open their logs") {
                let response = try cluster.ask(node, request, version: 2)
                return response.topics.flatMap(\.partitions).allSatisfy { $0.errorCode == .none }
            }
        }
    }

    private func joinGroup(in cluster: TestedCluster) throws -> TailingGroup? {
        guard options.keyed.consumerCount > 0 else { return nil }
        return try TailingGroup(
            memberCount: options.keyed.consumerCount, topic: ClusterLoad.topic,
            partitionCount: load.partitionCount, cluster)
    }

    private func newProducerID(in cluster: TestedCluster) throws -> ProducerID {
        var response = InitProducerIDResponse()
        try cluster.wait(for: "a producer ID") {
            response = try cluster.ask(0, InitProducerIDRequest(transactionalID: nil), version: 1)
            return response.errorCode == .none
        }
        return response.producerID
    }
}
