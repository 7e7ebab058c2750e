/// The SASL mechanisms that are served.
public enum SaslMechanism: Hashable, Sendable, CaseIterable {
    case plain
    case scram(ScramMechanism)
    /// Tokens of an issuer.
    case bearer

    public static let allCases =
        [SaslMechanism.plain] + ScramMechanism.allCases.map { .scram($0) } + [.bearer]

    /// As clients write it in `sasl.mechanism`.
    public var name: String {
        switch self {
        case .plain: "PLAIN"
        case .scram(let mechanism): mechanism.name
        case .bearer: "OAUTHBEARER"
        }
    }

    /// Nil for mechanisms that are not served.
    public init?(name: String) {
        guard let found = Self.allCases.first(where: { $0.name == name }) else { return nil }
        self = found
    }
}
