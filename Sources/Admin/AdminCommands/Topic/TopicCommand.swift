import Base
internal import ClusterDefinition
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) import DMQClient
import RecordFormat
import SystemIO

/// `dmq topic`: creates, shows, changes and deletes topics.
enum TopicCommand {
    private enum Action: String, CommandAction {
        case create, list, describe, alter, trim, delete, undelete, purge
        case electLeaders = "elect-leaders"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        try await ClientOptions.withOutput(command, propertiesName: "command-config") { client, output in
            let admin = Admin(client, command)
            let deleted = DeletedTopics(command: command, admin: admin, output: output)
            switch action {
            case .create: return try await create(command, admin, output)
            case .list where command.flag("deleted"): return try await deleted.list()
            case .list: return try await list(command, admin, output)
            case .describe: return try await TopicReport(command, admin, client, output).run()
            case .alter: return try await alter(command, client, output)
            case .trim:
                return try await Confirmation.run(.named, command, output) {
                    try await TopicTrim($0, client, $1).run()
                }
            case .electLeaders where command.flag("unclean"):
                return try await Confirmation.run(
                    command.arguments.isEmpty ? .unnamed : .named, command, output
                ) {
                    try await LeaderElection.run($0, Admin(client, $0), $1)
                }
            case .electLeaders: return try await LeaderElection.run(command, admin, output)
            case .delete:
                return try await Confirmation.run(.named, command, output) {
                    try await TopicDeletion.run($0, Admin(client, $0), $1)
                }
            case .undelete: return try await deleted.undelete()
            case .purge:
                return try await Confirmation.run(.named, command, output) {
                    try await DeletedTopics(command: $0, admin: Admin(client, $0), output: $1).purge()
                }
            }
        }
    }

    /// Here `--config` is a setting of the topic, as in `kafka-topics.sh`.
    static let propertiesHint = "dmq topic reads client properties with --command-config FILE"

    static let names = CommandArguments("TOPIC", count: 1...10_000, "names of topics")
    private static let setting = CommandOption(
        "config", short: "c", .text, placeholder: "KEY=VALUE", repeats: true,
        summary: "a setting of the topic, such as retention.ms=60000")

    private static let description = CommandDescription(
        name: "topic", summary: "Creates, shows, changes and deletes topics.",
        options: ClientOptions.withoutConfig + [ClientOptions.json],
        subcommands: [
            CommandDescription(
                name: "create", summary: "Creates topics.",
                options: [
                    CommandOption(
                        "partitions", short: "p", .integer(1...1_000_000),
                        summary: "number of partitions [the broker's num.partitions]"),
                    CommandOption(
                        "replicas", short: "r", aliases: ["replication-factor"], .integer(1...1000),
                        summary: "number of replicas [the broker's default.replication.factor]"),
                    setting,
                    CommandOption("if-not-exists", .flag, summary: "an existing topic is not an error"),
                    CommandOption("dry-run", .flag, summary: "check only"),
                ], arguments: names,
                examples: [
                    CommandExample(
                        "dmq topic create events --partitions 6", "other settings have their defaults"),
                    CommandExample(
                        "dmq topic create audit -c cleanup.policy=compact -c retention.ms=-1",
                        "compacted, without a time limit"),
                ]),
            CommandDescription(
                name: "list", summary: "Lists topics.",
                options: [
                    CommandOption("internal", .flag, summary: "include internal topics"),
                    CommandOption("deleted", .flag, summary: "the deleted topics that can be brought back"),
                ]),
            CommandDescription(
                name: "describe", summary: "Shows partitions, leaders, replicas and settings of topics.",
                options: [
                    CommandOption("offsets", .flag, summary: "include the first and the next offset")
                ],
                arguments: CommandArguments("TOPIC", count: 0...10_000, "names of topics; none for all")),
            CommandDescription(
                name: "alter", summary: "Changes the partitions, replicas and settings of topics.",
                options: [
                    CommandOption(
                        "partitions", short: "p", .integer(1...1_000_000),
                        summary: "the new number; keys map to other partitions afterwards"),
                    CommandOption(
                        "replicas", short: "r", aliases: ["replication-factor"], .integer(1...1000),
                        summary: "the new number for each partition; records are copied in the background"),
                    setting,
                    CommandOption(
                        "delete-config", .text, placeholder: "KEY", repeats: true,
                        summary: "restore the default of a setting"),
                    CommandOption("dry-run", .flag, summary: "check only"), InternalTopics.force,
                    Confirmation.option,
                ], arguments: names,
                examples: [
                    CommandExample("dmq topic alter events --replicas 3", "in a cluster that has grown")
                ]),
            TopicTrim.description,
            CommandDescription(
                name: "elect-leaders",
                summary: "Makes the preferred replica of each partition the leader again.",
                options: [
                    CommandOption(
                        "unclean", .flag,
                        summary: "elect any replica if none is in sync; records that it is missing are lost"),
                    DryRun.option, Confirmation.option,
                ], arguments: CommandArguments("TOPIC", count: 0...10_000, "names of topics; none for all"),
                examples: [CommandExample("dmq topic elect-leaders", "after brokers were restarted")]),
            TopicDeletion.description, DeletedTopics.undeleteDescription, DeletedTopics.purgeDescription,
        ])

