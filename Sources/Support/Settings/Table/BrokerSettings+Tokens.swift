/// Settings for OAUTHBEARER: how the node validates tokens, and where it gets its own.
extension BrokerSettings {
    public static let tokenKeys = BrokerSetting<String?>(
        "sasl.oauthbearer.jwks.endpoint.url", default: nil,
        meaning: "the location of the issuer's key set (JWKS), which verifies the signatures of"
            + " tokens: `file:///PATH` or an http(s) URL")
    public static let tokenAudiences = BrokerSetting<[String]?>(
        "sasl.oauthbearer.expected.audience", default: nil,
        meaning: "the accepted audiences: a token's `aud` claim must contain one of them; required"
            + " with a key set")
    public static let tokenIssuer = BrokerSetting<String?>(
        "sasl.oauthbearer.expected.issuer", default: nil,
        meaning: "the required `iss` claim of tokens; required with a key set")
    public static let allowsAnyTokenAudience = BrokerSetting<Bool>(
        "sasl.oauthbearer.allow.unverified.audience", default: false,
        meaning: "whether tokens for any audience are accepted if no audience is expected")
    public static let allowsAnyTokenIssuer = BrokerSetting<Bool>(
        "sasl.oauthbearer.allow.unverified.issuer", default: false,
        meaning: "whether tokens of any issuer that uses the key set are accepted if no issuer is expected")
    public static let tokenSkewSeconds = BrokerSetting<Int>(
        "sasl.oauthbearer.clock.skew.seconds", default: 30, .atLeast(0), .seconds,
        meaning: "seconds by which the issuer's clock may differ from the node's when the times in"
            + " a token are checked")
    public static let tokenSubjectClaim = BrokerSetting<String>(
        "sasl.oauthbearer.sub.claim.name", default: "sub",
        meaning: "the token claim that contains the user name")
    public static let tokenScopeClaim = BrokerSetting<String>(
        "sasl.oauthbearer.scope.claim.name", default: "scope",
        meaning: "the token claim that contains the scopes, as a string or a list of strings")
    public static let tokenKeysRefreshMilliseconds = BrokerSetting<Int64>(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms", default: 3_600_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds after which the key set is reloaded; a token with an unknown key"
            + " causes an earlier reload")
    public static let tokenKeysPauseMilliseconds = BrokerSetting<Int64>(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", default: 100, .atLeast(1), .milliseconds,
        meaning: "milliseconds before the first retry when the key set cannot be loaded; the pause"
            + " doubles with each failure")
    public static let tokenKeysLongestPauseMilliseconds = BrokerSetting<Int64>(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", default: 10_000, .atLeast(1), .milliseconds,
        meaning: "the longest pause, in milliseconds, between attempts to load the key set")
    public static let tokenEndpoint = BrokerSetting<String?>(
        "sasl.oauthbearer.token.endpoint.url", default: nil,
        meaning: "the source of the tokens with which this node authenticates to other nodes: the"
            + " issuer's token endpoint, or `file:///PATH` for a file with a token")
    public static let tokenEndpointEscapes = BrokerSetting<Bool>(
        "sasl.oauthbearer.header.urlencode", default: false,
        meaning: "whether the node URL-encodes its client ID and secret for the token endpoint, as"
            + " RFC 6749 requires")

    static let tokens = SettingFamily(
        title: "Tokens",
        introduction: """
            For the mechanism OAUTHBEARER and for bearer tokens over HTTP; see
            [Security](security.md#tokens). All can be set for one listener, as in
            `listener.name.NAME.oauthbearer.sasl.oauthbearer.expected.audience`.
            """,
        settings: [
            tokenKeys.descriptor, tokenAudiences.descriptor, tokenIssuer.descriptor,
            allowsAnyTokenAudience.descriptor, allowsAnyTokenIssuer.descriptor,
            tokenSkewSeconds.descriptor, tokenSubjectClaim.descriptor, tokenScopeClaim.descriptor,
            tokenKeysRefreshMilliseconds.descriptor, tokenKeysPauseMilliseconds.descriptor,
            tokenKeysLongestPauseMilliseconds.descriptor, tokenEndpoint.descriptor,
            tokenEndpointEscapes.descriptor,
        ])
}
