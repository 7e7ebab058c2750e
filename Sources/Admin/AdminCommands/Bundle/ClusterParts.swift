internal import AdminViews
import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import RecordFormat
internal import TextFormats

/// The parts of a bundle that are about the whole cluster. Most are the output of a command, whose format
/// is already documented. These commands must not print records, secrets, or the keys of the Coordinate API.
struct ClusterParts: Sendable {
    /// `dmq cluster`.
    let cluster: Subcommand
    /// The options by which each command reaches the cluster.
    let connection: [String]
    let client: Client

    var all: [BundlePart] {
        [
            part("health.txt", cluster, "health"),
            part("health.json", cluster, "health --json"),
            part("cluster.json", cluster, "info --json"),
            part("quorum.json", cluster, "quorum --json"),
            part("features.jsonl", cluster, "features --json"),
            part("balance.json", cluster, "balance --json"),
            part("scrub.json", cluster, "scrub --status --json"),
            part("brokers.jsonl", BrokerCommand.command, "list --json"),
            part("log-dirs.jsonl", LogDirectoriesCommand.command, "--partitions --json"),
            part("topics.jsonl", TopicCommand.command, "describe --offsets --json"),
            part("groups.jsonl", GroupCommand.command, "list --json"),
            part("queues.jsonl", QueueCommand.command, "list --json"),
            part("transactions.jsonl", TransactionsCommand.command, "list --json"),
            part("mirrors.jsonl", MirrorCommand.command, "list --json"),
            part("set-aside.jsonl", SetAsideCommand.command, "list --json"),
            part("clients.json", ClientCommand.command, "list --by all --interval 1s --limit 1000 --json"),
            part("quotas.jsonl", QuotaCommand.command, "list --json"),
            part("users.jsonl", UserCommand.command, "list --json"),
            BundlePart(path: "acls.jsonl", like: client) { admin, _ in try await listAccess(admin) },
            BundlePart(path: "topic-settings.jsonl", like: client, Self.listTopicSettings),
            BundlePart(path: "group-offsets.jsonl", like: client, Self.describeGroups),
        ]
    }

    private func part(_ path: String, _ command: Subcommand, _ line: String) -> BundlePart {
        BundlePart(path: path) { try await command.run(parse(command, line)) == 0 }
    }

    private func parse(_ command: Subcommand, _ line: String) throws -> ParsedCommand {
        let program = CommandDescription(name: "dmq", summary: "", subcommands: [command.description])
        let words = [command.description.name] + line.split(separator: " ").map(String.init) + connection
        guard case .run(let parsed) = try CommandLineParser(program).parse(words) else {
            invariantFailed("dmq \(command.description.name) \(line) asks for help")
        }
        return parsed
    }

    private func listAccess(_ admin: Admin) async throws -> Bool {
        do {
            _ = try await admin.describeAccess()
        } catch {
            // Without an authorizer there are no entries to miss.
            if error.code == .securityDisabled { return true }
            throw error
        }
        return try await AclCommand.command.run(parse(AclCommand.command, "list --json")) == 0
    }

    /// `dmq topic describe` does not say when it cannot read the settings of a topic.
    private static func listTopicSettings(_ admin: Admin, _ output: Output) async throws -> Bool {
        var isClean = true
        for topic in try await admin.describeTopics().keys.sorted() {
            do {
                for entry in try await admin.describeSettings(of: .topic(topic)) where !entry.isDefault {
                    try output.json { json in
                        json.field("topic", topic)
                        entry.writeWithoutSecret(&json)
                    }
                }
                try output.flush()
            } catch {
                Terminal.complain("\(error)")
                isClean = false
            }
        }
        return isClean
    }

    /// Unlike `dmq group describe`, this asks only coordinators, so offline partitions do not hold it up. It
    /// leaves out the metadata of offsets, into which applications put what they like.
    private static func describeGroups(_ admin: Admin, _ output: Output) async throws -> Bool {
        let groups = try await admin.listGroups()
        for (broker, error) in groups.failures { Terminal.complain("groups of broker \(broker): \(error)") }
        var isClean = groups.failures.isEmpty
        for group in groups.found {
            do {
                let members = try await admin.describeGroup(group.id).members
                let offsets = try await admin.offsets(of: group.id, isShareGroup: group.isShareGroup)
                try output.json { Self.write(group.id, members, offsets, &$0) }
                try output.flush()
            } catch {
                Terminal.complain("group \(group.id): \(error)")
                isClean = false
            }
        }
        return isClean
    }

    private static func write(
        _ group: String, _ members: [GroupDescription.Member], _ offsets: [TopicPartition: GroupOffset],
        _ json: inout JSONText
    ) {
        json.field("group", group)
        json.objects("members", members) { member, json in
            json.field("id", member.id)
            json.field("clientID", member.clientID)
            json.field("host", member.host)
            json.array("partitions") { json in
                for partition in member.partitions ?? [] { json.value("\(partition)") }
            }
        }
        json.objects("offsets", offsets.keys.inOrder()) { partition, json in
            json.field("topic", partition.topic)
            json.field("partition", partition.partition)
            json.field("committed", offsets[partition]?.offset.rawValue)
        }
    }
}
