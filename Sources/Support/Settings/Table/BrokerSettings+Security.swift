/// How clients and nodes authenticate.
extension BrokerSettings {
    public static let saslMechanisms = BrokerSetting<[String]>(
        "sasl.enabled.mechanisms", default: ["SCRAM-SHA-256", "SCRAM-SHA-512"],
        meaning: "the mechanisms that SASL listeners offer, out of PLAIN, SCRAM-SHA-256,"
            + " SCRAM-SHA-512, OAUTHBEARER and GSSAPI; if not set, a listener with a JAAS entry for"
            + " GSSAPI offers only that")
    public static let saslReceiveMaximumBytes = BrokerSetting<Int>(
        "sasl.server.max.receive.size", default: 512 << 10, .atLeast(1024), .bytes,
        meaning: "the maximum size in bytes of a request before its connection has authenticated;"
            + " a larger one closes the connection")
    public static let loginMilliseconds = BrokerSetting<Int64>(
        "dmq.login.timeout.ms", default: 30_000, .atLeast(1_000), .milliseconds,
        meaning: "milliseconds after which a connection to a SASL listener is closed unless it has logged in")
    public static let reauthenticationMilliseconds = BrokerSetting<Int64>(
        "connections.max.reauth.ms", default: 0, .atLeast(0), .milliseconds,
        meaning: "milliseconds after which a SASL client must authenticate again, or its"
            + " connection is closed; 0: never")
    public static let failedAuthenticationMilliseconds = BrokerSetting<Int>(
        "connection.failed.authentication.delay.ms", default: 100, .atLeast(0), .milliseconds,
        meaning: "milliseconds by which the response to a failed authentication is delayed")
    public static let interBrokerSecurity = BrokerSetting<SecurityProtocol?>(
        "security.inter.broker.protocol", default: nil,
        meaning: "brokers connect to each other on the first advertised listener with this"
            + " protocol, unless `inter.broker.listener.name` is set")
    public static let interBrokerMechanism = BrokerSetting<String>(
        "sasl.mechanism.inter.broker.protocol", default: "SCRAM-SHA-256",
        meaning: "the SASL mechanism with which this node authenticates to other brokers")
    public static let controllerMechanism = BrokerSetting<String>(
        "sasl.mechanism.controller.protocol", default: "SCRAM-SHA-256",
        meaning: "the SASL mechanism with which this node authenticates to controllers")

    static let security = SettingFamily(
        title: "Authentication",
        introduction: """
            For SASL_PLAINTEXT and SASL_SSL listeners; see [Security](security.md). To set one of
            the first three for a single listener, prefix the key with `listener.name.NAME.`, with the name in
            lower case. `listener.name.NAME.MECHANISM.sasl.jaas.config` lists the users of PLAIN, and the user
            as which this node authenticates to other nodes.
            """,
        settings: [
            saslMechanisms.descriptor, saslReceiveMaximumBytes.descriptor, loginMilliseconds.descriptor,
            reauthenticationMilliseconds.descriptor, failedAuthenticationMilliseconds.descriptor,
            interBrokerSecurity.descriptor, interBrokerMechanism.descriptor, controllerMechanism.descriptor,
        ])
}
