internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import RecordCommands
import RecordFormat
import SystemIO

/// `dmq group`: shows consumer, share and streams groups, and changes their offsets.
enum GroupCommand {
    private enum Action: String, CommandAction {
        case list, describe, delete, redrive
        case deadLetters = "dead-letters"
        case resetOffsets = "reset-offsets"
        case deleteOffsets = "delete-offsets"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        try await ClientOptions.withOutput(command) { client, output in
            switch action {
            case .list: try await list(command, Admin(client, command), output)
            case .describe: try await GroupReport(command, client, output).run()
            case .resetOffsets: try await OffsetReset(command, client, output).run()
            case .deadLetters:
                try await DeadLetterCommand(command: command, client: client, output: output).show()
            case .redrive:
                try await DeadLetterCommand(command: command, client: client, output: output).redrive()
            case .delete: try await delete(command, client, output)
            case .deleteOffsets: try await deleteOffsets(command, client, output)
            }
        }
    }

    private static let topic = CommandOption(
        "topic", short: "t", .text, placeholder: "TOPIC[:PARTITION,...]", repeats: true,
        summary: "only this topic, or these partitions of it")

    private static let description = CommandDescription(
        name: "group", summary: "Shows consumer, share and streams groups, and changes their offsets.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            CommandDescription(
                name: "list", summary: "Lists groups.",
                options: [
                    CommandOption(
                        "state", .text, placeholder: "STATE", repeats: true,
                        summary: "only groups in this state: Stable, Empty, PreparingRebalance, ...")
                ]),
            CommandDescription(
                name: "describe",
                summary: "Shows the members of groups, and their lag in offsets and in time.",
                options: [
                    CommandOption("members", short: "m", .flag, summary: "only members with their partitions")
                ], arguments: CommandArguments("GROUP", count: 1...1000, "IDs of groups"),
                examples: [CommandExample("dmq group describe readers", "offsets, lag and members")],
                notes: [
                    "Lag counts offsets up to the high watermark, as Kafka's tools do. The metric "
                        + "dmq_consumer_lag_records counts readable records, so it is lower with "
                        + "transactions or compaction.",
                    "For a share group it shows the waiting, in-flight, delayed and dead records.",
                    "For a streams group it says why the group is not ready, and --members shows the tasks.",
                ]),
            CommandDescription(
                name: "reset-offsets",
                summary:
                    "Changes the committed offsets of a group without members. Without --execute it only "
                    + "shows the new offsets.",
                options: [
                    topic,
                    CommandOption("to-earliest", .flag, summary: "to the first record"),
                    CommandOption("to-latest", .flag, summary: "after the last record"),
                    CommandOption(
                        "to-offset", .integer(0...Int.max), placeholder: "OFFSET",
                        summary: "to this offset, or the nearest existing one"),
                    CommandOption(
                        "to-time", aliases: ["to-datetime"], .time,
                        summary: "to the first record since this time: \(MomentOption.help)"),
                    CommandOption(
                        "shift-by", .text, placeholder: "COUNT",
                        summary: "forward by this number of records, or back: --shift-by=-10"),
                    CommandOption("to-current", .flag, summary: "where they are, to save them with --export"),
                    CommandOption(
                        "from-file", .text, placeholder: "FILE",
                        summary:
                            "to those in lines of [GROUP,]TOPIC,PARTITION,OFFSET; - is the standard input"),
                    CommandOption(
                        "exact", .flag, summary: "with --from-file: also offsets that are not in the log"),
                    CommandOption(
                        "export", .flag, summary: "print the new offsets as a file for --from-file"),
                    OffsetUndo.option,
                    CommandOption(
                        "share", .flag, summary: "if the group does not exist, create a share group"),
                    CommandOption("execute", .flag, summary: "change the offsets"),
                    DryRun.despiteExecute,
                ],
                arguments: CommandArguments(
                    "GROUP", count: 0...1, "ID of the group; none for all in the file"),
                examples: [
                    CommandExample(
                        "dmq group reset-offsets readers --to-earliest", "shows the new offsets"),
                    CommandExample(
                        "dmq group reset-offsets readers -t events:0,1 --shift-by=-100 --execute",
                        "two partitions, a hundred records back"),
                    CommandExample(
                        "dmq group reset-offsets readers --to-current --export > offsets.csv",
                        "saves the offsets, as Kafka's tool does"),
                ],
                notes: [
                    "Without --topic, all partitions with a committed offset, or in the file, are changed.",
                    "After a change, the command that undoes it is printed on the standard error.",
                ]),
            CommandDescription(
                name: "delete", summary: "Deletes groups without members, and their committed offsets.",
                options: [DryRun.option, OffsetUndo.option],
                arguments: CommandArguments("GROUP", count: 1...1000, "IDs of groups")),
            CommandDescription(
                name: "delete-offsets",
                summary: "Deletes committed offsets of topics that the group does not read.",
                options: [
                    CommandOption(
                        "topic", short: "t", .text, placeholder: "TOPIC[:PARTITION,...]", isRequired: true,
                        repeats: true, summary: "all partitions of the topic, or these ones"),
                    DryRun.option, OffsetUndo.option,
                ], arguments: CommandArguments("GROUP", count: 1...1, "ID of the group")),
            DeadLetterCommand.showDescription, DeadLetterCommand.redriveDescription,
        ])

    // MARK: list

    private static func list(
        _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws -> Bool {
        let groups = try await admin.listGroups(states: command.texts("state"))
        try output.list(
            groups.found, asJSON: command.flag("json"),
            [
                .text("group", "group") { $0.id }, .text("state", "state") { $0.state },
                .text("type", "type") { $0.type }, .text("protocol", "protocolType") { $0.protocolType },
                .number("coordinator", "coordinator") { $0.coordinator },
            ])
        return try await AbsentCoordinators.report(
            admin, topic: AbsentCoordinators.ofGroups, "groups", groups.failures, to: Terminal.complain)
    }

    // MARK: delete

    private static func delete(
        _ command: ParsedCommand, _ client: Client, _ output: Output
    ) async throws -> Bool {
        let change = RepeatedChange("group", "deleted", command, output, isDryRun: command.isDryRun)
        var done: [String] = []
        try await OffsetUndo(command).aroundRemoval(from: command.isDryRun ? [] : command.arguments, client) {
            let admin = Admin(client, command)
            done = try await change.run(on: command.arguments) { id in
                if command.isDryRun { return try await checkDeletion(id, admin) }
                try await admin.deleteGroup(id)
            }
            try output.flush()
            return !done.isEmpty
        }
        return done.count == command.arguments.count
    }

    private static func checkDeletion(_ id: String, _ admin: Admin) async throws {
        let group = try await admin.describeGroup(id)
        if group.state == "Dead" {
            throw CommandFailure("there is no group \(id); dmq group list shows the groups")
        }
        if !group.members.isEmpty { throw CommandFailure("group \(id) has members; stop them first") }
    }

    private static func deleteOffsets(
        _ command: ParsedCommand, _ client: Client, _ output: Output
    ) async throws -> Bool {
        let admin = Admin(client, command)
        let group = command.arguments[0]
        let choice = try PartitionChoice(command.texts("topic"))
        let isShareGroup = try await admin.describeGroup(group).isShareGroup
        if isShareGroup, choice.topics.values.contains(where: { $0 != nil }) {
            throw CommandFailure(
                "a share group deletes the offsets of whole topics; leave out the partitions")
        }
        let stored = try await admin.offsets(of: group, isShareGroup: isShareGroup)
        let chosen = stored.keys.filter(choice.contains).inOrder()
        if chosen.isEmpty {
            throw CommandFailure("group \(group) has no committed offsets for \(choice)")
        }
        if command.isDryRun { return try showDeletion(chosen, stored, nil, command, output) }
        var isClean = false
        try await OffsetUndo(command).aroundRemoval(from: [group], only: choice, client) {
            let results = try await admin.deleteOffsets(of: group, isShareGroup: isShareGroup, chosen)
            isClean = try showDeletion(chosen, stored, results, command, output)
            try output.flush()
            return results.values.contains { (try? $0.get()) != nil }
        }
        return isClean
    }

    /// - Parameter results: nil in a dry run.
    private static func showDeletion(
        _ chosen: [TopicPartition], _ stored: [TopicPartition: GroupOffset],
        _ results: [TopicPartition: Result<Void, ClientError>]?, _ command: ParsedCommand, _ output: Output
    ) throws -> Bool {
        let group = command.arguments[0]
        var isClean = true
        for partition in chosen {
            switch results == nil ? .success(()) : results?[partition] {
            case .success:
                if command.flag("json") {
                    try output.json { json in
                        json.field("group", group)
                        json.field("topic", partition.topic)
                        json.field("partition", partition.partition)
                        json.field("deleted", !command.isDryRun)
                    }
                } else {
                    try output.line(
                        "\(partition): offset \(stored[partition].map { "\($0.offset)" } ?? "") "
                            + command.outcome("deleted"))
                }
            case .failure(let error):
                Terminal.complain("\(error)")
                isClean = false
            case nil:
                Terminal.complain("\(partition) is missing in the broker's response")
                isClean = false
            }
        }
        return isClean
    }
}
