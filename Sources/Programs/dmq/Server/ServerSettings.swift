internal import AdminCommands
import Broker
internal import CommandLineKit
import Settings
import SystemIO

/// The settings of `dmq server`, from its options, the files that they name, and the environment.
struct ServerSettings {
    /// The content of `--config`.
    let file: [UInt8]?
    /// All other options, as settings. The last of several for one key counts.
    let commandLine: [(key: String, value: String)]
    /// Remarks about the topology, for the log.
    private(set) var notes: [String] = []
    let environment: EnvironmentSettings
    /// `--default-data-dir`, unless the file or an option names the log directories.
    private let defaultDirectory: String?

    private static let directoryKeys = EnvironmentSettings.keys(like: BrokerSettings.logDirectories.name)

    /// What a node is told before it starts.
    static let options = [
        CommandOption(
            "config", .text, placeholder: "FILE", summary: "settings, as in Kafka's server.properties"),
        CommandOption(
            "set", .text, placeholder: "KEY=VALUE", repeats: true,
            summary: "a setting; replaces the value of the file"),
        CommandOption(
            "data-dir", .text, placeholder: "PATH", summary: "directory for the data (log.dirs; ./dmq-data)"),
        CommandOption(
            "topology", .text, placeholder: "FILE",
            summary: "the cluster's nodes as JSON; --set node.id=ID selects one of them"),
        CommandOption(
            "listen", .text, placeholder: "[HOST:]PORT", repeats: true,
            summary:
                "address for clients (listeners); a port without a host, as in --listen 9092, listens on all "
                + "addresses of the machine; --listen 127.0.0.1:9092 on this one only [9092]"),
        CommandOption(
            "default-data-dir", .text, placeholder: "PATH",
            summary: "directory for the data if no file, option or variable names one"),
        CommandOption(
            Subcommand.ignoreEnvironment, .flag,
            summary: "take no settings from DMQ_*, KAFKA_* and CLUSTER_ID"),
    ]

    init(_ command: ParsedCommand, readsEnvironment: Bool = true) throws {
        var pairs: [(key: String, value: String)] = []
        for text in command.texts("set") {
            guard let equals = text.firstIndex(of: "=") else {
                throw CommandLineError.badValue(
                    option: "--set", value: text, reason: "write KEY=VALUE, as in log.retention.ms=7d")
            }
            pairs.append((String(text[..<equals]), String(text[text.index(after: equals)...])))
        }
        if let path = command.textIfGiven("data-dir") {
            pairs.append((BrokerSettings.logDirectories.name, path))
        }
        pairs += try Self.listeners(command.texts("listen"))
        if let path = command.textIfGiven("topology") {
            let name = BrokerSettings.nodeID.name
            guard let text = pairs.last(where: { $0.key == name })?.value, let nodeID = Int32(text) else {
                throw CommandLineError.missingOption(
                    "--set", expected: "\(name)=ID, the node of the topology that this one is,")
            }
            let topology = try Topology(Self.read(path), path: path)
            let node = try topology.settings(of: nodeID, path: path, isLocal: Machine.hasAddress)
            // Other options replace the values of the topology.
            pairs = node.settings.filter { entry in !pairs.contains { $0.key == entry.key } } + pairs
            notes = node.notes
        }
        commandLine = pairs
        let file = try command.textIfGiven("config").map(Self.read)
        self.file = file
        let options = pairs.map(\.key)
        func givenKeys() -> [String] {
            options + Array(SettingsReview(file: file).values.texts(in: .file).keys)
        }
        let isIgnored = !readsEnvironment || command.flag(Subcommand.ignoreEnvironment)
        environment = EnvironmentSettings(
            isIgnored ? [:] : ProcessEnvironment.all, reportsMountedFiles: !isIgnored && file == nil,
            givenKeys: givenKeys())
        defaultDirectory = command.textIfGiven("default-data-dir").flatMap { path in
            givenKeys().contains { Self.directoryKeys.contains($0) } ? nil : path
        }
    }

