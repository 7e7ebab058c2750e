import CBaseline
import LogStorage
import RecordFormat

extension Benchmark {
    /// Opens a log of many segments that was closed in order.
    static func open(_ given: StorageOptions) -> Benchmark {
        var options = given
        options.batchByteCount = min(options.batchByteCount, 4096)
        options.recordByteCount = min(options.recordByteCount, 1024)
        let segmentCount = options.segmentCount
        func ours(_ prepared: PreparedLog) throws -> Sample {
            try prepared.measureOpening(isClean: true) { log, sample in
                guard log.segmentCount == segmentCount else {
                    throw BenchmarkError.wrongResult(
                        "\(log.segmentCount) segments instead of \(segmentCount)")
                }
                sample.operationCount = UInt64(segmentCount)
            }
        }
        func baseline(_ prepared: PreparedLog) throws -> Sample {
            try Sample.measured(.process) { sample in
                let count = dmq_baseline_list(prepared.path, &sample.hash)
                if count < segmentCount {
                    throw BenchmarkError.baselineFailed("\(count) files in \(prepared.path)")
                }
                sample.operationCount = UInt64(segmentCount)
            }
        }
        return Benchmark(title: "open", settings: [("segments", "\(segmentCount)")], metrics: [.elapsed]) {
            let prepared = try PreparedLog(options)
            try prepared.fill(segments: segmentCount, batchesPerSegment: 2)
            return Sides(ours: { try ours(prepared) }, baseline: { try baseline(prepared) })
        }
    }

    /// Opens a log as after a crash that left no checkpoint: every batch is read and checked, and the indexes
    /// are made anew.
    static func recover(_ options: StorageOptions) -> Benchmark {
        // Twice the largest batch.
        let windowByteCount = 2 << 20
        func ours(_ prepared: PreparedLog) throws -> Sample {
            try prepared.measureOpening(isClean: false) { log, sample in
                sample.byteCount = UInt64(log.byteCount)
                (sample.recordCount, sample.operationCount) = (prepared.recordCount, 1)
            }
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

extension PreparedLog {
    /// - Parameter count: checks the open log, and adds its counts to the sample.
    fileprivate func measureOpening(isClean: Bool, count: (PartitionLog, inout Sample) throws -> Void) throws
        -> Sample
    {
        var log: PartitionLog?
        var sample = try Sample.measured(.process) { _ in log = try open(isClean: isClean) }
        guard let log, log.logEndOffset == endOffset else {
            throw BenchmarkError.wrongResult(
                "the log ends at \(log?.logEndOffset ?? .zero), not \(endOffset)")
        }
        sample.hash = UInt64(bitPattern: endOffset.rawValue)
        try count(log, &sample)
        _ = try log.close()
        return sample
    }
}
