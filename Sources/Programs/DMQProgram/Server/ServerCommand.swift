import AdminHTTP
import Base
import Broker
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import Settings
import SystemIO

/// `dmq server`: runs a broker until a signal stops it.
enum ServerCommand {
    static let name = "server"
    static let command = Subcommand(description: description) { await run($0) }

    private static let description = CommandDescription(
        name: name, summary: "Runs a broker.",
        options: ServerSettings.options + [
            CommandOption("check", .flag, summary: "check the settings strictly, without a start"),
            CommandOption(
                "print-config", .flag,
                summary: "print a settings file with all settings and their defaults, and those of --set"),
        ],
        examples: [
            CommandExample("dmq server", "for this machine, on port 9092, with its data in ./dmq-data"),
            CommandExample(
                "dmq server --listen 19092 --data-dir /tmp/dmq", "on another port, and in another directory"),
            CommandExample(
                "dmq server --config server.properties --set log.retention.ms=7d",
                "with the settings of a file, except for one"),
            CommandExample(
                "dmq server --check --config server.properties",
                "lists misspelled, repeated and ignored keys; status 1 if there are mistakes"),
            CommandExample(
                "dmq server --topology config/services.json --set node.id=2", "the second node of a cluster"),
        ],
        notes: [
            "SIGTERM, SIGINT (Ctrl-C) and SIGHUP stop it in order: requests in flight are answered, logs "
                + "closed. A service of systemd with Type=notify ignores SIGHUP.",
            "In a file keys that are not known cause a warning, as the file may be Kafka's. With --set "
                + "they are errors.",
            "Settings that no file or option has come from variables: DMQ_NUM_PARTITIONS, "
                + "KAFKA_CFG_NUM_PARTITIONS or KAFKA_NUM_PARTITIONS for num.partitions.",
            "Exit status: 0 stopped in order, 1 failure, 2 wrong usage.",
        ])

    private static func run(_ command: ParsedCommand) async -> Int32 {
        let given: ServerSettings
        let settings: SettingValues
        let warnings: [SettingWarning]
        do {
            given = try ServerSettings(command, readsEnvironment: !command.flag("print-config"))
            if command.flag("check") {
                return try SettingsCheck.run(given, at: command.textIfGiven("config"))
            }
            (settings, warnings) = try given.values()
            if command.flag("print-config") {
                try StandardStream.output.write(SettingsTemplate.text(given.commandLine))
                return 0
            }
        } catch {
            Terminal.complain(about: error)
            return CommandLineError.exitStatus
        }
        let logger = Logger(
            component: "dmq", minimumLevel: settings[BrokerSettings.logLevel].level,
            sink: StandardErrorLog(format: settings[BrokerSettings.logFormat] == .json ? .json : .text))
        CrashReport.install(logger)
        if let path = given.mountedPath {
            logger.log(.info, "settings from a mounted file", [LogField("path", path)])
        }
        given.environment.log(to: logger)
        for warning in warnings { logger.log(.warn, event(of: warning), [LogField("reason", warning)]) }
        for note in given.notes { logger.log(.warn, "topology", [LogField("reason", note)]) }
        do {
            try OpenFileLimit.raise()
        } catch {
            logger.log(.warn, "limit of open files not raised", [LogField("reason", error)])
        }
        let supervision = Supervision(logger)
        do {
            var configuration = try given.configuration(settings)
            try MountCheck.run(configuration)
            report(configuration, given, isService: supervision.isService, logger)
            let servers = ClusterIdentity.servers(configuration)
            if configuration.newClusterID == nil, !servers.isEmpty,
                !DirectoryFormat.exists(configuration, PosixFileSystem())
            {
                let names = servers.map(\.description).joined(separator: ",")
                logger.log(.info, "asking for the cluster's ID", [LogField("servers", names)])
                supervision.noteStarted("asking for the cluster's ID")
                configuration.newClusterID = try await ClusterIdentity.ask(servers, configuration)
            }
            let users = given.environment.firstUsers
            if !users.isEmpty, !DirectoryFormat.exists(configuration, PosixFileSystem()) {
                _ = try FormatCommand.write(configuration, users, command)
            }
            if let path = given.mountedPath ?? command.textIfGiven("config"), settings.hasSecrets,
                PosixFileSystem.isReadableByOthers(path)
            {
                logger.log(
                    .warn, "other users of this machine can read the passwords in the settings",
                    [LogField("path", path), LogField("hint", "chmod 600")])
            }
            return try serve(configuration, given, try StopSignals.catchAll(), supervision, logger)
        } catch let error as SettingErrors {
            Terminal.complain(about: error)
            return CommandLineError.exitStatus
        } catch {
            Terminal.complain(about: error)
            return 1
        }
    }

    /// Logs what is doubtful about the directories, and the safeguards that the node goes without.
    private static func report(
        _ configuration: BrokerConfiguration, _ given: ServerSettings, isService: Bool, _ logger: Logger
    ) {
        let obstacles = isService ? ServiceSandbox.presentObstacles(to: configuration.storagePaths) : []
        for warning in given.directoryWarnings(configuration) + obstacles {
            logger.log(.warn, "log directory", [LogField("reason", warning)])
        }
        for text in configuration.unmetSafeguards {
            logger.log(.error, "setting about access or data ignored", [LogField("reason", text)])
        }
    }

