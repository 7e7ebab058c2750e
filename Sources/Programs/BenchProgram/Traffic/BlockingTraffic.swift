import Base
import LoadGenerator
import SystemIO

/// A `LoadRun` for the benchmarks of a suite, which block their thread: the servers that they start end
/// with that thread, so they cannot suspend.
final class BlockingTraffic: @unchecked Sendable {
    // @unchecked: `run` is used by one task at a time, while the calling thread waits for that task.

    private let run: LoadRun
    private let durationNanoseconds: UInt64

    /// Connects the clients and warms up, runs `body`, and closes the clients.
    static func run(
        _ options: TrafficOptions, _ body: (BlockingTraffic) throws -> Sample
    ) throws -> Sample {
        let traffic = try BlockingTraffic(options)
        defer { try? wait { _ = await traffic.run.close() } }
        try wait { try await traffic.run.warmUp() }
        return try body(traffic)
    }

    private init(_ options: TrafficOptions) throws {
        (run, durationNanoseconds) = (try options.makeRun(), options.durationNanoseconds)
    }

    /// Measures the traffic, and the CPU time of `brokers`. An operation of the sample is a batch.
    /// - Parameter meanwhile: runs on the calling thread while records are written.
    func measure(_ brokers: ProcessorTimeScope, meanwhile: () throws -> Void = {}) throws -> Sample {
        try Sample.measured(brokers) { sample in
            let result = try Self.wait(for: { try await self.run.measure() }, meanwhile: meanwhile)
            guard result.fault == nil, let written = result.measurement.written else {
                throw BenchmarkError.wrongResult(result.fault ?? "nothing was written")
            }
            let read = result.measurement.read
            sample.recordCount = UInt64(written.recordCount)
            sample.byteCount = UInt64(written.byteCount)
            sample.operationCount = UInt64(written.batchCount)
            sample.operationLatency = written.latency
            sample.deliveryLatency = read?.latency ?? LatencyHistogram()
            sample.clientSeconds = result.measurement.client.total
            sample.worstSecond = WorstSecond(
                latency: written.worstLatency(within: durationNanoseconds),
                deliveryLatency: read?.worstLatency(within: durationNanoseconds) ?? 0,
                recordsPerSecond: written.worstRecordsPerSecond(within: durationNanoseconds))
        }
    }

    /// Runs `work` in a task and `meanwhile` here. Returns or throws only when both have ended.
    static func wait<Value: Sendable>(
        for work: @escaping @Sendable () async throws -> Value, meanwhile: () throws -> Void = {}
    ) throws -> Value {
        let outcome = Locked<Result<Value, any Error>?>(nil)
        let isDone = Pause()
        Task.detached {
            let result = await Task { try await work() }.result
            outcome.withLock { $0 = result }
            isDone.end()
        }
        let own = Result { try meanwhile() }
        isDone.wait(nanoseconds: .max)
        try own.get()
        guard let result = outcome.withLock({ $0 }) else { invariantFailed("a task ended without a result") }
        return try result.get()
    }
}
