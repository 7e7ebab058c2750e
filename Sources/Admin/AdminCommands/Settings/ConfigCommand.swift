internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import RecordCommands
internal import Settings
import SystemIO

/// `dmq config`: shows and changes the settings of topics, groups, brokers and client metrics.
enum ConfigCommand {
    private enum Action: String, CommandAction {
        case list, get, set, subscriptions
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        switch action {
        case .list: try await withTarget(command, list)
        case .get: try await withTarget(command, get)
        case .set: try await set(command)
        case .subscriptions:
            try await ClientOptions.withClient(command) { client in
                try await listSubscriptions(command, Admin(client, command))
            }
        }
    }

    private static let description = CommandDescription(
        name: "config",
        summary: "Shows and changes the settings of topics, groups, brokers and client metrics.",
        options: ClientOptions.all + [
            ClientOptions.json,
            CommandOption(
                "topic", short: "t", .text, placeholder: "TOPIC", summary: "the settings of a topic"),
            CommandOption(
                "group", short: "g", .text, placeholder: "GROUP",
                summary: "the settings of a group, which need not exist yet"),
            CommandOption(
                "broker", .text, placeholder: "ID",
                summary: "the settings of a broker; \"all\": the defaults of all brokers"),
            CommandOption(
                "client-metrics", .text, placeholder: "NAME",
                summary: "a subscription to the metrics of clients"),
        ],
        subcommands: [
            CommandDescription(
                name: "list", summary: "Lists settings with their values, changed ones first.",
                options: [
                    CommandOption("changed", .flag, summary: "only settings without their default value")
                ]),
            CommandDescription(
                name: "get", summary: "Shows single settings.",
                arguments: CommandArguments("KEY", count: 1...1000, "names of settings")),
            CommandDescription(
                name: "set",
                summary: "Changes settings. KEY= without a value restores the default.",
                options: [CommandOption("dry-run", .flag, summary: "check only"), Confirmation.option],
                arguments: CommandArguments("KEY=VALUE", count: 1...1000, "settings and their new values"),
                examples: [
                    CommandExample("dmq config set --topic events retention.ms=7d", "a week"),
                    CommandExample("dmq config set --topic events retention.ms=", "the default again"),
                    CommandExample(
                        "dmq config set --group workers dmq.share.retry.backoff.ms=5s",
                        "a pause between attempts"),
                    CommandExample("dmq config set --client-metrics all 'metrics=*'", "from every client"),
                ]),
            CommandDescription(
                name: "subscriptions", summary: "Lists the subscriptions to the metrics of clients."),
        ])

    private static func listSubscriptions(_ command: ParsedCommand, _ admin: Admin) async throws -> Int32 {
        let output = Output()
        let keys = ["metrics", "interval.ms", "match"]
        var table = TextTable(columns: (["name"] + keys).map { ($0, .left) })
        for name in try await admin.listMetricsSubscriptions() {
            let entries = try await admin.describeMetricsSubscription(name)
            table.append([name] + keys.map { key in entries.first { $0.name == key }?.value ?? "" })
            guard command.flag("json") else { continue }
            try output.json { json in
                json.field("name", name)
                for entry in entries { json.field(entry.name, entry.value) }
            }
        }
        if !command.flag("json") { try output.write(Array(table.shown.utf8)) }
        try output.flush()
        return 0
    }

    /// Runs a subcommand that is about the settings of one topic, group, broker or subscription.
    private static func withTarget(
        _ command: ParsedCommand, _ body: (ParsedCommand, Admin, ConfigTarget, Output) async throws -> Void
    ) async throws -> Int32 {
        let resource = try ConfigTarget(command)
        return try await ClientOptions.withOutput(command) { client, output in
            try await body(command, Admin(client, command), resource, output)
            return true
        }
    }

    private static func set(_ command: ParsedCommand) async throws -> Int32 {
        let resource = try ConfigTarget(command)
        var changes: [(name: String, change: ConfigChange)] = []
        let pairs = try SettingPairs(command.arguments, option: "setting", example: "retention.ms=60000")
        for given: (name: String, value: String) in pairs.all.map({ ($0.key, $0.value) }) {
            changes.append((given.name, given.value.isEmpty ? .delete : .set(resource.stored(given))))
        }
        return try await ClientOptions.withOutput(command) { client, output in
            if case .resource(let owner) = resource {
                try await RetentionWarning.confirm(changes, of: [owner], command, client)
            }
            try await apply(changes, command, Admin(client, command), resource, output)
            return true
        }
    }

