import Base
import DMQLog
import LogStorage
import RecordFormat
import SystemIO

extension Benchmark {
    /// Appends through `DurableLog` from so many tasks, beside the C baseline of `append`. The baseline gets
    /// finished batches, while these tasks also encode and compress their records.
    static func library(_ options: StorageOptions) throws -> Benchmark {
        guard options.partitionCount == 1, options.backEnd == .auto else {
            throw BenchmarkError.wrongOptions("the library has no --partitions or --back-end")
        }
        let shown = ["batch", "record", "codec", "appenders", "run", "crc"]
        return Benchmark(
            title: "library, \(options.durability.rawValue)",
            settings: try append(options).settings.filter { shown.contains($0.name) },
            metrics: Metric.storageCosts + [.allocations]
                + Metric.latencies("append") { $0.operationLatency },
            targets: [Target(.throughput, .ratioAtLeast(0.9))]
        ) {
            let load = try LibraryLoad(options)
            return Sides(ours: { try load.measure(options) }, baseline: try Appends(options).runBaseline)
        }
    }
}

/// The appends of one run. Each has the records of the baseline's first batch.
private struct LibraryLoad: Sendable {
    let values: [[UInt8]]
    let batchCount: Int
    /// The size of a batch after compression.
    let storedByteCount: Int
    private let capacity: Int
    private let taskCount: Int
    private let codec: LogCodec
    private let durability: AppendDurability

    init(_ options: StorageOptions) throws {
        let batch = try ProducerTraffic(options, count: 1, now: Timestamp(0)).batches[0]
        let header = try RecordBatchHeader(parsing: batch.span.bytes)
        values = try RecordBatch.records(of: batch.span.bytes, header: header, decompressor: Decompressor())
            .compactMap(\.value)
        (batchCount, storedByteCount) = (max(options.totalByteCount / batch.count, 1), batch.count)
        (capacity, taskCount) = (options.batchByteCount, options.appenderCount)
        codec = LogCodec.allCases.first { "\($0)" == options.codecName } ?? .none
        durability = options.durability == .synced ? .synced : .written
    }

    func measure(_ options: StorageOptions) throws -> Sample {
        let directory = try WorkDirectory(in: options.suite.directory)
        defer { withExtendedLifetime(directory) {} }
        let (folder, settings) = (directory.path, LogOptions(segmentByteCount: options.segmentByteCount))
        let log = try blocking { try await DurableLog(folder: folder, options: settings) }
        var sample = try Sample.measured(.process) { sample in
            sample.operationLatency = try blocking { try await append(to: log) }
        }
        sample.operationCount = UInt64(batchCount)
        sample.recordCount = UInt64(batchCount * values.count)
        sample.byteCount = UInt64(batchCount * storedByteCount)
        guard log.offsets == 0..<Int64(sample.recordCount) else {
            throw BenchmarkError.wrongResult("the log has \(log.offsets), not \(sample.recordCount) records")
        }
        try blocking { try await log.close() }
        return sample
    }

    private func append(to log: DurableLog) async throws -> LatencyHistogram {
        try await withThrowingTaskGroup(of: LatencyHistogram.self) { tasks in
            for task in 0..<taskCount {
                tasks.addTask { try await append((batchCount + task) / taskCount, to: log) }
            }
            return try await tasks.reduce(into: LatencyHistogram()) { $0.merge($1) }
        }
    }

    private func append(_ count: Int, to log: DurableLog) async throws -> LatencyHistogram {
        let clock = SystemClock()
        var latency = LatencyHistogram()
        for _ in 0..<count {
            let start = clock.monotonicNanoseconds()
            var batch = LogBatch(capacity: capacity)
            for value in values { try batch.append(key: nil, value: value.span.bytes) }
            try await log.append(batch, durability: durability, codec: codec)
            latency.record(clock.monotonicNanoseconds() - start)
        }
        return latency
    }
}

/// `dmq-bench storage library-endure`: the crash test of `endure` and `check`, through `DurableLog`.
enum LibraryEndurance {
    /// Small, so that rolls and retention happen all the time.
    private static let settings = LogOptions(
        segmentByteCount: 256 << 10, retention: RetentionPolicy(byteCount: 2 << 20))

    /// Verifies the log that an earlier run has left and prints `holds A up to B`. Then appends
    /// `--total-bytes`, and prints `acknowledged N` after each append.
    static func run(_ options: StorageOptions) throws {
        let (folder, totalByteCount) = (options.suite.directory, options.totalByteCount)
        let durability: AppendDurability = options.durability == .synced ? .synced : .written
        try blocking {
            let log = try await DurableLog(folder: folder, options: settings)
            try await verify(log)
            var byteCount = 0
            while byteCount < totalByteCount {
                let end = log.offsets.upperBound
                let records = (end...end + end % 5).map { NewRecord(value: value(at: $0)) }
                let offsets = try await log.append(records, durability: durability)
                try StandardStream.output.write("acknowledged \(offsets.upperBound)\n")
                byteCount += records.reduce(0) { $0 + ($1.value?.count ?? 0) }
            }
            try await log.close()
        }
    }

    private static func verify(_ log: DurableLog) async throws {
        let offsets = log.offsets
        var due = offsets.lowerBound
        for try await record in log.read() {
            guard record.offset == due, record.value == value(at: due) else { break }
            due += 1
        }
        guard due == offsets.upperBound, log.damage.isEmpty else {
            throw BenchmarkError.wrongResult("read up to \(due) of \(offsets), damage: \(log.damage)")
        }
        try StandardStream.output.write("holds \(offsets.lowerBound) up to \(offsets.upperBound)\n")
    }

    private static func value(at offset: Int64) -> [UInt8] {
        Array(String(repeating: "\(offset) ", count: 50).utf8)
    }
}
