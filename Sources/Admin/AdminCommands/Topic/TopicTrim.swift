import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import RecordFormat
internal import Settings

/// `dmq topic trim`: deletes the oldest records of partitions.
struct TopicTrim {
    static let description = CommandDescription(
        name: "trim", summary: "Deletes the oldest records of topics.",
        options: [
            CommandOption(
                "before-offset", .integer(0...Int.max), placeholder: "OFFSET",
                summary: "the records before this offset"),
            CommandOption(
                "before-time", .time,
                summary: "the records before the first one since this time: \(MomentOption.help)"),
            CommandOption("all", .flag, summary: "all records"),
            CommandOption(
                "whole-segments", .flag, summary: "of those, only the records whose files can be deleted"),
            CommandOption("dry-run", .flag, summary: "show the offsets and the space, and delete nothing"),
            InternalTopics.force, Confirmation.option,
        ],
        arguments: CommandArguments("TOPIC", count: 1...1000, "topics, or partitions as in events:0,3"),
        examples: [
            CommandExample("dmq topic trim events --before-time 7d --dry-run", "what is older than a week"),
            CommandExample("dmq topic trim events:0 --before-offset 1000", "of one partition"),
        ])

    private enum Target {
        case offset(Offset)
        case time(Timestamp)
        case end
    }

    private let command: ParsedCommand
    private let client: Client
    private let output: Output
    private let choice: PartitionChoice
    private let target: Target

    init(_ command: ParsedCommand, _ client: Client, _ output: Output) throws(CommandLineError) {
        self.command = command
        self.client = client
        self.output = output
        choice = try PartitionChoice(command.arguments, option: "TOPIC")
        let given = ["before-offset", "before-time", "all"].filter { command.has($0) }
        guard given.count == 1 else {
            if given.isEmpty {
                throw .missingOption("--before-offset OFFSET, --before-time TIME or", expected: "--all")
            }
            throw .badValue(
                option: "--\(given[1])", value: command.textIfGiven(given[1]) ?? "",
                reason: "--\(given[0]) already tells which records")
        }
        if let offset = command.integerIfGiven("before-offset") {
            target = .offset(Offset(Int64(offset)))
        } else if let time = MomentOption.start(command, "before-time") {
            target = .time(time)
        } else {
            target = .end
        }
    }

    /// - Returns: whether the records of all partitions were deleted.
    func run() async throws -> Bool {
        let admin = Admin(client, command)
        try await InternalTopics.check(choice.topics.keys.sorted(), command, admin)
        let partitions = try await choice.partitions(client)
        try await ProtectedTopics.check(choice.topics.keys.sorted(), "delete its records", admin)
        var unavailable = Unavailable()
        let client = self.client
        async let lasts = client.availableOffsets(partitions, .latest)
        let first = unavailable.separateErrors(try await client.availableOffsets(partitions, .earliest))
        let last = unavailable.separateErrors(try await lasts)
        var timed: [TopicPartition: FoundOffset] = [:]
        if case .time(let time) = target {
            timed = unavailable.separateErrors(
                try await client.availableOffsets(Array(last.keys), .timestamp(time)))
        }
        var offsets: [TopicPartition: Offset] = [:]
        for partition in partitions where unavailable.errors[partition] == nil {
            guard let begin = first[partition]?.offset, let end = last[partition]?.offset else { continue }
            let offset = min(offset(timed[partition], end: end), end)
            if offset > begin { offsets[partition] = offset }
        }
        let refused = await onlyCompacted(Set(offsets.keys.map(\.topic)), admin)
        offsets = offsets.filter { !refused.contains($0.key.topic) }
        for topic in refused {
            Terminal.complain("topic \(topic) cannot be trimmed: its cleanup.policy lacks delete")
        }
        let previews = await preview(offsets, admin)
        if command.flag("whole-segments") { offsets = try roundDown(offsets, previews) }
        if !command.flag("dry-run") && !offsets.isEmpty {
            let deleted = unavailable.separateErrors(try await admin.deleteRecords(offsets))
            offsets = deleted
        }
        try show(offsets, first, previews)
        if offsets.isEmpty && unavailable.isEmpty && refused.isEmpty && !command.flag("json") {
            try output.line("nothing to delete")
        }
        unavailable.complain()
        return unavailable.isEmpty && refused.isEmpty
    }

