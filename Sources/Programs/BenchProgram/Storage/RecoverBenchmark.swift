import CBaseline
import LogStorage
import RecordFormat

extension Benchmark {
    /// Opens a log as after a crash that left no checkpoint: every batch is read and checked, and the indexes
    /// are made anew.
    static func recover(_ options: StorageOptions) -> Benchmark {
        // Twice the largest batch.
        let windowByteCount = 2 << 20
        func ours(_ prepared: PreparedLog) throws -> Sample {
            var log: PartitionLog?
            var sample = try Sample.measured(.process) { _ in log = try prepared.open() }
            guard let log, log.logEndOffset == prepared.endOffset else {
                throw BenchmarkError.wrongResult(
                    "the log ends at \(log?.logEndOffset ?? .zero), not \(prepared.endOffset)")
            }
            sample.hash = UInt64(bitPattern: prepared.endOffset.rawValue)
            sample.byteCount = UInt64(log.byteCount)
            (sample.recordCount, sample.operationCount) = (prepared.recordCount, 1)
            _ = try log.close()
            return sample
        }
        func baseline(_ prepared: PreparedLog) throws -> Sample {
            let paths = try prepared.segmentPaths()
            var sample = Sample.measured(.process) { sample in
                for path in paths {
                    sample.byteCount += UInt64(
                        max(0, dmq_baseline_recover(path, windowByteCount, &sample.hash)))
                }
            }
            guard sample.byteCount == prepared.byteCount else {
                throw BenchmarkError.baselineFailed(
                    "\(sample.byteCount) of \(prepared.byteCount) bytes are sound")
            }
            (sample.recordCount, sample.operationCount) = (prepared.recordCount, 1)
            return sample
        }
        return Benchmark(
            title: "recover",
            settings: [
                ("batch", options.batchByteCount.asBytes), ("codec", options.codecName),
                ("log", options.totalByteCount.asBytes), ("segment", options.segmentByteCount.asBytes),
            ], metrics: [.elapsed] + Metric.storageCosts
        ) {
            let prepared = try PreparedLog(options)
            try prepared.fill(byteCount: options.totalByteCount)
            return Sides(ours: { try ours(prepared) }, baseline: { try baseline(prepared) })
        }
    }
}
