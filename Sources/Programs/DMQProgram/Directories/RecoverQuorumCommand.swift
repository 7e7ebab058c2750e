import Base
import Broker
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat
import Settings
import SystemIO
import TextFormats

/// `dmq cluster recover-quorum`: makes a stopped node the only voter, after the majority was lost for good.
enum RecoverQuorumCommand {
    static let description = CommandDescription(
        name: "recover-quorum",
        summary: "Makes a stopped node the only voter, when most voters have lost their disks.",
        options: ServerSettings.options + [
            CommandOption("dry-run", .flag, summary: "only show what the node has, and what may be lost"),
            CommandOption("accept-loss", .flag, summary: "use a damaged metadata log up to its damage"),
            Confirmation.option,
        ],
        examples: [
            CommandExample(
                "dmq cluster recover-quorum --config server.properties --dry-run",
                "on each surviving node, to find the best one"),
            CommandExample("dmq cluster recover-quorum --config server.properties", "on that node only"),
        ],
        notes: [
            "Stop all nodes first. The best survivor has the highest epoch, and among those the highest "
                + "offset; it need not be a voter. Changes of the metadata that it lacks are lost.",
            "If emptied nodes have founded a second cluster, compare only the nodes of the one that has "
                + "topics and was founded first.",
            "It looks for a leader among the other nodes until --timeout, and refuses if it finds one.",
        ])

    static func run(_ command: ParsedCommand) async throws -> Int32 {
        let given = try ServerSettings(command)
        let configuration = try given.configuration(try given.values().values)
        let isDryRun = command.flag("dry-run")
        let node = try SurvivingNode(
            configuration, fileSystem: CommandHost.current.fileSystem, timeSource: CommandHost.current.clock,
            acceptsLoss: command.flag("accept-loss") && !isDryRun,
            logger: Logger(component: "dmq", minimumLevel: .error, sink: StandardErrorLog()))
        defer { node.close() }
        if !isDryRun {
            guard configuration.roles.contains(.controller) else {
                throw CommandFailure("this node is to be the only voter; add controller to its process.roles")
            }
            let milliseconds = command.duration("timeout").wholeMilliseconds
            if let leader = await findLeader(at: otherNodes(node, configuration), configuration, milliseconds)
            {
                throw CommandFailure(
                    "the quorum works, and node \(leader) leads it; nothing was changed"
                )
            }
            try Confirmation.require(.named, command, effect: facts(node, configuration.nodeID) + risks(node))
            try node.recover()
        }
        let output = Output()
        if command.flag("json") {
            try writeJSON(node, configuration.nodeID, isDryRun: isDryRun, output)
        } else {
            let lines = facts(node, configuration.nodeID) + risks(node)
            for line in lines + nextSteps(configuration.nodeID, isDryRun: isDryRun) { try output.line(line) }
        }
        try output.flush()
        return 0
    }

    /// The addresses of other nodes in the settings and in the metadata.
    private static func otherNodes(_ node: SurvivingNode, _ configuration: BrokerConfiguration) -> [String] {
        let stored = node.findings.voters.filter { $0.id != configuration.nodeID }
            .compactMap(\.endpoints.first).map { HostAndPort(host: $0.host, port: $0.port) }
        let configured = configuration.voters.filter { $0.nodeID != configuration.nodeID }.map(\.address)
        return Set((stored + configured + configuration.bootstrapServers).map { "\($0)" }).sorted()
    }

    /// A recovery beside a working quorum would take its nodes over, and undo its latest changes.
    private static func findLeader(
        at servers: [String], _ configuration: BrokerConfiguration, _ milliseconds: Int64
    ) async -> Int32? {
        guard !servers.isEmpty,
            let client = try? ClusterIdentity.client(
                servers, configuration, milliseconds: milliseconds)
        else { return nil }
        let quorum = try? await Admin(client).describeQuorum()
        await client.close()
        return quorum?.leaderID
    }

    private static func facts(_ node: SurvivingNode, _ nodeID: Int32) -> [String] {
        let found = node.findings
        let age = CommandHost.current.clock.wallClockMilliseconds().subtractingSaturated(
            found.lastTimestamp.rawValue)
        return [
            "node \(nodeID) of cluster \(node.clusterID) has the metadata up to epoch \(found.epoch), offset "
                + "\(found.endOffset)",
            "founded: "
                + (found.foundingMilliseconds.flatMap(CalendarTime.text(ofMilliseconds:))
                    ?? "by Kafka or an earlier release"),
            "last change: \(counted(max(0, age) / 1000, "second")) ago",
            "voters: \(list(found.voters.map(\.id))); brokers: \(list(found.brokerIDs)); "
                + "\(counted(found.topicCount, "topic")) with \(counted(found.partitionCount, "partition"))",
            "replicas on its disks: \(node.replicaCount)",
        ]
    }

    private static func risks(_ node: SurvivingNode) -> [String] {
        var lines = [
            "may be lost:",
            "  later changes of topics, settings, users, permissions, leases and keys; deleted ones are back",
            "  topics and replicas that were added later: brokers keep their folders with the suffix -stray",
            "  records that only the lost disks had",
        ]
        if !node.findings.comparesLogs {
            lines.append("  the latest records of partitions whose in-sync replicas have changed later")
        }
        if node.findings.raisesKRaftVersion {
            lines.append("kraft.version rises to 1, which cannot be undone")
        }
        return lines
    }

    private static func nextSteps(_ nodeID: Int32, isDryRun: Bool) -> [String] {
        if isDryRun {
            return [
                "nothing was changed; recover only the node with the highest epoch, then the highest offset",
                "among equal nodes, take one with replicas: an emptied node may have copied the metadata",
                "if the nodes were founded at different times, only the oldest cluster with topics counts",
            ]
        }
        return [
            "node \(nodeID) is the only voter now; do not recover another node",
            "stop all other nodes before this one starts",
            "next: start node \(nodeID) first, then the others, with empty disks or their old ones",
            "if node \(nodeID) was no voter, empty the disks of all old voters: they would not find it",
            "then run dmq cluster add-controller ID for two of them, to have three voters again",
            "health reports quorum-recovered until you accept the possible loss",
        ]
    }

    private static func writeJSON(
        _ node: SurvivingNode, _ nodeID: Int32, isDryRun: Bool, _ output: Output
    ) throws {
        let found = node.findings
        try output.json { json in
            json.field("clusterID", node.clusterID)
            json.field("nodeID", nodeID)
            if let time = found.foundingMilliseconds { json.field("foundedTimestamp", time) }
            json.field("epoch", found.epoch.rawValue)
            json.field("endOffset", found.endOffset.rawValue)
            json.field("lastTimestamp", found.lastTimestamp.rawValue)
            json.array("voters") { json in
                for voter in found.voters { json.value(voter.id) }
            }
            json.field("topics", found.topicCount)
            json.field("partitions", found.partitionCount)
            json.field("replicas", node.replicaCount)
            json.field("recovered", !isDryRun)
        }
    }

    private static func list(_ ids: [Int32]) -> String { ids.map { "\($0)" }.joined(separator: ", ") }
}
