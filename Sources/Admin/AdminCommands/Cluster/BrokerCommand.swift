internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat
import SystemIO

/// `dmq broker`: shows brokers, and prepares them for maintenance.
enum BrokerCommand {
    private enum Action: String, CommandAction {
        case list, cordon, uncordon, drain, replace, unregister
        case moveLogs = "move-logs"
        case canStop = "can-stop"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        let ids = try command.arguments.map { try nodeID($0) }
        func run(_ body: (Admin, Output) async throws -> Bool) async throws -> Int32 {
            try await ClientOptions.withOutput(command) { try await body(Admin($0), $1) }
        }
        switch action {
        case .list: return try await run { try await list(command, $0, $1) }
        case .canStop: return try await CanStopRun(command, nodes: ids).run()
        case .cordon: return try await run { try await cordon(ids, command, $0, $1) }
        case .uncordon:
            return try await run { admin, output in
                let change = RepeatedChange("broker", "uncordoned", command, output)
                return try await change.run(on: ids) { try await uncordon($0, admin) } == ids
            }
        case .drain: return try await run { try await DrainRun(command, $0, $1, broker: ids[0]).run() }
        case .replace:
            return try await run { try await ReplaceRun(command, $0, $1, old: ids[0], new: ids[1]).run() }
        case .moveLogs: return try await run { try await ReplicaMove(command, $0, $1, broker: ids[0]).run() }
        case .unregister:
            return try await run { admin, output in
                let change = RepeatedChange(
                    "broker", "unregistered", command, output, isDryRun: command.isDryRun)
                return try await change.run(on: ids) { try await unregister($0, command, admin) } == ids
            }
        }
    }

    private static let ids = CommandArguments("ID", count: 1...1000, "node IDs of brokers")

    private static let description = CommandDescription(
        name: "broker", summary: "Shows brokers, and prepares them for maintenance.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            CommandDescription(
                name: "list", summary: "Lists brokers with the number of their leaders and replicas.",
                examples: [CommandExample("dmq broker list", "includes offline brokers")]),
            CanStopRun.description,
            CommandDescription(
                name: "cordon", summary: "Stops placing new replicas on brokers. Existing ones stay.",
                arguments: ids, examples: [CommandExample("dmq broker cordon 3", "before its disks change")]),
            CommandDescription(
                name: "uncordon", summary: "Allows new replicas on brokers again, and ends their drains.",
                arguments: ids),
            CommandDescription(
                name: "drain",
                summary: "Cordons a broker, dead or alive, and moves all its replicas to others.",
                options: [
                    CommandOption("dry-run", .flag, summary: "show the moves, and change nothing"),
                    CommandOption("no-wait", .flag, summary: "begin all moves at once, unthrottled, and end"),
                ],
                arguments: CommandArguments("ID", count: 1...1, "node ID of the broker"),
                examples: [
                    CommandExample("dmq broker drain 3 --dry-run", "where its partitions would go"),
                    CommandExample("dmq broker drain 3 --timeout 2h", "waits for up to two hours"),
                ]),
            ReplaceRun.description,
            ReplicaMove.description,
            CommandDescription(
                name: "unregister", summary: "Removes offline brokers from the cluster for good.",
                options: [
                    DryRun.option,
                    CommandOption(
                        "force", .flag, summary: "also if it may have the last copy of a partition"),
                ], arguments: ids),
        ])

    static func nodeID(_ text: String) throws(CommandLineError) -> Int32 {
        guard let id = Int32(text), id >= 0 else {
            throw .badValue(option: "ID", value: text, reason: "a node ID is a whole number from 0 on")
        }
        return id
    }

    private static func cordon(
        _ ids: [Int32], _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws -> Bool {
        let check = try await ChangeSurvey(admin).checkCordons(of: ids)
        let change = RepeatedChange("broker", "cordoned", command, output)
        let done = try await change.run(on: ids) { try await Cordon.add($0, admin) }
        if done == ids { check.warn() }
        return done == ids
    }

    private static func uncordon(_ id: Int32, _ admin: Admin) async throws {
        let wasDraining = try await admin.endDrain(of: id)
        let isOnline = try await admin.describeCluster().brokers.contains { $0.id == id }
        guard isOnline || !wasDraining else {
            return Terminal.complain(
                "the drain has ended; if offline broker \(id) has a cordon, run this again when it is back")
        }
        try await Cordon.remove(id, admin)
        // A broker learns of a change some moments after the controller has made it.
        let remainder = try await ClusterCommand.repeated(for: .seconds(2)) {
            () async throws -> (Cordon.Remainder?, Bool) in
            let found = try await Cordon.remainder(at: id, admin)
            return (found, found == nil)
        }
        guard let remainder else { return }
        if remainder.isOfWholeBroker { throw CommandFailure(remainder.line) }
        Terminal.complain("warning: \(remainder.line)")
    }

    /// Unregisters a broker, and warns of what stays behind.
    private static func unregister(_ id: Int32, _ command: ParsedCommand, _ admin: Admin) async throws {
        let check = try await ChangeSurvey(admin).checkUnregistration(of: id)
        if let refusal = check.refusal {
            guard command.flag("force") else {
                throw CommandFailure("nothing was changed: \(refusal); --force unregisters it anyway")
            }
            for consequence in check.consequences(of: .refused) {
                Terminal.complain("warning: \(consequence.text)")
            }
        }
        if !command.isDryRun {
            try await admin.unregisterBroker(id)
        } else if try await !admin.describeCluster(includesFenced: true).brokers.contains(where: {
            $0.id == id
        }) {
            throw CommandFailure("there is no broker \(id); dmq broker list shows the brokers")
        }
        check.warn()
    }

    // MARK: list

    private struct Row {
        let broker: ClusterDescription.Broker
        var state: [String]
        var leaderCount = 0
        var replicaCount = 0
    }

    private static func list(_ command: ParsedCommand, _ admin: Admin, _ output: Output) async throws -> Bool
    {
        let cluster = try await admin.describeCluster(includesFenced: true)
        let topics = try await admin.describeTopics().values.compactMap { try? $0.get() }
        let (cordoned, silent) = await Cordon.survey(among: cluster.brokers, admin)
        let outage = await admin.lostMajority(cluster)
        if let outage { Terminal.complain(outage.line) }
        for broker in silent where outage == nil {
            Terminal.complain("broker \(broker) does not answer, so it may be cordoned")
        }
        var rows: [Row] = []
        for broker in cluster.brokers {
            let isMissing = outage?.nodes.contains(broker.id) ?? false
            var state = [broker.isFenced || isMissing ? "offline" : "online"]
            if cordoned.contains(broker.id) { state.append("cordoned") }
            if broker.id == cluster.controllerID, outage == nil { state.append("controller") }
            var row = Row(broker: broker, state: state)
            for partition in topics.flatMap(\.partitions) {
                if partition.leader == broker.id { row.leaderCount += 1 }
                if partition.replicas.contains(broker.id) { row.replicaCount += 1 }
            }
            rows.append(row)
        }
        try output.list(
            rows, asJSON: command.flag("json"),
            [
                .number("broker", "id") { $0.broker.id },
                .text("address", "address") { "\($0.broker.endpoint)" },
                .text("rack", "rack") { $0.broker.rack ?? "" },
                .number("leads", "leaderCount") { $0.leaderCount },
                .number("replicas", "replicaCount") { $0.replicaCount },
                .text("state", "state") { $0.state.joined(separator: ", ") },
            ])
        return true
    }
}