    private static func create(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws
        -> Bool
    {
        let settings = try givenSettings(command)
        let topics = command.arguments.map {
            NewTopic(
                $0, partitions: command.integerIfGiven("partitions").map { Int32($0) },
                replicationFactor: command.integerIfGiven("replicas").map { Int16($0) }, settings: settings)
        }
        await LeaderRackWarning.show(for: settings, admin)
        let results = try await admin.createTopics(topics, onlyValidates: command.flag("dry-run"))
        if !command.flag("dry-run") {
            await admin.waitUntilKnown(topics: results.filter { (try? $0.value.get()) != nil }.map(\.key))
        }
        var isClean = true
        for name in command.arguments {
            switch results[name] {
            case .success(let created):
                await ChangeSurvey(admin).checkNewTopic(
                    name, replicaCount: Int(created.replicationFactor),
                    Dictionary(settings.map { ($0.name, $0.value) }) { _, last in last }
                ).warn()
                if command.flag("json") {
                    try output.json { json in
                        json.field("topic", name)
                        json.field("id", created.id.description)
                        json.field("partitions", created.partitions)
                        json.field("replicationFactor", created.replicationFactor)
                        json.field("created", !command.flag("dry-run"))
                    }
                } else {
                    let word = command.flag("dry-run") ? "can be made" : "made"
                    let count =
                        created.partitions < 0 ? "" : " with \(counted(created.partitions, "partition"))"
                    try output.line("topic \(name) \(word)\(count)")
                }
            case .failure(let error):
                if error.code == .topicAlreadyExists && command.flag("if-not-exists") { continue }
                Terminal.complain("\(error)")
                isClean = false
            case nil:
                Terminal.complain("topic \(name) is missing in the broker's response")
                isClean = false
            }
        }
        return isClean
    }

    private static func list(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws -> Bool
    {
        let topics = try await admin.describeTopics()
        for (_, result) in topics.sorted(by: { $0.key < $1.key }) {
            guard case .success(let topic) = result, !topic.isInternal || command.flag("internal") else {
                continue
            }
            if command.flag("json") {
                try output.json { json in
                    json.field("topic", topic.name)
                    json.field("id", topic.id.description)
                    json.field("partitions", topic.partitions.count)
                    json.field("replicationFactor", topic.partitions.first?.replicas.count ?? 0)
                    json.field("internal", topic.isInternal)
                }
            } else {
                try output.line(topic.name)
            }
        }
        return true
    }

    private static func alter(_ command: ParsedCommand, _ client: Client, _ output: Output) async throws
        -> Bool
    {
        let settings = try givenSettings(command)
        var changes: [(name: String, change: ConfigChange)] = settings.map { ($0.name, .set($0.value)) }
        changes += command.texts("delete-config").map { ($0, .delete) }
        let partitions = command.integerIfGiven("partitions").map { Int32($0) }
        let replicas = command.integerIfGiven("replicas").map { Int($0) }
        if changes.isEmpty && partitions == nil && replicas == nil {
            throw CommandLineError.missingOption(
                "--partitions, --replicas, --config or --delete-config", expected: "...")
        }
        try await RetentionWarning.confirm(changes, of: command.arguments.map { .topic($0) }, command, client)
        // The time-out begins after the answer.
        let admin = Admin(client, command)
        // The partition of a group or transactional ID depends on their number.
        if partitions != nil { try await InternalTopics.check(command.arguments, command, admin) }
        await LeaderRackWarning.show(for: settings, admin)
        var isClean = true
        var failures: [String: any Error] = [:]
        let checks = await ChangeSurvey(admin).checkTopics(command.arguments, replicaCount: replicas, changes)
        for (name, check) in checks {
            do { try check.require() } catch { failures[name] = error }
        }
        if let replicas {
            let refused = try await ReplicaCount.change(
                to: replicas, of: command.arguments.filter { failures[$0] == nil }, before: changes, admin,
                isDryRun: command.flag("dry-run"))
            failures.merge(refused) { first, _ in first }
        }
        for name in command.arguments {
            do {
                if let failure = failures[name] { throw failure }
                if !changes.isEmpty {
                    try await admin.alterSettings(
                        of: .topic(name), changes, onlyValidates: command.flag("dry-run"))
                }
                if let partitions {
                    try await admin.createPartitions(
                        [name: partitions], onlyValidates: command.flag("dry-run"),
                        isForced: command.flag(InternalTopics.force.name))[name]?.get()
                }
                checks.first { $0.topic == name }?.check.warn()
                if command.flag("json") {
                    try output.json {
                        $0.field("topic", name)
                        $0.field("altered", !command.flag("dry-run"))
                    }
                } else {
                    try output.line("topic \(name) \(command.flag("dry-run") ? "can be altered" : "altered")")
                }
            } catch {
                Terminal.complain("\(error)")
                isClean = false
            }
        }
        return isClean
    }

    /// The values of `--config`.
    private static func givenSettings(_ command: ParsedCommand) throws -> [(name: String, value: String)] {
        let example = "retention.ms=60000; \(propertiesHint)"
        return try SettingPairs(command.texts("config"), option: "--config", example: example).all.map {
            Setting.stored(($0.key, $0.value), .topic)
        }
    }
}
