import DMQClient
import Security

/// A resource on the command line of `kafka-acls`, with the entries that the options describe for it.
struct AclSelection {
    /// The values of `--resource-pattern-type`. The last two only select existing entries.
    enum PatternType: String { case literal, prefixed, any, match }

    static let resourceOptions: [(option: String, type: ResourceType)] = [
        ("topic", .topic), ("group", .group), ("transactional-id", .transactionalID),
        ("delegation-token", .delegationToken), ("user-principal", .user),
    ]

    let pattern: AccessControlEntry.Pattern
    let patternType: PatternType
    /// Empty if the command line names no principal.
    private(set) var entries: [AccessControlEntry] = []

    static func all(_ arguments: ToolArguments) throws -> [AclSelection] {
        guard
            let patternType = PatternType(
                rawValue: try arguments.text("resource-pattern-type")?.lowercased() ?? "literal")
        else {
            throw ToolError.usage("--resource-pattern-type takes literal, prefixed, any or match")
        }
        var selections = resourceOptions.flatMap { option, type in
            arguments.texts(option).map { name in
                AclSelection(
                    pattern: .init(type, name.trimmed, patternType == .prefixed ? .prefixed : .literal),
                    patternType: patternType)
            }
        }
        if arguments.has("idempotent") || arguments.has("cluster") && patternType == .literal {
            selections.append(
                AclSelection(pattern: .init(.cluster, ResourceType.clusterName), patternType: .literal))
        }
        return try selections.compactMap { selection in
            let operations = try operations(on: selection.pattern.type, arguments)
            // Left in, a resource that the role does not concern would lose all its entries to --remove.
            if operations.isEmpty { return nil }
            var selection = selection
            for side in ["allow", "deny"] { try selection.addEntries(side, operations, arguments) }
            return selection
        }
    }

    static func principal(_ text: String) throws -> Principal {
        guard let principal = Principal(text.trimmed) else {
            throw ToolError.failed("'\(text)' is not a principal; write User:NAME")
        }
        return principal
    }

    /// The operations of `--operation`, or of the roles `--producer` and `--consumer`. Nil stands for all.
    private static func operations(on type: ResourceType, _ arguments: ToolArguments) throws
        -> [AccessOperation?]
    {
        let (produces, consumes) = (arguments.has("producer"), arguments.has("consumer"))
        if produces || consumes {
            switch type {
            case .topic: return (produces ? [.write, .create] : []) + (consumes ? [.read] : []) + [.describe]
            case .transactionalID where produces: return [.write, .describe]
            case .group where consumes: return [.read]
            case .cluster where arguments.has("idempotent"): return [.idempotentWrite]
            default: return []
            }
        }
        guard arguments.has("operation") else { return [nil] }
        return try arguments.texts("operation").map { text in
            let name = text.trimmed.lowercased().filter { $0 != "_" }
            if name == "all" { return nil }
            guard let operation = type.operations.first(where: { $0.name.lowercased() == name }) else {
                let names = type.operations.map(\.name).joined(separator: ", ")
                throw ToolError.usage("the operations on a \(type.name) are \(names) and All")
            }
            return operation
        }
    }

    private mutating func addEntries(
        _ side: String, _ operations: [AccessOperation?], _ arguments: ToolArguments
    ) throws {
        let hosts = arguments.texts("\(side)-host").map { HostPattern($0.trimmed) }
        for principal in try arguments.texts("\(side)-principal").map(Self.principal) {
            for host in hosts.isEmpty ? [.any] : hosts {
                entries += operations.map {
                    AccessControlEntry(principal, from: host, isDenial: side == "deny", $0, on: pattern)
                }
            }
        }
    }

    /// The queries for the existing entries that are meant: without a principal, all of the resource.
    var queries: [AccessControlQuery] {
        let resources: [AccessControlQuery.Resource] =
            switch patternType {
            case .literal, .prefixed: [.pattern(pattern)]
            case .any: [.pattern(pattern), .pattern(.init(pattern.type, pattern.name, .prefixed))]
            case .match: [.applying(pattern.type, pattern.name)]
            }
        if entries.isEmpty { return resources.map { AccessControlQuery(resource: $0) } }
        return resources.flatMap { resource in
            entries.map {
                AccessControlQuery(
                    principal: $0.principal, host: $0.host, operation: .some($0.operation),
                    isDenial: $0.isDenial, resource: resource)
            }
        }
    }
}
