import LogStorage
import SystemIO

extension Benchmark {
    /// A producer and a consumer at the end of one topic, with and without a backfill: a consumer that reads
    /// another topic from the disk as fast as it can.
    static func backfill(_ given: BrokerOptions) -> Benchmark {
        let options = given.with(\.durability, .synced)
        let tail = Metric.latencies("tail consumer") { $0.deliveryLatency }
        let others: [Metric] = [.backfill, .diskReads, .brokerCoreShare, .clientCoreShare, .memory]
        return Benchmark(
            title: "broker, \(options.rate) records a second beside a backfill", baselineName: "alone",
            settings: options.shown(.usual, .stored, .storedBatch, .answer, .inFlight, .runTime),
            metrics: Metric.acknowledged + [.worstLatency] + tail + [.worstDeliveryLatency] + others,
            targets: [Target(Metric.acknowledged[0], .ratioAtMost(3))]
        ) {
            let stored = try PreparedLoad.filled(options)
            return Sides(true, beside: false) { hasBackfill in
                try stored.restartCold()
                guard hasBackfill else { return try options.measureLiveTraffic(on: stored.cluster) }
                return try options.measureLiveTraffic(on: stored.cluster) { deadline in
                    try stored.evict()
                    return try stored.fetch(until: deadline)
                }
            }
        }
    }
}

extension PreparedLoad {
    /// Restarts the node, and drops its topic from the page cache.
    func restartCold() throws {
        // A broker trusts the batches that it has just written or read, and checks those that it finds.
        try restart()
        try evict()
    }

    fileprivate func evict() throws {
        for segment in try openSegments() {
            if let error = segment.discardCache(from: 0) { throw error }
        }
    }
}
