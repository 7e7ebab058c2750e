internal import Base

/// What a token must say to be accepted, from Kafka's settings `sasl.oauthbearer.*`.
public struct TokenRules: Hashable, Sendable {
    /// `expected.audience`: one of these must be in `aud`. Empty: tokens must have no audience; nil: any.
    public var audiences: [String]? = []
    /// `expected.issuer`: `iss` must be this; nil: any.
    public var issuer: String?
    /// `clock.skew.seconds`, in milliseconds: how far the issuer's clock may differ from this one.
    public var skewMilliseconds: Int64 = 30_000
    /// `sub.claim.name`: the claim with the name of the user.
    public var subjectClaim = "sub"
    /// `scope.claim.name`: the claim with the scopes.
    public var scopeClaim = "scope"
    /// Scopes that a token must have, for unsecured tokens only.
    public var requiredScopes: [String] = []

    public init() {}

    /// What a token has proved.
    struct Identity: Hashable, Sendable {
        let principal: Principal
        /// When it ends, in milliseconds since the Unix epoch.
        let endMilliseconds: Int64
    }

    /// Checks the claims of a token whose signature is right.
    /// - Parameter now: milliseconds since the Unix epoch.
    func check(_ token: JSONWebToken, now: Int64) throws(TokenRefusal) -> Identity {
        let identity: Identity
        let scopeWords: NameSet
        do throws(TokenError) {
            guard let end = try token.milliseconds("exp") else {
                throw TokenError("the token has no end (exp)")
            }
            let tolerated = end.addingSaturated(skewMilliseconds)
            if now >= tolerated { throw TokenError("the token has expired") }
            if let start = try token.milliseconds("nbf"), start > now.addingSaturated(skewMilliseconds) {
                throw TokenError("the token is not valid yet")
            }
            if let issuer, token.claims["iss"]?.text != issuer {
                throw TokenError("the token is from another issuer")
            }
            if let audiences {
                let found = try token.texts("aud") ?? []
                if audiences.isEmpty ? !found.isEmpty : audiences.allSatisfy({ !found.contains($0) }) {
                    throw TokenError("the token is for another audience")
                }
            }
            // Kafka trims the name too.
            guard let name = token.claims[subjectClaim]?.text.map(trimmingAsInJava), !name.isEmpty else {
                throw TokenError("the token names no user (\(subjectClaim))")
            }
            // A token that has just expired is valid as long as the clocks may differ.
            identity = Identity(
                principal: Principal(name: name), endMilliseconds: end > now ? end : tolerated)
            // Issuers write a list, or words with spaces between them (RFC 8693).
            let scopes = try token.texts(scopeClaim) ?? []
            scopeWords = NameSet(scopes.flatMap { $0.split(separator: " ").map(String.init) })
        } catch {
            throw TokenRefusal(error.description)
        }
        guard requiredScopes.allSatisfy(scopeWords.contains) else {
            throw TokenRefusal("the token lacks a scope", scopes: requiredScopes)
        }
        return identity
    }
}
