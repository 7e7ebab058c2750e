/// A key about access or the place of data that has an effect in Kafka, its images or its plug-ins, and none
/// in dmq. It stops a new node. Earlier releases ignored it, so a node with data starts, and reports it.
struct Safeguard: Sendable {
    /// The complete key, or a prefix followed by `*`.
    let pattern: String
    /// The setting that does the key's job. Once it is set, the key is harmless.
    var replacement: String?
    /// Values that ask for nothing, in lower case.
    var harmless: [String] = []
    /// What to do, if there is no replacement.
    var remedy = "remove it"

    var advice: String { replacement.map { "set \($0)" } ?? remedy }

    /// The first entry that matches a key.
    static func matching(_ key: String) -> Safeguard? {
        if exempt.contains(where: { matches(key, $0) }) { return nil }
        return all.first { matches(key, $0.pattern) }
    }

    private static func matches(_ key: String, _ pattern: String) -> Bool {
        pattern.hasSuffix("*") ? key.hasPrefix(pattern.dropLast()) : key == pattern
    }

    /// The settings whose absence is silent: the node works, but is open or has its data elsewhere.
    static let settings = [
        BrokerSettings.logDirectories.name, BrokerSettings.logDirectory.name,
        BrokerSettings.metadataLogDirectory.name, store, BrokerSettings.listeners.name,
        BrokerSettings.securityProtocolMap.name, BrokerSettings.authorizer.name,
        BrokerSettings.clientCertificates.name, BrokerSettings.saslMechanisms.name,
        BrokerSettings.reauthenticationMilliseconds.name, BrokerSettings.tokenIssuer.name,
        BrokerSettings.tokenAudiences.name, BrokerSettings.tokenSubjectClaim.name,
        BrokerSettings.truststoreLocation.name, "ssl.principal.mapping.rules", "ssl.enabled.protocols",
        "ssl.cipher.suites",
    ]

    private static let store = "dmq.remote.storage.url"
    private static let lists = "use access control lists, and remove it"
    private static let off = ["false"]

    private static let all = [
        Safeguard(pattern: "host.name", replacement: BrokerSettings.listeners.name, harmless: ["0.0.0.0"]),
        Safeguard(pattern: "remote.log.storage.manager.class.name", replacement: store),
        Safeguard(pattern: "confluent.tier.enable", replacement: store, harmless: off),
        Safeguard(
            pattern: "confluent.authorizer.access.rule.providers", harmless: ["zk_acl", "kraft_acl"],
            remedy: lists),
        Safeguard(pattern: "ldap.*", remedy: lists),
        Safeguard(pattern: "opa.authorizer.*", remedy: lists),
        Safeguard(pattern: "strimzi.authorization.*", remedy: lists),
        Safeguard(pattern: "oauth.jwks.endpoint.uri", replacement: BrokerSettings.tokenKeys.name),
        Safeguard(pattern: "oauth.valid.issuer.uri", replacement: BrokerSettings.tokenIssuer.name),
        Safeguard(pattern: "oauth.check.issuer", replacement: BrokerSettings.tokenIssuer.name, harmless: off),
        Safeguard(
            pattern: "oauth.check.audience", replacement: BrokerSettings.tokenAudiences.name, harmless: off),
        Safeguard(
            pattern: "oauth.username.claim", replacement: BrokerSettings.tokenSubjectClaim.name,
            harmless: ["sub"]),
        Safeguard(pattern: "oauth.*", harmless: off, remedy: lists),
        // Properties of the JVM.
        Safeguard(
            pattern: "com.sun.net.ssl.checkRevocation", harmless: off,
            remedy: "revoked certificates are accepted, so \(lists)"),
        // Variables of Bitnami's image.
        Safeguard(
            pattern: "mounted.conf.dir", harmless: ["/bitnami/kafka/config"],
            remedy: "mount the folder at /bitnami/kafka/config, and remove it"),
        Safeguard(pattern: "node.id.command", replacement: BrokerSettings.nodeID.name),
        Safeguard(pattern: "broker.id.command", replacement: BrokerSettings.nodeID.name),
        Safeguard(pattern: "controller.quorum.voters.command", replacement: BrokerSettings.quorumVoters.name),
    ]

    /// Strimzi's options that refuse no client: the node's own login, tuning, and groups, which only
    /// other authorizers read. An option that is not listed here counts as a safeguard.
    private static let exempt = [
        "oauth.client.*", "oauth.token.endpoint.uri", "oauth.access.token*", "oauth.refresh.token*",
        "oauth.password.grant.*", "oauth.scope", "oauth.audience", "oauth.max.token.expiry.seconds",
        "oauth.ssl.*", "oauth.jwks.refresh.*", "oauth.jwks.expiry.seconds", "oauth.jwks.ignore.key.use",
        "oauth.connect.timeout.seconds", "oauth.read.timeout.seconds", "oauth.http.*", "oauth.fail.fast",
        "oauth.enable.metrics", "oauth.config.id", "oauth.include.accept.header", "oauth.groups.*",
    ]
}
