/// What the settings of a client say about its tokens: properties of Kafka or librdkafka, and the options of
/// `sasl.jaas.config`. A property has precedence over the option.
public struct TokenOptions: Sendable {
    /// Of `sasl.jaas.config`.
    public var login: [String: String] = [:]
    /// `sasl.oauthbearer.token.endpoint.url`
    public var address: String?
    public var clientID: String?
    public var clientSecret: String?
    public var scope: String?
    /// `sasl.oauthbearer.header.urlencode`
    public var isEscaped = false
    /// `https.ca.location`, as librdkafka calls it; a PEM file.
    public var authorities: String?

    public init() {}

    /// A token itself, as Strimzi's OAuth library for Kafka calls it.
    static let tokenOption = "oauth.access.token"
    /// Kafka's for tokens without a signature.
    private static let unsecuredOption = "unsecuredLoginStringClaim_sub"

    /// - Throws: what is missing.
    public func origin() throws(TokenError) -> TokenSource.Origin {
        if let token = login[Self.tokenOption], !token.isEmpty { return .text(token) }
        if let address {
            switch try TokenAddress(address) {
            case .file(let path): return .file(path)
            case .web(let url):
                guard let clientID = clientID ?? login["clientId"],
                    let clientSecret = clientSecret ?? login["clientSecret"]
                else {
                    throw TokenError(
                        StrimziOptions.explaining("clientId and clientSecret are missing", login))
                }
                var endpoint = TokenSource.Endpoint(
                    url: url, clientID: clientID, clientSecret: clientSecret, scope: scope ?? login["scope"])
                endpoint.isEscaped = isEscaped
                endpoint.authorities = authorities ?? login.authorities
                endpoint.authoritiesPassword = login.authoritiesPassword
                return .endpoint(endpoint)
            }
        }
        if let user = login[Self.unsecuredOption], !user.isEmpty { return .unsecured(user: user) }
        throw TokenError(StrimziOptions.explaining("sasl.oauthbearer.token.endpoint.url is missing", login))
    }
}

extension [String: String] {
    /// Kafka takes the certificates for an issuer from the options of `sasl.jaas.config`.
    public var authorities: String? { self["ssl.truststore.location"] }
    /// The password of that truststore.
    public var authoritiesPassword: String? { self["ssl.truststore.password"] }
}
