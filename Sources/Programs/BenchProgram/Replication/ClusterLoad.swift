import CBaseline
import LogStorage
import RecordFormat
import SystemIO

/// Producers for a topic of which each node leads a part: as many connections as the measured cluster has
/// nodes. A single node gets the same requests over as many connections.
final class ClusterLoad {
    let cluster: TestedCluster
    private let loads: [OpaquePointer?]
    private let recordsPerBatch: Int
    private let recordByteCount: Int

    static let topic = "benchmark"

    /// Starts the nodes, makes the topic and prepares a request for each partition.
    init(
        nodeCount: Int, connectionCount: Int, _ options: BrokerOptions, _ directory: WorkDirectory,
        recordsPerBatch: Int
    ) throws {
        self.recordsPerBatch = recordsPerBatch
        recordByteCount = options.recordByteCount
        cluster = try TestedCluster(nodeCount: nodeCount, options, directory, named: "nodes-\(nodeCount)")
        let partitionCount = max(options.partitionCount, connectionCount)
        try cluster.makeTopic(Self.topic, partitionCount: partitionCount)
        var loads: [OpaquePointer?] = []
        for number in 0..<connectionCount {
            let port = cluster.port(of: number % nodeCount)
            guard let load = dmq_load_connect(port) else {
                for load in loads { dmq_load_close(load) }
                throw BenchmarkError.broker("cannot connect to port \(port)")
            }
            loads.append(load)
        }
        self.loads = loads
        let traffic = try ProducerTraffic(
            valueByteCount: options.recordByteCount, recordsPerBatch: recordsPerBatch, codec: .none,
            count: partitionCount, now: Timestamp(SystemClock().wallClockMilliseconds()))
        for (partition, batch) in traffic.batches.enumerated() {
            let load = loads[partition % connectionCount]
            let isAdded = batch.withUnsafeBytes {
                dmq_load_add_to(load, UInt32(partition), $0.baseAddress, $0.count)
            }
            guard isAdded == 0 else {
                throw BenchmarkError.wrongResult("no request for a batch of \(batch.count) bytes")
            }
        }
    }

    deinit { for load in loads { dmq_load_close(load) } }

    /// Sends so many requests over all connections, as fast as it goes or at an interval, and waits for the
    /// acknowledgement of each.
    func produce(_ count: Int, inFlight: Int, interval: UInt64 = 0) throws -> Sample {
        var latencies = [UInt64](repeating: 0, count: count)
        var sample = try Sample.measured(.children(cluster.children)) { _ in
            let result = dmq_loads_produce(
                loads, Int32(loads.count), UInt64(count), Int32(inFlight), interval, &latencies)
            if result == 0 { return }
            let reason = String(cString: dmq_error_text())
            let codes = loads.map { dmq_load_error($0) }.filter { $0 != 0 }
            throw BenchmarkError.broker("produce failed: error codes \(codes), \(reason)")
        }
        sample.operationCount = UInt64(count)
        sample.recordCount = UInt64(count * recordsPerBatch)
        sample.byteCount = sample.recordCount * UInt64(recordByteCount)
        sample.residentByteCount = cluster.residentByteCount
        for latency in latencies { sample.operationLatency.record(latency) }
        return sample
    }
}
