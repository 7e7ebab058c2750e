import Base
import CBaseline
import KafkaProtocol
import RecordFormat
internal import TextFormats

/// `dmq-bench broker mirror`: one leader has a follower and a mirror, each a process that does nothing else.
/// Compares their CPU time, and measures the mirror's lag and the cost of idle partitions.
struct MirrorCostCommand {
    private let options: BrokerOptions
    private let load: ClusterLoad
    private let target: TestedCluster
    private let batchNanoseconds: UInt64

    private static let bytesPerSecond: UInt64 = 50_000_000
    /// The lag is measured at the end of each.
    private static let roundCount: UInt64 = 10

    init(_ options: BrokerOptions) throws {
        var single = options
        single.partitionCount = 1
        single.settings.append("dmq.balancer.enable=false")
        self.options = single
        let directory = try WorkDirectory(in: options.suite.directory)
        let recordCount = max(1, options.batchByteCount / max(options.recordByteCount, 1))
        batchNanoseconds = max(
            1, UInt64(recordCount * options.recordByteCount) * 1_000_000_000 / Self.bytesPerSecond)
        load = try ClusterLoad(
            nodeCount: 2, connectionCount: 1, single, directory, recordsPerBatch: recordCount)
        target = try TestedCluster(nodeCount: 1, single, directory, named: "target")
    }

    func run() throws {
        try mirror(ClusterLoad.topic)
        _ = try produceRound()
        var (lags, byteCount, follower): ([UInt64], UInt64, Sample) = ([], 0, Sample())
        let copier = try Sample.measured(.children(target.children)) { _ in
            follower = try Sample.measured(.child(load.cluster.children[1])) { _ in
                for _ in 0..<Self.roundCount {
                    let round = try produceRound()
                    lags.append(round.lag)
                    byteCount += round.byteCount
                }
            }
        }
        let idleCount = options.suite.isSmoke ? 10 : 1_000
        try load.cluster.makeTopic("idle", partitionCount: idleCount)
        try mirror("idle")
        dmq_nap(options.durationNanoseconds)
        let idle = Sample.measured(.children(target.children)) { _ in dmq_nap(options.durationNanoseconds)
        }
        func cpu(_ sample: Sample) -> Double { Double(sample.userNanoseconds + sample.systemNanoseconds) }
        let bytes = Double(byteCount)
        show("rate", bytes * 1e3 / Double(copier.wallNanoseconds), "MB/s")
        show("CPU of the follower", cpu(follower) / bytes, "s/GB")
        show("CPU of the mirror", cpu(copier) / bytes, "s/GB")
        show("mirror/follower", cpu(copier) / max(cpu(follower), 1), "times")
        show("median lag", Double(lags.sorted()[lags.count / 2]) / 1e6, "ms")
        show("greatest lag", Double(lags.max() ?? 0) / 1e6, "ms")
        show(
            "CPU with \(idleCount) idle partitions", cpu(idle) * 100 / Double(idle.wallNanoseconds),
            "% of a core")
    }

    private func mirror(_ topic: String) throws {
        var request = ManageMirrorRequest(operation: MirrorOperation.create.rawValue, name: topic)
        request.options = [
            .init(name: "source", value: "127.0.0.1:\(load.cluster.port(of: 0))"),
            .init(name: "topics", value: topic),
        ]
        if let message = try target.ask(0, request, version: 0).errorMessage {
            throw BenchmarkError.broker(message)
        }
        try target.wait(for: "the mirror") {
            try target.ask(0, ManageMirrorRequest(name: topic), version: 0).mirrors.first?.topics.first?
                .lagRecords == 0
        }
    }

    /// The lag is the time from the last acknowledgement until consumers of the target can read that record.
    private func produceRound() throws -> (byteCount: UInt64, lag: UInt64) {
        let count = max(1, options.durationNanoseconds / Self.roundCount / batchNanoseconds)
        let sample = try load.produce(Int(count), inFlight: options.inFlight, interval: batchNanoseconds)
        let start = dmq_nanoseconds()
        let end = try highWatermark(load.cluster)
        try target.wait(for: "the last record") { try highWatermark(target) == end }
        return (sample.byteCount, dmq_nanoseconds() - start)
    }

    private func highWatermark(_ cluster: TestedCluster) throws -> Offset? {
        let request = ListOffsetsRequest(
            replicaID: -1, topics: [.init(name: ClusterLoad.topic, partitions: [.init(timestamp: -1)])])
        return try cluster.ask(0, request, version: 7).topics.first?.partitions.first?.offset
    }

    private func show(_ name: String, _ value: Double, _ unit: String) {
        guard options.suite.writesJSON else {
            return print("\(name): \(DecimalText.format(value, fractionDigits: 2)) \(unit)")
        }
        var json = JSONText()
        json.object { json in
            json.field("metric", name)
            json.field("value", value)
            json.field("unit", unit)
        }
        print(json.text)
    }
}
