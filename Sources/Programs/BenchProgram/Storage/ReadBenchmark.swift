import Base
import CBaseline
import LogStorage
import RecordFormat
import SystemIO

extension Benchmark {
    /// Reads a log from start to end, slice by slice, each sent to a socket by sendfile.
    static func read(_ options: StorageOptions) -> Benchmark {
        Benchmark(
            title: "read",
            settings: [
                ("slice", options.sliceByteCount.asBytes), ("batch", options.batchByteCount.asBytes),
                ("codec", options.codecName), ("run", options.totalByteCount.asBytes),
                ("to", "TCP over loopback"),
            ],
            metrics: Metric.storageCosts + [.allocations]
                + Metric.latencies("read and send") { $0.operationLatency }
        ) {
            let (reads, checker, sink) = (try Reads(options), try Sink(checks: true), try Sink(checks: false))
            let baselineChecker = try Sink(checks: true)
            _ = (try reads.sendOurs(to: checker), try reads.sendBaseline(to: baselineChecker))
            guard checker.checksum == baselineChecker.checksum else {
                throw BenchmarkError.wrongResult("other bytes than the baseline's")
            }
            return Sides(
                ours: { try reads.sendOurs(to: sink) }, baseline: { try reads.sendBaseline(to: sink) })
        }
    }
}

/// A connection over loopback whose other end throws away what it gets.
private final class Sink {
    private static let bufferByteCount: Int32 = 4 << 20
    private let handle: OpaquePointer
    private var sentByteCount: UInt64 = 0

    /// - Parameter checks: whether it computes `checksum`.
    init(checks: Bool) throws {
        guard let handle = dmq_sink_start(Self.bufferByteCount, checks ? 1 : 0) else {
            throw BenchmarkError.baselineFailed("no connection over loopback")
        }
        self.handle = handle
    }

    deinit { dmq_sink_stop(handle) }

    var socket: Int32 { dmq_sink_socket(handle) }
    var checksum: UInt32 { dmq_sink_checksum(handle) }

    /// Returns whether so many further bytes have arrived.
    func receive(_ byteCount: UInt64) -> Bool {
        sentByteCount += byteCount
        return dmq_sink_wait(handle, sentByteCount) == 0
    }
}

private final class Reads {
    private let sliceByteCount: Int
    private let prepared: PreparedLog
    private let log: PartitionLog
    private let baselineFiles: [Int32]

    init(_ options: StorageOptions) throws {
        sliceByteCount = options.sliceByteCount
        prepared = try PreparedLog(options)
        try prepared.fill(byteCount: options.totalByteCount)
        log = try prepared.open(isClean: true)
        log.advanceHighWatermark(to: log.logEndOffset)
        baselineFiles = try prepared.segmentPaths().map { dmq_baseline_open($0, 1) }
    }

    deinit {
        for file in baselineFiles { dmq_baseline_close(file) }
        log.abandon()
    }

    func sendOurs(to sink: Sink) throws -> Sample {
        try measure(sink) { sample in
            var offset = log.logStartOffset
            while offset < log.highWatermark {
                let start = dmq_nanoseconds()
                let result = try log.read(
                    from: offset, maximumByteCount: sliceByteCount, limit: .highWatermark)
                guard let slice = result.slice, let file = slice.file as? PosixFile,
                    dmq_send_file(sink.socket, file.descriptor, slice.position, slice.byteCount) == 0
                else { throw BenchmarkError.wrongResult("nothing was sent from offset \(offset)") }
                sample.operationLatency.record(dmq_nanoseconds() - start)
                sample.operationCount += 1
                sample.hash = sample.hash &* 31 &+ UInt64(bitPattern: slice.firstOffset.rawValue)
                sample.byteCount += UInt64(slice.byteCount)
                offset = slice.nextOffset
            }
        }
    }

    func sendBaseline(to sink: Sink) throws -> Sample {
        // Room for the slices of any one file.
        var latencies = [UInt64](repeating: 0, count: Int(prepared.byteCount) / sliceByteCount + 1)
        let capacity = Int32(clamping: latencies.count)
        return try measure(sink) { sample in
            for file in baselineFiles {
                let sent = Int(dmq_baseline_send(sink.socket, file, sliceByteCount, &latencies, capacity))
                guard sent >= 0 else { throw BenchmarkError.baselineFailed("sendfile") }
                let sliceCount = (sent + sliceByteCount - 1) / sliceByteCount
                for latency in latencies.prefix(sliceCount) { sample.operationLatency.record(latency) }
                sample.operationCount += UInt64(sliceCount)
                sample.byteCount += UInt64(sent)
            }
        }
    }

    private func measure(_ sink: Sink, send: (inout Sample) throws -> Void) throws -> Sample {
        try Sample.measured(.thread) { sample in
            try send(&sample)
            guard sink.receive(sample.byteCount), sample.byteCount == prepared.byteCount else {
                throw BenchmarkError.wrongResult("\(sample.byteCount) of \(prepared.byteCount) bytes came")
            }
            sample.recordCount = prepared.recordCount
        }
    }
}
