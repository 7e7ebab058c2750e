import Base
import CBaseline
import KafkaProtocol
import LoadGenerator
import RecordFormat

/// Producers in C whose requests have a batch of one record for each of several partitions.
final class SmallBatchProducers {
    /// `syscr` and `syscw` of `/proc/PID/io`. They include sendfile, but not send, recv or io_uring.
    static let readsAndWrites = Metric("reads and writes", "per batch")
    /// Those of all processes on the loopback interface.
    static let packets = Metric("packets", "per batch")

    private let cluster: TestedCluster
    private let handle: OpaquePointer
    private let batchesPerRequest: Int
    /// The time between two requests; 0 for no limit.
    private let intervalNanoseconds: UInt64

    /// - Parameter nextProducerID: called once for each producer, if they are idempotent.
    init(_ options: BrokerOptions, _ cluster: TestedCluster, nextProducerID: () throws -> ProducerID) throws {
        self.cluster = cluster
        let (load, ports) = (options.smallBatches, cluster.ports.map(\.plain))
        let plan = dmq_producers_plan(
            nodeCount: Int32(ports.count), partitionCount: Int32(load.partitionCount),
            producerCount: Int32(load.producerCount), inFlight: Int32(options.inFlight),
            batchesPerRequest: Int32(load.batchesPerRequest))
        let ids = try (0..<load.producerCount).map { _ in
            load.isIdempotent ? try nextProducerID().rawValue : -1
        }
        let batch = try ProducerTraffic(valueByteCount: load.recordByteCount, recordsPerBatch: 1, count: 1)
            .batches[0]
        guard let handle = dmq_producers_connect(plan, ports, ids, batch, batch.count) else {
            throw BenchmarkError.systemCall("cannot connect the producers")
        }
        self.handle = handle
        batchesPerRequest = load.batchesPerRequest
        intervalNanoseconds =
            options.keyed.rate.map { UInt64(load.batchesPerRequest * 1_000_000_000 / $0) } ?? 0
    }

    deinit { dmq_producers_close(handle) }

    /// Returns when all batches are acknowledged, with the work of the nodes. An operation is a batch.
    func produce(for duration: Duration) throws -> Sample {
        var outcome = dmq_producers_outcome()
        let calls = growth { [cluster] in
            let counts = cluster.children.flatMap { ["syscr", "syscw"].compactMap($0.ioCount) }
            return counts.isEmpty ? nil : counts.reduce(0, +)
        }
        let packets = growth { kernelNumber(in: "/sys/class/net/lo/statistics/tx_packets") }
        let ownBefore = dmq_process_time().total
        var sample = try cluster.measured { _ in
            if dmq_producers_run(handle, duration.nanoseconds, intervalNanoseconds, &outcome) == 0 { return }
            if outcome.error == 0 { throw BenchmarkError.systemCall("produce failed") }
            throw BenchmarkError.broker("produce failed: \(ErrorCode(Int16(outcome.error)))")
        }
        sample.operationCount = UInt64(outcome.requestCount * batchesPerRequest)
        sample[Self.readsAndWrites] = calls().map(sample.perOperation)
        sample[Self.packets] = packets().map(sample.perOperation)
        sample[.clientCoreShare] = Double(dmq_process_time().total - ownBefore) / 1e7 / sample.seconds
        for index in 0..<outcome.requestCount { sample.operationLatency.record(outcome.latencies[index]) }
        return sample
    }
}
