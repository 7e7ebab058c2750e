import KafkaProtocol
import Testing
import TextFormats

@Suite("Sessions that last for centuries")
struct ExtremeLoginTests {
    @Test(
        "a token is accepted however late it expires and however far the clocks may differ",
        arguments: [(32_503_680_000, 0), (253_402_300_799, 0), (1, Int64.max)] as [(Int64, Int64)])
    func lateToken(expiry: Int64, skew: Int64) throws {
        let node = try TestNode([
            ("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"),
            ("sasl.enabled.mechanisms", "OAUTHBEARER"),
            (
                "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config",
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
                    + " unsecuredValidatorAllowableClockSkewMs=\"\(skew)\";"
            ),
        ])
        let parts = ["{\"alg\":\"none\"}", "{\"sub\":\"bob\",\"iat\":0,\"exp\":\(expiry)}", ""]
        let token = parts.map { Base64.urlText(Array($0.utf8)) }.joined(separator: ".")
        let client = try BrokerClient(port: node.node.listeners[1].address.port)
        _ = try client.ask(SaslHandshakeRequest(mechanism: "OAUTHBEARER"), version: 1)
        let answer = try client.ask(
            SaslAuthenticateRequest(authBytes: Array("n,,\u{1}auth=Bearer \(token)\u{1}\u{1}".utf8)),
            version: 2)
        #expect(answer.errorCode == .none && answer.sessionLifetimeMilliseconds > 0)
        #expect(try client.metadata(["events"]).topics[0].errorCode == .none)
    }
}
