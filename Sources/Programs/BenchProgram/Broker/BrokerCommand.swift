import CBaseline
internal import CommandLineKit
import LogStorage

/// `dmq-bench broker`: dmq's server and a server in C, as children of this program, under the same load.
enum BrokerCommand {
    enum Action: String, CommandAction {
        case produce, consume, latency, requests, start, restart, replication, all, ceiling
        case workload, keyed, backfill, scrub, tiering, mirror
        case batchCost = "batch-cost"
        case smallBatches = "small-batches"
        case idleFetches = "idle-fetches"
        case bareNode = "bare-node"
        case replicationCost = "replication-cost"
        case replicationLatency = "replication-latency"
        case replicationPartitions = "replication-partitions"
    }

    static let name = "broker"

    static let description = CommandDescription(
        name: name, summary: "Compares dmq server with a C server that only receives and writes.",
        options: options,
        subcommands: [
            CommandDescription(name: "produce", summary: "One producer with large batches."),
            CommandDescription(name: "consume", summary: "One consumer that reads from the page cache."),
            CommandDescription(name: "latency", summary: "Latency of single records at a fixed rate."),
            CommandDescription(
                name: "requests",
                summary: "Instructions, allocations and other costs per request, counted by valgrind."),
            CommandDescription(
                name: "mirror", summary: "CPU time of a mirror and a follower at 50 MB/s, lag, and idle cost."
            ),
            CommandDescription(
                name: "start", summary: "Time from start to the first response; idle memory and CPU time."),
            CommandDescription(
                name: "restart", summary: "Restart time and idle costs with many stored partitions."),
            CommandDescription(
                name: "replication",
                summary: "Compares three replicating nodes with one; runs the next three."),
            CommandDescription(
                name: "replication-cost", summary: "Throughput and CPU time of replicating large batches."),
            CommandDescription(
                name: "replication-latency", summary: "Latency of replicated records at a fixed rate."),
            CommandDescription(
                name: "replication-partitions",
                summary: "Idle costs and failover time with many replicated partitions."),
            CommandDescription(
                name: "workload",
                summary: "Any workload of dmq-bench run: synced compared with page-cache, and with Kafka.",
                notes: [
                    "Each topic has a replica on every node. --rate, --pace, --partitions, --duration and "
                        + "--warm-up replace the workload's values only if they are given.",
                    "\"lasting throughput\" counts the time until the consumers have all records and the "
                        + "file system has no dirty pages. Lost or repeated records fail the benchmark.",
                ]),
            CommandDescription(
                name: "keyed",
                summary: "Keyed records over many partitions: synced compared with page-cache.",
                notes: [
                    "Measures 6, 100 and 1000 partitions with batches of 16KiB, on one node at 20000 records "
                        + "per second, on three nodes at 5000, and on both without a limit. --partitions, "
                        + "--nodes, --pace, --rate and --batch-bytes replace these values.",
                    "A run takes 60s unless --duration is given, so all twelve loads take half an hour for "
                        + "each of the --repeat runs.",
                ]),
            CommandDescription(
                name: "batch-cost",
                summary: "CPU time of three nodes for keyed batches of one record and of 16KiB."),
            CommandDescription(
                name: "small-batches",
                summary: "Costs of one small batch, summed over the nodes, beside a C program.",
                notes: [
                    "48 producers write to 300 partitions on three nodes, without a rate limit. Each batch "
                        + "has one record of 300 bytes. --producers, --partitions, --nodes, --rate and "
                        + "--record-bytes replace these values.",
                    "--consumers adds a group that reads at the end of the logs, except from the C program.",
                ]),
            CommandDescription(
                name: "idle-fetches",
                summary: "CPU time of a fetch of 1000 idle partitions, with and without a session."),
            CommandDescription(
                name: "backfill", summary: "Latency with and without a consumer that reads from the disk."),
            CommandDescription(
                name: "scrub", summary: "CPU time of a scrub, latency beside one, bytes of a repair."),
            CommandDescription(
                name: "tiering", summary: "Tiered storage beside plain transfers to and from the same store.",
                notes: ["The store is a folder, unless --set gives dmq.remote.storage.url."]),
            CommandDescription(
                name: "all",
                summary: "Runs the benchmarks from produce to replication, except requests, with targets."),
            CommandDescription(
                name: "ceiling",
                summary: "Runs only the C server, with its files in --directory, until killed."),
            CommandDescription(
                name: "bare-node", summary: "Runs only one C node of small-batches, until killed."),
        ],
        examples: [
            CommandExample("dmq-bench broker all", "all results and their targets"),
            CommandExample(
                "dmq-bench broker produce --record-bytes 100 --durability synced", "small records, synced"),
            CommandExample(
                "dmq-bench broker produce --set dmq.lanes=1", "with a changed setting of dmq server"),
            CommandExample(
                "dmq-bench broker keyed --nodes 1 --partitions 1000 --pace rate", "one keyed load"),
            CommandExample(
                "dmq-bench broker workload --workload tls-keyed --tls --kafka /opt/kafka", "beside Kafka"),
        ])

