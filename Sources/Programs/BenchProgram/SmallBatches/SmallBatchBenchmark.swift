import KafkaProtocol
import LogStorage
import RecordFormat

extension Benchmark {
    /// What one small batch costs, summed over the nodes of a cluster. Each run has nodes of its own.
    static func smallBatches(_ options: BrokerOptions) -> Benchmark {
        let load = options.smallBatches
        let settings: [Setting] = [
            ("nodes", "\(load.nodeCount)"), ("partitions", "\(load.partitionCount)"),
            ("lanes", options.keyed.laneCount.map { "\($0)" } ?? "default"),
            ("rate", options.keyed.rate.map { "\($0)" } ?? "unlimited"),
            ("producers", "\(load.producerCount)"), ("in flight", "\(options.inFlight)"),
            ("batches per request", "\(load.batchesPerRequest)"), ("record", load.recordByteCount.asBytes),
            ("idempotent", "\(load.isIdempotent)"), ("consumers", "\(options.keyed.consumerCount)"),
        ]
        let costs: [Metric] = [
            Metric("batches", "1/s", isBetterHigh: true, Metric.operations.value), .delivered, .timePerBatch,
            Metric("CPU per batch, user", "us") { $0.perOperation(Double($0.userNanoseconds) / 1000) },
            Metric("CPU per batch, kernel", "us") { $0.perOperation(Double($0.systemNanoseconds) / 1000) },
            SmallBatchProducers.readsAndWrites, SmallBatchProducers.packets,
        ]
        return Benchmark(
            title: "broker, small batches", baselineName: load.sides[0].name,
            settings: settings + options.shown(.runTime, .set),
            metrics: costs + Metric.acknowledged[...1] + [.brokerCoreShare, .clientCoreShare]
        ) {
            var sides = Sides(nil, beside: load.sides[0]) { try SmallBatchRun($0, options).measure() }
            sides.references = load.sides.dropFirst().map { side in
                Reference(name: side.name) { try SmallBatchRun(side, options).measure() }
            }
            return sides
        }
    }
}

private struct SmallBatchRun {
    private let options: BrokerOptions
    private let cluster: TestedCluster
    private var warmUp: Duration

    /// - Parameter side: nil for dmq, synced.
    init(_ side: SmallBatchOptions.Side?, _ options: BrokerOptions) throws {
        (self.options, warmUp) = (options, options.warmUp)
        var plan = options.with(\.durability, .synced).nodes(count: options.smallBatches.nodeCount)
        plan.settings += options.keyed.laneSettings
        switch side {
        case nil: break
        case .bare: plan.program = .bare(partitionCount: options.smallBatches.partitionCount)
        case .pageCache: plan.durability = .pageCache
        case .other: plan.server = options.keyed.baselineServer ?? plan.server
        case .kafka:
            plan.program = options.keyed.kafka.map { .kafka($0) } ?? plan.program
            // The compilers of all nodes share the cores.
            if !options.suite.isSmoke { warmUp = max(warmUp, KafkaInstallation.warmUp * plan.nodeCount) }
        }
        cluster = try plan.start()
    }

    func measure() throws -> Sample {
        // The bare nodes have their topic, ignore producer IDs, and serve no consumers.
        if case .bare = cluster.plan.program {
            let producers = try SmallBatchProducers(options, cluster) { ProducerID(0) }
            _ = try producers.produce(for: warmUp)
            return try producers.produce(for: options.duration)
        }
        let (partitionCount, memberCount) = (options.smallBatches.partitionCount, options.keyed.consumerCount)
        try cluster.makeTopic(partitionCount: partitionCount)
        try cluster.awaitOpenLogs(partitionCount: partitionCount)
        let group =
            memberCount == 0
            ? nil : try TailingGroup(memberCount: memberCount, partitionCount: partitionCount, cluster)
        let producers = try SmallBatchProducers(options, cluster, nextProducerID: newProducerID)
        let warmUpCount = try producers.produce(for: warmUp).operationCount
        try group?.awaitRecords(warmUpCount)
        var sample = try producers.produce(for: options.duration)
        if let group {
            sample[.delivered] = sample.perSecond(group.recordCount - warmUpCount)
            try group.awaitRecords(warmUpCount + sample.operationCount)
        }
        return sample
    }

    private func newProducerID() throws -> ProducerID {
        var response = InitProducerIDResponse()
        try cluster.wait(for: "a producer ID") {
            response = try cluster.ask(0, InitProducerIDRequest(transactionalID: nil), version: 1)
            return response.errorCode == .none
        }
        return response.producerID
    }
}
