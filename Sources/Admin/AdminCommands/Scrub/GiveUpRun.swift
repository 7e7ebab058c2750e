internal import AdminViews
import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import RecordFormat
internal import TextFormats

/// `dmq cluster scrub --give-up`: drops damaged records of which no intact copy is left, so that readers get
/// past them. Without `--execute` it only names them.
struct GiveUpRun {
    /// A replica with damaged records.
    private struct Replica {
        let partition: TopicPartition
        let node: Int32
        let ranges: [Range<Offset>]
    }

    private let command: ParsedCommand
    private let choice: PartitionChoice

    private var executes: Bool { command.executes }

    init(_ command: ParsedCommand, partitions: String) throws(CommandLineError) {
        self.command = command
        choice = try PartitionChoice([partitions], option: "--give-up")
    }

    func run(_ status: ScrubStatus, _ client: Client, _ output: Output) async throws {
        let admin = Admin(client)
        let (replicas, warnings) = try await plan(status, client)
        for warning in warnings { Terminal.complain(warning) }
        if executes, !replicas.isEmpty {
            try await InternalTopics.check(choice.topics.keys.sorted(), command, admin)
            if replicas.contains(where: { $0.partition == SchemaTopic.partition }), !command.flag("force") {
                throw CommandFailure(
                    "\(SchemaTopic.name) stores the schemas of the registry, and records that use a lost one "
                        + "cannot be decoded; add --force if you mean it")
            }
            guard warnings.isEmpty || command.flag("force") else {
                throw CommandFailure("nothing was given up; start those replicas, or add --force")
            }
            let effect = replicas.map { replica in
                "\(replica.partition) on broker \(replica.node): this drops "
                    + replica.ranges.map(offsetText).joined(separator: ", ")
            }
            try Confirmation.require(.named, command, effect: effect)
        }
        // Several replicas may lack the same records.
        var lost: [TopicPartition: RangeSet<Int64>] = [:]
        for replica in replicas {
            let ranges = executes ? try await giveUp(replica, admin) : replica.ranges
            try show(ranges, of: replica, output)
            for range in ranges {
                lost[replica.partition, default: RangeSet()].insert(
                    contentsOf: range.lowerBound.rawValue..<range.upperBound.rawValue)
            }
            // The record of a loss must reach the operator even if the next request fails.
            try output.flush()
        }
        if command.flag("json") { return }
        if replicas.isEmpty { return try output.line("no damaged records of \(choice) are known") }
        let count = counted(lost.values.flatMap(\.ranges).reduce(0) { $0 + $1.count }, "record")
        try output.line(
            executes ? "\(count) dropped" : "nothing was changed; add --execute to drop \(count) for good")
    }

    /// - Returns: the damaged replicas, and a warning for each other replica that could not be asked.
    private func plan(_ status: ScrubStatus, _ client: Client) async throws -> ([Replica], [String]) {
        var (replicas, warnings) = ([Replica](), [String]())
        let reports = status.reports
        for partition in try await choice.partitions(client) {
            let damaged = reports.compactMap { report -> Replica? in
                let ranges = report.damage.filter { $0.partition == partition && !$0.offsets.isEmpty }
                return ranges.isEmpty
                    ? nil : Replica(partition: partition, node: report.node, ranges: ranges.map(\.offsets))
            }
            if damaged.isEmpty { continue }
            replicas += damaged
            let described = try await client.topic(partition.topic).partitions.first {
                $0.partition == partition.partition
            }
            for id in described?.replicas ?? [] where !reports.contains(where: { $0.node == id }) {
                warnings.append(
                    "broker \(id) may have an intact copy of \(partition), but "
                        + (status.failures[id] ?? "it is not registered"))
            }
        }
        return (replicas, warnings)
    }

    /// - Returns: the ranges that the replica has dropped, after a last attempt to repair them.
    private func giveUp(_ replica: Replica, _ admin: Admin) async throws -> [Range<Offset>] {
        let operation: ScrubOperation = command.flag("force") ? .giveUpByForce : .giveUp
        let request = ScrubRequest(
            operation: operation.rawValue, topic: replica.partition.topic,
            partitionIndex: replica.partition.partition)
        return try await admin.scrub(request, at: replica.node).givenUp
            .filter { $0.startOffset < $0.endOffset }.map { $0.startOffset..<$0.endOffset }
    }

    private func show(_ ranges: [Range<Offset>], of replica: Replica, _ output: Output) throws {
        guard command.flag("json") else {
            let loss =
                ranges.map(offsetText).joined(separator: ", ") + (executes ? " given up" : " would be lost")
            return try output.line(
                "\(replica.partition) on broker \(replica.node): "
                    + (ranges.isEmpty ? "no damage is left" : loss))
        }
        for range in ranges {
            try output.json { json in
                json.field("topic", replica.partition.topic)
                json.field("partition", replica.partition.partition)
                json.field("nodeId", replica.node)
                json.field("startOffset", range.lowerBound.rawValue)
                json.field("endOffset", range.upperBound.rawValue)
                json.field("isGivenUp", executes)
            }
        }
    }
}