    /// - Returns: the program's exit status.
    static func run(_ command: ParsedCommand) throws -> Int32 {
        let options = BrokerOptions(command)
        let action = Action(command)
        let fault: String? =
            switch action {
            case .workload, .keyed, .batchCost: options.keyedFault
            case .smallBatches: options.smallBatches.fault(with: options)
            case .bareNode: nil
            default: options.fault
            }
        if let fault { throw BenchmarkError.wrongOptions(fault) }
        switch action {
        case .ceiling:
            guard dmq_ceiling_serve(options.suite.directory, options.durability == .synced ? 1 : 0) == 0
            else { throw BenchmarkError.baselineFailed("cannot serve in \(options.suite.directory)") }
        case .bareNode: try serveBareNode(command)
        case .mirror: try MirrorCostCommand(options).run()
        case .idleFetches: try IdleFetchCommand(options).run()
        case .requests: try RequestCostCommand(options).run()
        default: try Suite.run(BrokerSuite(options).benchmarks(action), options.suite)
        }
        return 0
    }

    private static func serveBareNode(_ command: ParsedCommand) throws -> Never {
        let words = (command.textIfGiven("ports") ?? "").split(separator: ",")
        let ports = words.map { Int32(UInt16($0) ?? 0) }
        guard !ports.isEmpty, !ports.contains(0) else {
            throw BenchmarkError.wrongOptions("--ports must list ports from 1 to 65535")
        }
        dmq_bare_serve(
            command.text("directory"), Int32(command.integer("partitions")), ports, Int32(ports.count))
    }

    private static let options =
        [
            CommandOption("record-bytes", .byteCount, default: "1KiB", summary: "size of a record's value"),
            CommandOption("batch-bytes", .byteCount, default: "64KiB", summary: "size of a batch"),
            CommandOption(
                "partitions", .integer(1...5000), default: "6",
                summary: "partitions of the topic; over 256 for workload, keyed, batch-cost and small-batches"
            ),
            CommandOption(
                "durability", .choice(AckDurability.allCases.map(\.rawValue)), default: "page-cache",
                summary: "whether records are acknowledged when synced or when written"),
            CommandOption(
                "in-flight", .integer(1...256), default: "5", summary: "requests in flight per connection"),
            CommandOption(
                "total-bytes", .byteCount, default: "1GiB", summary: "bytes of values written or read per run"
            ),
            CommandOption(
                "fetch-bytes", .byteCount, default: "1MiB", summary: "maximum size of a fetch response"),
            CommandOption(
                "rate", .integer(1...1_000_000), default: "1000",
                summary: "latency, backfill, scrub, workload, keyed, small-batches: records per second"),
            CommandOption(
                "duration", .duration, default: "10s",
                summary: "length of a run at a rate, or of an idle measurement; keyed: 60s"),
            CommandOption(
                "warm-up", .duration, default: "3s",
                summary: "time to write before measuring, for loads that last for --duration"),
            CommandOption(
                "producers", .integer(1...10_000), default: "48",
                summary: "small-batches: number of producers"),
            CommandOption(
                "consumers", .integer(0...1000), default: "0",
                summary: "keyed, small-batches: number of consumers"),
            CommandOption(
                "stored-partitions", .integer(1...1_000_000), default: "10000",
                summary: "restart: number of partitions"),
            CommandOption(
                "replicated-partitions", .integer(1...5000), default: "2000",
                summary: "replication-partitions: number of partitions, each with three replicas"),
            CommandOption(
                "part", .choice(TieringPart.allCases.map(\.rawValue)), summary: "tiering: only this benchmark"
            ),
            CommandOption(
                "server", .text, placeholder: "PATH",
                summary: "the dmq executable to measure [next to dmq-bench]"),
            CommandOption(
                "set", .text, placeholder: "KEY=VALUE", repeats: true, summary: "a setting for dmq server"),
        ] + WorkloadOptions.commandOptions + KeyedOptions.commandOptions + SmallBatchOptions.commandOptions
        + SuiteOptions.commandOptions
}
