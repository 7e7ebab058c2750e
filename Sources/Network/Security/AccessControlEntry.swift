/// An access control entry (ACL): allows or denies a principal an operation on the resources of a pattern.
public struct AccessControlEntry: Hashable, Sendable, CustomStringConvertible {
    /// Which resources an entry is about.
    public struct Pattern: Hashable, Sendable, CustomStringConvertible {
        /// The raw values are Kafka's `PatternType` codes.
        public enum Kind: Int8, Sendable {
            /// One resource; the name `*` stands for all of the type.
            case literal = 3
            /// All resources whose names begin so.
            case prefixed = 4
        }

        public let type: ResourceType
        public let kind: Kind
        public let name: String

        /// The name of the literal pattern for all resources of a type.
        public static let wildcard = "*"

        public init(_ type: ResourceType, _ name: String, _ kind: Kind = .literal) {
            self.type = type
            self.kind = kind
            self.name = name
        }

        /// `Topic events`, `Topic events* (prefix)`.
        public var description: String { "\(type.name) \(name)" + (kind == .prefixed ? "* (prefix)" : "") }
    }

    public let principal: Principal
    public let host: HostPattern
    /// Nil stands for all operations.
    public let operation: AccessOperation?
    public let isDenial: Bool
    public let pattern: Pattern

    public init(
        _ principal: Principal, from host: HostPattern = .any, isDenial: Bool = false,
        _ operation: AccessOperation?, on pattern: Pattern
    ) {
        self.principal = principal
        self.host = host
        self.isDenial = isDenial
        self.operation = operation
        self.pattern = pattern
    }

    /// `User:alice from any host is allowed Read on Topic events`
    public var description: String {
        "\(principal) from \(host == .any ? "any host" : host.text) is \(isDenial ? "denied" : "allowed") "
            + "\(operation?.name ?? "All") on \(pattern)"
    }
}

extension Principal {
    /// The principal that stands for all others in entries.
    public static let everyone = Principal(name: "*")

    /// The user that an operator means by `alice` or `User:alice`.
    public init(user text: String) {
        let typed = Principal(text).flatMap { $0.type.lowercased() == "user" ? $0.name : nil }
        self.init(name: typed ?? text)
    }

    /// The principal that an operator means. Names may have colons, as `system:serviceaccount:shop:app` does,
    /// so only a capitalized word is a type. Plug-ins of Kafka have types such as `Group`.
    public init(meant text: String) {
        if let typed = Principal(text), typed.type.first?.isUppercase == true,
            typed.type.allSatisfy(\.isLetter),
            typed.type.lowercased() != "user"
        {
            self = typed
        } else {
            self.init(user: text)
        }
    }

    /// The principals to look for in stored entries: the one that is meant, and the one with exactly this
    /// text if that differs. Kafka's tools store such entries, which apply to no user.
    public static func spellings(of text: String) -> [Principal] {
        let meant = Principal(meant: text)
        guard let exact = Principal(text), exact != meant else { return [meant] }
        return [meant, exact]
    }

    /// Reads `User:alice`; nil for text without a colon or a type.
    public init?(_ text: String) {
        // By scalars: a name that begins with a combining mark would make one Character with the colon.
        let scalars = text.unicodeScalars
        guard let colon = scalars.firstIndex(of: ":"), colon != scalars.startIndex else { return nil }
        self.init(type: String(scalars[..<colon]), name: String(scalars[colon...].dropFirst()))
    }
}
