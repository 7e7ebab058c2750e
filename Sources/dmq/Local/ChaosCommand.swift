import Base
internal import ClusterTools
internal import CommandLineKit
import DMQClient
import SystemIO

/// `dmq chaos`: simulates failures of machines and networks in a cluster of `dmq up`.
enum ChaosCommand {
    private enum Action: String, CommandAction {
        case kill, pause, partition
        case killLeader = "kill-leader"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        let cluster = try LocalCluster.load(command.text("dir"))
        let id = try await chosen(command, cluster)
        let node = try cluster.node(id)
        guard node.processID > 0 else {
            throw CommandFailure("node \(id) does not run; start it with dmq up")
        }
        switch action {
        case .pause:
            return try hold(command, "node \(id) is paused", "node \(id) goes on") { isPaused in
                try ChildProcess.send(isPaused ? .pause : .resume, to: node.processID)
            }
        case .partition:
            return try hold(command, "node \(id) is isolated", "node \(id) is connected again") { isApart in
                try isolate(node, in: cluster, isApart)
            }
        case .kill, .killLeader:
            try ChildProcess.send(.kill, to: node.processID)
            try say("node \(id) was killed")
            return 0
        }
    }

    /// Causes a failure for some time, and ends it also when a signal or a closed output ends the command.
    /// - Parameter set: causes the failure with true, ends it with false.
    /// - Returns: the exit status, 0 also after Ctrl-C, which is a way to end the failure.
    private static func hold(
        _ command: ParsedCommand, _ begin: String, _ end: String, _ set: (Bool) throws -> Void
    ) throws -> Int32 {
        let signals = try StopSignals.catchAll()
        let milliseconds = max(0, min(command.duration("for").wholeMilliseconds, 86_400_000))
        try set(true)
        let announced = Result { try say("\(begin) for \(command.text("for")); Ctrl-C ends it earlier") }
        if case .success = announced {
            // A second Ctrl-C must not leave the node as it is.
            _ = signals.wait(nanoseconds: .nanoseconds(milliseconds: milliseconds), isLast: false)
        }
        try set(false)
        try announced.get()
        try say(end)
        return 0
    }

    private static let duration = CommandOption("for", .duration, default: "10s", summary: "how long")
    private static let nodeArgument = CommandArguments(
        "NODE", count: 0...1, "its ID [the one that leads the metadata]")

    private static let description = CommandDescription(
        name: "chaos", summary: "Kills, pauses and isolates nodes of a cluster that dmq up runs.",
        options: [LocalCluster.directoryOption],
        subcommands: [
            CommandDescription(
                name: "kill-leader", summary: "Kills the node that leads the metadata.",
                examples: [CommandExample("dmq chaos kill-leader", "another one leads within a second")]),
            CommandDescription(
                name: "kill", summary: "Kills a node; dmq up starts it again.", arguments: nodeArgument),
            CommandDescription(
                name: "pause", summary: "Pauses the process of a node.", options: [duration],
                arguments: nodeArgument,
                examples: [CommandExample("dmq chaos pause 2 --for 5s", "it does nothing for 5 seconds")]),
            CommandDescription(
                name: "partition", summary: "Isolates a node from the others; clients still reach it.",
                options: [duration], arguments: nodeArgument),
        ])

    private static func say(_ text: String) throws { try StandardStream.output.write("\(text)\n") }

    /// The node of the command line, else the active controller.
    private static func chosen(_ command: ParsedCommand, _ cluster: LocalCluster) async throws -> Int {
        if let text = command.arguments.first {
            guard let id = Int(text) else {
                throw CommandLineError.badValue(
                    option: "NODE", value: text, reason: "it must be the number of a node")
            }
            return id
        }
        let client = try Client(
            ClientConfiguration(bootstrapServers: cluster.nodes.map { "127.0.0.1:\($0.port)" }))
        let leader: Int32?
        do {
            leader = try await Admin(client).describeCluster().controllerID
            await client.close()
        } catch {
            await client.close()
            throw error
        }
        guard let leader, leader >= 0 else {
            throw CommandFailure("the cluster has no controller at the moment; try again")
        }
        return Int(leader)
    }

    /// Writes the files that tell each node which others to ignore; see `dmq.isolation.file`.
    private static func isolate(_ node: LocalCluster.Node, in cluster: LocalCluster, _ isApart: Bool) throws {
        let others = cluster.nodes.filter { $0.id != node.id }
        try SmallFile.write(
            cluster.isolationPath(node.id),
            Array((isApart ? others.map { "\($0.id)" }.joined(separator: " ") : "").utf8))
        for other in others {
            try SmallFile.write(cluster.isolationPath(other.id), Array((isApart ? "\(node.id)" : "").utf8))
        }
    }
}
