import Settings
import Testing

@Suite struct GuardingKeyTests {
    private static let prefixes = ["", "listener.name.outside.", "listener.name.outside.scram-sha-256."]
    private static let kafka = "org.apache.kafka.common.security."

    @Test(
        "a class that restricts access stops the start, for all listeners or for one",
        arguments: [
            "principal.builder.class", "create.topic.policy.class.name", "alter.config.policy.class.name",
            "sasl.server.callback.handler.class", "sasl.oauthbearer.jwt.validator.class",
            "ssl.engine.factory.class", "ssl.trustmanager.algorithm",
        ], prefixes)
    func refused(key: String, prefix: String) throws {
        let name = prefix + key
        let error = #expect(throws: SettingErrors.self) { try startingValues("\(name)=com.example.Strict") }
        #expect(error?.description.contains("line 1: \(name) is not served") == true)
        #expect(throws: SettingErrors.self) { try startingValues("", [(name, "com.example.Strict")]) }
        _ = try startingValues("\(name)=")
    }

    @Test(
        "Kafka's own classes are accepted",
        arguments: [
            "principal.builder.class=\(kafka)authenticator.DefaultKafkaPrincipalBuilder ",
            "sasl.server.callback.handler.class=\(kafka)oauthbearer.OAuthBearerValidatorCallbackHandler",
            "sasl.server.callback.handler.class=\(kafka)plain.internals.PlainServerCallbackHandler",
            "ssl.engine.factory.class=\(kafka)ssl.DefaultSslEngineFactory", "ssl.trustmanager.algorithm=PKIX",
        ], prefixes)
    func accepted(line: String, prefix: String) throws { _ = try startingValues(prefix + line) }
}
