import Base
import CBaseline
import KafkaProtocol
import LoadGenerator
import RecordFormat
import SystemIO

/// Producers in C whose requests have a batch of one record for each of several partitions.
final class SmallBatchProducers {
    private let handle: OpaquePointer
    private let batchesPerRequest: Int
    /// The time between two requests; 0 for no limit.
    private let intervalNanoseconds: UInt64

    /// - Parameter nextProducerID: called once for each producer, if they are idempotent.
    init(_ options: BrokerOptions, ports: [Int32], nextProducerID: () throws -> ProducerID) throws {
        let load = options.smallBatches
        let plan = dmq_producers_plan(
            nodeCount: Int32(ports.count), partitionCount: Int32(load.partitionCount),
            producerCount: Int32(load.producerCount), inFlight: Int32(options.inFlight),
            batchesPerRequest: Int32(load.batchesPerRequest))
        let ids = try (0..<load.producerCount).map { _ in
            load.isIdempotent ? try nextProducerID().rawValue : -1
        }
        let batch = try ProducerTraffic(
            valueByteCount: load.recordByteCount, recordsPerBatch: 1, codec: .none, count: 1,
            now: Timestamp(SystemClock().wallClockMilliseconds())
        ).batches[0]
        guard let handle = dmq_producers_connect(plan, ports, ids, batch, batch.count) else {
            throw BenchmarkError.broker("cannot connect the producers: \(String(cString: dmq_error_text()))")
        }
        self.handle = handle
        batchesPerRequest = load.batchesPerRequest
        intervalNanoseconds =
            options.keyed.rate.map { UInt64(load.batchesPerRequest * 1_000_000_000 / $0) } ?? 0
    }

    deinit { dmq_producers_close(handle) }

    /// Returns when all batches are acknowledged, with the work of `nodes`. An operation is a batch.
    func produce(for duration: Duration, nodes: [OpaquePointer]) throws -> Sample {
        var outcome = dmq_producers_outcome()
        let (before, ownBefore) = (KernelCounts(of: nodes), dmq_process_time().total)
        var sample = try Sample.measured(.children(nodes)) { _ in
            let nanoseconds = duration.nanoseconds
            if dmq_producers_run(handle, nanoseconds, intervalNanoseconds, &outcome) == 0 { return }
            let reason =
                outcome.error == 0 ? String(cString: dmq_error_text()) : "\(ErrorCode(Int16(outcome.error)))"
            throw BenchmarkError.broker("produce failed: \(reason)")
        }
        sample.kernelCounts = KernelCounts(of: nodes).growth(since: before)
        sample.clientSeconds = Double(dmq_process_time().total - ownBefore) / 1e9
        sample.operationCount = UInt64(outcome.requestCount * batchesPerRequest)
        for index in 0..<outcome.requestCount { sample.operationLatency.record(outcome.latencies[index]) }
        return sample
    }
}
