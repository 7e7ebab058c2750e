import CommandLineKit
import LoadGenerator
import SystemIO
internal import TextFormats

/// The options of `dmq-bench broker workload`.
struct WorkloadOptions: Equatable {
    /// A built-in workload, or a file.
    var name: String?
    /// Nil keeps the workload's.
    var duration: Duration?
    var warmUp: Duration?
    var hasTLS = false
    var resultFolder: String?

    static let commandOptions = [
        CommandOption(
            "workload", .text, placeholder: "NAME|FILE",
            summary: "workload: one of dmq-bench workloads, or a file"),
        CommandOption("tls", .flag, summary: "workload, keyed: clients use TLS, with a new certificate"),
        CommandOption(
            "results", .text, placeholder: "FOLDER",
            summary: "workload: save the result of each run there as SIDE-ROUND.json, for dmq-bench report"),
    ]

    init() {}

    init(_ command: ParsedCommand) {
        (name, hasTLS) = (command.textIfGiven("workload"), command.flag("tls"))
        if command.has("duration") { duration = command.duration("duration") }
        if command.has("warm-up") { warmUp = command.duration("warm-up") }
        // The many loads of the other benchmarks would overwrite each other's files.
        if BrokerCommand.Action(command) == .workload { resultFolder = command.textIfGiven("results") }
    }
}

extension Benchmark {
    /// Any workload of the generator: synced beside page-cache durability, and beside Kafka.
    static func workload(_ options: BrokerOptions) throws -> Benchmark {
        let nodeCount = options.keyed.nodeCount ?? 1
        let runs = WorkloadRuns(
            options, nodeCount: nodeCount, arguments: try options.workloadArguments(),
            times: options.workloadTimes)
        // A wrong workload is refused before any node starts.
        let load = try BenchmarkLoad(
            workload: runs.arguments + runs.times + ["--bootstrap", "127.0.0.1:9092"])
        if let folder = options.workload.resultFolder {
            try PosixFileSystem(createsPublicFiles: true).createDirectory(folder)
        }
        let settings: [Setting] = [
            ("workload", load.name), ("nodes", "\(nodeCount)"), ("partitions", "\(load.partitionCount)"),
            ("rate", load.rate.map { "\($0)" } ?? "unlimited"),
            ("TLS", options.workload.hasTLS ? "on" : "off"),
            ("warm-up", DurationText.format(nanoseconds: load.warmUpNanoseconds)),
            ("run", DurationText.format(nanoseconds: load.durationNanoseconds)),
        ]
        let latencies = Metric.acknowledged[...1] + Metric.endToEnd[...1]
        return Benchmark(
            title: "broker, workload \(load.name), \(nodeCount) \(nodeCount == 1 ? "node" : "nodes")",
            baselineName: runs.baselineName, settings: settings + runs.settings,
            metrics: [.written, .lasting] + latencies + [.processorTime, .brokerCores, .clientCores, .memory]
        ) {
            try runs.sides { load in
                // What the warm-up has left is not this run's to write.
                try load.cluster.syncFileSystems()
                var sample = try load.measure()
                let seconds = sample.seconds + (try milliseconds(of: load.cluster.syncFileSystems)) / 1000
                sample[.written] = load.result?.measurement.written?.megabytesPerSecond
                sample[.lasting] = Double(sample.byteCount) / 1e6 / seconds
                return sample
            }
        }
    }
}

extension Metric {
    /// Until the last acknowledgement, however far the consumers lag.
    fileprivate static let written = Metric("throughput", "MB/s", isBetterHigh: true)
    /// Until the consumers have all records, and the disks have all bytes.
    fileprivate static let lasting = Metric("lasting throughput", "MB/s", isBetterHigh: true)
    fileprivate static let brokerCores = Metric("cores of the brokers", "cores") {
        $0[.coreShare].map { $0 / 100 }
    }
    fileprivate static let clientCores = Metric("cores of the load", "cores") {
        $0[.clientCoreShare].map { $0 / 100 }
    }
}

extension BrokerOptions {
    /// The workload's name, and the options of `dmq-bench run` that replace its values.
    fileprivate func workloadArguments() throws -> [String] {
        guard let name = workload.name else { throw BenchmarkError.wrongOptions("workload needs --workload") }
        var arguments = [name]
        if let rate = keyed.rate { arguments += ["--rate", "\(rate)"] }
        if keyed.pace == .unlimited { arguments += ["--set", "producerRate=unlimited"] }
        if let count = keyed.partitionCount { arguments += ["--set", "partitionsPerTopic=\(count)"] }
        return arguments
    }

    fileprivate var workloadTimes: [String] {
        var arguments: [String] = []
        if workload.duration != nil || suite.isSmoke { arguments += ["--duration", duration.asOption] }
        if workload.warmUp != nil || suite.isSmoke { arguments += ["--warm-up", warmUp.asOption] }
        return arguments
    }
}
