import CBaseline
import KafkaProtocol
import LoadGenerator
import RecordFormat
internal import TextFormats

/// `dmq-bench broker mirror`: one leader has a follower and a mirror, each a process that does nothing else.
/// Compares their CPU time, and measures the mirror's lag and the cost of idle partitions.
struct MirrorCostCommand {
    private let options: BrokerOptions
    private let source: TestedCluster
    private let target: TestedCluster

    private static let bytesPerSecond = 50_000_000
    /// The lag is measured so often during the run.
    private static let lagCount: UInt64 = 10

    init(_ given: BrokerOptions) throws {
        options = given.with(\.partitionCount, 1).with(
            \.settings, given.settings + ["dmq.balancer.enable=false"])
        source = try options.nodes(count: 2).start()
        target = try options.nodes().start()
    }

    func run() throws {
        try mirror(TestedCluster.topic, partitionCount: 1)
        let load = try options.load(
            .produce, on: source, rate: Self.bytesPerSecond / options.recordByteCount,
            "--batch", "\(options.batchByteCount)", "--in-flight", "\(options.inFlight)", "--no-idempotence")
        var (lags, copier, follower): ([Double], Sample, Sample) = ([], Sample(), Sample())
        let written = try GeneratedLoad.run(load, on: source) { load in
            var written = Sample()
            copier = try target.measured { _ in
                follower = try Sample.measured(.children([source.children[1]])) { _ in
                    written = try load.measure { lags = try measureLags() }
                }
            }
            return written
        }
        let idleCount = options.suite.isSmoke ? 10 : 1_000
        try mirror("idle", partitionCount: idleCount)
        dmq_nap(options.durationNanoseconds)
        let idle = target.measuredIdle(for: options.durationNanoseconds)
        show("rate", written[.throughput], "MB/s")
        show("CPU of the follower", follower.cpuNanoseconds / Double(written.byteCount), "s/GB")
        show("CPU of the mirror", copier.cpuNanoseconds / Double(written.byteCount), "s/GB")
        show("mirror/follower", copier.cpuNanoseconds / max(follower.cpuNanoseconds, 1), "times")
        show("median lag", median(of: lags), "ms")
        show("greatest lag", lags.max(), "ms")
        show("CPU with \(idleCount) idle partitions", idle[.coreShare], "% of a core")
    }

    /// Makes a topic and its mirror.
    private func mirror(_ topic: String, partitionCount: Int) throws {
        try source.makeTopic(topic, partitionCount: partitionCount)
        var request = ManageMirrorRequest(operation: MirrorOperation.create.rawValue, name: topic)
        request.options = [
            .init(name: "source", value: source.address(of: 0)), .init(name: "topics", value: topic),
        ]
        if let message = try target.ask(0, request, version: 0).errorMessage {
            throw BenchmarkError.broker(message)
        }
        try target.wait(for: "the mirror") {
            try target.ask(0, ManageMirrorRequest(name: topic), version: 0).mirrors.first?.topics.first?
                .lagRecords == 0
        }
    }

    /// A lag is the time until consumers of the target can read what those of the source can read now.
    private func measureLags() throws -> [Double] {
        func end(_ cluster: TestedCluster) throws -> Offset {
            try cluster.highWatermarks(of: TestedCluster.topic, [0], at: 0).first.flatMap(\.self) ?? .zero
        }
        let usualPause = exchange(&target.pauseNanoseconds, with: 500_000)
        defer { target.pauseNanoseconds = usualPause }
        let (start, step) = (dmq_nanoseconds(), options.durationNanoseconds / (Self.lagCount + 1))
        return try (1...Self.lagCount).map { number in
            let (due, now) = (start + number * step, dmq_nanoseconds())
            if due > now { dmq_nap(due - now) }
            let wanted = try end(source)
            return try milliseconds { try target.wait(for: "the mirror") { try end(target) >= wanted } }
        }
    }

    private func show(_ name: String, _ value: Double?, _ unit: String) {
        guard options.suite.writesJSON else {
            return print("\(name): \(DecimalText.format(value ?? 0, fractionDigits: 2)) \(unit)")
        }
        printJSON { json in
            json.field("metric", name)
            json.field("value", value ?? 0)
            json.field("unit", unit)
        }
    }
}
