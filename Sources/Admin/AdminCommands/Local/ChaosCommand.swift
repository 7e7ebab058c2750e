import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import SystemIO

/// `dmq chaos`: simulates failures of machines, networks and disks in a cluster of `dmq up`.
enum ChaosCommand {
    private enum Action: String, CommandAction {
        case kill, pause, partition, cut
        case killLeader = "kill-leader"
        case slowDisk = "slow-disk"
        case stallDisk = "stall-disk"
        case hangDisk = "hang-disk"
        case fillDisk = "fill-disk"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        let cluster = try LocalCluster.load(command.text("dir"))
        let id = try await chosen(command, cluster)
        let node = try cluster.node(id)
        guard node.processID > 0 else {
            throw CommandFailure("node \(id) does not run; start it with dmq up")
        }
        func disturb(_ state: String, _ disturbance: DiskDisturbance) throws -> Int32 {
            let disk = "the disk of node \(id)"
            return try hold(command, "\(disk) \(state)", "\(disk) works again") { isDisturbed in
                try cluster.disturbDisk(of: id, isDisturbed ? disturbance : nil)
            }
        }
        func milliseconds(_ option: String) -> UInt64 {
            UInt64(clamping: command.duration(option).wholeMilliseconds)
        }
        switch action {
        case .pause:
            return try hold(command, "node \(id) is paused", "node \(id) goes on") { isPaused in
                try ChildProcess.send(isPaused ? .pause : .resume, to: node.processID)
            }
        case .partition:
            let others = try peers(of: id, command, cluster)
            let begin =
                "node \(id) is isolated" + (command.arguments.count > 1 ? " from \(list(others))" : "")
            return try hold(command, begin, "node \(id) is connected again") { isApart in
                try cluster.isolate(id, from: others, isApart)
            }
        case .cut:
            let others = try peers(of: id, command, cluster)
            let (senders, receivers) = command.flag("incoming") ? (others, [id]) : ([id], others)
            let requests = "requests from \(list(senders)) to \(list(receivers))"
            return try hold(command, "\(requests) are dropped", "\(requests) arrive again") { isCut in
                try cluster.cut(senders, to: receivers, isCut)
            }
        case .slowDisk: return try disturb("is slow", .slow(milliseconds: milliseconds("delay")))
        case .stallDisk:
            let (stall, period) = (milliseconds("stall"), milliseconds("every"))
            guard stall < period else {
                throw CommandLineError.badValue(
                    option: "--every", value: command.text("every"), reason: "it must be longer than --stall")
            }
            return try disturb("stalls repeatedly", .stall(milliseconds: stall, periodMilliseconds: period))
        case .hangDisk: return try disturb("hangs", command.flag("writes") ? .freeze : .hang)
        case .fillDisk: return try disturb("is full", .full)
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
    private static let linkArguments = CommandArguments(
        "NODE", count: 0...9, "its ID [the one that leads the metadata], then those of the other nodes [all]")

    private static let description = CommandDescription(
        name: "chaos", summary: "Causes failures of nodes, links and disks in a cluster that dmq up runs.",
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
                options: [duration], arguments: linkArguments,
                examples: [CommandExample("dmq chaos partition 1 2", "both still reach node 3")]),
            CommandDescription(
                name: "cut", summary: "Drops the requests of a node to others; theirs are still answered.",
                options: [
                    duration, CommandOption("incoming", .flag, summary: "drop their requests to it instead"),
                ], arguments: linkArguments,
                examples: [
                    CommandExample("dmq chaos cut 1 2", "node 1 cannot reach node 2"),
                    CommandExample("dmq chaos cut 3 --incoming", "no node can reach node 3"),
                ]),
        ] + diskActions)

    /// Long enough for the cluster to react.
    private static let diskDuration = CommandOption("for", .duration, default: "30s", summary: "how long")

    private static let diskActions = [
        CommandDescription(
            name: "slow-disk", summary: "Delays each sync of a node's disk.",
            options: [
                diskDuration, CommandOption("delay", .duration, default: "1s", summary: "by how much"),
            ],
            arguments: nodeArgument),
        CommandDescription(
            name: "stall-disk", summary: "Stops the syncs of a node's disk again and again.",
            options: [
                diskDuration, CommandOption("stall", .duration, default: "4s", summary: "length of a stall"),
                CommandOption(
                    "every", .duration, default: "5s", summary: "from one stall's start to the next"),
            ], arguments: nodeArgument),
        CommandDescription(
            name: "hang-disk", summary: "Stops the syncs of a node's disk.",
            options: [
                diskDuration,
                CommandOption("writes", .flag, summary: "block writes too, like a frozen file system"),
            ], arguments: nodeArgument,
            examples: [CommandExample("dmq chaos hang-disk 2", "other nodes take over its partitions")]),
        CommandDescription(
            name: "fill-disk", summary: "Makes a node find no free space on its disk.",
            options: [diskDuration], arguments: nodeArgument),
    ]

    private static func list(_ ids: [Int]) -> String {
        (ids.count == 1 ? "node " : "nodes ") + ids.map { "\($0)" }.joined(separator: ", ")
    }

    private static func number(_ text: String) throws -> Int {
        guard let id = Int(text) else {
            throw CommandLineError.badValue(
                option: "NODE", value: text, reason: "it must be the number of a node")
        }
        return id
    }

    /// The nodes that follow the first one on the command line, else all others.
    private static func peers(of id: Int, _ command: ParsedCommand, _ cluster: LocalCluster) throws -> [Int] {
        let named = try command.arguments.dropFirst().map { try cluster.node(number($0)).id }
        if named.contains(id) {
            throw CommandLineError.badValue(
                option: "NODE", value: "\(id)", reason: "a node has no link to itself")
        }
        return cluster.nodes.map(\.id).filter { named.isEmpty ? $0 != id : named.contains($0) }
    }

    private static func say(_ text: String) throws { try StandardStream.output.write("\(text)\n") }

    /// The node of the command line, else the active controller.
    private static func chosen(_ command: ParsedCommand, _ cluster: LocalCluster) async throws -> Int {
        if let text = command.arguments.first { return try number(text) }
        let client = try Client(
            ClientConfiguration(bootstrapServers: cluster.nodes.map { "127.0.0.1:\($0.port)" }))
        let leader = try await client.closing { try await Admin($0).describeCluster().controllerID }
        guard let leader, leader >= 0 else {
            throw CommandFailure("the cluster has no controller at the moment; try again")
        }
        return Int(leader)
    }
}
