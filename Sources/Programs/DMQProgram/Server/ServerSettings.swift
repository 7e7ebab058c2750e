import Base
import Broker
internal import CommandLineKit
internal import CommandSupport
import Security
import Settings
import SystemIO

/// The settings of `dmq server`, from its options, the files that they name, and the environment.
struct ServerSettings {
    /// The content of `--config`, or of the file at `mountedPath`.
    let file: [UInt8]?
    /// The file at a path of Kafka's images that applies without being named.
    let mountedPath: String?
    /// The other files at such paths.
    private var unreadPaths: [String] = []
    /// The one of them that would apply, if the node's data were not from an earlier release.
    private var withheldPath: String?
    private var appliesMountedSettings = false
    /// Whether the node runs in the image, and looks at its variables and files.
    private let readsImage: Bool
    /// Whether no variable applies, as for the nodes of `dmq up`.
    private(set) var isEnvironmentIgnored = false
    /// Whether a file, an option or a variable names the log directories.
    private var namesDirectories = true
    /// All other options, as settings. The last of several for one key counts.
    let commandLine: [(key: String, value: String)]
    private let setOptions: SettingPairs
    private let listenOptions: [String]
    /// The time-outs of the topology that no other source sets.
    private var topologyDefaults: [(key: String, value: String)] = []
    /// Remarks about the topology, for the log.
    private(set) var notes: [String] = []
    private(set) var environment: EnvironmentSettings
    private let places: DataPlaces
    /// Whether a value of `--listen` has only a port.
    var hasPortWithoutHost: Bool { listenOptions.contains(where: DefaultHost.applies) }
    /// The log directory, if no file, option or variable names one.
    private var fallbackDirectory: String?
    private var directoryError: SettingError?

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
                "address for clients (listeners); --listen 9092 serves only this machine, and --listen :9092 "
                + "all its addresses [9092]"),
        CommandOption(
            "default-data-dir", .text, placeholder: "PATH",
            summary: "directory for the data if no file, option or variable names one"),
        CommandOption(
            Subcommand.ignoreEnvironment, .flag,
            summary: "take no settings from DMQ_*, KAFKA_* and CLUSTER_ID"),
    ]

    init(_ command: ParsedCommand, readsEnvironment: Bool = true) throws {
        // A pipe can be read only once.
        let named = try command.textIfGiven("config").map(Self.read)
        try self.init(command, file: named, mountedPath: nil, readsEnvironment: readsEnvironment)
        guard readsImage else { return }
        // An earlier release has its data where the settings point without a mounted file.
        let applies = history.appliesMountedSettings
        // The image's start scripts name a file that is empty, or the sample.
        if !ImageFiles.hasContent(named ?? []), let path = unreadPaths.first {
            if applies {
                self = try Self(command, file: try Self.read(path), mountedPath: path, readsEnvironment: true)
            } else {
                withheldPath = unreadPaths.removeFirst()
            }
        }
        appliesMountedSettings = applies
    }

    private init(_ command: ParsedCommand, file: [UInt8]?, mountedPath: String?, readsEnvironment: Bool)
        throws
    {
        self.mountedPath = mountedPath
        setOptions = try SettingPairs(command.texts("set"))
        var pairs = setOptions.all
        if let path = command.textIfGiven("data-dir") {
            pairs.append((BrokerSettings.logDirectories.name, path))
        }
        listenOptions = command.texts("listen")
        pairs += try Self.listeners(listenOptions)
        var defaults: [(key: String, value: String)] = []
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
            defaults = topology.defaults
        }
        commandLine = pairs
        let isIgnored = !readsEnvironment || command.flag(Subcommand.ignoreEnvironment)
        isEnvironmentIgnored = isIgnored
        let variables = isIgnored ? [:] : ProcessEnvironment.all
        readsImage = !isIgnored && ImageVariables.isInImage
        let variableKeys =
            ImageVariables.isInImage
            ? ImageVariables(variables).variables.filter(\.isSetting).map(\.key) : nil
        var file = file
        if let variableKeys { file = file.map { ImageFiles.effective($0, onlyEdits: !variableKeys.isEmpty) } }
        self.file = file
        var fileKeys = file == nil ? [] : Array(SettingsReview(file: file).values.texts(in: .file).keys)
        if let mountedPath, let variableKeys, ImageFiles.yieldsToVariables(mountedPath) {
            fileKeys.removeAll { key in variableKeys.contains { EnvironmentSettings.key($0, overrides: key) }
            }
        }
        let given = pairs.map(\.key) + fileKeys
        environment = EnvironmentSettings(variables, givenKeys: given)
        places = DataPlaces(
            defaultDirectory: command.textIfGiven("default-data-dir"), isBitnami: environment.isBitnami)
        if readsImage {
            let path = mountedPath ?? command.textIfGiven("config").map(DataPlaces.absolute)
            unreadPaths = ImageFiles.mountedSettings().filter { $0 != path }
        }
        let javaOptions = JavaOptions(variables[JavaOptions.variable] ?? "")
        javaOptions.useKerberosFile()
        if readsImage || javaOptions.concernsLogins {
            let security = ImageSecurity(variables, review().values)
            environment.add(
                security, fileWarnings: readsImage ? ImageFiles.warnings(unread: unreadPaths) : [])
        }
        let keys = given + environment.taken.map(\.key)
        topologyDefaults = defaults.filter { !keys.contains($0.key) }
        for (key, _) in defaults where keys.contains(key) {
            notes.append("\(key) is set, so the topology's election time-out has no effect on it")
        }
        guard readsEnvironment, !keys.contains(where: { Self.directoryKeys.contains($0) }) else { return }
        namesDirectories = false
        do throws(SettingError) {
            let path = try places.choose(metadata: DirectoryList(review().values).metadataPath)
            if [path] != SettingValues().logDirectoryPaths { fallbackDirectory = path }
        } catch {
            directoryError = error
        }
    }

    /// The file and all other sources together. `environment` has its own errors and warnings.
    func review() -> SettingsReview {
        let fallback = fallbackDirectory.map { [(key: BrokerSettings.logDirectory.name, value: $0)] } ?? []
        let variables = environment.taken.map { (key: $0.key, value: $0.value) }
        return SettingsReview(file: file, commandLine: fallback + topologyDefaults + variables + commandLine)
    }

    /// The errors of a review, after those that it does not have.
    func allErrors(_ review: SettingsReview) -> [SettingError] {
        environment.errors + [directoryError].compactMap { $0 } + review.errors.map(setOptions.addingPlace)
    }

    /// - Throws: all errors of the settings, not only the first.
    func values() throws(SettingErrors) -> (values: SettingValues, warnings: [SettingWarning]) {
        let review = review()
        let errors = allErrors(review).map(namingMountedFile)
        guard errors.isEmpty else { throw SettingErrors(errors: errors) }
        return (review.values, review.warnings)
    }

    /// The user has not named a mounted file, so a line number alone would not lead to it.
    private func namingMountedFile(_ error: SettingError) -> SettingError {
        switch error {
        case .inFile, .malformedFile: mountedPath.map { .conflict("\($0): \(error)") } ?? error
        default: error
        }
    }

    var history: NodeHistory {
        let directories = DirectoryList(review().values)
        let others = [directories.unnamedPath, directories.metadataPath].compactMap { $0 }
        return NodeHistory(paths: directories.paths + others)
    }

    /// The configuration of the node, with all its unmet safeguards. Changes no file.
    func plan(_ settings: SettingValues) throws(SettingErrors) -> BrokerConfiguration {
        let directories = DirectoryList(settings)
        try directories.check()
        var configuration: BrokerConfiguration
        do throws(SettingErrors) {
            configuration = try BrokerConfiguration(
                DefaultHost.resolved(in: settings, listenOptions: listenOptions),
                directoryPaths: directories.paths, coreCount: Machine.coreCount,
                memoryByteCount: Machine.memoryByteCount)
        } catch {
            // A JAAS file or a certificate that is not read is the likely cause.
            throw SettingErrors(errors: environment.unmetSafeguards.map { .conflict($0) } + error.errors)
        }
        configuration.newClusterID = environment.clusterID?.value
        do throws(SettingError) {
            if let path = directories.metadataPath {
                try configuration.placeMetadata(in: path, PosixFileSystem())
            }
        } catch {
            throw SettingErrors(errors: [error])
        }
        let safeguards = SafeguardReview(settings)
        var unmet = environment.unmetSafeguards + safeguards.unmet(givenSettings(configuration))
        if let withheldPath { unmet.append(ImageFiles.notRead(withheldPath)) }
        if readsImage { unmet += ImageFiles.unmetSafeguards(unread: unreadPaths, safeguards) }
        unmet += places.review(configuration.allDirectoryPaths, isNamed: namesDirectories).unmetSafeguards
        configuration.unmetSafeguards += unmet
        return configuration
    }

    /// The keys of the file, the options, the environment and the listeners' login modules.
    private func givenSettings(_ configuration: BrokerConfiguration) -> [GivenSetting] {
        var all = commandLine.map { GivenSetting($0.key, $0.value) } + environment.givenSettings
        let overridden = all.map(\.key)
        all += GivenSetting.all(inFile: file ?? []).filter { !overridden.contains($0.key) }
        for listener in configuration.listeners.map(\.name) {
            for mechanism in LoginMechanism.allCases {
                let text = configuration.settings.loginConfiguration(
                    listener: listener, mechanism: mechanism.name)
                let options = text.flatMap { try? JAASConfiguration(parsing: $0) }?.options ?? [:]
                all += options.filter { $0.key.hasPrefix("oauth.") }.sorted { $0.key < $1.key }.map {
                    GivenSetting(
                        $0.key, $0.value, name: "\($0.key) of listener \(listener)", listener: listener)
                }
            }
        }
        return all
    }

    func directoryWarnings(_ configuration: BrokerConfiguration) -> [String] {
        places.review(configuration.allDirectoryPaths, isNamed: namesDirectories).warnings
            + DataPlaces.fileSystemWarnings(configuration.storagePaths, MountTable.current)
    }

    /// The configuration for a command that is about to open the directories.
    /// - Throws: also the unmet safeguards of a new node.
    func configuration(_ settings: SettingValues) throws -> BrokerConfiguration {
        let configuration = try plan(settings)
        do throws(SettingError) {
            try places.check(configuration.directoryPaths, namedBy: directorySource(settings))
            if let path = configuration.journalPath {
                try places.checkJournal(path, beside: configuration.allDirectoryPaths)
            }
        } catch {
            throw SettingErrors(errors: [error])
        }
        if !configuration.unmetSafeguards.isEmpty, !history.hasRun {
            throw SettingErrors(errors: configuration.unmetSafeguards.map { .conflict($0) })
        }
        places.removeEmptyMountPoints(in: configuration.allDirectoryPaths)
        try markDirectories()
        return configuration
    }

    /// Keeps later starts from taking the data for that of an earlier release. Call it before Kafka's
    /// directories are opened, and again when new ones are formatted.
    func markDirectories() throws {
        if appliesMountedSettings { try history.noteMountedSettings() }
    }

    /// The variable or the mounted file that names the log directories.
    private func directorySource(_ settings: SettingValues) -> SettingVariable? {
        if let variable = environment.taken.first(where: { Self.directoryKeys.contains($0.key) }) {
            return variable
        }
        guard let mountedPath, namesDirectories,
            !commandLine.contains(where: { Self.directoryKeys.contains($0.key) })
        else { return nil }
        return SettingVariable(
            name: mountedPath, convention: .apache, key: BrokerSettings.logDirectories.name,
            value: settings.logDirectoryPaths.joined(separator: ","))
    }

    /// The first listener is called PLAINTEXT, the others PLAINTEXT2 and so on.
    private static func listeners(_ texts: [String]) throws -> [(key: String, value: String)] {
        if texts.isEmpty { return [] }
        let listeners = try texts.enumerated().map { number, text in
            guard let address = HostAndPort(text) ?? HostAndPort("\(DefaultHost.local):\(text)") else {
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
