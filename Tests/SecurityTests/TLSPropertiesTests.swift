import SystemIO
import Testing

@testable import Security

@Suite("Settings of TLS")
struct TLSPropertiesTests {
    private func properties(_ texts: [String: String]) -> TLSProperties {
        TLSProperties(Dictionary(uniqueKeysWithValues: texts.map { ($0, .init(name: $0, text: $1)) }))
    }

    private func refusal(_ texts: [String: String]) throws -> String {
        let error = #expect(throws: TLSConfigurationError.self) {
            _ = try TLSContext.server(try properties(texts).configuration())
        }
        return try #require(error).description
    }

    @Test("keys within a property may have spaces where files have line ends")
    func inline() throws {
        let authority = try CertificateAuthority(name: "CA", days: 2)
        let node = try authority.issue("node", .node(hosts: ["localhost"]), days: 2)
        func flat(_ text: String) -> String { text.replacing("\n", with: " ") }
        let texts = [
            "ssl.keystore.type": "PEM", "ssl.keystore.key": flat(node.key),
            "ssl.keystore.certificate.chain": flat(node.certificate),
            "ssl.truststore.certificates": flat(authority.pem.certificate),
        ]
        _ = try TLSContext.server(try properties(texts).configuration())
        let other = try authority.issue("other", .client, days: 2)
        #expect(
            try refusal(texts.merging(["ssl.keystore.key": flat(other.key)]) { $1 })
                == "ssl.keystore.certificate.chain: the private key does not belong to the certificate of"
                + " CN=node"
        )
        #expect(
            try refusal(texts.merging(["ssl.keystore.key": ""]) { $1 })
                == "ssl.keystore.certificate.chain: it holds no private key")
    }

    @Test("errors name the setting and what to change")
    func errors() throws {
        #expect(
            try refusal(["ssl.keystore.location": "/nowhere.pem"])
                == "ssl.keystore.location: /nowhere.pem cannot be read: No such file or directory (errno 2)")
        #expect(
            try refusal(["ssl.keystore.location": "/proc/self/status", "ssl.keystore.type": "BCFKS"])
                == "ssl.keystore.type: BCFKS is not JKS, PKCS12 or PEM")
        #expect(
            try refusal(["ssl.enabled.protocols": "TLSv1,SSLv3"])
                == "ssl.enabled.protocols: none of TLSv1, SSLv3 is served; use TLSv1.2 or TLSv1.3")
        #expect(
            try refusal(["ssl.cipher.suites": "TLS_NOT_KNOWN"])
                == "ssl.cipher.suites: one of TLS_NOT_KNOWN is not known")
    }

    @Test("versions, suites and checks are read as Kafka's clients and librdkafka write them")
    func others() throws {
        let own = try properties([
            "ssl.enabled.protocols": "TLSv1.2, TLSv1.3,TLSv1.1", "ssl.protocol": "TLSv1.2",
            "ssl.cipher.suites": "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
            "ssl.endpoint.identification.algorithm": "", "enable.ssl.certificate.verification": "false",
        ]).configuration()
        #expect(own.versions == .tls12 ... .tls12)
        #expect(!own.verifiesHostName && !own.verifiesServer)
        _ = try TLSContext.client(own)
        let standard = try properties([:]).configuration()
        #expect(standard.versions == .tls12 ... .tls13)
        #expect(standard.verifiesHostName && standard.verifiesServer)
    }

    @Test(
        "subjects of certificates become names as the rules say",
        arguments: [
            ("DEFAULT", "CN=a,O=b", "CN=a,O=b"),
            ("RULE:^CN=(.*?),O=Users.*$/$1/L, DEFAULT", "CN=Alice,O=Users,C=DE", "alice"),
            ("RULE:^CN=(.*?),O=Users.*$/$1/L, DEFAULT", "CN=Bob,O=Nodes", "CN=Bob,O=Nodes"),
            ("RULE:^CN=(.*?),O=(.*)$/$2-$1/U", "CN=Bob,O=Nodes", "NODES-BOB"),
            ("RULE:^CN=(.*)\\/(.*)$/$1@$2/", "CN=a/b", "a@b"),
            ("RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L", "O=x,CN=Node.One,C=DE", "node.one"),
            ("", "CN=a", "CN=a"),
        ])
    func principals(rules: String, subject: String, name: String) throws {
        let found = try PrincipalMapping(rules).principals(for: .init(name: subject, formerName: subject))
        #expect(found?.current.name == name)
    }

    @Test("a subject without a rule has no name, and rules that cannot be read are refused")
    func noPrincipal() throws {
        let subject = CertificateSubject(name: "CN=ab", formerName: "CN=ab")
        #expect(try PrincipalMapping("RULE:^CN=a$/b/").principals(for: subject) == nil)
        for text in ["RULE:a/b", "RULE:(/b/", "rule:a/b/", "DEFAULT DEFAULT", "RULE:a/b/X"] {
            #expect(throws: PrincipalMapping.Malformed.self, "\(text)") { _ = try PrincipalMapping(text) }
        }
    }
}
