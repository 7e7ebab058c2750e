public import CommandLineKit
public import Security

/// The user, operation and resource of an ACL, as `dmq acl` and files have them.
public struct AclArguments {
    public let principal: Principal
    /// Nil stands for all operations.
    public let operation: AccessOperation?
    /// Whether the operation is `any`, which selects entries about every operation.
    public let hasAnyOperation: Bool
    /// Nil stands for any resource.
    public let pattern: AccessControlEntry.Pattern?

    public static let placeholder = "USER OPERATION RESOURCE"
    /// Ends every option that selects entries.
    public static let any = "any"

    public static let operationNames = AccessOperation.allCases.map { $0.name.lowercased() } + ["all"]

    public static let notes = [
        "USER: a name such as alice or system:serviceaccount:shop:app, a principal such as User:alice, or "
            + "'*' for all users.",
        "OPERATION: " + operationNames.joined(separator: ", ") + ".",
        "RESOURCE: topic:NAME, group:NAME, transactional-id:NAME, user:NAME, token:NAME or cluster. A name "
            + "that ends with * stands for all that begin so, and * alone for all of the type.",
    ]

    /// - Parameter allowsAny: whether `any` may stand for operation and resource.
    public init(_ words: [String], allowsAny: Bool = false) throws(CommandLineError) {
        principal = Self.principal(words[0])
        hasAnyOperation = allowsAny && words[1] == Self.any
        operation = hasAnyOperation ? nil : try Self.operation(words[1])
        pattern = allowsAny && words[2] == Self.any ? nil : try Self.pattern(words[2])
    }

    /// A name alone stands for a user.
    public static func principal(_ text: String) -> Principal { Principal(meant: text) }

    /// Nil stands for all operations.
    public static func operation(_ text: String) throws(CommandLineError) -> AccessOperation? {
        let name = text.lowercased().filter { $0 != "-" && $0 != "_" }
        if name == "all" { return nil }
        if let found = AccessOperation.allCases.first(where: { $0.name.lowercased() == name }) {
            return found
        }
        throw .badValue(
            option: "the operation", value: text,
            reason: "write one of " + operationNames.joined(separator: ", "))
    }

    private static let types: [(word: String, type: ResourceType)] = [
        ("topic", .topic), ("group", .group), ("transactional-id", .transactionalID), ("user", .user),
        ("token", .delegationToken),
    ]

    /// Reads a resource such as `topic:events-*`.
    public static func pattern(_ text: String) throws(CommandLineError) -> AccessControlEntry.Pattern {
        if text.lowercased() == "cluster" {
            return AccessControlEntry.Pattern(.cluster, ResourceType.clusterName)
        }
        for (word, type) in types where text.lowercased().hasPrefix(word + ":") {
            var name = String(text.dropFirst(word.count + 1))
            if name.isEmpty { break }
            // The name of such a resource is a whole principal.
            if type == .user, name != AccessControlEntry.Pattern.wildcard { name = "\(principal(name))" }
            if name != AccessControlEntry.Pattern.wildcard, name.hasSuffix("*") {
                return AccessControlEntry.Pattern(type, String(name.dropLast()), .prefixed)
            }
            return AccessControlEntry.Pattern(type, name)
        }
        throw .badValue(
            option: "the resource", value: text,
            reason: "write it as in topic:events, group:readers, transactional-id:orders or cluster")
    }

    /// The words for a pattern, as `pattern` reads them.
    public static func text(_ pattern: AccessControlEntry.Pattern) -> String {
        guard let word = types.first(where: { $0.type == pattern.type })?.word else { return "cluster" }
        return "\(word):\(pattern.name)\(pattern.kind == .prefixed ? "*" : "")"
    }
}
