/// OAUTHBEARER (RFC 7628), the server's side: a token of an issuer that the node trusts.
///
/// A client whose token is refused would have to ask for the failure, with a second message. Kafka's
/// SaslAuthenticate can tell it at once, which some clients need: they take any answer for a success.
public struct BearerServer: SaslServer {
    private let verifier: TokenVerifier
    private let now: @Sendable () -> Int64

    /// - Parameter now: milliseconds since the Unix epoch.
    public init(_ verifier: TokenVerifier, now: @escaping @Sendable () -> Int64) {
        self.verifier = verifier
        self.now = now
    }

    public mutating func respond(to token: [UInt8]) throws(SaslFailure) -> SaslStep {
        let message = try BearerMessage(parsing: token)
        let now = now()
        let identity: TokenRules.Identity
        do throws(TokenRefusal) {
            identity = try verifier.identity(of: message.token, now: now)
        } catch {
            throw SaslFailure(error.description, message: error.json, challenge: Array(error.json.utf8))
        }
        let name = identity.principal.name
        guard message.authorizationID.isEmpty || message.authorizationID == name else {
            throw SaslFailure(
                "user \(name) asks to act as another user",
                message: "Authentication failed: Client requested an authorization id that is different from"
                    + " the token's principal name")
        }
        return .success([], identity.principal, milliseconds: identity.endMilliseconds - now)
    }
}
