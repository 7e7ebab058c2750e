import Base
internal import ClusterMetadata
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol

/// `dmq mirror`: copies of another cluster's topics, with the same offsets.
enum MirrorCommand {
    private enum Action: String, CommandAction {
        case create, list, describe, alter, pause, resume, promote, failover, reverse, delete
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        try await ClientOptions.withOutput(command) { client, output in
            let run = MirrorRun(
                command: command, mirror: MirrorControl(command.arguments.first ?? "", client), output: output
            )
            switch action {
            case .create: try await run.create(options(command))
            case .list: try run.report.list(try await Admin(client).manageMirror(ManageMirrorRequest()))
            case .describe:
                try run.report.describe(
                    try await run.mirror.describe(), allPartitions: command.flag("partitions"))
            case .alter: try await run.change(.alter, "changed", options(command))
            case .pause: try await run.change(.pause, "paused")
            case .resume: try await run.change(.resume, "resumed")
            case .promote: try await run.promote(.promote, topics: command.texts("topic"))
            case .failover: try await run.promote(.failOver, topics: command.texts("topic"))
            case .reverse: try await run.reverse()
            case .delete:
                if command.flag("failover") { try await run.promote(.failOver, topics: []) }
                if !command.flag("failover") || !command.isDryRun {
                    try await run.change(.delete, "deleted; its topics stay")
                }
            }
            return true
        }
    }

    private static func options(_ command: ParsedCommand) throws -> [ManageMirrorRequest.Option] {
        var properties = ClientProperties()
        if let path = command.textIfGiven("source-config") { try properties.read(file: path) }
        try properties.set(pairs: command.texts("source-property"))
        var options = MirrorControl.options(properties, file: command.textIfGiven("source-credentials"))
        func set(_ key: MirrorImage.Key, _ value: String?) {
            options.append(.init(name: key.rawValue, value: value))
        }
        if let source = command.textIfGiven("source") ?? properties.bootstrapServers?.joined(separator: ",") {
            set(.source, source)
        }
        let lists: [(String, MirrorImage.Key)] = [
            ("topic", .topics), ("exclude-topic", .excludedTopics), ("group", .groups),
            ("exclude-group", .excludedGroups),
        ]
        for (name, key) in lists where command.has(name) {
            set(key, command.texts(name).joined(separator: ","))
        }
        if let choice = command.textIfGiven("acls") { set(.acls, choice) }
        if let rate = command.byteCountIfGiven("throttle") { set(.throttle, rate > 0 ? "\(rate)" : nil) }
        return options
    }

    private static let name = CommandArguments("NAME", count: 1...1, "the name of the mirror")
    private static let dryRun = CommandOption("dry-run", .flag, summary: "check and show, but change nothing")
    private static let wait = CommandOption(
        "wait", .duration, default: "5m", summary: "how long to wait for the brokers, which go on afterwards")
    private static let credentials = CommandOption(
        "source-credentials", .text, placeholder: "PATH",
        summary: "a file with these properties on each broker; only its path is stored")
    private static let someTopics = CommandOption(
        "topic", .text, placeholder: "NAME", repeats: true, summary: "only this topic [the whole mirror]")

    private static func pattern(_ name: String, _ summary: String) -> CommandOption {
        CommandOption(name, .text, placeholder: "PATTERN", repeats: true, summary: summary)
    }

    private static let definition = [
        CommandOption(
            "source", .text, placeholder: "HOST:PORT,...", summary: "brokers of the cluster to copy from"),
        CommandOption(
            "source-config", .text, placeholder: "FILE",
            summary: "client properties for TLS and SASL; paths in it are read by the brokers"),
        CommandOption(
            "source-property", .text, placeholder: "NAME=VALUE", repeats: true,
            summary: "one of these properties"),
        credentials,
        pattern("topic", "topics to copy, with * and ?"), pattern("exclude-topic", "topics to leave out"),
        pattern("group", "groups whose offsets follow [all]"),
        pattern("exclude-group", "groups to leave out"),
        CommandOption("acls", .choice(["true", "false"]), summary: "whether ACLs follow [true]"),
        CommandOption(
            "throttle", .byteCount, summary: "the most that each broker fetches in a second; 0: no limit"),
        dryRun,
    ]

    private static let reversal = [
        CommandOption(
            "old-source", .text, placeholder: "HOST:PORT,...",
            summary: "where this command reaches the former source [as the mirror did]"),
        CommandOption(
            "old-source-config", .text, placeholder: "FILE",
            summary: "client properties of an administrator there"),
        CommandOption(
            "source", .text, placeholder: "HOST:PORT,...",
            summary: "where its brokers reach this cluster [as this command does]"),
        CommandOption(
            "source-config", .text, placeholder: "FILE", summary: "their client properties for this cluster"),
        credentials,
        CommandOption(
            "save", .text, placeholder: "FOLDER", default: "dmq-cut-records",
            summary: "where the records that are cut off go"),
        wait, dryRun,
    ]

    private static let description = CommandDescription(
        name: "mirror",
        summary: "Copies topics from another cluster with their offsets, and takes over from it.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            CommandDescription(
                name: "create", summary: "Begins to copy topics of dmq or Kafka into this cluster.",
                options: definition, arguments: name,
                examples: [
                    CommandExample(
                        "dmq mirror create east --source east:9092 --topic 'orders*'", "also later ones")
                ]),
            CommandDescription(name: "list", summary: "Lists the mirrors with their lags."),
            CommandDescription(
                name: "describe", summary: "Shows the topics, lags and problems of a mirror.",
                options: [CommandOption("partitions", .flag, summary: "a line for each partition")],
                arguments: name),
            CommandDescription(
                name: "alter", summary: "Changes options. A new source or property replaces all properties.",
                options: definition, arguments: name),
            CommandDescription(
                name: "pause", summary: "Stops copying. The topics stay read-only.", options: [dryRun],
                arguments: name),
            CommandDescription(
                name: "resume",
                summary: "Ends a pause or a waiting promotion, and checks stopped partitions again.",
                options: [dryRun], arguments: name),
            CommandDescription(
                name: "promote", summary: "Waits until the copy equals the source, and makes it writable.",
                options: [someTopics, wait, dryRun], arguments: name),
            CommandDescription(
                name: "failover", summary: "Makes the copy writable at once, and reports what may be lost.",
                options: [someTopics, wait, dryRun], arguments: name),
            CommandDescription(
                name: "reverse", summary: "Makes the former source of a promoted mirror follow this cluster.",
                options: reversal, arguments: name),
            CommandDescription(
                name: "delete", summary: "Deletes a promoted mirror. Its topics stay.",
                options: [CommandOption("failover", .flag, summary: "fail over first"), wait, dryRun],
                arguments: name),
        ])
}
