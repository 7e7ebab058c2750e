import CBaseline

/// The segment rolls, deletions and checkpoints during a run: the settings that cause them, and their count.
enum LogUpkeep {
    private static let rollsPerRun: UInt64 = 10

    /// Broker settings for about ten rolls and deletions per node and one checkpoint in a run of any length.
    ///
    /// Segments roll by age, with a jitter as large as that age. Keys fill all partitions equally fast, so
    /// a size limit would roll them all at once, and never in a short run with many partitions.
    static func settings(partitionCount: Int, runNanoseconds: UInt64, hasConsumers: Bool) -> [String] {
        let run = max(rollsPerRun, runNanoseconds / 1_000_000)
        // A limit below the length of a run would make each partition roll several times.
        let age = max(UInt64(partitionCount), rollsPerRun) * run / rollsPerRun
        return [
            "log.roll.ms=\(age)", "log.roll.jitter.ms=\(age)",
            // Consumers must get the end of a segment before it is deleted.
            hasConsumers ? "log.retention.ms=\(max(run / 5, 10_000))" : "log.retention.bytes=1",
            "log.retention.check.interval.ms=\(run / 5)", "log.segment.delete.delay.ms=\(run / 10)",
            "log.flush.offset.checkpoint.interval.ms=\(run)",
        ]
    }

    /// Adds to the sample of `body` what happened meanwhile in some directories.
    /// - Parameter paths: of a node's log directory, and of logs in it.
    static func counted(in paths: [String], _ body: () throws -> Sample) throws -> Sample {
        func check(_ result: Int32) throws {
            if result < 0 { throw BenchmarkError.systemCall("cannot watch \(paths[0])") }
        }
        let watch = dmq_watch_open()
        try check(watch)
        defer { dmq_baseline_close(watch) }
        for path in paths { try check(dmq_watch_add(watch, path)) }
        var sample = try body()
        var changes = dmq_log_changes()
        try check(dmq_watch_count(watch, &changes))
        for (metric, count) in zip(
            metrics, [changes.rollCount, changes.deletionCount, changes.checkpointCount])
        {
            sample[metric] = Double(count)
        }
        return sample
    }

    static let metrics = ["segment rolls", "segment deletions", "checkpoint files"].map {
        Metric($0, "per node")
    }
}
