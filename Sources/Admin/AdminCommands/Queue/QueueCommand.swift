internal import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import RecordCommands
internal import RecordFormat
internal import Settings
internal import TextFormats

/// `dmq queue`: share groups, with their topics and dead letters.
struct QueueCommand {
    private enum Action: String, CommandAction {
        case create, list, describe, work, redrive, discard, purge, delete
        case deadLetters = "dead-letters"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        try await ClientOptions.withOutput(command) { client, output in
            let run = QueueCommand(command: command, client: client, output: output)
            let letters = DeadLetterCommand(command: command, client: client, output: output)
            return switch action {
            case .create: try await QueueCreation(command: command, client: client, output: output).run()
            case .list: try await run.list()
            case .describe: try await run.describe()
            case .work: try await WorkCommand.run(command, client)
            case .delete:
                try await Confirmation.run(.named, command, output) {
                    try await QueueDeletion(command: $0, client: client, output: $1).run()
                }
            case .purge: try await run.purge()
            case .deadLetters: try await letters.show()
            case .redrive: try await letters.redrive()
            case .discard: try await letters.discard()
            }
        }
    }

    private static let description = CommandDescription(
        name: "queue", summary: "Manages queues, runs their jobs, and sends their dead letters back.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            QueueCreation.description,
            CommandDescription(name: "list", summary: "Lists the queues with their records by state."),
            CommandDescription(
                name: "describe", summary: "Shows a queue's records, settings and problems.",
                arguments: .queueName,
                notes: ["dmq config set --group changes the settings."]),
            WorkCommand.description,
            DeadLetterCommand.showDescription, DeadLetterCommand.redriveDescription,
            DeadLetterCommand.discardDescription,
            CommandDescription(
                name: "purge", summary: "Gives up all unfinished records of a queue, also while workers run.",
                options: [DryRun.option], arguments: .queueName,
                notes: [
                    "The topics keep their records, so other groups are not affected, and "
                        + "dmq group reset-offsets brings them back. Dead letters stay."
                ]),
            QueueDeletion.description,
        ])

    let command: ParsedCommand
    let client: Client
    let output: Output

    private var admin: Admin { Admin(client, command) }

    private func list() async throws -> Bool {
        let groups = try await admin.listGroups()
        var rows: [(name: String, topics: String, figures: QueueFigures)] = []
        var isClean = true
        for name in groups.found.filter(\.isQueue).map(\.id) {
            let (report, isWhole) = try await report(name)
            isClean = isClean && isWhole
            rows.append(
                (name, NameSet(report.partitions.map(\.topic)).sorted().joined(separator: ","), report.total))
        }
        try output.list(
            rows, asJSON: command.flag("json"),
            [
                .text("queue", "queue") { $0.name }, .text("topics", "topics") { $0.topics },
                .number("waiting", "waiting") { $0.figures.waiting },
                .number("in flight", "inFlight") { $0.figures.inFlight },
                .number("delayed", "delayed") { $0.figures.delayed },
                .number("given up", "dead") { $0.figures.dead },
                .numberIfKnown("dead letters", "deadLetters") { $0.figures.deadLetters },
                .text("problem", "problem") { $0.figures.problem ?? "" },
            ])
        return try await AbsentCoordinators.report(
            admin, topic: AbsentCoordinators.ofGroups, "groups", groups.failures, to: Terminal.complain)
            && isClean
    }

    /// Complains about partitions that are missing.
    private func report(_ name: String) async throws -> (QueueReport, isWhole: Bool) {
        var unavailable = Unavailable()
        let report = try await QueueReport(group: name, admin, &unavailable)
        unavailable.complain()
        if !report.isComplete {
            Terminal.complain("queue \(name): some leaders do not answer; see dmq cluster health")
        }
        return (report, unavailable.isEmpty && report.isComplete)
    }

    private func namedGroup() async throws -> GroupDescription {
        let group = try await admin.describeGroup(command.arguments[0])
        if group.isShareGroup { return group }
        throw CommandFailure.noQueue(command.arguments[0])
    }

    private func describe() async throws -> Bool {
        let group = try await namedGroup()
        let (report, isWhole) = try await report(group.id)
        var settings: [ConfigEntry] = []
        do throws(ClientError) {
            settings = try await admin.describeSettings(
                of: .group(group.id), names: GroupSetting.ofShareGroups.map(\.name))
        } catch {
            guard error.code == .groupAuthorizationFailed else { throw error }
        }
        if command.flag("json") {
            try output.json { json in
                json.field("queue", group.id)
                json.field("members", group.members.count)
                report.write(to: &json)
                json.object("settings") { json in
                    for entry in settings { json.field(entry.name, entry.value) }
                }
            }
            return isWhole
        }
        try output.line(
            "queue \(group.id): \(counted(report.total.lag, "unfinished record")), "
                + counted(group.members.count, "member")
        )
        try report.write(to: output)
        try output.line("")
        try output.list(
            settings, asJSON: false,
            [.text("setting", "name") { $0.name }, .text("value", "value") { $0.value ?? "" }])
        return isWhole
    }

    private func purge() async throws -> Bool {
        let name = try await namedGroup().id
        let (report, isWhole) = try await report(name)
        guard isWhole else { throw CommandFailure("queue \(name) is not purged") }
        var failed = Unavailable()
        if !command.isDryRun, !report.partitions.isEmpty {
            let ends = try await client.offsets(report.partitions, .latest).mapValues(\.offset)
            let results = try await admin.setShareGroupOffsets(of: name, ends, despiteMembers: true)
            let done = failed.separateErrors(results)
            if done.isEmpty, let error = failed.errors.values.first { throw error }
        }
        let count = report.lag(without: failed)
        if command.flag("json") {
            try output.json { json in
                json.field("queue", name)
                json.field("purged", count)
                json.field("executed", !command.isDryRun)
            }
        } else {
            try output.line("\(counted(count, "record")) \(command.outcome("purged"))")
        }
        failed.complain()
        return failed.isEmpty
    }
}
