internal import ClusterBackup
internal import ClusterTools
internal import CommandLineKit
import DMQClient
import SystemIO
internal import TextFormats

/// `dmq backup`: copies topics, settings, permissions and group offsets of a running cluster into a folder.
enum BackupCommand {
    static let command = Subcommand(description: description) { command in
        try await ClientOptions.withOutput(command) { client, output in
            let path = command.arguments[0]
            let line = ProgressLine()
            defer { line.erase() }
            let backup = try await BackupRun(to: path, topics: command.texts("topic"), client, line.observer)
            let stop = try StopRequest {}
            defer { stop.end() }
            let summary = try await backup.run { stop.isRequested }
            try output.line(
                "\(path): \(ByteCountText.format(summary.byteCount)) copied; "
                    + "\(counted(summary.topicCount, "topic")) with \(counted(summary.recordCount, "record"))"
            )
            return summary.isClean
        }
    }

    static let topicOption = CommandOption(
        "topic", short: "t", .text, placeholder: "TOPIC", repeats: true,
        summary: "only this topic, or topics that match a pattern such as 'events-*'")

    private static let description = CommandDescription(
        name: "backup",
        summary: "Copies topics, settings and group offsets of a running cluster into a folder.",
        options: ClientOptions.all + [topicOption],
        arguments: CommandArguments("FOLDER", count: 1...1, "the backup; a later run adds new records to it"),
        examples: [
            CommandExample("dmq backup /backup/dmq", "copies everything; run again, it copies what is new"),
            CommandExample("dmq backup /backup/events -t 'events-*'", "only some topics"),
            CommandExample("dmq restore /backup/dmq", "writes it to another cluster"),
        ],
        notes: [
            "Clients and brokers continue to work meanwhile. Records of open and aborted transactions are "
                + "not copied. An interrupted backup continues when the command is run again.",
            "The exit status is 1 also if records were deleted before the backup had them, or if the cluster "
                + "has lost records that the backup had.",
            "Passwords of users cannot be read from a cluster and are not in a backup.",
        ])
}
