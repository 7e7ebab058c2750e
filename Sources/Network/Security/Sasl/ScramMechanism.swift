/// The SCRAM mechanisms (RFC 5802, RFC 7677). Raw values are Kafka's codes in records and requests.
public enum ScramMechanism: Int8, Sendable, Hashable, CaseIterable {
    case sha256 = 1
    case sha512 = 2

    /// As clients write it in `sasl.mechanism`.
    public var name: String {
        switch self {
        case .sha256: "SCRAM-SHA-256"
        case .sha512: "SCRAM-SHA-512"
        }
    }

    /// Nil for names of other mechanisms.
    public init?(name: String) {
        guard let found = Self.allCases.first(where: { $0.name == name }) else { return nil }
        self = found
    }

    public var hash: HashFunction { self == .sha256 ? .sha256 : .sha512 }

    /// Kafka takes credentials within these bounds only.
    public static let iterations = 4096...16384
    /// What new credentials have, as with Kafka's tools.
    public static let standardIterations = 4096
}
