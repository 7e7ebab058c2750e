internal import AdminViews
import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import RecordFormat
import Settings
import SystemIO

/// `dmq cluster`: shows the cluster and its health, and changes the voters of its metadata quorum.
enum ClusterCommand {
    private enum Action: String, CommandAction {
        case info, format, export, health, scrub, balance, traffic, quorum, adopt, detach, features
        case bundle
        case addController = "add-controller"
        case removeController = "remove-controller"
        case recoverQuorum = "recover-quorum"
    }

    static func command(
        _ format: Subcommand, _ recoverQuorum: Subcommand, _ adopt: Subcommand, _ detach: Subcommand
    ) -> Subcommand {
        let description = CommandDescription(
            name: "cluster", summary: "Shows the cluster and its health, and manages its controllers.",
            options: ClientOptions.all + [ClientOptions.json],
            subcommands: [infoDescription, format.description] + operationDescriptions + [
                recoverQuorum.description, adopt.description, detach.description, featuresDescription,
            ])
        return Subcommand(description: description) { (action: Action, command) in
            switch action {
            case .info: try await withAdmin(command, info)
            case .format: try await format.run(command)
            case .export:
                try await ClientOptions.withOutput(command) { client, _ in
                    try await ExportRun(command, client).run()
                }
            case .bundle:
                try await bundle(command, Self.command(format, recoverQuorum, adopt, detach))
            case .health:
                try await ClientOptions.withClient(command, watchesAddresses: false) {
                    try await ClusterHealth.run(command, $0)
                }
            case .scrub: try await scrub(command)
            case .balance: try await balance(command)
            case .traffic: try await traffic(command)
            case .quorum: try await withAdmin(command, showQuorum)
            case .addController: try await withAdmin(command, addController)
            case .removeController: try await withAdmin(command, removeController)
            case .recoverQuorum: try await recoverQuorum.run(command)
            case .adopt: try await adopt.run(command)
            case .detach: try await detach.run(command)
            case .features: try await withAdmin(command, features)
            }
        }
    }

    private static let node = CommandArguments("ID", count: 1...1, "the node's ID")

    private static let infoDescription = CommandDescription(
        name: "info", summary: "Shows the cluster's ID, its controller and its brokers.",
        examples: [CommandExample("dmq cluster info -b broker1:9092", "asks broker1")])

    private static let operationDescriptions = [
        ExportRun.description,
        CommandDescription(
            name: "health",
            summary:
                "Finds offline brokers, missing voters, full and failed disks, and partitions without a "
                + "leader.",
            examples: [
                CommandExample("dmq cluster health && echo fine", "exit status 1 if there is a problem")
            ]),
        BundleRun.description,
        ScrubRun.description,
        BalanceRun.description,
        TrafficRun.description,
        CommandDescription(
            name: "quorum", summary: "Shows the leader, voters and observers of the metadata quorum."),
        CommandDescription(
            name: "add-controller", summary: "Makes a node a voter of the metadata quorum.",
            options: [
                CommandOption(
                    "address", .text, placeholder: "HOST:PORT",
                    summary: "its address for other nodes [from its settings]")
            ], arguments: node,
            examples: [
                CommandExample("dmq cluster add-controller 4", "node 4 runs and has joined the cluster")
            ]),
        CommandDescription(
            name: "remove-controller",
            summary: "Makes a voter an observer, which still follows the metadata.",
            options: [DryRun.option], arguments: node,
            examples: [CommandExample("dmq cluster remove-controller 2", "before node 2 goes for good")],
            notes: ["It is refused if the running voters that remain would be no majority."]),
    ]

    private static let featuresDescription = CommandDescription(
        name: "features",
        summary: "Shows or changes the levels of features, such as metadata.version.",
        options: [
            CommandOption(
                "set", .text, placeholder: "NAME=LEVEL", repeats: true,
                summary: "change a level"),
            CommandOption(
                "downgrade", .flag, summary: "allow lower levels if no metadata is lost"),
            CommandOption("dry-run", .flag, summary: "check the new levels and show them"),
        ],
        examples: [
            CommandExample(
                "dmq cluster features --set metadata.version=30 --dry-run",
                "checks whether all brokers support it")
        ])

    /// Runs a subcommand that fails only by throwing.
    private static func withAdmin(
        _ command: ParsedCommand, _ body: (ParsedCommand, Admin, Output) async throws -> Void
    ) async throws -> Int32 {
        try await ClientOptions.withOutput(command) { client, output in
            try await body(command, Admin(client, command), output)
            return true
        }
    }

    private static func bundle(_ command: ParsedCommand, _ cluster: Subcommand) async throws -> Int32 {
        let bundle = try BundleRun(command, cluster: cluster)
        return try await ClientOptions.withClient(command, watchesAddresses: false) {
            try await bundle.run($0)
        }
    }

    private static func scrub(_ command: ParsedCommand) async throws -> Int32 {
        let scrub = try ScrubRun(command)
        return try await ClientOptions.withOutput(command) { try await scrub.run($0, $1) }
    }

