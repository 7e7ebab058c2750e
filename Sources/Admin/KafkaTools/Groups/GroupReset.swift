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
    static let targetValues = ["to-offset", "shift-by", "to-datetime", "by-duration"]

    private let arguments: ToolArguments
    private let client: Client
    private let choice: PartitionChoice
    private let target: OffsetResetTarget

    init(_ arguments: ToolArguments, _ client: Client) throws {
        try arguments.forbid("execute", with: ["dry-run"])
        try arguments.allow("reset-offsets", onlyWith: ["topic", "all-topics"])
        self.arguments = arguments
        self.client = client
        choice = try ConsumerGroupsTool.partitionChoice(arguments)
        target = try Self.target(arguments)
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
        var rows: [[String]] = []
        for group in groups {
            let state = try await Admin(client).describeGroup(group).state
            guard state == "Empty" || state == "Dead" else {
                try ConsumerGroupsTool.printError(
                    "Assignments can only be reset if the group '\(group)' is inactive, "
                        + "but the current state is \(state).")
                continue
            }
            let offsets = try await newOffsets(of: group)
            if arguments.has("execute"), !offsets.isEmpty {
                let commits = Dictionary(offsets) { $1 }.mapValues { GroupOffset(offset: $0) }
                for result in try await Admin(client).setGroupOffsets(of: group, commits).values {
                    try result.get()
                }
            }
            rows += offsets.map { [group, $0.topic, "\($0.partition)", "\($1)"] }
        }
        let table = ToolOutput.table(
            [
                ("GROUP", .fixed(30)), ("TOPIC", .fixed(30)), ("PARTITION", .fixed(10)),
                ("NEW-OFFSET", .fixed(15)),
            ], rows)
        try ToolOutput.lines([""] + (groups.isEmpty ? [] : table))
    }

    private func newOffsets(of group: String) async throws -> [(TopicPartition, Offset)] {
        let stored = try await Admin(client).groupOffsets(of: group)
        let partitions =
            arguments.has("all-topics")
            ? try await ExistingPartitions(stored.keys.inOrder(), Admin(client)).existing
            : try await choice.partitions(client)
        if case .shift = target, let missing = partitions.first(where: { stored[$0] == nil }) {
            throw ToolError.usage("\(missing) has no committed offset that --shift-by could start from")
        }
        var unavailable = Unavailable()
        let plan = try await client.planReset(of: partitions, to: target, from: stored, &unavailable)
        if let reason = unavailable.lines.first { throw ToolError.failed(reason) }
        for change in plan where change.isAtEnd && target.lookupTimestamp != nil {
            let name = "Partition \(change.partition.partition) from topic \(change.partition.topic)"
            try ToolOutput.lines(["", "Warn: \(name) is empty. Falling back to latest known offset."])
        }
        return plan.map { ($0.partition, arguments.has("to-current") ? $0.from ?? $0.to : $0.to) }
    }
}
