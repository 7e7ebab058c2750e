import Base
import CBaseline
import LoadGenerator

/// A run of the load generator on the nodes of a benchmark.
final class GeneratedLoad {
    let cluster: TestedCluster
    /// The result of the last measurement, even if that has failed.
    private(set) var result: LoadResult?
    private let run: LoadRun
    private let durationNanoseconds: UInt64

    private init(_ load: BenchmarkLoad, on cluster: TestedCluster) throws {
        (self.cluster, run, durationNanoseconds) = (cluster, try load.makeRun(), load.durationNanoseconds)
    }

    /// Connects the clients and warms up, runs `body`, closes the clients and removes their own topics.
    static func run(
        _ load: BenchmarkLoad, on cluster: TestedCluster, _ body: (GeneratedLoad) throws -> Sample
    ) throws -> Sample {
        let generated = try GeneratedLoad(load, on: cluster)
        defer { _ = try? generated.perform { await $0.close() } }
        try generated.perform { try await $0.warmUp() }
        return try body(generated)
    }

    /// A whole run with one measurement.
    static func measure(
        _ load: BenchmarkLoad, on cluster: TestedCluster, meanwhile: () throws -> Void = {}
    ) throws -> Sample {
        try run(load, on: cluster) { try $0.measure(meanwhile: meanwhile) }
    }

    /// Measures the traffic and the nodes. An operation of the sample is a batch.
    /// - Parameter meanwhile: runs on the calling thread while records are written.
    func measure(meanwhile: () throws -> Void = {}) throws -> Sample {
        let diskReads = growth { [cluster] in cluster.child(of: 0)?.ioCount("read_bytes") }
        var traffic: Measurement?
        var sample = try cluster.measured { _ in
            traffic = try perform({ try await $0.measureTraffic() }, meanwhile: meanwhile)
        }
        sample[.diskReads] = diskReads().map { $0 / 1e6 / sample.seconds }
        // The look at the logs is no part of the load.
        result = try traffic.map { traffic in try perform { await $0.result(traffic) } }
        guard let result, result.fault == nil, let written = result.measurement.written else {
            throw BenchmarkError.wrongResult(result?.fault ?? "nothing was written")
        }
        sample.recordCount = UInt64(written.recordCount)
        sample.byteCount = UInt64(written.byteCount)
        sample.operationCount = UInt64(written.batchCount)
        sample.operationLatency = written.latency
        sample[.clientCoreShare] = 100 * result.measurement.client.total / sample.seconds
        sample[.worstLatency] = Double(written.worstLatency(within: durationNanoseconds)) / 1000
        sample[.worstRecords] = written.worstRecordsPerSecond(within: durationNanoseconds)
        if let read = result.measurement.read {
            sample.deliveryLatency = read.latency
            sample[.worstDeliveryLatency] = Double(read.worstLatency(within: durationNanoseconds)) / 1000
        }
        return sample
    }

    /// The task must not hold the cluster. It could release it last, and the program would end meanwhile,
    /// without removing the nodes' files.
    private func perform<Value: Sendable>(
        _ step: @escaping @Sendable (LoadRun) async throws -> Value, meanwhile: () throws -> Void = {}
    ) throws -> Value {
        // One task at a time uses it, while this thread waits for that task.
        nonisolated(unsafe) let run = run
        return try blocking({ try await step(run) }, meanwhile: meanwhile)
    }
}

extension TestedCluster {
    /// The options with which the generator reaches the nodes.
    func access(isSecure: Bool) -> [String] {
        guard isSecure else { return ["--bootstrap", address(of: 0)] }
        return [
            "--bootstrap", "127.0.0.1:\(ports[0].secure)", "-X", "security.protocol=SSL",
            "-X", "ssl.ca.location=\(authorityPath)",
        ]
    }
}

extension BrokerOptions {
    /// A load on one topic, with the records and the times of these options.
    /// - Parameters:
    ///   - rate: nil for no limit.
    ///   - arguments: further options of the command of this kind.
    func load(
        _ kind: TrafficKind, on cluster: TestedCluster, topic: String = TestedCluster.topic, rate: Int?,
        _ arguments: String...
    ) throws -> BenchmarkLoad {
        let own = [
            "--topic", topic, "--partitions", "\(partitionCount)", "--record-bytes", "\(recordByteCount)",
        ]
        var load = try BenchmarkLoad(kind, arguments: cluster.access(isSecure: false) + own + arguments)
        (load.rate, load.durationNanoseconds) = (rate, durationNanoseconds)
        load.warmUpNanoseconds = warmUp.nanoseconds
        return load
    }

    /// Measures a producer at the rate of these options, and a consumer at the end of its topic.
    /// - Parameter backfill: reads old records meanwhile, at most until the given time, and returns their
    ///   bytes. It is called again until the run ends.
    func measureLiveTraffic(on cluster: TestedCluster, backfill: ((UInt64) throws -> UInt64)? = nil) throws
        -> Sample
    {
        var byteCount: UInt64 = 0
        let live = try load(.endToEnd, on: cluster, topic: "live", rate: rate)
        var sample = try GeneratedLoad.measure(live, on: cluster) {
            let deadline = dmq_nanoseconds() + durationNanoseconds
            while let backfill, dmq_nanoseconds() < deadline { byteCount += try backfill(deadline) }
        }
        sample[.backfill] = sample.perSecond(byteCount).map { $0 / 1e6 }
        return sample
    }
}
