import Base
import ClusterRules
import ClusterTools
import CommandSupport
import DMQClient
import RecordFormat
import SystemIO
import TextFormats

/// `kafka-consumer-groups --reset-offsets`.
struct GroupReset {
    static let targetFlags = ["to-earliest", "to-latest", "to-current"]
    static let targetValues = ["to-offset", "shift-by", "to-datetime", "by-duration", "from-file"]

    private let arguments: ToolArguments
    private let client: Client
    private let choice: PartitionChoice
    private let target: OffsetResetTarget
    /// Takes the place of `choice` and `target`.
    private let file: OffsetFile?

    init(_ arguments: ToolArguments, _ client: Client) throws {
        try arguments.forbid("execute", with: ["dry-run"])
        try arguments.allow("reset-offsets", onlyWith: ["topic", "all-topics", "from-file"])
        self.arguments = arguments
        self.client = client
        choice = try ConsumerGroupsTool.partitionChoice(arguments)
        target = try Self.target(arguments)
        let groups = arguments.texts("group")
        file = try arguments.text("from-file").map { path in
            do { return try OffsetFile(path: path, group: groups.count == 1 ? groups[0] : nil) } catch {
                throw ToolError.usage("\(error)")
            }
        }
    }

    private static func target(_ arguments: ToolArguments) throws -> OffsetResetTarget {
        let option = try arguments.one(of: targetFlags + targetValues)
        let text = try arguments.text(option) ?? ""
        switch option {
        case "to-earliest": return .earliest
        case "to-offset": return .offset(Offset(try text.integer(for: "--to-offset") as Int64))
        case "shift-by": return .shift(try text.integer(for: "--shift-by"))
        case "to-datetime":
            let hasZone = text.pair("T").value?.contains(where: "Z+-".contains) == true
            guard let time = CalendarTime.milliseconds(hasZone ? text : text + "Z") else {
                throw ToolError.failed("--to-datetime needs a time such as 2026-01-31T23:59:59.000")
            }
            return .time(Timestamp(time))
        case "by-duration":
            let age = try milliseconds(ofDuration: text)
            return .time(Timestamp(SystemClock().wallClockMilliseconds().subtractingSaturated(age)))
        // For --to-current this is the target of partitions without a committed offset.
        default: return .latest
        }
    }

    /// Reads a duration of ISO 8601. The limits on its digits rule out an overflow.
    private static func milliseconds(ofDuration text: String) throws -> Int64 {
        let format = /P(?:(\d{1,9})D)?(?:T(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,12}(?:\.\d+)?)S)?)?/
        guard let parts = text.uppercased().wholeMatch(of: format.asciiOnlyDigits()),
            text.contains(where: \.isNumber)
        else {
            throw ToolError.failed("--by-duration needs a duration such as P1DT2H30M")
        }
        let counts = [parts.1, parts.2, parts.3, parts.4].map { Double($0 ?? "0") ?? 0 }
        return Int64(zip(counts, [86_400_000, 3_600_000, 60_000, 1_000]).map(*).reduce(0, +))
    }

    func run(_ groups: [String]) async throws {
        if !arguments.has("execute"), !arguments.has("dry-run") {
            ToolOutput.warn("WARN: nothing is changed without --execute")
        }
        var plans: [OffsetPlan] = []
        // All groups are planned first, so that a wrong line of a file changes none.
        for group in groups {
            let state = try await Admin(client).describeGroup(group).state
            guard state == "Empty" || state == "Dead" else {
                try remark(
                    "Error: Assignments can only be reset if the group '\(group)' is inactive, "
                        + "but the current state is \(state).")
                continue
            }
            plans.append(try await plan(group))
        }
        guard arguments.has("execute") else { return try show(plans, hasGroups: !groups.isEmpty) }
        try await ConsumerGroupsTool.undo(arguments).around(plans) {
            for plan in plans {
                if let failure = try await plan.apply(Admin(client)).values.first { throw failure }
            }
            try show(plans, hasGroups: !groups.isEmpty)
            return true
        }
    }

    /// Kafka's tool prints these on the standard output even with `--export`, and so spoils the file.
    private func remark(_ line: String) throws {
        if arguments.has("export") { ToolOutput.warn(line) } else { try ToolOutput.lines(["", line]) }
    }

    private func show(_ plans: [OffsetPlan], hasGroups: Bool) throws {
        let positions = plans.flatMap(\.positions)
        if arguments.has("export") {
            let text = OffsetFile.exported(positions, namesGroups: arguments.texts("group").count != 1)
            return try StandardStream.output.write(text + "\n")
        }
        let rows = positions.map { position in
            let offset = position.offset.map { "\($0.offset)" } ?? "-"
            return [position.group, position.partition.topic, "\(position.partition.partition)", offset]
        }
        let table = ToolOutput.table(
            [
                ("GROUP", .fixed(30)), ("TOPIC", .fixed(30)), ("PARTITION", .fixed(10)),
                ("NEW-OFFSET", .fixed(15)),
            ], rows)
        try ToolOutput.lines([""] + (hasGroups ? table : []))
    }

    private func plan(_ group: String) async throws -> OffsetPlan {
        var plan = try await OffsetPlan(group: group, isShareGroup: false, Admin(client))
        guard let file else {
            for (partition, offset) in try await newOffsets(from: plan.stored) {
                plan.move(partition, to: GroupOffset(offset: offset))
            }
            return plan
        }
        do {
            for line in try await plan.take(file, isExact: false, client) { ToolOutput.warn("WARN \(line)") }
        } catch let failure as CommandFailure {
            throw ToolError.usage(failure.description)
        }
        if plan.positions.isEmpty { try remark("Error: No reset plan for group \(group) found") }
        return plan
    }

    private func newOffsets(from stored: [TopicPartition: GroupOffset]) async throws
        -> [(TopicPartition, Offset)]
    {
        let partitions =
            arguments.has("all-topics")
            ? try await ExistingPartitions(stored.keys.inOrder(), Admin(client)).existing
            : try await choice.partitions(client)
        if target.isRelative, let missing = partitions.first(where: { stored[$0] == nil }) {
            throw ToolError.usage("\(missing) has no committed offset that --shift-by could start from")
        }
        var unavailable = Unavailable()
        let plan = try await client.planReset(of: partitions, to: target, from: stored, &unavailable)
        if let reason = unavailable.lines.first { throw ToolError.failed(reason) }
        for change in plan where change.isAtEnd && target.lookupTimestamp != nil {
            let name = "Partition \(change.partition.partition) from topic \(change.partition.topic)"
            try remark("Warn: \(name) is empty. Falling back to latest known offset.")
        }
        return plan.map { ($0.partition, arguments.has("to-current") ? $0.from ?? $0.to : $0.to) }
    }
}
