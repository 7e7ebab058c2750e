internal import CommandLineKit
import DMQClient
import SystemIO

/// `dmq restore`: writes a backup to a running cluster.
enum RestoreCommand {
    static let command = Subcommand(description: description) { command in
        if command.flag("check") { return try BackupCheck.run(command) }
        return try await ClientOptions.withClient(command) { client in
            try await RestoreRun(command, client).run() ? 0 : 1
        }
    }

    private static let description = CommandDescription(
        name: "restore", summary: "Writes topics, settings and group offsets of a backup to a cluster.",
        options: ClientOptions.all + [
            BackupCommand.topicOption,
            CommandOption("check", .flag, summary: "only read the backup and verify its checksums"),
            CommandOption("incomplete", .flag, summary: "also restore a backup whose last run did not end"),
            CommandOption(
                "all-records", .flag, summary: "also records that retention or trimming had deleted"),
        ],
        arguments: CommandArguments(
            "FOLDER", count: 1...1, "written by dmq backup, or one of its earlier-*.json"),
        examples: [
            CommandExample("dmq restore /backup/dmq -b new1:9092", "to the cluster of broker new1"),
            CommandExample("dmq restore /backup/dmq -t events", "one topic, with the offsets of its groups"),
            CommandExample("dmq restore /backup/dmq --check", "finds damaged files, without a cluster"),
        ],
        notes: [
            "It creates missing topics and changes nothing that exists: topics with other records, "
                + "committed offsets, quotas and settings of brokers stay as they are. Do not write to a "
                + "topic while it is restored. An interrupted command continues when it is run again.",
            "Restored records have new offsets. Groups continue with the same record as before.",
        ])
}
