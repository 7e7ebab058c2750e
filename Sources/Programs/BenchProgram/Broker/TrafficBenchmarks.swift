import LogStorage

// One node that takes or serves records.
extension Benchmark {
    /// One producer that sends large batches as fast as they are acknowledged, to a new node in each run.
    /// - Parameter besidePageCache: whether dmq with page-cache durability replaces the server in C.
    static func produce(_ options: BrokerOptions, besidePageCache: Bool = false) -> Benchmark {
        Benchmark(
            title:
                "broker, produce \(options.recordByteCount.asBytes) records, \(options.durability.rawValue)",
            baselineName: besidePageCache ? "page cache" : "C",
            settings: options.shown(.usual, .batch, .inFlight, .runBytes),
            metrics: Metric.brokerCosts + Metric.acknowledged
        ) {
            let baseline =
                besidePageCache ? options.with(\.durability, .pageCache).nodes() : options.nodes(.ceiling)
            return Sides(options.nodes(), beside: baseline) { try PreparedLoad($0, options).produceRun() }
        }
    }

    /// One consumer that reads all partitions from their beginning, out of the page cache.
    static func consume(_ options: BrokerOptions) -> Benchmark {
        Benchmark(
            title: "broker, consume \(options.recordByteCount.asBytes) records",
            settings: options.shown(.usual, .batch, .answer, .inFlight, .runBytes),
            metrics: Metric.brokerCosts + Metric.latencies("answer") { $0.operationLatency }
        ) {
            Sides(try PreparedLoad.filled(options), beside: try .filled(options, .ceiling)) {
                try $0.fetchRun()
            }
        }
    }

    /// Single records at a rate, each due at a moment that does not depend on the others.
    static func latency(_ options: BrokerOptions) -> Benchmark {
        let interval = 1_000_000_000 / UInt64(options.rate)
        func produce(_ count: Int, _ load: PreparedLoad) throws -> Sample {
            // More than ever wait at the rate, unless the server stands still for longer.
            try load.produce(count, inFlight: 256, interval: interval)
        }
        func warmedUp(_ program: ClusterPlan.Program) throws -> PreparedLoad {
            let load = try PreparedLoad(options.nodes(program), options, recordsPerBatch: 1)
            _ = try produce(options.rate, load)
            return load
        }
        return Benchmark(
            title: "broker, latency of \(options.recordByteCount.asBytes) records, \(options.rate) a second, "
                + options.durability.rawValue,
            settings: options.shown(.usual) + [("acks", "all")] + options.shown(.runTime),
            metrics: Metric.acknowledged + [.timePerRecord, .coreShare, .memory]
        ) {
            Sides(try warmedUp(.dmq), beside: try warmedUp(.ceiling)) {
                try produce(max(1, Int(options.durationNanoseconds / interval)), $0)
            }
        }
    }
}
