import Base
import DMQClient
import RecordFormat

/// `kafka-metadata-quorum describe`.
enum QuorumTool {
    static let tool = KafkaTool(
        name: "kafka-metadata-quorum", equivalent: "dmq cluster quorum",
        syntax: ToolSyntax(
            subcommand: "describe", flags: ["status", "replication"], values: ToolConnection.options,
            aliases: ["bootstrap-controller": "bootstrap-server"],
            refused: ["human-readable": "use dmq cluster quorum"]), body: run)

    private static func run(_ arguments: ToolArguments) async throws {
        guard arguments.words == ["describe"] else {
            throw ToolError.usage("dmq serves only describe; dmq cluster adds and removes voters")
        }
        try arguments.one(of: ["status", "replication"])
        try await ToolConnection(arguments).run { client in
            let admin = Admin(client)
            let quorum = try await admin.describeQuorum()
            if arguments.has("replication") { return try ToolOutput.lines(replication(quorum)) }
            try await ToolOutput.lines(status(quorum, clusterID: admin.clusterID()))
        }
    }

    /// A node that has never fetched lacks everything.
    private static func lag(_ replica: QuorumDescription.Replica, _ quorum: QuorumDescription) -> Int64 {
        quorum.lag(of: replica) ?? quorum.highWatermark.rawValue.addingSaturated(1)
    }

    private static func status(_ quorum: QuorumDescription, clusterID: String) -> [String] {
        let leader = quorum.voters.first { $0.id == quorum.leaderID }
        let slowest = quorum.voters.max { lag($0, quorum) < lag($1, quorum) }
        var milliseconds: Int64 = slowest == leader ? 0 : -1
        if let now = leader?.lastCaughtUpTimestamp, let then = slowest?.lastCaughtUpTimestamp {
            milliseconds = now.subtractingSaturated(then)
        }
        let fields: KeyValuePairs<String, String> = [
            "ClusterId": clusterID, "LeaderId": "\(quorum.leaderID)",
            "LeaderEpoch": "\(quorum.epoch.rawValue)",
            "HighWatermark": "\(quorum.highWatermark)",
            "MaxFollowerLag": "\(slowest.map { lag($0, quorum) } ?? 0)",
            "MaxFollowerLagTimeMs": "\(milliseconds)", "CurrentVoters": list(quorum.voters.map(json)),
            "CurrentObservers": list(quorum.observers.map(json)),
        ]
        return fields.map { "\($0.key):".padded(to: 24) + $0.value }
    }

    private static func list(_ elements: [String]) -> String { "[\(elements.joined(separator: ", "))]" }

    private static func json(_ replica: QuorumDescription.Replica) -> String {
        let endpoints = replica.endpoints.map { "\"\($0.listener)://\($0.endpoint)\"" }
        return "{\"id\": \(replica.id), \"directoryId\": \(replica.directoryID.map { "\"\($0)\"" } ?? "null")"
            + (endpoints.isEmpty ? "}" : ", \"endpoints\": \(list(endpoints))}")
    }

    private static func replication(_ quorum: QuorumDescription) -> [String] {
        let roles = [
            ("Leader", quorum.voters.filter { $0.id == quorum.leaderID }),
            ("Follower", quorum.voters.filter { $0.id != quorum.leaderID }), ("Observer", quorum.observers),
        ]
        let rows = roles.flatMap { role, replicas in
            replicas.map { node -> [String] in
                let numbers = [
                    node.logEndOffset?.rawValue, lag(node, quorum), node.lastFetchTimestamp,
                    node.lastCaughtUpTimestamp,
                ]
                let directory = node.directoryID.map { "\($0)" } ?? "\(UniqueID.zero)"
                return ["\(node.id)", directory] + numbers.map { "\($0 ?? -1)" } + [role]
            }
        }
        let titles = [
            "NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp",
            "Status",
        ]
        return ToolOutput.table(titles.map { ($0, .atLeast(0)) }, rows, separator: "\t").map { $0 + "\t" }
    }
}
