import ClusterTools
import DMQClient
import RecordFormat

/// `kafka-topics`: lists, describes, creates, enlarges and deletes topics.
struct TopicsTool {
    private let arguments: ToolArguments
    private let admin: Admin

    private static let actions = ["list", "describe", "create", "alter", "delete"]
    private static let configsAdvice = "use kafka-configs --alter, or dmq topic alter"

    static let tool = KafkaTool(
        name: "kafka-topics", equivalent: "dmq topic",
        syntax: ToolSyntax(
            flags: actions + TopicLines.Condition.options
                + ["topics-with-overrides", "if-exists", "if-not-exists", "exclude-internal"],
            values: ToolConnection.options + [
                "topic", "topic-id", "config", "partitions", "replication-factor", "replica-assignment",
                "partition-size-limit-per-response",
            ], refused: ["delete-config": configsAdvice, "disable-rack-aware": "use --replica-assignment"]),
        report: report, body: run)

    private static func run(_ arguments: ToolArguments) async throws {
        let action = try arguments.one(of: actions)
        try check(arguments)
        try await ToolConnection(arguments).run { client in
            let tool = TopicsTool(arguments: arguments, admin: Admin(client))
            switch action {
            case "list": try await tool.list()
            case "describe": try await TopicLines(arguments, tool.admin).show(tool.existingTopics())
            case "create": try await tool.create()
            case "alter": try await tool.addPartitions()
            default: try await tool.delete()
            }
        }
    }

    private static func report(_ error: any Error) -> Int32 {
        var message = (error as? ClientError)?.refusalReason ?? "\(error)"
        if case ClientError.refused(_, _, let subject, .topicAlreadyExists, _) = error {
            // Scripts accept a failure with these words.
            message = "Topic '\(subject.trimmingPrefix("topic "))' already exists."
        }
        try? ToolOutput.line("Error while executing topic command : \(message)")
        ToolOutput.log(error)
        return 1
    }

    private static func check(_ arguments: ToolArguments) throws(ToolError) {
        if arguments.has("alter"), arguments.has("config") {
            throw .usage("--alter does not change settings; \(configsAdvice)")
        }
        if arguments.has("alter"), arguments.has("replica-assignment") {
            throw .usage(
                "dmq does not serve --alter with --replica-assignment; leave it out, "
                    + "and the controller places the new partitions")
        }
        for action in ["create", "alter", "delete"] { try arguments.allow(action, onlyWith: ["topic"]) }
        for option in ["config", "replication-factor", "replica-assignment", "if-not-exists"] {
            try arguments.allow(option, onlyWith: ["create"])
        }
        for option in TopicLines.Condition.options + ["topics-with-overrides"] {
            try arguments.allow(option, onlyWith: ["describe"])
        }
        try arguments.allow("partitions", onlyWith: ["create", "alter"])
        try arguments.allow("if-exists", onlyWith: ["alter", "delete", "describe"])
        try arguments.allow("if-exists", onlyWith: ["topic", "topic-id"])
        try arguments.allow("exclude-internal", onlyWith: ["list", "describe"])
        try arguments.forbid("replica-assignment", with: ["partitions", "replication-factor"])
        try arguments.forbid("topics-with-overrides", with: TopicLines.Condition.options)
    }

    private func topics(matching pattern: String?) async throws -> [TopicDescription] {
        let filter = try TopicFilter(pattern)
        return try await admin.sortedTopics(excludesInternal: arguments.has("exclude-internal"))
            .filter { filter.matches($0.name) }
    }

    /// The chosen topics, of which there must be one unless `--if-exists` is given.
    private func existingTopics() async throws -> [TopicDescription] {
        let mustExist = !arguments.has("if-exists")
        if arguments.has("describe"), let id = try arguments.text("topic-id"), id != "\(TopicID.none)" {
            let found = try await topics(matching: nil).filter { "\($0.id)" == id }
            if found.isEmpty, mustExist {
                throw ToolError.failed("TopicId '\(id)' does not exist as expected")
            }
            return found
        }
        let pattern = try arguments.text("topic")
        let found = try await topics(matching: pattern)
        if found.isEmpty, mustExist, let pattern, !pattern.isEmpty {
            throw ToolError.failed("Topic '\(pattern)' does not exist as expected")
        }
        return found
    }

    private func list() async throws {
        let names = try await topics(matching: arguments.text("topic")).map(\.name)
        try ToolOutput.lines(names.isEmpty ? [""] : names)
    }

    private func create() async throws {
        let topic = try newTopic()
        if topic.name.contains(where: "._".contains) {
            try ToolOutput.line(
                "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') "
                    + "could collide. To avoid issues it is best to use either, but not both.")
        }
        if topic.replicationFactor ?? 1 < 1 {
            throw ToolError.failed("The replication factor must be between 1 and \(Int16.max) inclusive")
        }
        if topic.partitions ?? 1 < 1 { throw ToolError.failed("The partitions must be greater than 0") }
        for case .failure(let error) in try await admin.createTopics([topic]).values {
            if error.code == .topicAlreadyExists, arguments.has("if-not-exists") { return }
            throw error
        }
        await admin.waitUntilKnown(topics: [topic.name])
        try ToolOutput.line("Created topic \(topic.name).")
    }

    private func newTopic() throws -> NewTopic {
        var topic = try NewTopic(
            arguments.required("topic"), partitions: arguments.integer("partitions"),
            replicationFactor: arguments.integer("replication-factor"))
        topic.assignment = try arguments.text("replica-assignment")?.listElements.map { partition in
            try partition.fields(":").map { try $0.integer(for: "--replica-assignment") }
        }
        for (name, value) in arguments.texts("config").map({ $0.pair() }) {
            guard let value else { throw ToolError.failed("--config needs NAME=VALUE, not '\(name)'") }
            topic.settings.removeAll { $0.name == name.trimmed }
            topic.settings.append((name.trimmed, value.trimmed))
        }
        return topic
    }

    private func addPartitions() async throws {
        let count: Int32 = try arguments.required("partitions").integer(for: "--partitions")
        let counts = try await existingTopics().map { ($0.name, count) }
        if counts.isEmpty { return }
        for result in try await admin.createPartitions(Dictionary(counts) { $1 }).values { try result.get() }
    }

    private func delete() async throws {
        let names = try await existingTopics().map(\.name)
        if names.isEmpty { return }
        for result in try await admin.deleteTopics(names).values { _ = try result.get() }
    }
}
