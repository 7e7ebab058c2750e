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
        case current = "to-current"
        case file = "from-file"
    }

    private enum Target {
        case log(OffsetResetTarget)
        case current
        case file(OffsetFile)
    }

    private let command: ParsedCommand
    private let client: Client
    private let output: Output
    private let groups: [String]
    private let target: Target
    private let choice: PartitionChoice

    private var executes: Bool { command.executes }

    init(_ command: ParsedCommand, _ client: Client, _ output: Output) throws {
        self.command = command
        self.client = client
        self.output = output
        choice = try PartitionChoice(command.texts("topic"))
        if command.flag("export"), command.flag("json") {
            throw CommandLineError.badValue(option: "the output", value: "--export --json", reason: "use one")
        }
        target = try Self.target(command)
        guard case .file(let file) = target else {
            if command.arguments.isEmpty { throw CommandLineError.tooFewArguments(expected: "GROUP") }
            if command.flag("exact") { throw CommandLineError.missingOption("--from-file", expected: "FILE") }
            groups = command.arguments
            return
        }
        groups = command.arguments.isEmpty ? file.groups : command.arguments
    }

    private static func target(_ command: ParsedCommand) throws -> Target {
        let given = TargetOption.allCases.filter { command.has($0.rawValue) }
        guard given.count == 1 else {
            throw CommandLineError.badValue(
                option: "the target", value: given.map { "--" + $0.rawValue }.joined(separator: " "),
                reason: "use one of "
                    + TargetOption.allCases.map { "--" + $0.rawValue }.joined(separator: ", "))
        }
        switch given[0] {
        case .earliest: return .log(.earliest)
        case .latest: return .log(.latest)
        case .offset: return .log(.offset(Offset(Int64(command.integer("to-offset")))))
        case .time: return .log(.time(MomentOption.timestamp(command, "to-time") ?? Timestamp(0)))
        case .shift:
            let text = command.text("shift-by")
            guard let count = Int64(text) else {
                throw CommandLineError.badValue(
                    option: "--shift-by", value: text, reason: "use a number of records")
            }
            return .log(.shift(count))
        case .current: return .current
        case .file:
            return .file(try OffsetFile(path: command.text("from-file"), group: command.arguments.first))
        }
    }

    /// - Returns: whether the offsets of all partitions could be changed.
    func run() async throws -> Bool {
        var problems: [String] = []
        var plans: [OffsetPlan] = []
        // All groups are planned first, so that an error in one changes none.
        for group in groups { plans.append(try await plan(group, &problems)) }
        if case .file(let file) = target { try reportUnusedLines(of: file, plans) }
        guard executes else {
            try show(plans.flatMap { plan in plan.positions.map { ($0, plan.stored[$0.partition]) } })
            for problem in problems { Terminal.complain(problem) }
            return problems.isEmpty
        }
        try await OffsetUndo(command).around(plans) {
            var done: [Change] = []
            for plan in plans {
                let failures = try await plan.apply(Admin(client, command))
                problems += failures.keys.inOrder().compactMap { failures[$0].map { "\($0)" } }
                done += plan.positions.filter { failures[$0.partition] == nil }
                    .map { ($0, plan.stored[$0.partition]) }
            }
            try show(done)
            for problem in problems { Terminal.complain(problem) }
            return !done.isEmpty
        }
        return problems.isEmpty
    }

    /// - Throws: if no line of the file is for the chosen group and partitions.
    private func reportUnusedLines(of file: OffsetFile, _ plans: [OffsetPlan]) throws {
        let chosen = (command.arguments.first.map { "group \($0) and " } ?? "") + "\(choice)"
        let usedCount = plans.reduce(0) { $0 + $1.positions.count }
        if usedCount == 0 { throw CommandFailure("\(file.name) has no offsets for \(chosen)") }
        guard usedCount < file.offsetCount else { return }
        let skipped = counted(file.offsetCount - usedCount, "line")
        Terminal.complain("warning: skipped \(skipped) of \(file.name); the command is only for \(chosen)")
    }

    // MARK: Planning

    private func plan(_ group: String, _ problems: inout [String]) async throws -> OffsetPlan {
        let admin = Admin(client, command)
        let described = try await admin.describeGroup(group)
        // The offsets of a running group can be saved.
        let onlyReads = command.flag("to-current") && !executes
        guard described.members.isEmpty || onlyReads else {
            let count = counted(described.members.count, "member")
            throw CommandFailure(
                "group \(group) has \(count), which would overwrite the offsets; stop them first")
        }
        let isShareGroup = described.isShareGroup || command.flag("share")
        var plan = try await OffsetPlan(group: group, isShareGroup: isShareGroup, admin)
        switch target {
        case .file(let file):
            for warning in try await plan.take(file, only: choice, isExact: command.flag("exact"), client) {
                Terminal.complain("warning: \(warning)")
            }
        case .current:
            let partitions = try await partitions(of: plan, admin, &problems)
            for partition in partitions { plan.move(partition, to: plan.stored[partition]) }
            // As with Kafka's tool, a partition without an offset gets its end.
            let others = partitions.filter { plan.stored[$0] == nil }
            if !others.isEmpty { try await move(others, to: .latest, &plan, &problems) }
        case .log(let target):
            try await move(try await partitions(of: plan, admin, &problems), to: target, &plan, &problems)
        }
        return plan
    }

    private func move(
        _ partitions: [TopicPartition], to target: OffsetResetTarget, _ plan: inout OffsetPlan,
        _ problems: inout [String]
    ) async throws {
        if target.isRelative, let missing = partitions.first(where: { plan.stored[$0] == nil }) {
            throw CommandFailure(
                "\(missing) has no committed offset that --shift-by could start from; "
                    + "name the other partitions with --topic TOPIC:PARTITION,...; nothing was changed")
        }
        var unavailable = Unavailable()
        for change in try await client.planReset(of: partitions, to: target, from: plan.stored, &unavailable)
        {
            plan.move(change.partition, to: GroupOffset(offset: change.to))
        }
        problems += unavailable.lines
    }

    /// The chosen partitions that exist.
    private func partitions(of plan: OffsetPlan, _ admin: Admin, _ problems: inout [String]) async throws
        -> [TopicPartition]
    {
        var partitions = Set(plan.stored.keys.filter(choice.contains))
        for (name, numbers) in choice.topics {
            // Named topics include partitions without a committed offset.
            let topic = try await client.topic(name)
            for partition in topic.partitions where numbers?.contains(partition.partition) ?? true {
                partitions.insert(TopicPartition(topic: name, partition: partition.partition))
            }
        }
        if partitions.isEmpty {
            throw CommandFailure(
                "group \(plan.group) has no committed offsets for \(choice); name a topic with --topic")
        }
        let found = try await ExistingPartitions(partitions.inOrder(), admin)
        problems += found.deleted.map { "\($0) does not exist any more; its offset stays as it is" }
        return found.existing
    }

    // MARK: Output

    private typealias Change = (to: GroupPosition, from: GroupOffset?)

    private func show(_ changes: [Change]) throws {
        let namesGroups = command.arguments.isEmpty
        if command.flag("export") {
            try output.write(Array(OffsetFile.exported(changes.map(\.to), namesGroups: namesGroups).utf8))
        } else if command.flag("json") {
            for (to, from) in changes {
                try output.json { json in
                    json.field("group", to.group)
                    json.field("topic", to.partition.topic)
                    json.field("partition", to.partition.partition)
                    json.field("from", from?.offset.rawValue)
                    json.field("to", to.offset?.offset.rawValue)
                    json.field("executed", executes)
                }
            }
        } else {
            var table = TextTable(
                columns: (namesGroups ? [("group", .left)] : [])
                    + [("partition", .left), ("from", .right), ("to", .right)])
            for (to, from) in changes {
                let offsets = [from, to.offset].map { $0.map { "\($0.offset)" } ?? "-" }
                table.append((namesGroups ? [to.group] : []) + ["\(to.partition)"] + offsets)
            }
            try output.write(Array(table.shown.utf8))
            if !executes { try output.line("nothing was changed; add --execute to change the offsets") }
        }
        try output.flush()
    }
}
