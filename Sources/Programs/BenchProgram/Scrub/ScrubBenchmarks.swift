import KafkaProtocol
import LogStorage
import SystemIO

extension Benchmark {
    /// A pass at full speed, beside a consumer that reads the same bytes from the disk.
    static func scrubCost(_ options: BrokerOptions) -> Benchmark {
        Benchmark(
            title: "broker, a scrub at full speed", baselineName: "backfill",
            settings: options.shown(.usual, .stored, .storedBatch),
            metrics: [.throughput, .processorTime, .userTime, .systemTime],
            targets: [Target(.processorTime, .atMost(0.5))]
        ) {
            let stored = try PreparedLoad.filled(options)
            return Sides(true, beside: false) { scrubs in
                try stored.restartCold()
                return try stored.cluster.measured {
                    $0.byteCount =
                        scrubs ? UInt64(try stored.cluster.scrub().verifiedBytes) : try stored.fetch()
                }
            }
        }
    }

    /// A producer's latency with and without a pass at the default pace.
    static func scrubLatency(_ given: BrokerOptions) -> Benchmark {
        let options = given.with(\.durability, .synced)
        return Benchmark(
            title: "broker, \(options.rate) records a second beside a scheduled scrub", baselineName: "alone",
            settings: options.shown(.usual, .stored, .storedBatch),
            metrics: Metric.acknowledged + [.diskReads, .brokerCoreShare],
            targets: [Target(Metric.acknowledged[1], .ratioAtMost(1.2))]
        ) {
            let stored = try PreparedLoad.filled(options)
            return Sides(true, beside: false) { scrubs in
                // A pass keeps its pace until a restart, after which it continues at that of the default
                // interval.
                if scrubs {
                    try stored.restartCold()
                    try stored.cluster.beginScheduledScrub()
                }
                try stored.restartCold()
                let sample = try options.measureLiveTraffic(on: stored.cluster)
                // An unfinished pass would continue in the next run.
                _ = try stored.cluster.scrub()
                return sample
            }
        }
    }

    /// The bytes that a replica copies to repair one flipped bit, beside the size of the damaged segment.
    static func repair(_ given: BrokerOptions) -> Benchmark {
        let bytes = Metric("bytes", "KiB") { Double($0.byteCount) / 1024 }
        // Each of the three partitions gets batches that fill at least two segments.
        let (batchCount, batchesPerSegment) = (130, 64)
        var options = given.with(\.partitionCount, 3)
        options.settings.insert("log.segment.bytes=\(batchesPerSegment * options.batchByteCount)", at: 0)
        return Benchmark(
            title: "three nodes, copied to repair a flipped bit", baselineName: "segment",
            settings: options.shown(.usual, .batch), metrics: [bytes],
            targets: [Target(bytes, .ratioAtMost(1))]
        ) {
            let load = try PreparedLoad(options.nodes(count: 3), options, connectionCount: 3)
            try load.fill(3 * batchCount)
            let cluster = load.cluster
            let path = try cluster.segmentPaths()[0]
            func segment() throws -> any File { try cluster.directory.fileSystem.open(path, .readWrite) }
            return Sides(
                ours: { Sample(byteCount: try cluster.repairFlippedBit(in: segment())) },
                baseline: { Sample(byteCount: UInt64(try segment().byteCount())) })
        }
    }
}

// The scrubber of the first node.
extension TestedCluster {
    /// Runs a pass at full speed, and returns when it and its repairs have ended.
    fileprivate func scrub() throws -> ScrubResponse.Node {
        _ = try askScrubber(.start)
        try awaitScrubber("the end of the scrub") { !$0.isRunning && $0.damage.isEmpty }
        return try askScrubber(.describe)
    }

    /// Makes a pass due, and restores the default interval as soon as it has begun.
    fileprivate func beginScheduledScrub() throws {
        let before = try askScrubber(.describe).finishedTimeMilliseconds
        try setScrubInterval("1000")
        try awaitScrubber("a scheduled scrub") { $0.isRunning || $0.finishedTimeMilliseconds != before }
        try setScrubInterval(nil)
    }

    /// Flips a bit among the records of a segment's first batch.
    /// - Returns: the bytes that its repair has copied.
    fileprivate func repairFlippedBit(in segment: any File) throws -> UInt64 {
        let before = try askScrubber(.describe)
        let (buffer, position) = (IOBuffer(byteCount: 1), Int64(100))
        _ = try segment.read(into: buffer, 0..<1, at: position)
        try segment.write([BufferSlice(IOBuffer(copying: [buffer.byte(at: 0) ^ 1]))], at: position)
        try segment.sync(.data)
        let after = try scrub()
        guard after.repairedCount > before.repairedCount else {
            throw BenchmarkError.wrongResult("the flipped bit was not repaired")
        }
        return UInt64(after.copiedBytes - before.copiedBytes)
    }

    private func askScrubber(_ operation: ScrubOperation) throws -> ScrubResponse.Node {
        let response = try ask(0, ScrubRequest(operation: operation.rawValue), version: 0)
        guard let node = response.nodes.first else {
            throw BenchmarkError.broker("no scrub: \(response.errorCode)")
        }
        return node
    }

    private func awaitScrubber(_ what: String, until isTrue: (ScrubResponse.Node) -> Bool) throws {
        (timeoutNanoseconds, pauseNanoseconds) = (600_000_000_000, 20_000_000)
        try poll(for: what) { isTrue(try askScrubber(.describe)) }
    }

    private func setScrubInterval(_ milliseconds: String?) throws {
        let (broker, set, delete): (Int8, Int8, Int8) = (4, 0, 1)
        let change = IncrementalAlterConfigsRequest.AlterableConfig(
            name: "dmq.scrub.interval.ms", configOperation: milliseconds == nil ? delete : set,
            value: milliseconds)
        let request = IncrementalAlterConfigsRequest(resources: [
            .init(resourceType: broker, resourceName: "", configs: [change])
        ])
        try demand(of: 0, request, version: 1)
    }
}
