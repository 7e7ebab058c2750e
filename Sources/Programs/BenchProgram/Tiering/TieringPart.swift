import LogStorage

/// The benchmarks of `dmq-bench broker tiering`, with their targets.
enum TieringPart: String, CaseIterable {
    case upload, backfill, latency, replica, segments

    func benchmark(_ options: BrokerOptions, _ directory: WorkDirectory) -> any Benchmark {
        switch self {
        case .upload:
            return UploadBenchmark(options, directory, targets: [Target(.processorTime, .atMost(1.5))])
        case .backfill:
            let targets = [
                Target(.throughput, .ratioAtLeast(0.8)),
                Target(DownloadBenchmark.firstRecord, .ratioAtMost(3)),
            ]
            return DownloadBenchmark(options, directory, targets: targets)
        case .latency:
            var synced = options
            synced.durability = .synced
            let target = Target(RemoteBackfillBenchmark.latency[1], .ratioAtMost(2))
            return RemoteBackfillBenchmark(synced, directory, targets: [target])
        case .replica:
            return NewReplicaBenchmark(options, directory, targets: [Target(.elapsed, .ratioAtMost(1.5))])
        case .segments:
            let target = Target(ManySegmentsBenchmark.memoryPerSegment, .atMost(200))
            return ManySegmentsBenchmark(options, directory, targets: [target])
        }
    }
}
