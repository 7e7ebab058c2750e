import Base
internal import CommandLineKit
import DMQClient
import RecordFormat
import SystemIO

/// `dmq broker drain`: cordons a broker and moves its replicas to other brokers.
struct DrainRun {
    private let command: ParsedCommand
    private let admin: Admin
    private let output: Output
    private let broker: Int32

    /// Partitions in one request.
    private static let batchCount = 1000
    private static let pauseSeconds = 1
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
        let cluster = try await admin.describeCluster(includesFenced: true)
        guard cluster.brokers.contains(where: { $0.id == broker }) else {
            throw CommandFailure("there is no broker \(broker); dmq broker list shows the brokers")
        }
        let online = cluster.brokers.filter { !$0.isFenced }
        let cordoned = await BrokerCommand.cordoned(online.map(\.id), admin)
        let others = online.filter { $0.id != broker && !cordoned.contains($0.id) }
        // Before the topics: a move that ends in between then changes nothing.
        let moves = try await admin.listReassignments()
        let topics = try await admin.describeTopics().values.map { try $0.get() }
        let plan = DrainPlan(emptying: broker, topics, others: others, moves)
        complain("there is no other broker for", plan.stuck)
        complain("without a leader nothing can be copied of", plan.leaderless)
        let leftCount = plan.stuck.count + plan.leaderless.count
        let targets = plan.targets.sorted {
            ($0.key.topic, $0.key.partition) < ($1.key.topic, $1.key.partition)
        }
        let isDryRun = command.flag("dry-run")
        for (partition, replicas) in targets where isDryRun || command.flag("json") {
            try tell(partition, replicas)
        }
        if isDryRun { return leftCount == 0 }
        if targets.isEmpty && plan.leaving.isEmpty && leftCount > 0 { return false }
        return try await drain(
            targets, leaving: plan.leaving.count, left: leftCount, wasCordoned: cordoned.contains(broker))
            && leftCount == 0
    }

    private func complain(_ reason: String, _ partitions: [TopicPartition]) {
        if partitions.isEmpty { return }
        let names = partitions.prefix(Self.namedCount).map { "\($0)" }.joined(separator: ", ")
        let more = partitions.count - Self.namedCount
        Program.complain("\(reason) \(names)" + (more > 0 ? ", and \(more) more" : ""))
    }

    /// - Parameters:
    ///   - leavingCount: the number of partitions that were already being moved away from the broker.
    ///   - leftCount: the number of partitions that stay on the broker.
    private func drain(
        _ targets: [(key: TopicPartition, value: [Int32])], leaving leavingCount: Int, left leftCount: Int,
        wasCordoned: Bool
    ) async throws -> Bool {
        try await BrokerCommand.cordon(broker, admin)
        let movedCount = try await begin(targets)
        if movedCount == 0, !targets.isEmpty, !wasCordoned {
            try await BrokerCommand.uncordon(broker, admin)
            Program.complain("nothing was moved; broker \(broker) takes new replicas as before")
            return false
        }
        if !command.flag("no-wait") { try await wait() }
        if movedCount < targets.count {
            Program.complain("broker \(broker) stays cordoned; dmq broker uncordon \(broker) undoes that")
            return false
        }
        let movingCount = targets.count + leavingCount
        if !command.flag("json") {
            try output.line(
                "broker \(broker) is cordoned"
                    + (command.flag("no-wait") && movingCount > 0
                        ? ", \(TopicCommand.count(movingCount, "partition")) on the way"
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

    /// - Returns: the number of partitions whose move has begun.
    private func begin(_ targets: [(key: TopicPartition, value: [Int32])]) async throws -> Int {
        var count = 0
        var start = 0
        while start < targets.count {
            let part = targets[start..<min(start + Self.batchCount, targets.count)]
            start += part.count
            let results = try await admin.reassign(
                Dictionary(uniqueKeysWithValues: part.map { ($0.key, .some($0.value)) }))
            for (partition, _) in part {
                if case .failure(let error) = results[partition] {
                    Program.complain("\(error)")
                } else {
                    count += 1
                }
            }
        }
        return count
    }

    /// Waits until no partition is leaving the broker, or until `--timeout`.
    private func wait() async throws {
        let limit = command.duration("timeout")
        var waited = Duration.zero
        while true {
            let left = try await admin.listReassignments().filter { $0.removing.contains(broker) }
            if left.isEmpty { return }
            if waited >= limit {
                throw CommandFailure(
                    "\(TopicCommand.count(left.count, "partition")) still leave broker \(broker), also "
                        + "without this command; run it again to wait, with a longer --timeout")
            }
            Pause().wait(nanoseconds: .nanoseconds(seconds: Self.pauseSeconds))
            waited += .seconds(Self.pauseSeconds)
        }
    }
}
