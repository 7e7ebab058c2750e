import Base
import ClusterTools
import CommandSupport
import DMQClient
import RecordFormat

/// `kafka-consumer-groups`. As in Kafka, errors of the cluster go to the standard output, and only a wrong
/// command line changes the exit status.
struct ConsumerGroupsTool {
    private let arguments: ToolArguments
    private let client: Client
    private var admin: Admin { Admin(client) }

    private static let actions = ["list", "describe", "delete", "reset-offsets", "delete-offsets"]
    private static let states = [
        "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling",
    ]
    /// The default of `--timeout` in Kafka.
    private static let timeoutMilliseconds: Int32 = 5_000

    static let tool = KafkaTool(
        name: "kafka-consumer-groups", equivalent: "dmq group",
        syntax: ToolSyntax(
            flags: actions + GroupReset.targetFlags + [
                "all-groups", "all-topics", "members", "offsets", "verbose", "dry-run", "execute", "export",
            ],
            values: ToolConnection.options + GroupReset.targetValues + ["group", "topic", "timeout"],
            optionalValues: ["state", "type"]),
        report: { error in
            let reason = ToolOutput.explanation(of: error)
            try? printError("Executing consumer group command failed due to \(reason)")
            return 0
        }, body: run)

    static func printError(_ text: String) throws { try ToolOutput.lines(["", "Error: \(text)"]) }

    /// The values of `--topic`, each `TOPIC` or `TOPIC:PARTITION,PARTITION`.
    static func partitionChoice(_ arguments: ToolArguments) throws -> PartitionChoice {
        do { return try PartitionChoice(arguments.texts("topic")) } catch {
            throw ToolError.usage("\(error)")
        }
    }

    /// The undo is a command of dmq, because Kafka's files cannot say that there was no offset.
    static func undo(_ arguments: ToolArguments) throws -> OffsetUndo {
        let servers = try ToolConnection(arguments).configuration.bootstrapServers.joined(separator: ",")
        return OffsetUndo(
            connection: ["--bootstrap=\(servers)"]
                + arguments.texts("command-config").map { "--command-config=\($0)" })
    }

    private static func run(_ arguments: ToolArguments) async throws {
        let action = try arguments.one(of: actions)
        if action != "list" { try arguments.one(of: ["group", "all-groups"]) }
        try arguments.forbid("group", with: ["list"])
        try arguments.allow("topic", onlyWith: ["reset-offsets", "delete-offsets"])
        try arguments.allow("delete-offsets", onlyWith: ["topic"])
        for view in ["members", "offsets", "verbose"] { try arguments.allow(view, onlyWith: ["describe"]) }
        try arguments.allow("type", onlyWith: ["list"])
        var connection = try ToolConnection(arguments)
        connection.configuration.apiMilliseconds = Int64(
            max(1, try arguments.integer("timeout") ?? timeoutMilliseconds))
        try await connection.run { client in
            let tool = ConsumerGroupsTool(arguments: arguments, client: client)
            switch action {
            case "list": try await tool.list()
            case "describe": try await GroupTables(arguments, client).show(tool.chosenGroups())
            case "reset-offsets": try await GroupReset(arguments, client).run(tool.chosenGroups())
            case "delete": try await tool.delete()
            default: try await tool.deleteOffsets()
            }
        }
    }

    private func chosenGroups() async throws -> [String] {
        arguments.has("all-groups")
            ? try await admin.consumerGroups().map(\.id) : NameSet(arguments.texts("group")).sorted()
    }

    private func list() async throws {
        let types = try filter("type", among: ["Classic", "Consumer"])
        let states = try filter("state", among: Self.states)
        let groups = try await admin.consumerGroups().filter { types($0.type) && states($0.state) }
        let shown = ["type", "state"].filter(arguments.has)
        if shown.isEmpty { return try ToolOutput.lines(groups.map(\.id)) }
        let width = groups.reduce(15) { max($0, $1.id.utf16.count) } + 10
        let rows = groups.map { group in
            let type = group.type.prefix(1).uppercased() + group.type.dropFirst()
            return [group.id] + shown.map { $0 == "type" ? type : group.state }
        }
        try ToolOutput.lines(
            ToolOutput.table([("GROUP", .fixed(width))] + shown.map { ($0.uppercased(), .fixed(20)) }, rows))
    }

    /// Tests a state or type against the list in an option. Without a list everything passes.
    private func filter(_ option: String, among known: [String]) throws -> (String) -> Bool {
        let wanted = try arguments.text(option)?.lowercased().listElements ?? []
        guard wanted.allSatisfy(known.map { $0.lowercased() }.contains) else {
            throw ToolError.usage("--\(option) takes \(known.joined(separator: ", "))")
        }
        return { wanted.isEmpty || wanted.contains($0.lowercased()) }
    }

    private func delete() async throws {
        let groups = try await chosenGroups()
        try await Self.undo(arguments).aroundRemoval(from: groups, client) {
            try await !delete(groups).isEmpty
        }
    }

    /// - Returns: the groups that were deleted.
    private func delete(_ groups: [String]) async throws -> [String] {
        var deleted: [String] = []
        var failures: [String] = []
        for group in groups {
            do {
                try await admin.deleteGroup(group)
                deleted.append(group)
            } catch {
                let reason = ToolOutput.explanation(of: error)
                failures.append("* Group '\(group)' could not be deleted due to: \(reason)")
            }
        }
        let names = "'\(deleted.joined(separator: "', '"))'"
        if failures.isEmpty {
            try ToolOutput.line("Deletion of requested consumer groups (\(names)) was successful.")
            return deleted
        }
        try Self.printError("Deletion of some consumer groups failed:")
        try ToolOutput.lines(failures)
        if !deleted.isEmpty {
            try ToolOutput.lines(["", "These consumer groups were deleted successfully: \(names)"])
        }
        return deleted
    }

    private func deleteOffsets() async throws {
        let group = try arguments.required("group")
        let choice = try Self.partitionChoice(arguments)
        let partitions = try await choice.partitions(client)
        try await Self.undo(arguments).aroundRemoval(from: [group], only: choice, client) {
            try await deleteOffsets(partitions, of: group)
        }
    }

    /// - Returns: whether any offset was deleted.
    private func deleteOffsets(_ partitions: [TopicPartition], of group: String) async throws -> Bool {
        var errors: [TopicPartition: String] = [:]
        for case (let partition, .failure(let error)) in try await admin.deleteGroupOffsets(
            of: group, partitions)
        {
            errors[partition] = "Error: " + ToolOutput.explanation(of: error)
        }
        if errors.isEmpty {
            let topics = arguments.texts("topic").joined(separator: ", ")
            try ToolOutput.line("Request succeed for deleting offsets with topic \(topics) group \(group)")
        } else {
            try Self.printError("Encounter some partition level error, see the follow-up details:")
        }
        let rows = partitions.map { [$0.topic, "\($0.partition)", errors[$0] ?? "Successful"] }
        try ToolOutput.lines(
            [""]
                + ToolOutput.table(
                    [("TOPIC", .fixed(30)), ("PARTITION", .fixed(15)), ("STATUS", .fixed(15))], rows))
        return errors.count < partitions.count
    }
}

extension Admin {
    /// The groups of consumers, without share groups, streams groups and those of Kafka Connect.
    /// - Throws: also if one broker does not answer, since the list would be incomplete.
    func consumerGroups() async throws -> [GroupListing] {
        let answers = try await listGroups()
        if let failure = answers.failures.first { throw failure.error }
        return answers.found.filter { $0.protocolType == "consumer" || $0.protocolType.isEmpty }
    }
}
