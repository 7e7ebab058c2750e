internal import AdminViews
import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat
import SystemIO
internal import TextFormats

/// `dmq group describe`.
struct GroupReport {
    /// The progress of a group in one partition.
    struct Line {
        let partition: TopicPartition
        let committed: Offset?
        let end: Offset?
        let metadata: String
        let member: GroupDescription.Member?
        /// The timestamp of the first record after the committed offset; nil if there is none.
        var oldest: Timestamp?

        var lag: Int64? {
            guard let committed, let end else { return nil }
            return GroupLag.recordCount(committed: committed, end: end)
        }
    }

    private let command: ParsedCommand
    private let client: Client
    private let output: Output

    init(_ command: ParsedCommand, _ client: Client, _ output: Output) {
        self.command = command
        self.client = client
        self.output = output
    }

    /// - Returns: whether all groups exist, and all their partitions are available.
    func run() async throws -> Bool {
        let admin = Admin(client, command)
        var isClean = true
        for id in command.arguments {
            let group = try await admin.describeGroup(id)
            if group.state == "Dead" {
                Terminal.complain("there is no group \(id); dmq group list shows the groups")
                isClean = false
                continue
            }
            var unavailable = Unavailable()
            var lines: [Line] = []
            var queue: QueueReport?
            switch (command.flag("members"), group.isShareGroup) {
            case (true, _): break
            case (false, true): queue = try await QueueReport(group: id, admin, &unavailable)
            case (false, false): lines = try await self.lines(group, admin, &unavailable)
            }
            let now = Timestamp(CommandHost.current.clock.wallClockMilliseconds())
            if command.flag("json") {
                try json(group, lines, queue, now)
            } else {
                try text(group, lines, now)
                try queue?.write(to: output)
            }
            try output.flush()
            unavailable.complain()
            isClean = isClean && unavailable.isEmpty
        }
        return isClean
    }

    private func lines(
        _ group: GroupDescription, _ admin: Admin, _ unavailable: inout Unavailable
    ) async throws -> [Line] {
        let stored = try await admin.groupOffsets(of: group.id)
        var readers: [TopicPartition: GroupDescription.Member] = [:]
        for member in group.members {
            for partition in member.partitions ?? [] { readers[partition] = member }
        }
        let all = Set(stored.keys).union(readers.keys).inOrder()
        let existing = try await ExistingPartitions(all, admin).existing
        let ends = unavailable.separateErrors(try await client.availableOffsets(existing, .latest))
        let lines = all.map { partition in
            Line(
                partition: partition, committed: stored[partition]?.offset, end: ends[partition]?.offset,
                metadata: stored[partition]?.metadata ?? "", member: readers[partition], oldest: nil)
        }
        return try await timed(lines)
    }

    /// The time for reading the records that determine the lag in time.
    private static let recordNanoseconds: UInt64 = 3_000_000_000

    /// Reads the first record after each committed offset.
    private func timed(_ lines: [Line]) async throws -> [Line] {
        var result = lines
        var places: [TopicPartition: Int] = [:]
        var starts: [TopicPartition: StartPosition] = [:]
        for (place, line) in lines.enumerated() {
            guard let committed = line.committed, let lag = line.lag, lag > 0 else { continue }
            places[line.partition] = place
            starts[line.partition] = .offset(committed)
        }
        if starts.isEmpty { return result }
        var configuration = ConsumerConfiguration()
        configuration.isolation = .readUncommitted
        configuration.partitionByteCount = 1
        configuration.resetPosition = .earliest
        let consumer = try Consumer(client, configuration)
        consumer.assign(starts)
        let clock = CommandHost.current.clock
        let deadline = clock.monotonicNanoseconds() + Self.recordNanoseconds
        while !places.isEmpty && clock.monotonicNanoseconds() < deadline {
            let records = try await consumer.poll(milliseconds: 200)
            guard let first = records.first, let place = places.removeValue(forKey: first.partition) else {
                continue
            }
            result[place].oldest = first.timestamp
        }
        consumer.close()
        return result
    }

    // MARK: JSON

