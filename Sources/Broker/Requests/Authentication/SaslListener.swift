internal import Security

/// How the connections of one listener authenticate.
struct SaslListener: Sendable {
    /// In the order of `sasl.enabled.mechanisms`.
    let mechanisms: [SaslMechanism]
    /// The users of PLAIN with their passwords.
    let users: NameDictionary<String>
    /// The largest request before authentication.
    let requestByteCount: Int
    /// After how many milliseconds a session has to be renewed; 0: never.
    let sessionMilliseconds: [SaslMechanism: Int64]
    /// What checks the tokens of clients; nil without OAUTHBEARER.
    var tokens: TokenVerifier?

    /// For connections within this process, which carry requests over HTTP: their users have SCRAM
    /// credentials or tokens.
    static func withinProcess(_ tokens: TokenVerifier?) -> SaslListener {
        SaslListener(
            mechanisms: ScramMechanism.allCases.map { .scram($0) } + (tokens == nil ? [] : [.bearer]),
            users: [:], requestByteCount: 128 << 10, sessionMilliseconds: [:], tokens: tokens)
    }
}
