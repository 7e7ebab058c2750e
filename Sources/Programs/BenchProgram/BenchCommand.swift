internal import CommandLineKit

/// What `dmq-bench` understands, but for what measures a cluster from outside.
enum BenchCommand {
    enum Action: String, CommandAction {
        case storage, broker
    }

    static let description = CommandDescription(
        name: "dmq-bench", summary: "Compares dmq with minimal C programs that do the same work.",
        subcommands: [StorageCommand.description, BrokerCommand.description],
        examples: [
            CommandExample("dmq-bench storage append", "append 64 KiB batches to the page cache"),
            CommandExample(
                "dmq-bench storage append --durability synced --appenders 64 --batch-bytes 4KiB",
                "64 concurrent appends that each wait for a sync"),
            CommandExample(
                "dmq-bench broker produce --record-bytes 100", "produce 100-byte records to a broker"),
            CommandExample("dmq-bench broker all --json", "all broker benchmarks, one JSON object per line"),
        ],
        notes: [
            "More commands, each with its own --help: produce, consume, end-to-end, mixed and topics "
                + "measure a running cluster; metadata measures the controller, acl authorization, "
                + "tls encryption, planner the balancer, queue share groups, client the Swift client, "
                + "and scale a large cluster; volume mounts a limited disk.",
            "The C baseline and dmq run alternately; "
                + "\"dmq/C\" is the median of the ratios of consecutive runs.",
            "Exit status: 0 success, 1 failure, 2 usage error.",
        ])
}
