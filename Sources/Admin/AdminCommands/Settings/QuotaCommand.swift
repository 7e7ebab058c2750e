import Base
internal import ClusterDefinition
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import TextFormats

/// `dmq quota`: shows and changes the quotas of clients.
enum QuotaCommand {
    private enum Action: String, CommandAction {
        case list, set, remove
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        let entity = try QuotaText.entity(name: command.textIfGiven, isSet: command.flag)
        if entity.parts.isEmpty && action != .list {
            throw CommandLineError.missingOption("--user, --client or --ip", expected: "NAME")
        }
        let changes = action == .set ? try changes(command) : [:]
        return try await ClientOptions.withOutput(command) { client, output in
            switch action {
            case .set: try await change(entity, changes, command, Admin(client, command), output)
            case .remove: try await remove(entity, command, Admin(client, command), output)
            case .list: try await list(entity, command, Admin(client, command), output)
            }
            return true
        }
    }

    private static let entityOptions = [
        CommandOption("user", .text, placeholder: "NAME", summary: "a user"),
        CommandOption("user-defaults", .flag, summary: "all users without a quota of their own"),
        CommandOption("client", .text, placeholder: "ID", summary: "a client ID, alone or with a user"),
        CommandOption("client-defaults", .flag, summary: "all client IDs without a quota of their own"),
        CommandOption("ip", .text, placeholder: "ADDRESS", summary: "an IP address"),
        CommandOption("ip-defaults", .flag, summary: "all addresses without a quota of their own"),
    ]

    private static let dryRun = CommandOption("dry-run", .flag, summary: "check only")

    private static let description = CommandDescription(
        name: "quota", summary: "Shows and changes the quotas of users, clients and addresses.",
        options: ClientOptions.all + [ClientOptions.json] + entityOptions,
        subcommands: [
            CommandDescription(
                name: "list", summary: "Lists quotas, all or those of a user, client or address.",
                examples: [CommandExample("dmq quota list --client importer", "those of one client ID")]),
            CommandDescription(
                name: "set", summary: "Sets quotas.", options: [dryRun],
                arguments: CommandArguments("KEY=VALUE", count: 1...100, "quotas and their values"),
                examples: [
                    CommandExample(
                        "dmq quota set --client importer producer_byte_rate=1MB", "a million bytes per second"
                    ),
                    CommandExample(
                        "dmq quota set --user-defaults request_percentage=50", "half of a thread's time"),
                ],
                notes: [
                    "Users, clients or both: producer_byte_rate and consumer_byte_rate (bytes per second), "
                        + "request_percentage, controller_mutation_rate (partitions created and deleted per "
                        + "second). Addresses: connection_creation_rate."
                ]),
            CommandDescription(
                name: "remove", summary: "Removes quotas.", options: [dryRun],
                arguments: CommandArguments("KEY", count: 0...100, "names of quotas; none for all"),
                examples: [CommandExample("dmq quota remove --client importer", "removes all its quotas")]),
        ])

    // MARK: The command line

    private static func changes(_ command: ParsedCommand) throws(CommandLineError) -> [String: Double?] {
        var changes: [String: Double?] = [:]
        let pairs = try SettingPairs(command.arguments, option: "quota", example: "producer_byte_rate=1MB")
        for (name, value) in pairs.all { changes[name] = .some(try QuotaText.number(value, of: name)) }
        return changes
    }

    // MARK: Changes

    private static func change(
        _ entity: QuotaEntity, _ changes: [String: Double?], _ command: ParsedCommand, _ admin: Admin,
        _ output: Output
    ) async throws {
        let isDryRun = command.flag("dry-run")
        try await admin.alterQuotas(of: entity, changes, onlyValidates: isDryRun)
        for case (let name, let value?) in changes.sorted(by: { $0.key < $1.key }) {
            ChangeCheck(.quota(name, value: value)).warn()
        }
        if command.flag("json") {
            return try output.json { json in
                write(entity, to: &json)
                json.field("changed", !isDryRun)
            }
        }
        let names = changes.keys.sorted().joined(separator: ", ")
        let word = Action(command) == .remove ? "removed" : "changed"
        try output.line("\(names) of \(QuotaText.name(of: entity)) \(isDryRun ? "can be " : "")\(word)")
    }

    private static func remove(
        _ entity: QuotaEntity, _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws {
        // Kafka's tools store a name such as User:bob as it is given.
        var (entity, exact) = (entity, entity)
        if let user = command.textIfGiven("user") { exact.parts[.user] = .named(user) }
        if exact != entity, try await !admin.describeQuotas(exact, isStrict: true).isEmpty { entity = exact }
        let current = try await admin.describeQuotas(entity, isStrict: true).first { $0.entity == entity }
        let known = current?.values.keys.sorted() ?? []
        let names = command.arguments.isEmpty ? known : command.arguments
        if let missing = names.first(where: { !known.contains($0) }) {
            throw CommandFailure(
                "\(QuotaText.name(of: entity)) has no quota \(missing); dmq quota list shows the quotas")
        }
        if names.isEmpty { throw CommandFailure("\(QuotaText.name(of: entity)) has no quotas") }
        let changes = Dictionary(names.map { ($0, Double?.none) }, uniquingKeysWith: { first, _ in first })
        try await change(entity, changes, command, admin, output)
    }

    // MARK: list

    private static func list(
        _ filter: QuotaEntity, _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws {
        let quotas = try await admin.describeQuotas(filter).sorted {
            QuotaText.name(of: $0.entity) < QuotaText.name(of: $1.entity)
        }
        if command.flag("json") {
            for quota in quotas {
                try output.json { json in
                    write(quota.entity, to: &json)
                    json.object("quotas") { json in
                        for (name, value) in quota.values.sorted(by: { $0.key < $1.key }) {
                            json.field(name, value)
                        }
                    }
                }
            }
            return
        }
        if quotas.isEmpty { return }
        var table = TextTable(columns: [("for", .left), ("quota", .left), ("value", .right)])
        for quota in quotas {
            for (key, value) in quota.values.sorted(by: { $0.key < $1.key }) {
                table.append([QuotaText.name(of: quota.entity), key, QuotaText.text(value)])
            }
        }
        try output.write(Array(table.shown.utf8))
    }

    private static func write(_ entity: QuotaEntity, to json: inout JSONText) {
        for (kind, field, _) in QuotaText.kinds {
            switch entity.parts[kind] {
            case .named(let name): json.field(field, name)
            case .defaults: json.field(field + "Defaults", true)
            case nil: continue
            }
        }
    }
}