    private func json(_ group: GroupDescription, _ lines: [Line], _ queue: QueueReport?, _ now: Timestamp)
        throws
    {
        try output.json { json in
            json.field("group", group.id)
            json.field("state", group.state)
            json.field("protocolType", group.protocolType)
            json.field("assignor", group.assignor)
            json.field("coordinator", group.coordinator)
            if group.isStreamsGroup { json.field("problem", group.problem) }
            if let epochs = group.epochs {
                json.field("epoch", epochs.group)
                json.field("assignmentEpoch", epochs.assignment)
            }
            json.objects("members", group.members) { member, json in
                json.field("member", member.id)
                json.field("instance", member.instanceID)
                json.field("client", member.clientID)
                json.field("host", member.host)
                json.array("partitions") { json in
                    for partition in member.partitions ?? [] { json.value("\(partition)") }
                }
                if let tasks = member.tasks { json.object("tasks") { Self.write(tasks, &$0) } }
                guard let epoch = member.epoch else { return }
                json.field("epoch", epoch)
                json.array("target") { json in
                    for partition in member.target ?? [] { json.value("\(partition)") }
                }
            }
            if command.flag("members") { return }
            if let queue { return queue.write(to: &json) }
            json.objects("offsets", lines) { line, json in
                json.field("topic", line.partition.topic)
                json.field("partition", line.partition.partition)
                json.field("committed", line.committed?.rawValue)
                json.field("end", line.end?.rawValue)
                json.field("lag", line.lag)
                json.field("lagMilliseconds", Self.age(line, now))
                json.field("metadata", line.metadata)
                json.field("member", line.member?.id)
            }
        }
    }

    private static func write(_ tasks: GroupDescription.Tasks, _ json: inout JSONText) {
        json.field("process", tasks.processID)
        json.array("active") { json in for name in tasks.active { json.value(name) } }
        json.array("standby") { json in for name in tasks.standby { json.value(name) } }
    }

    /// The age of the first record after the committed offset; nil if it is unknown.
    private static func age(_ line: Line, _ now: Timestamp) -> Int64? {
        line.lag.flatMap { GroupLag.milliseconds(recordCount: $0, next: line.oldest, now: now) }
    }

    // MARK: Text

    private func text(_ group: GroupDescription, _ lines: [Line], _ now: Timestamp) throws {
        let count = counted(group.members.count, "member")
        let assignor = group.assignor.isEmpty ? "" : "  assignor \(group.assignor)"
        let epochs = group.epochs.map { "  epoch \($0.group), assigned \($0.assignment)" } ?? ""
        let kind = group.isShareGroup ? "share group" : group.isStreamsGroup ? "streams group" : "group"
        let kept = "coordinator \(group.coordinator)" + (lines.isEmpty ? "" : "  lag in offsets")
        try output.line("\(kind) \(group.id)  \(group.state)  \(count)\(assignor)\(epochs)  \(kept)")
        if let problem = group.problem { try output.line("not ready: \(problem)") }
        if command.flag("members") { return try members(group) }
        if lines.isEmpty { return }
        var table = TextTable(
            columns: [
                ("partition", .left), ("committed", .right), ("end", .right), ("lag", .right),
                ("behind", .right),
                ("client", .left), ("host", .left), ("member", .left),
            ])
        for line in lines {
            table.append([
                "\(line.partition)", line.committed.map { "\($0)" } ?? "-", line.end.map { "\($0)" } ?? "-",
                line.lag.map { "\($0)" } ?? "-",
                Self.ageText(Self.age(line, now)),
                line.member?.clientID ?? "-", line.member?.host ?? "-", line.member?.id ?? "-",
            ])
        }
        try output.write(Array(table.shown.utf8))
    }

    static func ageText(_ milliseconds: Int64?) -> String {
        guard let milliseconds else { return "-" }
        if milliseconds == 0 { return "0 s" }
        return DurationText.format(nanoseconds: .nanoseconds(milliseconds: milliseconds))
    }

    private func tasks(_ group: GroupDescription) throws {
        var table = TextTable(
            columns: [
                ("member", .left), ("process", .left), ("client", .left), ("host", .left), ("epoch", .right),
                ("active", .left), ("standby", .left),
            ])
        for member in group.members.sorted(by: { $0.id < $1.id }) {
            guard let tasks = member.tasks, let epoch = member.epoch else { continue }
            let lists = [tasks.active, tasks.standby].map { $0.isEmpty ? "-" : $0.joined(separator: " ") }
            table.append([member.id, tasks.processID, member.clientID, member.host, "\(epoch)"] + lists)
        }
        try output.write(Array(table.shown.utf8))
    }

    private func members(_ group: GroupDescription) throws {
        if group.members.isEmpty { return }
        if group.isStreamsGroup { return try tasks(group) }
        let hasEpochs = group.epochs != nil
        var table = TextTable(
            columns: [
                ("member", .left), ("instance", .left), ("client", .left), ("host", .left),
            ] + (hasEpochs ? [("epoch", .right)] : []) + [("partitions", .left)]
                + (hasEpochs ? [("target", .left)] : []))
        func list(_ partitions: [TopicPartition]?) -> String {
            (partitions ?? []).map { "\($0)" }.joined(separator: " ")
        }
        for member in group.members.sorted(by: { $0.id < $1.id }) {
            let who = [member.id, member.instanceID ?? "-", member.clientID, member.host]
            let epoch = hasEpochs ? [member.epoch.map { "\($0)" } ?? "-"] : []
            table.append(
                who + epoch + [list(member.partitions)] + (hasEpochs ? [list(member.target)] : []))
        }
        try output.write(Array(table.shown.utf8))
    }
}
