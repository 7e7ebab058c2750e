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

    /// Adds to the sample of `body` what happened meanwhile to the logs of a topic.
    /// - Parameter path: of a node's log directory.
    static func counted(
        in path: String, topic: String, partitionCount: Int, _ body: () throws -> Sample
    ) throws -> Sample {
        func failure() -> BenchmarkError {
            .broker("cannot watch \(path): \(String(cString: dmq_error_text()))")
        }
        let watch = dmq_watch_open()
        guard watch >= 0 else { throw failure() }
        defer { dmq_baseline_close(watch) }
        for directory in [path] + (0..<partitionCount).map({ "\(path)/\(topic)-\($0)" }) {
            guard dmq_watch_add(watch, directory) == 0 else { throw failure() }
        }
        var sample = try body()
        var changes = dmq_log_changes()
        guard dmq_watch_count(watch, &changes) == 0 else { throw failure() }
        sample.logChanges = changes
        return sample
    }

    static let metrics = [
        Metric("segment rolls", "per node") { $0.logChanges.map { Double($0.rollCount) } },
        Metric("segment deletions", "per node") { $0.logChanges.map { Double($0.deletionCount) } },
        Metric("checkpoint files", "per node") { $0.logChanges.map { Double($0.checkpointCount) } },
    ]
}
