import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat

/// `dmq group reset-offsets`: changes committed offsets.
struct OffsetReset {
    /// The options that name the target.
    private enum TargetOption: String, CaseIterable {
        case earliest = "to-earliest"
        case latest = "to-latest"
        case offset = "to-offset"
        case time = "to-time"
        case shift = "shift-by"
    }

    private let command: ParsedCommand
    private let client: Client
    private let output: Output
    private let group: String
    private let target: OffsetResetTarget
    private let choice: PartitionChoice

    init(_ command: ParsedCommand, _ client: Client, _ output: Output) throws(CommandLineError) {
        self.command = command
        self.client = client
        self.output = output
        group = command.arguments[0]
        target = try Self.target(command)
        choice = try PartitionChoice(command.texts("topic"))
    }

    private static func target(_ command: ParsedCommand) throws(CommandLineError) -> OffsetResetTarget {
        let given = TargetOption.allCases.filter { command.has($0.rawValue) }
        guard given.count == 1 else {
            throw .badValue(
                option: "the target", value: given.map { "--" + $0.rawValue }.joined(separator: " "),
                reason: "use one of --to-earliest, --to-latest, --to-offset, --to-time and --shift-by"
            )
        }
        switch given[0] {
        case .earliest: return .earliest
        case .latest: return .latest
        case .offset: return .offset(Offset(Int64(command.integer("to-offset"))))
        case .time: return .time(MomentOption.timestamp(command, "to-time") ?? Timestamp(0))
        case .shift:
            let text = command.text("shift-by")
            guard let count = Int64(text) else {
                throw .badValue(option: "--shift-by", value: text, reason: "use a number of records")
            }
            return .shift(count)
        }
    }

    /// - Returns: whether the offsets of all partitions could be changed.
    func run() async throws -> Bool {
        let admin = Admin(client, command)
        let described = try await admin.describeGroup(group)
        guard described.members.isEmpty else {
            let count = counted(described.members.count, "member")
            throw CommandFailure(
                "group \(group) has \(count), which would overwrite the offsets; stop them first")
        }
        let isShareGroup = described.isShareGroup || command.flag("share")
        let stored = try await admin.offsets(of: group, isShareGroup: isShareGroup)
        let all = try await partitions(stored.keys.filter(choice.contains))
        if all.isEmpty {
            throw CommandFailure(
                "group \(group) has no committed offsets for \(choice); name a topic with --topic")
        }
        var unavailable = Unavailable()
        let found = try await ExistingPartitions(all, admin)
        let changes = try await client.planReset(of: found.existing, to: target, from: stored, &unavailable)
        let executes = command.flag("execute") && !command.isDryRun
        var results: [TopicPartition: Result<Void, ClientError>] = [:]
        if executes && !changes.isEmpty {
            let offsets = changes.map { ($0.partition, GroupOffset(offset: $0.to)) }
            results = try await admin.setOffsets(
                of: group, isShareGroup: isShareGroup,
                Dictionary(offsets, uniquingKeysWith: { first, _ in first }))
        }
        for partition in found.deleted {
            Terminal.complain("\(partition) does not exist any more; its offset stays as it is")
        }
        var isClean = unavailable.isEmpty && found.deleted.isEmpty
        for change in changes {
            guard case .failure(let error) = results[change.partition] else { continue }
            Terminal.complain("\(error)")
            isClean = false
        }
        try show(changes.filter { !executes || Self.isDone(results[$0.partition]) }, executes)
        try output.flush()
        unavailable.complain()
        return isClean
    }

    private static func isDone(_ result: Result<Void, ClientError>?) -> Bool {
        if case .success = result { true } else { false }
    }

    /// - Parameter stored: chosen partitions with a committed offset.
    private func partitions(_ stored: [TopicPartition]) async throws -> [TopicPartition] {
        var partitions = Set(stored)
        for (name, numbers) in choice.topics {
            // Named topics include partitions without a committed offset.
            let topic = try await client.topic(name)
            for partition in topic.partitions where numbers?.contains(partition.partition) ?? true {
                partitions.insert(TopicPartition(topic: name, partition: partition.partition))
            }
        }
        return partitions.inOrder()
    }

    private func show(_ changes: [PlannedOffset], _ isDone: Bool) throws {
        if command.flag("json") {
            for change in changes {
                try output.json { json in
                    json.field("group", group)
                    json.field("topic", change.partition.topic)
                    json.field("partition", change.partition.partition)
                    json.field("from", change.from?.rawValue)
                    json.field("to", change.to.rawValue)
                    json.field("executed", isDone)
                }
            }
            return
        }
        var table = TextTable(columns: [("partition", .left), ("from", .right), ("to", .right)])
        for change in changes {
            table.append(["\(change.partition)", change.from.map { "\($0)" } ?? "-", "\(change.to)"])
        }
        try output.write(Array(table.shown.utf8))
        if !isDone { try output.line("nothing was changed; add --execute to change the offsets") }
    }
}
