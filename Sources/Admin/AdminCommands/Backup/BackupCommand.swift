internal import ClusterBackup
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import SystemIO
internal import TextFormats

/// `dmq backup`: copies topics, settings, permissions and group offsets of a running cluster into a folder.
enum BackupCommand {
    static let command = Subcommand(description: description) { command in
        if command.path.count == 1 { return try await backUp(command) }
        if let name = ["prune", "repair"].first(where: command.has) {
            throw CommandFailure("dmq backup verify changes nothing; --\(name) is for dmq backup FOLDER")
        }
        return try BackupVerifyCommand.run(command)
    }

    private static func backUp(_ command: ParsedCommand) async throws -> Int32 {
        let path = command.arguments[0]
        if path == BackupVerifyCommand.description.name {
            Terminal.complain("note: this writes to the folder verify; 'dmq backup verify FOLDER' checks one")
        }
        if let age = command.textIfGiven("prune") {
            let effect = "this removes from the backup what the cluster deleted at least \(age) ago"
            try Confirmation.require(.named, command, effect: [effect])
        }
        return try await ClientOptions.withOutput(command) { client, output in
            let line = ProgressLine()
            defer { line.erase() }
            // Until there is a lock to release, a signal ends the process at once.
            var stop: StopRequest?
            defer { stop?.end() }
            let backup = try await BackupRun(
                to: path, topics: command.texts("topic"), includesSchemas: !command.flag("skip-schemas"),
                store: StoreArguments.settings(command), client, line.observer,
                willLock: { stopWaiting in stop = try StopRequest(stopWaiting) })
            Terminal.complain(CarriedState.leftBehind(by: .backup))
            if command.has("topic") { Terminal.complain(CarriedState.choiceNote) }
            let age = command.has("prune") ? command.duration("prune") : nil
            let summary = try await backup.run(pruningAge: age, repairs: command.flag("repair")) {
                stop?.isRequested == true
            }
            try output.line(
                "\(path): \(ByteCountText.format(summary.byteCount)) copied; "
                    + "\(counted(summary.topicCount, "topic")) with \(counted(summary.recordCount, "record"))"
            )
            if age != nil { try output.line("\(counted(summary.prunedRecordCount, "record")) pruned") }
            return summary.isClean
        }
    }

    static let topicOption = CommandOption(
        "topic", short: "t", .text, placeholder: "TOPIC", repeats: true,
        summary: "only this topic, or topics that match a pattern such as 'events-*'")

    static let schemasOption = CommandOption(
        "skip-schemas", .flag, summary: "leave out _schemas, and do not check the schema IDs in records")

    private static let pruneOption = CommandOption(
        "prune", .duration, placeholder: "AGE",
        summary: "remove what the cluster deleted at least this long ago")

    private static let repairOption = CommandOption(
        "repair", .flag, summary: "read the whole backup first, and copy damaged partitions again")

    private static let description = CommandDescription(
        name: "backup",
        summary: "Copies topics, settings and group offsets of a running cluster into a folder or bucket.",
        options: ClientOptions.all + StoreArguments.all + [
            topicOption, schemasOption, pruneOption, repairOption, Confirmation.option,
        ],
        arguments: CommandArguments(
            "FOLDER", count: 1...1, "the backup, also a bucket's URL; a later run adds new records"),
        subcommands: [BackupVerifyCommand.description],
        examples: [
            CommandExample("dmq backup /backup/dmq", "copies everything; run again, it copies what is new"),
            CommandExample("dmq backup /backup/events -t 'events-*'", "only some topics"),
            CommandExample("dmq backup s3://backups/dmq --prune 30d", "to a bucket, with 30 days of history"),
            CommandExample("dmq restore /backup/dmq", "writes it to another cluster"),
        ],
        notes: [
            "Clients and brokers continue to work meanwhile. Records of open and aborted transactions are "
                + "not copied. An interrupted backup continues when the command is run again.",
            "The exit status is 1 also if records were deleted before the backup had them, if the cluster "
                + "has lost records that the backup had, or if a part of the backup was missing or damaged. "
                + "Such a partition is copied again.",
            "The exit status is 1 as long as this user may not describe or read a chosen topic.",
            "Passwords of users cannot be read from a cluster and are not in a backup.",
        ])
}
