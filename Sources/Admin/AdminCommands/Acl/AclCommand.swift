import Base
internal import ClusterDefinition
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import Security
internal import TextFormats

/// `dmq acl`: shows, changes and explains what clients may do.
enum AclCommand {
    private enum Action: String, CommandAction {
        case list, add, remove, check
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        let host = action == .list ? nil : try host(command)
        let run: @Sendable (Admin, Output) async throws -> Int32
        switch action {
        case .add:
            let entry = try entry(command, host)
            run = { admin, output in try await add(entry, command, admin, output) }
        case .remove:
            let query = try query(command, host)
            return try await ClientOptions.withOutput(command) { client, output in
                let body = { (command: ParsedCommand, output: Output) async throws -> Bool in
                    try await remove(query, command, Admin(client, command), output) == 0
                }
                // An entry that the command line spells out can be added again from the same words.
                if query.operation != nil, query.resource != nil { return try await body(command, output) }
                return try await Confirmation.run(.unnamed, command, output, body)
            }
        case .check:
            let check = try AclCheck(command)
            run = { admin, output in try await check.run(admin, output) }
        case .list:
            let query = try filter(command)
            run = { admin, output in
                try write(try await inAllSpellings(query, command, admin.describeAccess), command, output)
                return 0
            }
        }
        return try await ClientOptions.withClient(command) { client in
            let output = Output()
            let status = try await run(Admin(client, command), output)
            try output.flush()
            return status
        }
    }

    private static let hostOption = CommandOption(
        "host", .text, placeholder: "ADDRESS", summary: "an address or a network such as 10.0.0.0/8 [all]")
    private static let deny = CommandOption(
        "deny", .flag, summary: "an entry that denies, not one that allows")
    private static let dryRun = CommandOption("dry-run", .flag, summary: "show what would change")

