internal import Base
internal import ClusterDefinition
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import RecordCommands
internal import RecordFormat
internal import Settings
internal import TextFormats

/// `dmq queue create`. The group comes last, so the same command completes an interrupted run.
struct QueueCreation {
    static let description = CommandDescription(
        name: "create",
        summary: "Creates a topic, a share group and a dead-letter topic, with safe settings.",
        options: QueueDefinition.options + [
            CommandOption(
                "if-not-exists", .flag, summary: "an existing queue is not an error, and stays as it is"),
            CommandOption("dry-run", .flag, summary: "check only"),
        ],
        arguments: CommandArguments("NAME", count: 1...1, "the group ID of the workers"),
        examples: [
            CommandExample(
                "dmq queue create jobs", "producers write to the topic jobs; workers join the group jobs"),
            CommandExample("dmq queue create mailers --topic orders --lock 30m", "a queue on another topic"),
        ], notes: ["The queue begins with the first record of its topic."])

    let command: ParsedCommand
    let client: Client
    let output: Output

    private var admin: Admin { Admin(client, command) }
    private var queue: QueueDefinition { QueueDefinition(command) }
    private var setup: QueueSetup { QueueSetup(queue: queue, client: client, admin: admin) }
    private var name: String { queue.name }
    private var topic: String { queue.topic }
    private var letterTopic: String { queue.letterTopic }

    func run() async throws -> Bool {
        try await setup.checkNames()
        let group = try await admin.describeGroup(name)
        if group.state != "Dead" {
            guard group.isShareGroup else {
                throw CommandFailure("\(name) is a consumer group; take another name")
            }
            // Workers that start first make a group with the brokers' defaults, which becomes the queue.
            let settings = try await admin.describeSettings(of: .group(name))
            if settings.contains(where: { $0.source == "GROUP_CONFIG" }) {
                if command.flag("if-not-exists") { return true }
                throw CommandFailure("queue \(name) exists; dmq config set --group changes its settings")
            }
        }
        // A cluster without share groups refuses this, before anything is made.
        _ = try await admin.shareGroupOffsets(of: name)
        try await setup.checkSettings(queue.changes)
        try await setup.checkRetention()
        let existing = try await createTopics(onlyValidates: true)
        if existing.contains(letterTopic), let problem = await LetterTopic.problem(of: letterTopic, admin) {
            throw CommandFailure(problem)
        }
        if !command.flag("dry-run") { try await create() }
        try report(existing)
        return true
    }

    private func create() async throws {
        _ = try await createTopics(onlyValidates: false)
        try await admin.alterSettings(of: .group(name), queue.changes)
        try await setup.startGroup()
    }

    /// - Returns: the topics that exist already.
    private func createTopics(onlyValidates: Bool) async throws -> [String] {
        // The user need not have the right to create a topic that exists.
        let found = try await admin.describeTopics([topic, letterTopic])
        let existing = found.filter { (try? $0.value.get()) != nil }.keys.sorted()
        let missing = queue.newTopics().filter { !existing.contains($0.name) }
        if missing.isEmpty { return existing }
        for case .failure(let error) in try await admin.createTopics(missing, onlyValidates: onlyValidates)
            .values
        where error.code != .topicAlreadyExists {
            throw error
        }
        return existing
    }

    private func report(_ existing: [String]) throws {
        for topic in existing {
            Terminal.complain(
                "topic \(topic) exists, and keeps its partitions, its retention and its cleanup policy")
        }
        if existing.contains(topic) { Terminal.complain("a new queue takes all records of \(topic) as jobs") }
        guard command.flag("json") else {
            let word = command.flag("dry-run") ? "can be made" : "made"
            return try output.line(
                "queue \(name) \(word): jobs go to topic \(topic), dead letters to \(letterTopic)")
        }
        try output.json { json in
            json.field("queue", name)
            json.field("topic", topic)
            json.field("deadLetterTopic", letterTopic)
            json.field("created", !command.flag("dry-run"))
        }
    }
}