    private static func event(of warning: SettingWarning) -> StaticString {
        switch warning.kind {
        case .ignored: "setting ignored"
        case .unknown: "unknown setting ignored"
        case .repeated: "setting repeated"
        case .misleading: "value of a setting is misleading"
        case .substituted: "value of a setting replaced"
        }
    }

    /// Runs the node until it stops. An empty node that finds its cluster starts once more, with that ID.
    private static func serve(
        _ configuration: BrokerConfiguration, _ given: ServerSettings, _ stopSignals: StopSignalReader,
        _ supervision: Supervision, _ logger: Logger
    ) throws -> Int32 {
        let settings = configuration.settings
        let clock = SystemClock()
        let http =
            settings[BrokerSettings.httpEnabled]
            ? AdminServer(HTTPSettings(settings), timeSource: clock, logger: logger) : nil
        let hasGivenUp = Locked(false)
        let faults = settings[BrokerSettings.diskFaultFile].map { DisturbedDisk(path: $0) }
        let node: BrokerNode
        do {
            node = try BrokerNode(
                configuration, fileSystem: PosixFileSystem(disturbed: faults), timeSource: clock,
                logger: logger, http: http
            ) {
                hasGivenUp.withLock { $0 = true }
                StopSignals.raise()
            }
            node.watchProcessLimits { [weak http] in http?.connectionCount ?? 0 }
            try given.markDirectories()
            try node.start()
        } catch {
            Terminal.complain(about: error)
            return 1
        }
        http?.begin(node)
        var signal = waitUntilServing(node, stopSignals, supervision, logger)
        if signal == nil, node.isServing {
            if let id = configuration.newClusterID, id != node.clusterID {
                logger.log(
                    .warn, "the log directories keep their cluster's ID",
                    [LogField("cluster", node.clusterID), LogField("ignored", id)])
            }
            ListenerURL.publish(node, logger)
            _ = try? StandardStream.output.write(ServerBanner.text(node))
            supervision.noteStarted("serving")
            let startupApply = given.isEnvironmentIgnored ? nil : StartupApply.begin(node, logger)
            defer { startupApply?.stop() }
            // A controller without a broker serves before it knows its cluster.
            while signal == nil {
                let choice = node.clusterChoice()
                if case .join = choice { break }
                if choice == .settled {
                    signal = waitForStop(node, stopSignals)
                } else {
                    signal = stopSignals.wait(nanoseconds: checkNanoseconds)
                }
            }
        }
        if signal == nil, case .join(let clusterID) = node.clusterChoice() {
            http?.stop()
            node.stop()
            try DirectoryFormat.replaceClusterID(configuration, with: clusterID, PosixFileSystem())
            var joining = configuration
            joining.joinsCluster = true
            return try serve(joining, given, stopSignals, supervision, logger)
        }
        logger.log(.info, "stopping", [LogField("signal", signal ?? "")])
        supervision.noteStopping()
        http?.stop()
        node.stop()
        logger.log(.info, "stopped")
        // So that a supervisor can start the node again, without the failed disk.
        return hasGivenUp.withLock { $0 } ? 1 : 0
    }

    private static let checkNanoseconds: UInt64 = 50_000_000
    private static let memoryReleaseNanoseconds: UInt64 = 60_000_000_000

    /// - Returns: the signal.
    private static func waitForStop(_ node: BrokerNode, _ signals: StopSignalReader) -> String {
        while true {
            // The first call returns the lists of all partitions that recovery has freed.
            node.releaseIdleMemory()
            if let signal = signals.wait(nanoseconds: memoryReleaseNanoseconds) { return signal }
        }
    }

    /// Waits until a node of several has met enough of the others to serve clients, and logs for which ones
    /// it waits. The wait also ends if the node is to start again in another cluster.
    /// - Returns: the signal that ended the wait early.
    private static func waitUntilServing(
        _ node: BrokerNode, _ signals: StopSignalReader, _ supervision: Supervision, _ logger: Logger
    ) -> String? {
        let checksPerReport = 600
        // A node that finds the others at once has nothing to report.
        var untilReport = 20
        var choice = ClusterChoice.open
        while !node.isServing {
            if let signal = signals.wait(nanoseconds: checkNanoseconds) { return signal }
            if choice == .open { choice = node.clusterChoice() }
            if case .join = choice { break }
            untilReport -= 1
            if untilReport > 0 { continue }
            untilReport = checksPerReport
            supervision.noteStarted("waiting for the controller quorum")
            let configuration = node.configuration
            let others =
                configuration.bootstrapServers.map(\.description)
                + configuration.voters.filter { $0.nodeID != configuration.nodeID }.map {
                    $0.settingText ?? ""
                }
            logger.log(
                .warn, "waiting for the controller quorum",
                [
                    LogField("controllers", others.joined(separator: ",")),
                    LogField("clients", "not served yet"),
                ])
        }
        return nil
    }
}
