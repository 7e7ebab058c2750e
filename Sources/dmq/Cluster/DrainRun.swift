internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
import DMQClient
import RecordFormat

/// `dmq broker drain`: cordons a broker and moves its replicas to other brokers.
struct DrainRun {
    private let command: ParsedCommand
    private let admin: Admin
    private let output: Output
    private let broker: Int32

    /// Partitions named in a message.
    private static let namedCount = 10

    init(_ command: ParsedCommand, _ admin: Admin, _ output: Output, broker: Int32) {
        self.command = command
        self.admin = admin
        self.output = output
        self.broker = broker
    }

    /// - Returns: whether the broker has no replicas left, or all of them are being moved.
    func run() async throws -> Bool {
        let drain = try await BrokerDrain(emptying: broker, admin)
        let plan = drain.plan
        complain("there is no other broker for", plan.stuck)
        complain("without a leader nothing can be copied of", plan.leaderless)
        let leftCount = plan.stuck.count + plan.leaderless.count
        let isDryRun = command.flag("dry-run")
        for partition in plan.targets.keys.inOrder() where isDryRun || command.flag("json") {
            try tell(partition, plan.targets[partition] ?? [])
        }
        if isDryRun { return leftCount == 0 }
        if plan.targets.isEmpty && plan.leaving.isEmpty && leftCount > 0 { return false }
        return try await carryOut(drain, leftCount: leftCount) && leftCount == 0
    }

    private func complain(_ reason: String, _ partitions: [TopicPartition]) {
        if partitions.isEmpty { return }
        let names = partitions.prefix(Self.namedCount).map { "\($0)" }.joined(separator: ", ")
        let more = partitions.count - Self.namedCount
        Program.complain("\(reason) \(names)" + (more > 0 ? ", and \(more) more" : ""))
    }

    /// - Parameter leftCount: the number of partitions that stay on the broker.
    private func carryOut(_ drain: BrokerDrain, leftCount: Int) async throws -> Bool {
        let start = try await drain.begin()
        for error in start.refusals { Program.complain("\(error)") }
        if start.isUndone {
            Program.complain("nothing was moved; broker \(broker) takes new replicas as before")
            return false
        }
        let lateCount =
            command.flag("no-wait") ? 0 : try await drain.wait(atMost: command.duration("timeout"))
        if lateCount > 0 {
            throw CommandFailure(
                "\(counted(lateCount, "partition")) still leave broker \(broker), also without this command; "
                    + "run it again to wait, with a longer --timeout")
        }
        if !start.refusals.isEmpty {
            Program.complain("broker \(broker) stays cordoned; dmq broker uncordon \(broker) undoes that")
            return false
        }
        let movingCount = drain.plan.targets.count + drain.plan.leaving.count
        if !command.flag("json") {
            try output.line(
                "broker \(broker) is cordoned"
                    + (command.flag("no-wait") && movingCount > 0
                        ? ", \(counted(movingCount, "partition")) on the way"
                        : leftCount == 0 ? " and has no replicas" : ""))
        }
        return true
    }

    private func tell(_ partition: TopicPartition, _ replicas: [Int32]) throws {
        if command.flag("json") {
            try output.json { json in
                json.field("topic", partition.topic)
                json.field("partition", partition.partition)
                json.array("replicas") { json in for replica in replicas { json.value(replica) } }
            }
        } else {
            try output.line("\(partition) to \(replicas.map { "\($0)" }.joined(separator: ","))")
        }
    }
}
