import Base
import DMQClient
import Security

/// `kafka-acls`: adds, removes and lists access control entries.
struct AclsTool {
    private let selections: [AclSelection]
    private let admin: Admin

    private static let actions = ["add", "remove", "list"]
    private static let entryOptions = ["allow-principal", "allow-host", "deny-principal", "deny-host"]

    static let tool = KafkaTool(
        name: "kafka-acls", equivalent: "dmq acl",
        syntax: ToolSyntax(
            flags: actions + ["cluster", "producer", "consumer", "idempotent", "force"],
            values: ToolConnection.options + entryOptions + AclSelection.resourceOptions.map(\.option)
                + ["operation", "principal", "resource-pattern-type"],
            refused: [
                "authorizer": ToolSyntax.bootstrapAdvice, "authorizer-properties": ToolSyntax.bootstrapAdvice,
            ]),
        report: { error in
            try? ToolOutput.line("Error while executing ACL command: \(ToolOutput.explanation(of: error))")
            return 1
        }, body: run)

    private static func run(_ arguments: ToolArguments) async throws {
        let action = try arguments.one(of: actions)
        try arguments.forbid("list", with: entryOptions + ["producer", "consumer"])
        for role in ["producer", "consumer"] {
            try arguments.forbid(role, with: ["operation", "deny-principal", "deny-host"])
            try arguments.allow(role, onlyWith: ["topic"])
        }
        try arguments.allow("consumer", onlyWith: ["group"])
        if !arguments.has("producer") {
            try arguments.forbid("consumer", with: ["cluster", "transactional-id"])
        }
        try arguments.allow("idempotent", onlyWith: ["producer"])
        try arguments.allow("principal", onlyWith: ["list"])
        try arguments.allow("add", onlyWith: ["allow-principal", "deny-principal"])
        let selections = try AclSelection.all(arguments)
        if selections.isEmpty, action != "list" {
            throw ToolError.usage("name a resource, as with --topic, --group or --cluster")
        }
        try await ToolConnection(arguments).run { client in
            let tool = AclsTool(selections: selections, admin: Admin(client))
            switch action {
            case "add": try await tool.add()
            case "remove": try await tool.remove(asks: !arguments.has("force"))
            default: try await tool.list(arguments.texts("principal").map(AclSelection.principal))
            }
        }
    }

    private func add() async throws {
        if selections.contains(where: { [.any, .match].contains($0.patternType) }) {
            throw ToolError.usage("--add needs --resource-pattern-type literal or prefixed")
        }
        for selection in selections {
            try ToolOutput.lines(
                ["Adding ACLs for resource \(Self.text(selection.pattern)): "] + Self.lines(selection.entries)
                    + [""])
            for result in try await admin.createAccess(selection.entries) { try result.get() }
        }
    }

    private func remove(asks: Bool) async throws {
        var input = InputLines()
        for selection in selections {
            if asks {
                let filter = "resource filter \(Self.text(selection.pattern, selection.patternType))? (y/n)"
                try ToolOutput.lines(
                    selection.entries.isEmpty
                        ? ["Are you sure you want to delete all ACLs for \(filter)"]
                        : ["Are you sure you want to remove ACLs: "] + Self.lines(selection.entries) + [
                            " from \(filter)"
                        ])
                guard let answer = try input.next() else {
                    throw ToolError.failed("there is no answer; use --force")
                }
                if String(decoding: answer, as: UTF8.self).lowercased() != "y" { continue }
            }
            for query in selection.queries { _ = try await admin.deleteAccess(query) }
        }
    }

    private func list(_ principals: [Principal]) async throws {
        var entries: [AccessControlEntry] = []
        for query in selections.isEmpty ? [AccessControlQuery()] : selections.flatMap(\.queries) {
            entries += try await admin.describeAccess(query)
        }
        if principals.isEmpty { try Self.show(entries) }
        for principal in principals {
            try ToolOutput.line("ACLs for principal `\(principal)`")
            try Self.show(entries.filter { $0.principal == principal })
        }
    }

    private static func show(_ entries: [AccessControlEntry]) throws {
        let byResource = NameDictionary(grouping: entries) { text($0.pattern) }.sorted { $0.key < $1.key }
        for (resource, entries) in byResource {
            try ToolOutput.lines(["Current ACLs for resource \(resource): "] + lines(entries) + [""])
        }
    }

    private static func text(
        _ pattern: AccessControlEntry.Pattern, _ patternType: AclSelection.PatternType? = nil
    ) -> String {
        let patternType = patternType ?? (pattern.kind == .prefixed ? .prefixed : .literal)
        return "`ResourcePattern(resourceType=\(constant(pattern.type.name)), name=\(pattern.name), "
            + "patternType=\(patternType.rawValue.uppercased()))`"
    }

    /// One line for each distinct entry. Kafka puts a space before the first and after the last.
    private static func lines(_ entries: [AccessControlEntry]) -> [String] {
        let lines = Set(entries).map { entry in
            let operation = constant(entry.operation?.name ?? "All")
            return "\t(principal=\(entry.principal), host=\(entry.host.text), operation=\(operation), "
                + "permissionType=\(entry.isDenial ? "DENY" : "ALLOW"))"
        }.sorted()
        return lines.enumerated().map { "\($0 == 0 ? " " : "")\($1)\($0 == lines.count - 1 ? " " : "")" }
    }

    /// The name of Java's constant: `DESCRIBE_CONFIGS` for `DescribeConfigs`.
    private static func constant(_ name: String) -> String {
        name.enumerated().map { ($0 > 0 && $1.isUppercase ? "_" : "") + $1.uppercased() }.joined()
    }
}
