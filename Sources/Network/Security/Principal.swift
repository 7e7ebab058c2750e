/// The identity that a connection has authenticated as. Kafka writes it as `User:alice`.
public struct Principal: Hashable, Sendable, CustomStringConvertible {
    public let type: String
    public let name: String

    public init(type: String = Principal.userType, name: String) {
        self.type = type
        self.name = name
    }

    /// The type of every principal that Kafka's own authentication gives.
    public static let userType = "User"

    /// Connections that have not authenticated.
    public static let anonymous = Principal(name: "ANONYMOUS")

    public var description: String { "\(type):\(name)" }
}
