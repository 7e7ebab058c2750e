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

/// `dmq queue delete`. The group goes first, because the broker refuses that while workers run. The topics
/// name their owner, so the same command completes an interrupted run.
struct QueueDeletion {
    static let description = CommandDescription(
        name: "delete", summary: "Deletes a queue with its jobs, dead letters and settings.",
        options: [
            CommandOption(
                "keep-topics", .flag, summary: "the topics stay, and no longer belong to the queue"),
            CommandOption("if-exists", .flag, summary: "a missing queue is not an error"), DryRun.option,
            Confirmation.option,
        ], arguments: .queueName,
        examples: [
            CommandExample("dmq queue delete jobs --dry-run", "names what would go, and what would stay")
        ],
        notes: [
            "A topic is deleted only if dmq queue create has made it for this queue, and no other group or "
                + "mirror uses it. Consumers without a group cannot be seen: use --keep-topics for them."
        ])

    let command: ParsedCommand
    let client: Client
    let output: Output

    /// Each call has its own time, because their number grows with the cluster's groups.
    private var admin: Admin { Admin(client) }
    private var name: String { command.arguments[0] }

    func run() async throws -> Bool {
        var parts = try await QueueParts(name, admin)
        if parts.isEmpty {
            if command.flag("if-exists") { return true }
            throw CommandFailure.noQueue(name)
        }
        if let text = Self.activity(of: parts) {
            guard command.isDryRun else { throw CommandFailure(text) }
            Terminal.complain(text)
        }
        if !command.flag("keep-topics") {
            try await protectTopics(&parts)
            let doomed = parts.topics.filter { $0.objection == nil }.map(\.name)
            try await ProtectedTopics.check(doomed, "delete it", admin)
        }

        if parts.group != nil {
            let jobs = parts.unfinishedCount.map { counted($0, "unfinished job") }
            try await remove("group", name, note: jobs) { try await deleteGroup(name) }
        }
        var isClean = true
        for index in parts.topics.indices {
            isClean = try await remove(&parts.topics[index]) && isClean
        }
        try await settleProgress(parts)
        if !parts.settings.isEmpty {
            try await remove("settings", name) {
                try await admin.alterSettings(of: .group(name), parts.settings.map { ($0, .delete) })
            }
        }
        if !command.isDryRun {
            await admin.waitUntilForgotten(topics: parts.topics.filter { $0.objection == nil }.map(\.name))
        }
        return isClean
    }

    /// Why the queue cannot be deleted now; nil if it is idle.
    static func activity(of parts: QueueParts) -> String? {
        if let count = parts.group?.members.count, count > 0 {
            return "queue \(parts.name) has \(counted(count, "worker")), which must end first; "
                + "a killed one counts until its session times out"
        }
        // Workers over REST are no members.
        if parts.inFlightCount == 0 { return nil }
        return
            "queue \(parts.name) has \(counted(parts.inFlightCount, "job")) in flight; "
            + "wait, or run dmq queue purge"
    }

    /// Otherwise a later run would take the topic for the rest of an interrupted one.
    /// - Returns: why it stays.
    private func disown(_ topic: String) async throws -> String {
        do {
            try await admin.alterSettings(
                of: .topic(topic), [(TopicSettings.queueOwner.name, .delete)], onlyValidates: command.isDryRun
            )
            return "--keep-topics is given"
        } catch {
            guard error.code == .topicAuthorizationFailed else { throw error }
            return "only until a run without --keep-topics, because you may not change its settings"
        }
    }

    private func protectTopics(_ parts: inout QueueParts) async throws {
        let own = parts.topics.indices.filter { parts.topics[$0].objection == nil }
        if own.isEmpty { return }
        do {
            let users = try await TopicUsers(of: own.map { parts.topics[$0].name }, besides: name, client)
            for index in own { parts.topics[index].objection = users.objection(to: parts.topics[index].name) }
        } catch {
            throw CommandFailure(
                "nothing is deleted, because others may read the topics: \(error); "
                    + "try again later, or use --keep-topics")
        }
    }

    /// - Returns: false if the broker refuses it.
    private func remove(_ topic: inout QueueParts.Topic) async throws -> Bool {
        var isClean = true
        if topic.objection == nil, command.flag("keep-topics") {
            topic.objection = try await disown(topic.name)
        }
        let counts = topic.objection == nil ? await RecordCount.ofTopics([topic.name], admin, command) : [:]
        if topic.objection == nil, !command.isDryRun,
            case .failure(let error)? = try await admin.deleteTopics([topic.name])[topic.name],
            error.code != .unknownTopicOrPartition
        {
            // After a time-out it may be gone.
            if error.recovery == .retry { throw error }
            (topic.objection, isClean) = (error.refusalReason ?? "\(error)", false)
        }
        let isKept = topic.objection != nil
        try report("topic", topic.name, isKept: isKept, topic.objection, isKept ? nil : counts[topic.name])
        return isClean
    }

    /// Letters name their queue, so a new one with this name would take those that stay for its own.
    private func settleProgress(_ parts: QueueParts) async throws {
        let group = parts.progressGroup
        guard let exists = parts.hasProgress else {
            return try report("group", group, isKept: true, "you may not see whether it exists")
        }
        let kept = parts.topics.filter { $0.hasLetters && $0.objection != nil }.map(\.name)
        do {
            if try await skipLetters(in: kept, group) {
                try report("group", group, isKept: true, "it hides the old dead letters from a new queue")
            } else if exists {
                try await remove("group", group) { try await deleteGroup(group) }
            }
        } catch let error as ClientError
            where error.code == .topicAuthorizationFailed || error.code == .groupAuthorizationFailed
        {
            Terminal.complain(
                "group \(group) is unchanged, so a new queue may show old dead letters: \(error)")
        }
    }

    /// - Returns: whether the topics have ever had any.
    private func skipLetters(in topics: [String], _ group: String) async throws -> Bool {
        if topics.isEmpty { return false }
        let partitions = try await PartitionChoice(topics).partitions(client)
        let ends = try await client.offsets(partitions, .latest).mapValues(\.offset)
        if ends.values.allSatisfy({ $0 == .zero }) { return false }
        if command.isDryRun { return true }
        for result in try await admin.setShareGroupOffsets(of: group, ends).values { try result.get() }
        return true
    }

    private func deleteGroup(_ id: String) async throws {
        try await LostResponse.tolerate(.groupIDNotFound) { try await admin.deleteGroup(id) }
    }

    private func remove(
        _ kind: String, _ item: String, note: String? = nil, _ change: () async throws -> Void
    ) async throws {
        if !command.isDryRun { try await change() }
        try report(kind, item, isKept: false, note)
    }

    /// Prints at once, so that a run that fails later has named what it removed.
    private func report(
        _ kind: String, _ item: String, isKept: Bool, _ note: String?, _ count: RecordCount? = nil
    ) throws {
        if command.flag("json") {
            try output.json { json in
                json.field("queue", name)
                json.field("kind", kind)
                json.field("name", item)
                json.field("action", isKept ? "keep" : "delete")
                json.field("deleted", !isKept && !command.isDryRun)
                json.field("note", note)
                count?.write(to: &json)
            }
        } else {
            let subject = kind == "settings" ? "settings of group" : kind
            let outcome = command.outcome(isKept ? "kept" : "deleted") + (count?.text ?? "")
            try output.line("\(subject) \(item) \(outcome)" + (note.map { ": \($0)" } ?? ""))
        }
        // A reader that has left, as `head` does, must not leave half a queue behind.
        try? output.flush()
    }
}