    private static let description = CommandDescription(
        name: "acl", summary: "Shows, changes and explains what clients may do.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            CommandDescription(
                name: "list", summary: "Lists access control entries, all or those of a user.",
                options: [
                    CommandOption(
                        "resource", .text, placeholder: "RESOURCE",
                        summary: "only entries that apply to it, such as topic:events")
                ], arguments: CommandArguments("USER", count: 0...1, "name of a user; none for all"),
                examples: [CommandExample("dmq acl list --resource topic:events", "those about one topic")]),
            CommandDescription(
                name: "add", summary: "Allows a user an operation, or denies it.",
                options: [hostOption, deny, dryRun],
                arguments: CommandArguments(AclArguments.placeholder, count: 3...3, "see below"),
                examples: [
                    CommandExample("dmq acl add alice read 'topic:events-*'", "all topics that begin so"),
                    CommandExample("dmq acl add '*' write topic:audit --deny", "no user may write there"),
                ], notes: AclArguments.notes),
            CommandDescription(
                name: "remove", summary: "Removes access control entries.",
                options: [hostOption, deny, dryRun, Confirmation.option],
                arguments: CommandArguments(AclArguments.placeholder, count: 3...3, "see below"),
                examples: [
                    CommandExample("dmq acl remove alice read 'topic:events-*'", "removes one entry"),
                    CommandExample("dmq acl remove alice any any --dry-run", "shows all entries of a user"),
                ],
                notes: AclArguments.notes + [
                    "OPERATION and RESOURCE may be any. Without --host the entry may be for any host."
                ]),
            AclCheck.description,
        ])

    // MARK: The command line

    static func host(_ command: ParsedCommand) throws(CommandLineError) -> HostPattern? {
        guard let text = command.textIfGiven("host") else { return nil }
        let host = HostPattern(text)
        if host.isValid { return host }
        throw .badValue(
            option: "--host", value: text, reason: "write an address such as 192.0.2.1, or a network")
    }

    private static func entry(
        _ command: ParsedCommand, _ host: HostPattern?
    ) throws(CommandLineError) -> AccessControlEntry {
        let given = try AclArguments(command.arguments)
        guard let pattern = given.pattern else { throw .missingOption("the resource", expected: "RESOURCE") }
        return AccessControlEntry(
            given.principal, from: host ?? .any, isDenial: command.flag("deny"), given.operation, on: pattern)
    }

    private static func query(
        _ command: ParsedCommand, _ host: HostPattern?
    ) throws(CommandLineError) -> AccessControlQuery {
        let given = try AclArguments(command.arguments, allowsAny: true)
        return AccessControlQuery(
            principal: given.principal, host: host,
            operation: given.hasAnyOperation ? nil : .some(given.operation),
            isDenial: given.hasAnyOperation && !command.flag("deny") ? nil : command.flag("deny"),
            resource: given.pattern.map { .pattern($0) })
    }

    private static func filter(_ command: ParsedCommand) throws(CommandLineError) -> AccessControlQuery {
        var query = AccessControlQuery(principal: command.arguments.first.map(AclArguments.principal))
        if let text = command.textIfGiven("resource") {
            let pattern = try AclArguments.pattern(text)
            query.resource =
                pattern.kind == .prefixed ? .pattern(pattern) : .applying(pattern.type, pattern.name)
        }
        return query
    }

    /// Sends a query for each spelling that the command's user may have in stored entries.
    private static func inAllSpellings(
        _ query: AccessControlQuery, _ command: ParsedCommand,
        _ send: (AccessControlQuery) async throws -> [AccessControlEntry]
    ) async throws -> [AccessControlEntry] {
        guard let user = command.arguments.first else { return try await send(query) }
        var (query, entries): (AccessControlQuery, [AccessControlEntry]) = (query, [])
        for principal in Principal.spellings(of: user) {
            query.principal = principal
            entries += try await send(query)
        }
        return entries
    }

    // MARK: Changes

    private static func add(
        _ entry: AccessControlEntry, _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws -> Int32 {
        let isDryRun = command.flag("dry-run")
        if isDryRun {
            let known = try await admin.describeAccess(
                AccessControlQuery(principal: entry.principal, resource: .pattern(entry.pattern)))
            if known.contains(entry), !command.flag("json") {
                try output.line("exists already: \(entry)")
                return 0
            }
        } else {
            for result in try await admin.createAccess([entry]) { try result.get() }
        }
        try write([entry], as: isDryRun ? "can be added" : "added", command, output)
        return 0
    }

    private static func remove(
        _ query: AccessControlQuery, _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws -> Int32 {
        let isDryRun = command.flag("dry-run")
        let entries = try await inAllSpellings(query, command) {
            isDryRun ? try await admin.describeAccess($0) : try await admin.deleteAccess($0)
        }
        if entries.isEmpty { throw CommandFailure("there is no such entry; dmq acl list shows the entries") }
        try write(entries, as: isDryRun ? "can be removed" : "removed", command, output)
        return 0
    }

    private static func write(
        _ entries: [AccessControlEntry], as change: String, _ command: ParsedCommand, _ output: Output
    ) throws {
        for entry in entries {
            if command.flag("json") {
                try output.json { json in
                    write(entry, to: &json)
                    json.field("changed", !command.flag("dry-run"))
                }
            } else {
                try output.line("\(change): \(entry)")
            }
        }
    }

    // MARK: list

    private static func write(
        _ entries: [AccessControlEntry], _ command: ParsedCommand, _ output: Output
    ) throws {
        let keys = entries.map { ("\($0.principal)", AclArguments.text($0.pattern)) }
        let sorted = entries.indices.sorted { keys[$0] < keys[$1] }.map { entries[$0] }
        if command.flag("json") {
            for entry in sorted { try output.json { write(entry, to: &$0) } }
            return
        }
        if sorted.isEmpty { return }
        var table = TextTable(columns: [
            ("principal", .left), ("host", .left), ("", .left), ("operation", .left), ("resource", .left),
        ])
        for entry in sorted {
            table.append([
                "\(entry.principal)", entry.host.text, entry.isDenial ? "denied" : "allowed",
                entry.operation?.name ?? "All", AclArguments.text(entry.pattern),
            ])
        }
        try output.write(Array(table.shown.utf8))
    }

    static func write(_ entry: AccessControlEntry, to json: inout JSONText) {
        json.field("principal", "\(entry.principal)")
        json.field("host", entry.host.text)
        json.field("allowed", !entry.isDenial)
        json.field("operation", entry.operation?.name ?? "All")
        json.field("resource", AclArguments.text(entry.pattern))
    }
}
