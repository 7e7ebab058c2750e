import LoadGenerator
import LogStorage

/// Every record is synced on so many nodes before it is acknowledged.
private let nodeCount = 3

// Nodes that replicate everything, beside a single node of the same build with the same producers.
extension Benchmark {
    static func replication(_ options: BrokerOptions) -> [Benchmark] {
        replicationCosts(options) + [replicationLatency(options), replicatedPartitions(options)]
    }

    /// With the batches that librdkafka makes when records come faster than they are acknowledged, and with
    /// those of the options.
    static func replicationCosts(_ options: BrokerOptions) -> [Benchmark] {
        let large = options.with(\.batchByteCount, max(options.batchByteCount, 600 << 10))
            .with(\.inFlight, max(options.inFlight, 32))
        let targets = [
            Target(.totalTime, .ratioAtMost(4)), Target(.records, .atLeast(150_000)),
            Target(.memory, .atMost(200)),
        ]
        return [replicationCost(large).expecting(targets), replicationCost(options)]
    }

    /// Large batches, as fast as they are acknowledged.
    private static func replicationCost(_ given: BrokerOptions) -> Benchmark {
        let options = given.with(\.durability, .synced)
        let costs: [Metric] = [.totalTime, .processorTime, .userTime, .systemTime, .memory]
        return Benchmark(
            title: "replication, produce \(options.recordByteCount.asBytes) records",
            baselineName: "one node",
            settings: replicated + options.shown(.usual, .batch, .inFlight, .runBytes),
            metrics: [.throughput, .records] + costs + Metric.acknowledged
        ) {
            Sides(options.nodes(count: nodeCount), beside: options.nodes()) {
                try PreparedLoad($0, options, connectionCount: nodeCount).produceRun()
            }
        }
    }

    /// Single records at a rate: how long acknowledgements take.
    static func replicationLatency(_ given: BrokerOptions) -> Benchmark {
        let options = given.with(\.durability, .synced)
        return Benchmark(
            title: "replication, latency of \(options.recordByteCount.asBytes) records, "
                + "\(options.rate) a second",
            baselineName: "one node", settings: replicated + options.shown(.usual, .runTime),
            metrics: Metric.acknowledged + [.timePerRecord, .coreShare, .memory],
            targets: Metric.acknowledged[1...2].map { Target($0, .ratioAtMost(3)) }
        ) {
            Sides(options.nodes(count: nodeCount), beside: options.nodes()) { plan in
                let cluster = try plan.start()
                try cluster.makeTopic(partitionCount: max(options.partitionCount, nodeCount))
                // Each record is a batch, and none waits for an earlier one.
                let load = try options.load(
                    .produce, on: cluster, rate: options.rate, "--batch", "1", "--linger", "0s",
                    "--no-idempotence", "--in-flight", "256")
                return try GeneratedLoad.measure(load, on: cluster)
            }
        }
    }

    /// Many partitions beside few: what they cost while nothing happens, and how long it takes until other
    /// nodes lead them when their leader is killed.
    static func replicatedPartitions(_ options: BrokerOptions) -> Benchmark {
        let takeover = Metric("leaders moved, broker killed", "ms")
        let controllerTakeover = Metric("leaders moved, controller killed", "ms")
        func side(partitionCount: Int) throws -> () throws -> Sample {
            let cluster = try options.with(\.durability, .synced).nodes(count: nodeCount).start()
            let creation = try milliseconds { try cluster.makeTopic(partitionCount: partitionCount) }
            return {
                var sample = cluster.measuredIdle(for: options.durationNanoseconds)
                sample[.creation] = creation
                sample[takeover] = try cluster.takeOver(from: (cluster.activeController() + 1) % nodeCount)
                sample[controllerTakeover] = try cluster.takeOver(from: cluster.activeController())
                return sample
            }
        }
        return Benchmark(
            title: "replication, \(options.replicatedPartitionCount) partitions without traffic",
            baselineName: "\(options.partitionCount)",
            settings: [("nodes", "\(nodeCount)")] + options.shown(.idle, .set),
            metrics: [.creation, .coreShare, .memory, takeover, controllerTakeover],
            targets: [
                Target(.coreShare, .atMost(1)), Target(takeover, .atMost(2000)),
                Target(controllerTakeover, .atMost(2000)),
            ]
        ) {
            Sides(
                ours: try side(partitionCount: options.replicatedPartitionCount),
                baseline: try side(partitionCount: options.partitionCount))
        }
    }

    private static var replicated: [Setting] { [("nodes", "\(nodeCount)"), ("acks", "all")] }
}

extension TestedCluster {
    /// Kills a node, which comes back afterwards.
    /// - Returns: the milliseconds until others led all of its partitions.
    fileprivate func takeOver(from node: Int) throws -> Double {
        let time = try milliseconds {
            kill(node)
            try awaitRunningLeaders(of: Self.topic)
        }
        try start([node])
        try restoreLeaders(of: Self.topic)
        return time
    }
}
