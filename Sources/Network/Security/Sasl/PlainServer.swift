/// PLAIN (RFC 4616), the server's side: users and passwords of the settings, as Kafka's PlainLoginModule has
/// them (`user_NAME="password"`).
public struct PlainServer: SaslServer {
    private let passwords: NameDictionary<String>

    /// - Parameter passwords: by user name.
    public init(passwords: NameDictionary<String>) { self.passwords = passwords }

    /// As Kafka's server says it.
    private static let refusal = "Authentication failed: Invalid username or password"

    public mutating func respond(to token: [UInt8]) throws(SaslFailure) -> SaslStep {
        let message = try PlainMessage(parsing: token)
        // Compared in any case, so that unknown users take as long as known ones.
        let expected = passwords[message.user]
        let isRight = ConstantTime.equals(message.password, expected ?? "")
        guard let expected, !expected.isEmpty, isRight else {
            throw SaslFailure(
                expected == nil ? "there is no such user" : "wrong password of user \(message.user)",
                message: Self.refusal)
        }
        guard message.authorizationID.isEmpty || message.authorizationID == message.user else {
            throw SaslFailure(
                "user \(message.user) asks to act as another user",
                message: "Authentication failed: Client requested an authorization id that is different from"
                    + " username")
        }
        return .success([], Principal(name: message.user))
    }
}
