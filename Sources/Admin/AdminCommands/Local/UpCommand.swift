import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import Settings
import SystemIO

/// `dmq up`: runs a whole cluster on this machine until a signal stops it.
enum UpCommand {
    static let command = Subcommand(description: description) { command in
        let text = command.arguments.first
        let count = text.flatMap { Int($0) }
        if let text, count.map({ !(1...maximumCount).contains($0) }) ?? true {
            throw CommandLineError.badValue(
                option: "NODES", value: text, reason: "it must be a number from 1 to \(maximumCount)")
        }
        try check(command.texts("set"))
        return try await run(
            count: count, directory: command.text("dir"), port: command.integer("port"),
            settings: command.texts("set"),
            restartMilliseconds: command.duration("restart").wholeMilliseconds)
    }

    /// More nodes would only share the machine's processors.
    private static let maximumCount = 9
    /// How long nodes may take until the cluster serves clients. Recovery of large logs after a crash comes
    /// first.
    private static let startNanoseconds: UInt64 = 120_000_000_000
    /// How long an orphan that has ended may stay in the table of processes.
    private static let orphanNanoseconds: UInt64 = 1_000_000_000

    private static let description = CommandDescription(
        name: "up", summary: "Runs a whole cluster on this machine, for trials and tests.",
        options: [
            LocalCluster.directoryOption,
            CommandOption(
                "port", .integer(1...65_000), default: "19092",
                summary: "of the first node; the others have the next ones"),
            CommandOption(
                "set", .text, placeholder: "KEY=VALUE", repeats: true, summary: "a setting of all nodes"),
            CommandOption(
                "restart", .duration, default: "3s",
                summary: "a node that was killed is started again after this time"),
        ],
        arguments: CommandArguments("NODES", count: 0...1, "how many [as many as the folder has, else 3]"),
        examples: [
            CommandExample("dmq up", "three nodes, their data in ./dmq-cluster"),
            CommandExample("dmq up 5 --dir /tmp/five --port 29092", "five nodes in another folder"),
        ],
        notes: [
            "It prints the addresses when all nodes serve clients, or the reason why they do not, with "
                + "exit status 1.",
            "dmq chaos causes failures of its nodes, links and disks. Ctrl-C stops it; the data are kept "
                + "for the next time. More nodes than before join the cluster as brokers.",
        ])

    /// Refuses settings before a node is started with them.
    private static func check(_ settings: [String]) throws {
        let pairs = try SettingPairs(settings)
        let errors = SettingsReview(file: nil, commandLine: pairs.all).errors
        if !errors.isEmpty { throw SettingErrors(errors: errors.map(pairs.addingPlace)) }
    }

    private static func run(
        count: Int?, directory: String, port: Int, settings: [String], restartMilliseconds: Int64
    ) async throws -> Int32 {
        let files = PosixFileSystem()
        if try files.attributes(of: directory) == nil { try files.createDirectory(directory) }
        let lock: any DirectoryLock
        do throws(IOError) {
            lock = try files.lock(LocalCluster.lockPath(directory))
        } catch {
            guard error.errno == .busy else { throw error }
            throw CommandFailure(
                "a cluster runs in \(directory) already: \(error.subject); stop it, or use another folder "
                    + "with --dir"
            )
        }
        defer { withExtendedLifetime(lock) {} }
        let (cluster, runningCount) = try LocalCluster.prepared(directory, count: count, port: port)
        for node in cluster.nodes {
            try? files.remove(cluster.isolationPath(node.id))
            try? files.remove(cluster.diskFaultPath(node.id))
        }
        let running = Array(cluster.nodes.prefix(runningCount))
        let signals = try StopSignals.catchAll()
        let supervisor = NodeSupervisor(
            cluster, settings: settings, restartMilliseconds: restartMilliseconds)
        do {
            try supervisor.start(running)
            if try await waitUntilServing(running, supervisor, signals) {
                supervisor.noteServing()
                try StandardStream.output.write(banner(cluster, running))
                while signals.wait(nanoseconds: orphanNanoseconds) == nil { supervisor.collectOrphans() }
            }
        } catch {
            supervisor.stop()
            throw error
        }
        supervisor.stop()
        return 0
    }

    /// Waits until clients are served by all nodes.
    /// - Returns: false when a signal came first.
    /// - Throws: when a node has ended, or the nodes have not become a cluster in time.
    private static func waitUntilServing(
        _ nodes: [LocalCluster.Node], _ supervisor: NodeSupervisor, _ signals: StopSignalReader
    ) async throws -> Bool {
        var options = ClientConfiguration(bootstrapServers: nodes.map { "127.0.0.1:\($0.port)" })
        options.apiMilliseconds = 1000
        let client = try Client(options)
        let clock = SystemClock()
        let start = clock.monotonicNanoseconds()
        var absent = nodes.map(\.id)
        var failure: CommandFailure?
        while !absent.isEmpty && failure == nil {
            if signals.wait(nanoseconds: 50_000_000) != nil {
                await client.close()
                return false
            }
            if let found = try? await Admin(client).describeCluster(), found.controllerID ?? -1 >= 0 {
                let serving = found.brokers.filter { !$0.isFenced }.map { Int($0.id) }
                absent = nodes.map(\.id).filter { !serving.contains($0) }
            }
            if let ended = supervisor.firstFailure {
                failure = CommandFailure("the cluster does not start: \(ended)")
            } else if clock.monotonicNanoseconds() - start > startNanoseconds {
                let names = absent.map { "\($0)" }.joined(separator: ", ")
                failure = CommandFailure(
                    "the cluster does not start: after \(startNanoseconds / 1_000_000_000) s it is without "
                        + "node \(names); the logs of the nodes say why")
            }
        }
        await client.close()
        if let failure { throw failure }
        return true
    }

    private static func banner(_ cluster: LocalCluster, _ running: [LocalCluster.Node]) -> String {
        var lines = ["a cluster of \(running.count), data and logs in \(cluster.directory)"]
        for node in running { lines.append("  node \(node.id) on 127.0.0.1:\(node.port)") }
        if running.count < cluster.nodes.count {
            let names = cluster.nodes.dropFirst(running.count).map { "\($0.id)" }.joined(separator: ", ")
            lines.append("  not running: node \(names)")
        }
        let newVoters = running.filter { !cluster.voters.contains($0.id) }.map { "\($0.id)" }
        let broker = "-b 127.0.0.1:\(running[0].port)"
        lines += [
            "  try", "    dmq cluster info \(broker)", "    echo hello | dmq produce greetings \(broker)",
            "    dmq chaos kill-leader"
                + (cluster.directory == LocalCluster.defaultDirectory ? "" : " --dir \(cluster.directory)"),
        ]
        if let first = newVoters.first {
            lines.append(
                "    dmq cluster add-controller \(first) \(broker)   node \(first) votes on the metadata, too"
            )
        }
        return lines.joined(separator: "\n") + "\n"
    }
}