    private static func apply(
        _ changes: [(name: String, change: ConfigChange)], _ command: ParsedCommand, _ admin: Admin,
        _ resource: ConfigTarget, _ output: Output
    ) async throws {
        let checks = await Self.checks(of: changes, resource, admin)
        try await resource.alter(admin, changes, onlyValidates: command.flag("dry-run"))
        for check in checks { check.warn() }
        for case (GroupSetting.deadLetterTopic.name, .set(let topic)) in changes {
            if let problem = await LetterTopic.problem(of: topic, admin) {
                Terminal.complain("warning: \(problem)")
            }
        }
        if case .resource(.broker(let id)) = resource {
            var names: [String] = []
            for case (let name, .set) in changes { names.append(name) }
            for warning in await IneffectiveSettings.warnings(about: names, broker: id, admin) {
                Terminal.complain("warning: \(warning)")
            }
        }
        if command.flag("json") {
            let names = changes.map(\.name)
            for entry in try await resource.describe(admin, names: names) {
                try json(entry, output)
            }
        } else {
            try output.line("\(resource) \(command.flag("dry-run") ? "can be changed" : "changed")")
        }
    }

    /// Changes of settings can be undone, so their consequences are only warnings.
    static func checks(
        of changes: [(name: String, change: ConfigChange)], _ resource: ConfigTarget, _ admin: Admin
    ) async -> [ChangeCheck] {
        let survey = ChangeSurvey(admin)
        switch resource {
        case .resource(.topic(let name)):
            return await survey.checkTopics([name], replicaCount: nil, changes).map(\.check)
        case .resource(.broker(let id)):
            var checks: [ChangeCheck] = []
            for case (let name, .set(let value)) in changes {
                checks.append(ChangeCheck(.brokerSetting(name, value: value)))
                guard Cordon.isSet(by: name, value) else { continue }
                let ids =
                    if let id { [id] } else { (try? await admin.describeCluster().brokers.map(\.id)) ?? [] }
                if let check = try? await survey.checkCordons(of: ids) { checks.append(check) }
            }
            return checks
        default: return []
        }
    }

    private static func get(
        _ command: ParsedCommand, _ admin: Admin, _ resource: ConfigTarget, _ output: Output
    ) async throws {
        let entries = try await resource.describe(admin, names: command.arguments)
        for name in command.arguments {
            guard let entry = entries.first(where: { $0.name == name }) else {
                let shown = SettingTable.withoutValue(name)
                throw CommandFailure("\(resource) has no setting \(shown); dmq config list shows them")
            }
            if command.flag("json") {
                try json(entry, output)
            } else {
                try output.line(
                    command.arguments.count == 1 ? entry.value ?? "" : "\(name)=\(entry.value ?? "")")
            }
        }
    }

    private static func list(
        _ command: ParsedCommand, _ admin: Admin, _ resource: ConfigTarget, _ output: Output
    ) async throws {
        let entries = try await resource.describe(admin)
            .filter { !command.flag("changed") || !$0.isDefault }
        if command.flag("json") {
            for entry in entries { try json(entry, output) }
        } else {
            var table = TextTable(columns: [
                ("setting", .left), ("value", .left), ("from", .left), ("", .left),
            ])
            for entry in entries.filter({ !$0.isDefault }) + entries.filter(\.isDefault) {
                table.append([
                    entry.name, entry.isSensitive ? "(secret)" : entry.value ?? "",
                    entry.source.lowercased(), entry.isReadOnly ? "read only" : "",
                ])
            }
            try output.write(Array(table.shown.utf8))
        }
    }

    private static func json(_ entry: ConfigEntry, _ output: Output) throws {
        try output.json { json in
            json.field("name", entry.name)
            json.field("value", entry.value)
            json.field("source", entry.source)
            json.field("type", entry.type)
            json.field("default", entry.isDefault)
            json.field("readOnly", entry.isReadOnly)
            json.field("sensitive", entry.isSensitive)
        }
    }
}
