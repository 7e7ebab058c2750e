public import Base

/// Checks tokens and finds the principals that they stand for. Any thread.
public final class TokenVerifier: Sendable {
    /// What a token has to be signed with.
    public enum Trust: Sendable {
        /// One of the keys of an issuer.
        case keys(KeySetCache)
        /// Nothing (`alg` is `none`): every client can make such a token. For tests, as with Kafka.
        case unsecured
    }

    private let trust: Trust
    public let rules: TokenRules

    public init(_ trust: Trust, _ rules: TokenRules) {
        self.trust = trust
        self.rules = rules
    }

    /// Checks a token, on any thread and without waiting.
    /// - Parameter now: milliseconds since the Unix epoch.
    func identity(of text: String, now: Int64) throws(TokenRefusal) -> TokenRules.Identity {
        let token: JSONWebToken
        do throws(TokenError) {
            token = try JSONWebToken(parsing: text)
            try checkSignature(token)
        } catch {
            throw TokenRefusal(error.description)
        }
        return try rules.check(token, now: now)
    }

    private func checkSignature(_ token: JSONWebToken) throws(TokenError) {
        switch trust {
        case .unsecured:
            guard token.algorithmName == "none", token.signature.isEmpty else {
                throw TokenError("the token is signed, and only tokens without a signature are accepted")
            }
        case .keys(let cache):
            guard token.algorithm != nil else {
                throw TokenError("the algorithm of the token is not accepted")
            }
            guard let keys = cache.keys else { throw TokenError("the issuer's keys are not known yet") }
            guard keys.hasKey(for: token) else { throw TokenError("the key of the token is not known") }
            guard keys.verifies(token) else { throw TokenError("the signature of the token is wrong") }
        }
    }

    /// What has to be done before a client's token is checked.
    /// - Parameter now: nanoseconds of the monotonic clock.
    public func demand(of message: [UInt8], now: UInt64) -> KeySetCache.Demand {
        guard case .keys(let cache) = trust, let token = Self.token(in: message) else { return .none }
        return cache.demand(for: token, now: now)
    }

    /// Nil for a token that no key would help.
    private static func token(in message: [UInt8]) -> JSONWebToken? {
        guard let parsed = try? BearerMessage(parsing: message),
            let token = try? JSONWebToken(parsing: parsed.token), token.algorithm != nil
        else { return nil }
        return token
    }

    /// Loads the issuer's keys. Waits: not for lanes.
    /// - Parameters:
    ///   - message: of a client, whose token needs them; nil: none yet.
    ///   - askedAt: when the demand was found, in nanoseconds of the monotonic clock.
    public func loadKeys(
        for message: [UInt8]?, askedAt: UInt64, _ clock: any TimeSource
    ) throws(TokenError) {
        guard case .keys(let cache) = trust else { return }
        try cache.load(for: message.flatMap { Self.token(in: $0) }, askedAt: askedAt, clock)
    }
}