    /// The topics whose leaders would refuse the deletion, which a dry run never asks them for. A topic whose
    /// settings the caller may not see is left to the broker.
    private func onlyCompacted(_ topics: Set<String>, _ admin: Admin) async -> [String] {
        guard command.flag("dry-run") else { return [] }
        var found: [String] = []
        for topic in topics.sorted() {
            let entries = try? await admin.describeSettings(
                of: .topic(topic), names: [TopicSettings.cleanupPolicy.name])
            let policy = entries?.first?.value.flatMap { [CleanupChoice](settingText: $0) }
            if policy?.contains(.delete) == false { found.append(topic) }
        }
        return found
    }

    private func offset(_ timed: FoundOffset?, end: Offset) -> Offset {
        switch target {
        case .offset(let offset): offset
        case .end: end
        // Without a record since that time all are older.
        case .time: timed.map { $0.offset < .zero ? end : $0.offset } ?? end
        }
    }

    /// What the leaders would free. Those of Kafka do not tell.
    private func preview(_ offsets: [TopicPartition: Offset], _ admin: Admin) async
        -> [TopicPartition: RemovalPreview]
    {
        var asked: [Int32: [TopicPartition]] = [:]
        let topics = try? await admin.counting(for: command).describeTopics(choice.topics.keys.sorted())
        for case (let name, .success(let topic)) in topics ?? [:] {
            for described in topic.partitions {
                let partition = TopicPartition(topic: name, partition: described.partition)
                guard offsets[partition] != nil, let leader = described.leader else { continue }
                asked[leader, default: []].append(partition)
            }
        }
        let found = await admin.counting(for: command).previewRemovals(asked, before: offsets)
        return Dictionary(found.values.joined().map { ($0.key, $0.value) }) { first, _ in first }
    }

    private func roundDown(_ offsets: [TopicPartition: Offset], _ previews: [TopicPartition: RemovalPreview])
        throws -> [TopicPartition: Offset]
    {
        var rounded: [TopicPartition: Offset] = [:]
        for (partition, offset) in offsets {
            guard let preview = previews[partition] else {
                throw CommandFailure(
                    "nothing was deleted: the leader of \(partition) does not tell where its segments end, "
                        + "which --whole-segments needs")
            }
            if preview.freedByteCount > 0 { rounded[partition] = min(preview.freedEndOffset, offset) }
        }
        return rounded
    }

    /// - Parameter offsets: the new log start offsets, as the leaders have answered them.
    private func show(
        _ offsets: [TopicPartition: Offset], _ first: [TopicPartition: FoundOffset],
        _ previews: [TopicPartition: RemovalPreview]
    ) throws {
        let isDryRun = command.flag("dry-run")
        let word = isDryRun ? "can be deleted" : "deleted"
        for partition in offsets.keys.inOrder() {
            guard let offset = offsets[partition], let begin = first[partition]?.offset else { continue }
            let (count, freed) = (max(offset - begin, 0), previews[partition]?.freedByteCount)
            if command.flag("json") {
                try output.json { json in
                    json.field("topic", partition.topic)
                    json.field("partition", partition.partition)
                    json.field("from", begin.rawValue)
                    json.field("to", offset.rawValue)
                    json.field("deleted", !isDryRun)
                    json.field("records", count)
                    json.field("freedBytes", freed)
                }
            } else {
                try output.line(
                    "\(partition): offsets \(begin) to \(offset.rawValue - 1) \(word): "
                        + counted(count, "record") + (freed.map(Self.spaceText) ?? ""))
            }
        }
    }

    private static func spaceText(_ byteCount: Int64) -> String {
        byteCount > 0
            ? "; this frees \(sizeText(byteCount)) on each replica"
            : "; this frees no space, because it ends within the first segment"
    }
}
