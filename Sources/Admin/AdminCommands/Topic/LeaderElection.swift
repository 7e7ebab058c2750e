import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat

/// `dmq topic elect-leaders`.
enum LeaderElection {
    /// - Returns: whether all elections that were needed were successful.
    static func run(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws -> Bool {
        if command.isDryRun { return try await preview(command, admin, output) }
        var partitions: [TopicPartition]?
        if !command.arguments.isEmpty {
            let topics = try await admin.describeTopics(command.arguments)
            partitions = try command.arguments.flatMap { name in
                guard let topic = try topics[name]?.get() else { return [TopicPartition]() }
                return topic.partitions.map { TopicPartition(topic: name, partition: $0.partition) }
            }
        }
        let results = try await admin.electLeaders(of: partitions, isUnclean: command.flag("unclean"))
        var (isClean, count) = (true, 0)
        for (partition, result) in results.sorted(by: {
            ($0.key.topic, $0.key.partition) < ($1.key.topic, $1.key.partition)
        }) {
            switch result {
            case .success:
                count += 1
                if command.flag("json") {
                    try output.json { json in
                        json.field("topic", partition.topic)
                        json.field("partition", partition.partition)
                        json.field("elected", true)
                    }
                }
            case .failure(let error) where error.code == .electionNotNeeded: continue
            case .failure(let error):
                Terminal.complain("\(error)")
                isClean = false
            }
        }
        if !command.flag("json") {
            try output.line(
                count == 0
                    ? "no partition got another leader" : "\(counted(count, "partition")) led anew"
            )
        }
        return isClean
    }

    /// Lists the partitions that need an election. The controller chooses their leaders.
    private static func preview(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws
        -> Bool
    {
        let topics = try await admin.describeTopics(command.arguments.isEmpty ? nil : command.arguments)
        var count = 0
        for (name, topic) in topics.sorted(by: { $0.key < $1.key }) {
            for partition in try topic.get().partitions
            where command.flag("unclean")
                ? partition.leader == nil : partition.leader != partition.replicas.first
            {
                count += 1
                if command.flag("json") {
                    try output.json { json in
                        json.field("topic", name)
                        json.field("partition", partition.partition)
                        json.field("elected", false)
                    }
                } else {
                    try output.line("\(name)-\(partition.partition)")
                }
            }
        }
        if !command.flag("json") { try output.line("\(counted(count, "partition")) would have an election") }
        return true
    }
}
