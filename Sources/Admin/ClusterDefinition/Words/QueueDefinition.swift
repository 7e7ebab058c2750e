internal import Base
public import CommandLineKit
public import DMQClient
internal import Settings
internal import TextFormats

/// A queue as `dmq queue create` and files describe it. The keys of a file are the command's options.
public struct QueueDefinition: Sendable {
    public static let options = [
        CommandOption(
            "topic", short: "t", .text, placeholder: "TOPIC",
            summary: "the topic with the jobs, new or not [NAME]"),
        CommandOption(
            "dead-letters", .text, placeholder: "TOPIC",
            summary: "the topic for jobs that fail for good [dlq.NAME]"),
        CommandOption(
            "lock", .duration, default: "5m",
            summary: "the time for a worker's jobs, after which others get them"),
        CommandOption(
            "attempts", .integer(2...25), default: "5", summary: "deliveries of a job before it is dead"),
        CommandOption(
            "backoff", .duration, default: "5s",
            summary: "the first pause between attempts, which doubles up to 15 minutes"),
        CommandOption(
            "batch", .integer(1...10_000), default: "1",
            summary: "the most jobs that a worker takes at once"),
        CommandOption("delay", .duration, summary: "each job waits so long before its first attempt"),
        CommandOption("ordered", .flag, summary: "jobs with the same key run one after the other"),
        CommandOption(
            "retention", .duration, default: "14d",
            summary: "how long new topics keep jobs and dead letters"),
        CommandOption(
            "partitions", short: "p", .integer(1...1_000_000),
            summary: "partitions of a new topic [the broker's num.partitions]"),
        CommandOption(
            "replicas", short: "r", aliases: ["replication-factor"], .integer(1...1000),
            summary: "replicas of new topics [the broker's default]"),
    ]

    /// Dead letters are compressed only if they must be, so they can be much larger than their jobs.
    private static let letterByteCount = 32 << 20

    let command: ParsedCommand
    /// Further settings of the group, which replace those that the options lead to.
    var overrides: [SettingDefinition] = []
    public internal(set) var origin = Origin.none

    /// - Parameter command: has `options`, and the name as its argument.
    public init(_ command: ParsedCommand) { self.command = command }

    public var name: String { command.arguments[0] }
    public var topic: String { command.textIfGiven("topic") ?? name }
    public var letterTopic: String { command.textIfGiven("dead-letters") ?? "dlq.\(name)" }
    public var attempts: Int { command.integer("attempts") }

    /// The value of an option that is a duration.
    public func milliseconds(_ option: String) -> Int64 {
        command.durationIfGiven(option)?.wholeMilliseconds ?? 0
    }

    /// The settings of the group, each with the option that gives its value.
    public var groupValues: [(name: String, value: String, option: String?)] {
        let values: [(GroupSetting, any CustomStringConvertible, String?)] = [
            (.offsetReset, "earliest", nil),
            (.isolationLevel, "read_committed", nil),
            (.lockDuration, milliseconds("lock"), "lock"),
            (.deliveryLimit, attempts, "attempts"),
            (.backoff, milliseconds("backoff"), "backoff"),
            (.fetchLimit, command.integer("batch"), "batch"),
            (.deliveryDelay, milliseconds("delay"), "delay"),
            (.deliverAt, true, nil),
            (.keyOrder, command.flag("ordered"), "ordered"),
            (.deadLetterTopic, letterTopic, "dead-letters"),
            (.deadLetterCopy, true, nil),
        ]
        return values.map { ($0.name, $1.description, $2) }
    }

    /// What gives a new group these settings.
    public var changes: [(name: String, change: ConfigChange)] {
        groupValues.map { ($0.name, .set($0.value)) }
    }

    /// The topic of the jobs, and that of the dead letters.
    public func newTopics() -> [NewTopic] {
        // The brokers' defaults may compact, or limit the size.
        let keeping: [(name: String, value: String)] = [
            (TopicSettings.cleanupPolicy.name, "delete"), (TopicSettings.retentionBytes.name, "-1"),
            (TopicSettings.retentionMilliseconds.name, "\(milliseconds("retention"))"),
            (TopicSettings.queueOwner.name, name),
        ]
        let taking: [(name: String, value: String)] = [
            (TopicSettings.takesDeadLetters.name, "true"),
            (TopicSettings.maximumMessageBytes.name, "\(Self.letterByteCount)"),
        ]
        let replicas = command.integerIfGiven("replicas").map { Int16($0) }
        return [
            NewTopic(
                topic, partitions: command.integerIfGiven("partitions").map { Int32($0) },
                replicationFactor: replicas, settings: keeping),
            NewTopic(letterTopic, partitions: 1, replicationFactor: replicas, settings: keeping + taking),
        ]
    }

    /// Applies the rules of the command line to the options of a file.
    /// - Parameter options: such as `--lock=5m`.
    static func parse(_ name: String, _ options: [String]) throws(CommandLineError) -> QueueDefinition {
        let description = CommandDescription(
            name: "queue", summary: "", options: Self.options,
            arguments: CommandArguments("NAME", count: 1...1, ""))
        guard case .run(let command) = try CommandLineParser(description).parse(options + ["--", name]) else {
            invariantFailed("the options of a queue do not ask for help")
        }
        return QueueDefinition(command)
    }
}
