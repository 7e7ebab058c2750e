internal import Base

/// The options that Strimzi's OAuth library reads from `sasl.jaas.config`, and what dmq has in their place.
public enum StrimziOptions {
    private static let keys = "sasl.oauthbearer.jwks.endpoint.url"
    private static let endpoint = "sasl.oauthbearer.token.endpoint.url"

    private static let replacements = [
        "oauth.jwks.endpoint.uri": keys,
        "oauth.introspection.endpoint.uri": "\(keys) (tokens must be signed JWTs)",
        "oauth.jwks.refresh.seconds": "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        "oauth.valid.issuer.uri": "sasl.oauthbearer.expected.issuer",
        "oauth.check.issuer": "sasl.oauthbearer.expected.issuer",
        "oauth.check.audience": "sasl.oauthbearer.expected.audience",
        "oauth.username.claim": "sasl.oauthbearer.sub.claim.name",
        "oauth.custom.claim.check": "access control lists (other claims are not checked)",
        "oauth.token.endpoint.uri": endpoint,
        "oauth.access.token.location": "\(endpoint)=file:///PATH",
        "oauth.client.id": "the option clientId",
        "oauth.client.secret": "the option clientSecret",
        "oauth.scope": "the option scope",
        "oauth.ssl.truststore.location": "the option ssl.truststore.location",
        "oauth.ssl.truststore.certificates": "the option ssl.truststore.location",
        "oauth.ssl.truststore.password": "the option ssl.truststore.password",
    ]

    /// Names the replacement of each of Strimzi's options, and never a value; nil if there are none.
    public static func advice(for options: [String: String]) -> String? {
        let names = options.keys.filter { $0.hasPrefix("oauth.") && $0 != TokenOptions.tokenOption }.sorted()
        if names.isEmpty { return nil }
        let parts = names.map { name in
            replacements[name].map { "for \(name) use \($0)" } ?? "\(name) has no equivalent"
        }
        return "Strimzi's options have no effect: " + parts.joined(separator: ", ")
    }

    /// A message followed by the advice, if there is any.
    public static func explaining(_ message: String, _ options: [String: String]) -> String {
        advice(for: options).map { "\(message); \($0)" } ?? message
    }
}
