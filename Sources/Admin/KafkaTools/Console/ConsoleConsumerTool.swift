import DMQClient
import RecordFormat
import SystemIO

/// The options of `kafka-console-consumer`, which reads as a member of a group, or from one partition.
struct ConsoleConsumerTool: Sendable {
    let group: GroupConsumerConfiguration
    let topic: String?
    /// With `--partition` the tool joins no group.
    let assignment: [TopicPartition: StartPosition]?
    let mayCreateTopic: Bool
    let formatter: LineFormatter
    let skipsBadRecords: Bool
    let maximumCount: Int
    /// The tool ends when no record has come for this time; nil waits for ever.
    let idleMilliseconds: Int64?

    /// New topics and partitions are noticed after this time.
    private static let metadataAgeMilliseconds: Int64 = 1_000

    static let tool = KafkaTool(
        name: "kafka-console-consumer", equivalent: "dmq consume",
        syntax: ToolSyntax(
            flags: ["from-beginning", "skip-message-on-error"],
            values: ToolConnection.options + [
                "topic", "include", "partition", "offset", "group", "max-messages", "timeout-ms",
                "isolation-level", "command-property", "formatter", "formatter-property", "formatter-config",
                "key-deserializer", "value-deserializer",
            ],
            aliases: [
                "whitelist": "include", "consumer.config": "command-config",
                "consumer-property": "command-property", "property": "formatter-property",
            ], refused: ["enable-systest-events": "leave it out", "new-consumer": "leave it out"]), body: run)

    private static func run(_ arguments: ToolArguments) async throws {
        var properties = try ToolProperties(arguments)
        try properties.override([("isolation-level", "isolation.level")], from: arguments)
        let options = try ConsoleConsumerTool(arguments, properties)
        var connection = try ToolConnection(
            servers: arguments.required("bootstrap-server"), properties, clientID: "console-consumer")
        // Kafka's consumer never gives up on its brokers.
        connection.configuration.apiMilliseconds = Int64(Int32.max)
        connection.configuration.metadataAgeMilliseconds = metadataAgeMilliseconds
        // The client is not closed here: an abandoned reader may use it until the process ends.
        try await ConsoleConsumerRun(options, Client(connection.configuration)).run()
    }

    private init(_ arguments: ToolArguments, _ properties: ToolProperties) throws {
        try arguments.one(of: ["topic", "include"])
        try arguments.allow("partition", onlyWith: ["topic"])
        try arguments.allow("offset", onlyWith: ["partition"])
        try arguments.forbid("offset", with: ["from-beginning"])
        group = try Self.group(arguments, properties)
        topic = try arguments.text("topic")
        if let topic, let number: Int32 = try arguments.integer("partition") {
            assignment = [TopicPartition(topic: topic, partition: number): try Self.start(arguments)]
        } else {
            assignment = nil
        }
        mayCreateTopic = properties.flag("allow.auto.create.topics") ?? true
        formatter = try LineFormatter(arguments)
        skipsBadRecords = arguments.has("skip-message-on-error")
        let count: Int = try arguments.integer("max-messages") ?? -1
        maximumCount = count == -1 ? .max : count
        let timeout: Int64 = try arguments.integer("timeout-ms") ?? -1
        idleMilliseconds = timeout < 0 ? nil : timeout
    }

    private static func start(_ arguments: ToolArguments) throws(ToolError) -> StartPosition {
        switch try arguments.text("offset")?.lowercased() {
        case nil: return arguments.has("from-beginning") ? .earliest : .latest
        case "earliest": return .earliest
        case "latest": return .latest
        case let text?:
            guard let offset = Int64(text), offset >= 0 else {
                throw .usage("--offset needs earliest, latest or a number from 0, not '\(text)'")
            }
            return .offset(Offset(offset))
        }
    }

    private static func group(_ arguments: ToolArguments, _ properties: ToolProperties) throws
        -> GroupConsumerConfiguration
    {
        let names = NameSet(try [arguments.text("group"), properties["group.id"]].compactMap { $0 })
        if names.count > 1 { throw ToolError.usage("--group and group.id name different groups") }
        if !names.isEmpty, arguments.has("partition") {
            throw ToolError.usage("--partition cannot be used with a group")
        }
        var result = GroupConsumerConfiguration(
            groupID: names.first ?? "console-consumer-\(SystemRandom.seed() % 100_000)",
            subscription: try arguments.text("include").map { .pattern($0) }
                ?? .names(arguments.texts("topic")))
        let reset: StartPosition? = try properties.choice(
            "auto.offset.reset", ["earliest": .earliest, "latest": .latest])
        if arguments.has("from-beginning"), reset == .latest {
            throw ToolError.usage("--from-beginning contradicts auto.offset.reset=latest")
        }
        result.start = reset ?? (arguments.has("from-beginning") ? .earliest : .latest)
        var interval = result.commitMilliseconds ?? 0
        try properties.update(&interval, from: "auto.commit.interval.ms")
        result.commitMilliseconds =
            properties.flag("enable.auto.commit") ?? !names.isEmpty ? max(interval, 1) : nil
        result.instanceID = properties["group.instance.id"]
        result.groupProtocol =
            try properties.choice("group.protocol", ["classic": .classic, "consumer": .consumer]) ?? .classic
        try properties.update(&result.sessionMilliseconds, from: "session.timeout.ms")
        try properties.update(&result.heartbeatMilliseconds, from: "heartbeat.interval.ms")
        result.fetching.resetPosition = result.start
        result.fetching.topicMilliseconds = Int64(Int32.max)
        result.fetching.isolation =
            try properties.choice(
                "isolation.level", ["read_committed": .readCommitted, "read_uncommitted": .readUncommitted])
            ?? .readUncommitted
        return result
    }
}
