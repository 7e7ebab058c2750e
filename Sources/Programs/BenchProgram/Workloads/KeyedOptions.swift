internal import CommandLineKit
import SystemIO

/// One load of `dmq-bench broker keyed`.
struct KeyedPoint: Equatable {
    var nodeCount: Int
    var partitionCount: Int
    /// Records per second; nil for no limit.
    var rate: Int?
    /// The producers' limit. A batch always takes one record, however large.
    var batchByteCount = 16 << 10
}

/// The options that select the loads of `keyed` and `batch-cost`. Nil means that the option was not given.
/// `workload` and `small-batches` take their nodes, rate and other brokers from here too.
struct KeyedOptions: Equatable {
    enum Pace: String, CaseIterable { case rate, unlimited }

    /// Where the nodes keep their data.
    enum Disk: String, CaseIterable {
        case real
        /// The profiles of a `LimitedVolume`.
        case cloud, parallel
        /// A `ModelledVolume`, which needs no privileges.
        case model
    }

    var nodeCount: Int?
    var partitionCount: Int?
    var pace: Pace?
    var rate: Int?
    var batchByteCount: Int?
    /// The path of another `dmq`, which replaces page-cache durability as the baseline.
    var baselineServer: String?
    var kafka: KafkaInstallation?
    var disk = Disk.real
    var fileSystem: String?
    var laneCount: Int?
    var consumerCount = 0
    var isSmoke = false

    static let commandOptions = [
        CommandOption(
            "nodes", .integer(1...9),
            summary: "keyed: only this number of nodes [1 and 3]; small-batches [3]; workload [1]"
        ),
        CommandOption(
            "pace", .choice(Pace.allCases.map(\.rawValue)),
            summary: "keyed, workload: only the runs at a rate, or only those without a limit [keyed: both]"),
        CommandOption(
            "baseline-server", .text, placeholder: "PATH",
            summary: "workload, keyed, batch-cost, small-batches: compare with this dmq, synced"),
        CommandOption(
            "lanes", .integer(1...256),
            summary: "workload, keyed, small-batches: lanes of each node [one for each core]"),
        CommandOption(
            "disk", .choice(Disk.allCases.map(\.rawValue)), default: "real",
            summary: "workload, keyed: each node gets a limited volume, cloud (3000 requests/s, 125 MB/s) or "
                + "parallel; without root, keyed falls back from cloud to a model that only delays syncs"),
        CommandOption(
            "file-system", .choice(VolumeCommand.fileSystems),
            summary: "workload, keyed: the file system of a limited volume; rules out the model [xfs]"),
        CommandOption(
            "kafka", .text, placeholder: "PATH",
            summary: "workload, keyed, small-batches: also measure this installation of Kafka"),
    ]

    init() {}

    init(_ command: ParsedCommand) {
        nodeCount = command.integerIfGiven("nodes")
        pace = command.textIfGiven("pace").flatMap(Pace.init)
        baselineServer = command.textIfGiven("baseline-server")
        kafka = command.textIfGiven("kafka").map { KafkaInstallation(path: $0) }
        disk = Disk(rawValue: command.text("disk")) ?? .real
        fileSystem = command.textIfGiven("file-system")
        laneCount = command.integerIfGiven("lanes")
        isSmoke = command.flag("smoke")
        // The defaults of these options are for the other benchmarks.
        if command.has("partitions") { partitionCount = command.integer("partitions") }
        if command.has("consumers") { consumerCount = command.integer("consumers") }
        if command.has("rate") { rate = command.integer("rate") }
        if command.has("batch-bytes") { batchByteCount = Int(command.byteCount("batch-bytes")) }
    }

    var wantsLimitedVolume: Bool { disk == .cloud || disk == .parallel }

    /// Whether the model may replace a limited volume that cannot be set up.
    var allowsModel: Bool { disk == .cloud && fileSystem == nil && baselineServer == nil && kafka == nil }

    var plannedDisk: ClusterPlan.Disk {
        switch disk {
        case .real: .real
        case .cloud, .parallel: .limited(profile: disk.rawValue, fileSystem: fileSystem ?? "xfs")
        case .model: .model(.cloud)
        }
    }

    var laneSettings: [String] { laneCount.map { ["dmq.lanes=\($0)"] } ?? [] }

    /// Every combination of nodes, pace and partitions that the options leave.
    var points: [KeyedPoint] {
        let nodeCounts = nodeCount.map { [$0] } ?? [1, 3]
        let paces = pace.map { [$0] } ?? (rate == nil ? Pace.allCases : [.rate])
        let partitionCounts = partitionCount.map { [$0] } ?? (isSmoke ? [12] : [6, 100, 1000])
        return nodeCounts.flatMap { nodes in
            paces.flatMap { pace in
                partitionCounts.map { partitions in
                    var point = KeyedPoint(
                        nodeCount: nodes, partitionCount: partitions,
                        rate: pace == .rate ? rate(nodeCount: nodes) : nil)
                    if let batchByteCount { point.batchByteCount = batchByteCount }
                    return point
                }
            }
        }
    }

    /// Batches of one record, and full batches.
    var batchCostPoints: [KeyedPoint] {
        let nodes = nodeCount ?? 3
        return [
            KeyedPoint(
                nodeCount: nodes, partitionCount: partitionCount ?? (isSmoke ? 12 : 100),
                rate: rate(nodeCount: nodes), batchByteCount: 1),
            KeyedPoint(nodeCount: nodes, partitionCount: partitionCount ?? 6, rate: nil),
        ]
    }

    private func rate(nodeCount: Int) -> Int { rate ?? (isSmoke ? 500 : nodeCount == 1 ? 20_000 : 5000) }
}
