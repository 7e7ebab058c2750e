internal import Base

/// The credentials with which this process authenticates at other nodes.
public final class SaslLogin: Sendable, CustomStringConvertible {
    private enum Credentials {
        case password(user: String, String)
        case tokens(TokenSource)
        case kerberos(KerberosLogin)
    }

    /// `bearer` also stands for Kerberos, whose tickets an issuer hands out too. `mechanismName` tells them
    /// apart.
    public let mechanism: SaslMechanism
    private let credentials: Credentials
    /// Whether user and password are the ID and the HMAC of a delegation token, with SCRAM only.
    private let usesDelegationToken: Bool
    /// Keys of recent logins: deriving them takes milliseconds, and all brokers have the same salt.
    private let keys = Locked<[Challenge: ScramKeys]>([:])

    private struct Challenge: Hashable {
        let salt: [UInt8]
        let iterations: Int
    }

    /// A user has one salt for each mechanism; a few more while a password is being changed.
    private static let keptKeyCount = 8

    /// - Parameter mechanism: one with passwords.
    public init(
        _ mechanism: SaslMechanism, user: String, password: String, usesDelegationToken: Bool = false
    ) {
        invariant(mechanism != .bearer, "\(mechanism.name) has no passwords")
        self.mechanism = mechanism
        credentials = .password(user: user, password)
        self.usesDelegationToken = usesDelegationToken
    }

    /// A login with OAUTHBEARER.
    public init(_ tokens: TokenSource) {
        mechanism = .bearer
        credentials = .tokens(tokens)
        usesDelegationToken = false
    }

    /// A login with GSSAPI.
    package init(_ login: KerberosLogin) {
        mechanism = .bearer
        credentials = .kerberos(login)
        usesDelegationToken = false
    }

    /// The mechanism as `sasl.mechanism` has it.
    public var mechanismName: String { kerberos == nil ? mechanism.name : LoginMechanism.kerberos.name }

    /// The user of a password; nil for tokens and tickets.
    package var user: String? {
        if case .password(let user, _) = credentials { user } else { nil }
    }

    package var kerberos: KerberosLogin? {
        if case .kerberos(let login) = credentials { login } else { nil }
    }

    /// The client's side of one login. With Kerberos it is a login at `localhost`.
    public func makeClient() -> any SaslClient { makeClient(host: "localhost") }

    /// The client's side of one login at a host, whose name Kerberos needs.
    public func makeClient(host: String) -> any SaslClient {
        switch (credentials, mechanism) {
        case (.password(let user, let password), .scram(let scram)):
            ScramClient(scram, user: user, usesDelegationToken: usesDelegationToken) {
                self.keys(scram, password: password, salt: $0, iterations: $1)
            }
        case (.password(let user, let password), _): PlainClient(user: user, password: password)
        case (.tokens(let tokens), _): BearerClient(tokens: tokens)
        case (.kerberos(let login), _): KerberosClient(login, host: host)
        }
    }

    private func keys(
        _ mechanism: ScramMechanism, password: String, salt: [UInt8], iterations: Int
    ) -> ScramKeys {
        let challenge = Challenge(salt: salt, iterations: iterations)
        if let known = keys.withLock({ $0[challenge] }) { return known }
        let derived = ScramKeys(mechanism, password: password, salt: salt, iterations: iterations)
        keys.withLock { keys in
            if keys.count >= Self.keptKeyCount { keys.removeAll() }
            keys[challenge] = derived
        }
        return derived
    }

    /// Without password and token, so that a log line never has them.
    public var description: String {
        switch credentials {
        case .password(let user, _): "\(mechanism.name) as \(user)"
        case .tokens(let tokens): "\(mechanism.name) with \(tokens)"
        case .kerberos(let login): "\(mechanismName) as \(login)"
        }
    }
}