    private static func balance(_ command: ParsedCommand) async throws -> Int32 {
        let balance = try BalanceRun(command)
        return try await ClientOptions.withOutput(command) { try await balance.run(Admin($0), $1) }
    }

    private static func traffic(_ command: ParsedCommand) async throws -> Int32 {
        let traffic = try TrafficRun(command)
        return try await ClientOptions.withOutput(command) { try await traffic.run($0, $1) }
    }

    private static func showQuorum(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws {
        // Without a majority the request would only time out.
        if let outage = await admin.lostMajority(try await admin.describeCluster()) {
            throw CommandFailure(outage.line)
        }
        try QuorumReport.write(
            try await admin.describeQuorum(), asJSON: command.flag("json"), output)
    }

    // MARK: Voters

    private static func addController(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws
    {
        let id = try BrokerCommand.nodeID(command.arguments[0])
        try await addVoter(id, command, admin)
        try tell(id, isVoter: true, command, output)
    }

    /// - Parameter command: has the options `--address` and `--timeout`.
    static func addVoter(_ id: Int32, _ command: ParsedCommand, _ admin: Admin) async throws {
        let quorum = try await quorum(with: id, command, admin)
        // A node with a new disk is listed with the directory of the old one as well, which fetches no more.
        let node = quorum.observers.filter { $0.id == id }
            .max { ($0.lastFetchTimestamp ?? -1) < ($1.lastFetchTimestamp ?? -1) }
        let isVoter = quorum.voters.contains { $0.id == id }
        guard let node, let directory = node.directoryID else {
            throw CommandFailure(
                isVoter
                    ? "node \(id) is a voter already"
                    : "node \(id) does not follow the metadata; start it with this cluster's "
                        + "controller.quorum.bootstrap.servers")
        }
        let given = try command.textIfGiven("address").map { try Admin.address($0) }
        let listener = quorum.voters.flatMap(\.endpoints).first?.listener ?? "CONTROLLER"
        var registered: NodeAddress?
        if given == nil, let known = try await brokerEndpoint(of: id, command, admin) {
            registered = await address(of: listener, broker: id, host: known.host, admin) ?? known
        }
        guard let endpoint = given ?? registered else {
            throw CommandLineError.missingOption("--address", expected: "HOST:PORT")
        }
        try await LostResponse.tolerate(.duplicateVoter) {
            try await admin.addVoter(id, directoryID: directory, listener: listener, endpoint: endpoint)
        } if: {
            !isVoter
        }
    }

    /// The address of one of a broker's several listeners. Clients learn only that of the listener which they
    /// use, and the voters may use another.
    /// - Parameter host: replaces a wildcard, unless the broker names itself as a voter.
    /// - Returns: nil if the broker has no other listener, or its settings cannot be read.
    private static func address(of listener: String, broker id: Int32, host: String, _ admin: Admin) async
        -> NodeAddress?
    {
        do {
            let all = try await admin.listeners(ofBroker: id)
            guard all.count > 1, var found = all.first(where: { $0.name == listener })?.address,
                found.port != 0
            else { return nil }
            if found.isWildcard {
                let entries = try await admin.describeSettings(
                    of: .broker(id), names: [BrokerSettings.quorumVoters.name])
                let voters: [Settings.QuorumVoter]? = .init(settingText: entries.first?.value ?? "")
                found =
                    voters?.first { $0.nodeID == id }?.address ?? HostAndPort(host: host, port: found.port)
            }
            return NodeAddress(host: found.host, port: found.port)
        } catch {
            Terminal.complain(
                "trying the address for clients, because the settings of node \(id) cannot be read: \(error)")
            return nil
        }
    }

    /// The quorum when it knows a node, or after `--timeout`. A node follows the metadata some moments after
    /// it was started.
    private static func quorum(
        with id: Int32, _ command: ParsedCommand, _ admin: Admin
    ) async throws -> QuorumDescription {
        try await repeated(for: command.duration("timeout")) { () async throws -> (QuorumDescription, Bool) in
            let quorum = try await admin.describeQuorum()
            return (quorum, (quorum.voters + quorum.observers).contains { $0.id == id })
        }
    }

    /// Where a node serves as a broker, or nothing after `--timeout`. The quorum knows a node before it is
    /// registered as a broker.
    private static func brokerEndpoint(
        of id: Int32, _ command: ParsedCommand, _ admin: Admin
    ) async throws -> NodeAddress? {
        try await repeated(for: command.duration("timeout")) { () async throws -> (NodeAddress?, Bool) in
            let brokers = try await admin.describeCluster(includesFenced: true).brokers
            let endpoint = brokers.first { $0.id == id }?.endpoint
            return (endpoint, endpoint != nil)
        }
    }

    /// Asks five times a second until the answer is final, or the time is over.
    /// - Throws: any error of the first call, and later errors that a retry cannot cure.
    static func repeated<Answer>(
        for limit: Duration, pause: () async -> Void = { await CommandHost.pause(milliseconds: 200) },
        _ ask: () async throws -> (answer: Answer, isFinal: Bool)
    ) async throws -> Answer {
        var waited = Duration.zero
        var last = try await ask()
        while !last.isFinal && waited < limit {
            await pause()
            waited += .milliseconds(200)
            do {
                last = try await ask()
            } catch let error as ClientError where error.recovery == .retry {
                // The client has retried until the time-out that all calls share, so the last answer stands.
                break
            }
        }
        return last.answer
    }

    private static func removeController(
        _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws {
        let id = try BrokerCommand.nodeID(command.arguments[0])
        let check = try await ChangeSurvey(admin).requireRemoval(ofVoter: id)
        try await removeVoter(id, admin, isDryRun: command.isDryRun)
        check.warn()
        if command.isDryRun, !command.flag("json") { return try output.line("node \(id) would vote no more") }
        try tell(id, isVoter: command.isDryRun, command, output)
    }

    static func removeVoter(_ id: Int32, _ admin: Admin, isDryRun: Bool = false) async throws {
        let voters = try await admin.describeQuorum().voters
        guard let voter = voters.first(where: { $0.id == id }) else {
            throw CommandFailure("node \(id) is no voter; dmq cluster quorum shows the voters")
        }
        let directory = try directory(of: voter)
        if isDryRun { return }
        try await LostResponse.tolerate(.voterNotFound) {
            try await admin.removeVoter(id, directoryID: directory)
        } if: {
            // The node may vote with a new disk by now.
            try await admin.describeQuorum().voters.allSatisfy { $0.id != id }
        }
    }

    /// - Throws: if the voters cannot be changed yet.
    static func directory(of voter: QuorumDescription.Replica) throws -> DirectoryID {
        guard let directory = voter.directoryID else {
            throw CommandFailure(
                "the quorum does not know the directory ID of node \(voter.id) yet; start all voters, then "
                    + "run dmq cluster features --set kraft.version=1")
        }
        return directory
    }

    private static func tell(
        _ id: Int32, isVoter: Bool, _ command: ParsedCommand, _ output: Output
    ) throws {
        if command.flag("json") {
            try output.json {
                $0.field("node", id)
                $0.field("voter", isVoter)
            }
        } else {
            try output.line("node \(id) \(isVoter ? "is a voter" : "votes no more")")
        }
    }

    // MARK: features

    private static func features(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws {
        let pairs = try SettingPairs(command.texts("set"), example: "metadata.version=30")
        let changes = try zip(command.texts("set"), pairs.all).map { text, setting in
            guard let level = Int16(setting.value), level >= 0 else {
                throw CommandLineError.badValue(
                    option: "--set", value: text, reason: "a level is a whole number from 0 on")
            }
            return (setting.key, level)
        }
        let levels = Dictionary(changes, uniquingKeysWith: { _, last in last })
        if !levels.isEmpty {
            try await admin.updateFeatures(
                levels, isDowngrade: command.flag("downgrade"), onlyValidates: command.flag("dry-run"))
        }
        var columns: [ListColumn<FeatureDescription>] = [
            .text("feature", "name") { $0.name }, .number("level", "level") { $0.level },
            .number("from", "oldest") { $0.supported.lowerBound },
            .number("to", "newest") { $0.supported.upperBound },
        ]
        if command.isDryRun {
            columns.append(.number("would be", "newLevel") { levels[$0.name] ?? $0.level })
        }
        try output.list(try await admin.describeFeatures(), asJSON: command.flag("json"), columns)
    }

    // MARK: info

    private static func info(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws {
        let cluster = try await admin.describeCluster()
        let outage = await admin.lostMajority(cluster)
        if command.flag("json") {
            try json(cluster, outage, output)
        } else {
            try text(cluster, outage, output)
        }
        try output.flush()
        if let outage { throw CommandFailure(outage.line) }
    }

    private static func json(_ cluster: ClusterDescription, _ outage: Finding?, _ output: Output) throws {
        try output.json { json in
            json.field("clusterID", cluster.clusterID)
            json.field("controller", outage == nil ? cluster.controllerID : nil)
            json.objects("brokers", cluster.brokers) { broker, json in
                json.field("id", broker.id)
                json.field("host", broker.endpoint.host)
                json.field("port", broker.endpoint.port)
                json.field("rack", broker.rack)
                json.field("fenced", broker.isFenced)
            }
        }
    }

    private static func text(_ cluster: ClusterDescription, _ outage: Finding?, _ output: Output) throws {
        try output.line("cluster \(cluster.clusterID)")
        var table = TextTable(columns: [("broker", .right), ("address", .left), ("rack", .left), ("", .left)])
        for broker in cluster.brokers {
            let roles: [String?] = [
                broker.id == cluster.controllerID && outage == nil ? "controller" : nil,
                broker.isFenced ? "fenced" : nil,
                outage?.nodes.contains(broker.id) == true ? "missing" : nil,
            ]
            table.append([
                "\(broker.id)", "\(broker.endpoint)", broker.rack ?? "",
                roles.compactMap { $0 }.joined(separator: ", "),
            ])
        }
        try output.write(Array(table.shown.utf8))
    }
}