    /// The file and all other sources together. `environment` has its own errors and warnings.
    func review() -> SettingsReview {
        // `log.dirs` and a later `log.dir` both replace it.
        let fallback = defaultDirectory.map { [(key: BrokerSettings.logDirectory.name, value: $0)] } ?? []
        let variables = environment.taken.map { (key: $0.key, value: $0.value) }
        return SettingsReview(file: file, commandLine: fallback + variables + commandLine)
    }

    /// - Throws: all errors of the settings, not only the first.
    func values() throws(SettingErrors) -> (values: SettingValues, warnings: [SettingWarning]) {
        let review = review()
        let errors = environment.errors + review.errors
        guard errors.isEmpty else { throw SettingErrors(errors: errors) }
        return (review.values, review.warnings)
    }

    func configuration(_ settings: SettingValues) throws(SettingErrors) -> BrokerConfiguration {
        var configuration = try Self.configuration(settings, paths: settings.logDirectoryPaths)
        configuration.newClusterID = environment.clusterID?.value
        try checkNoDataIsLeftBehind(configuration)
        return configuration
    }

    private static func configuration(
        _ settings: SettingValues, paths: [String]
    ) throws(SettingErrors) -> BrokerConfiguration {
        let here = Machine.currentDirectory ?? "/"
        return try BrokerConfiguration(
            settings, directoryPaths: paths.map { absolute($0, from: here) }, coreCount: Machine.coreCount)
    }

    /// A variable that was meant for Kafka must not make a node with data start empty.
    private func checkNoDataIsLeftBehind(_ configuration: BrokerConfiguration) throws(SettingErrors) {
        guard let variable = environment.taken.first(where: { Self.directoryKeys.contains($0.key) }),
            variable.convention != .dmq, !DirectoryFormat.exists(configuration, PosixFileSystem())
        else { return }
        let paths = defaultDirectory.map { [$0] } ?? SettingValues().logDirectoryPaths
        let usual = try Self.configuration(configuration.settings, paths: paths)
        guard DirectoryFormat.exists(usual, PosixFileSystem()) else { return }
        throw SettingErrors(errors: [
            .conflict(
                "\(variable.name) names \(variable.value), which has no data, while "
                    + "\(usual.directoryPaths.joined(separator: ",")) has; choose one with --data-dir or "
                    + "DMQ_LOG_DIRS")
        ])
    }

    /// The first listener is called PLAINTEXT, the others PLAINTEXT2 and so on.
    private static func listeners(_ texts: [String]) throws -> [(key: String, value: String)] {
        if texts.isEmpty { return [] }
        let listeners = try texts.enumerated().map { number, text in
            guard let address = HostAndPort(text) ?? HostAndPort(":\(text)") else {
                throw CommandLineError.badValue(
                    option: "--listen", value: text, reason: "write HOST:PORT, as in 127.0.0.1:9092, or PORT")
            }
            return (name: number == 0 ? "PLAINTEXT" : "PLAINTEXT\(number + 1)", address: address)
        }
        let addresses = listeners.map { "\($0.name)://\($0.address)" }.joined(separator: ",")
        let protocols = listeners.map { "\($0.name):PLAINTEXT" }.joined(separator: ",")
        return [
            (BrokerSettings.listeners.name, addresses),
            (BrokerSettings.securityProtocolMap.name, protocols),
        ]
    }

    private static func read(_ path: String) throws -> [UInt8] {
        try SmallFile.read(path, maximumByteCount: SettingValues.maximumFileByteCount)
    }

    /// A path from where the program was started, without `.` and `..` at its beginning.
    private static func absolute(_ path: String, from directory: String) -> String {
        if path.hasPrefix("/") { return path }
        var rest = path[...]
        var base = directory
        while true {
            if rest.hasPrefix("./") {
                rest = rest.dropFirst(2)
            } else if rest.hasPrefix("../") {
                rest = rest.dropFirst(3)
                base = base.lastIndex(of: "/").map { String(base[..<$0]) } ?? base
            } else {
                break
            }
        }
        return rest == "." || rest.isEmpty ? base : "\(base == "/" ? "" : base)/\(rest)"
    }
}
