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
    private(set) var environment: EnvironmentSettings
    let places: DataPlaces
    /// The log directory, if no file, option or variable names one.
    private var fallbackDirectory: String?
    private var directoryError: SettingError?
    /// The errors that `review` does not have.
    var errors: [SettingError] { environment.errors + [directoryError].compactMap { $0 } }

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
        let isIgnored = !readsEnvironment || command.flag(Subcommand.ignoreEnvironment)
        let variables = isIgnored ? [:] : ProcessEnvironment.all
        let path = command.textIfGiven("config")
        var file = try path.map(Self.read)
        if ImageVariables.isInImage {
            let hasVariables = ImageVariables(variables).variables.contains(where: \.isSetting)
            file = file.map { ImageFiles.effective($0, onlyEdits: hasVariables) }
        }
        self.file = file
        let given =
            pairs.map(\.key)
            + (file == nil ? [] : Array(SettingsReview(file: file).values.texts(in: .file).keys))
        environment = EnvironmentSettings(variables, givenKeys: given)
        places = DataPlaces(
            defaultDirectory: command.textIfGiven("default-data-dir"), isBitnami: environment.isBitnami)
        if !isIgnored, ImageVariables.isInImage {
            environment.add(
                ImageSecurity(variables, review().values),
                fileWarnings: ImageFiles.warnings(beside: path.map(DataPlaces.absolute)))
        }
        let keys = given + environment.taken.map(\.key)
        guard readsEnvironment, !keys.contains(where: { Self.directoryKeys.contains($0) }) else { return }
        do throws(SettingError) {
            let path = try places.choose()
            if [path] != SettingValues().logDirectoryPaths { fallbackDirectory = path }
        } catch {
            directoryError = error
        }
    }

    /// The file and all other sources together. `environment` has its own errors and warnings.
    func review() -> SettingsReview {
        let fallback = fallbackDirectory.map { [(key: BrokerSettings.logDirectory.name, value: $0)] } ?? []
        let variables = environment.taken.map { (key: $0.key, value: $0.value) }
        return SettingsReview(file: file, commandLine: fallback + variables + commandLine)
    }

    /// - Throws: all errors of the settings, not only the first.
    func values() throws(SettingErrors) -> (values: SettingValues, warnings: [SettingWarning]) {
        let review = review()
        let errors = errors + review.errors
        guard errors.isEmpty else { throw SettingErrors(errors: errors) }
        return (review.values, review.warnings)
    }

    func configuration(_ settings: SettingValues) throws(SettingErrors) -> BrokerConfiguration {
        let paths = settings.logDirectoryPaths.map(DataPlaces.absolute)
        var configuration = try BrokerConfiguration(
            settings, directoryPaths: paths, coreCount: Machine.coreCount)
        configuration.newClusterID = environment.clusterID?.value
        do throws(SettingError) {
            try places.check(paths, namedBy: environment.taken.first { Self.directoryKeys.contains($0.key) })
        } catch {
            throw SettingErrors(errors: [error])
        }
        places.removeEmptyMountPoints(in: paths)
        return configuration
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
}
