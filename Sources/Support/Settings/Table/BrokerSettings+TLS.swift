/// Keys, certificates and versions of TLS, for listeners and for connections to other nodes.
extension BrokerSettings {
    public static let keystoreType = BrokerSetting<String>(
        "ssl.keystore.type", default: "JKS",
        meaning: "the format of the keystore, JKS, PKCS12 or PEM; with JKS, Kafka's default, dmq"
            + " detects which of them the file has")
    public static let keystoreLocation = BrokerSetting<String?>(
        "ssl.keystore.location", default: nil,
        meaning: "the path of the keystore, a file with the node's certificate, its CA"
            + " certificates and its private key")
    public static let keystorePassword = BrokerSetting<SettingSecret?>(
        "ssl.keystore.password", default: nil, meaning: "the password of a JKS or PKCS12 keystore")
    public static let keystoreKey = BrokerSetting<SettingSecret?>(
        "ssl.keystore.key", default: nil,
        meaning: "the node's private key as PEM text, instead of a keystore file")
    public static let keystoreChain = BrokerSetting<SettingSecret?>(
        "ssl.keystore.certificate.chain", default: nil,
        meaning:
            "the certificate chain for `ssl.keystore.key` as PEM text, beginning with the node's certificate")
    public static let certificateLocation = BrokerSetting<String?>(
        "dmq.ssl.certificate.location", default: nil,
        meaning: "the path of a PEM file with the node's certificate and its CA certificates, such as"
            + " `tls.crt`; it replaces `ssl.keystore.location`, except for a listener that has its own")
    public static let keyLocation = BrokerSetting<String?>(
        "dmq.ssl.key.location", default: nil,
        meaning: "the path of a PEM file with the private key for `dmq.ssl.certificate.location`")
    public static let keyPassword = BrokerSetting<SettingSecret?>(
        "ssl.key.password", default: nil, meaning: "the password of an encrypted private key")
    public static let truststoreType = BrokerSetting<String>(
        "ssl.truststore.type", default: "JKS",
        meaning: "the format of the truststore, with the same values as `ssl.keystore.type`")
    public static let truststoreLocation = BrokerSetting<String?>(
        "ssl.truststore.location", default: nil,
        meaning: "the path of the truststore, a file with the certificates of trusted CAs; without"
            + " a truststore, the system's CAs are trusted")
    public static let truststorePassword = BrokerSetting<SettingSecret?>(
        "ssl.truststore.password", default: nil, meaning: "the password of a JKS or PKCS12 truststore")
    public static let truststoreCertificates = BrokerSetting<SettingSecret?>(
        "ssl.truststore.certificates", default: nil,
        meaning: "the certificates of trusted CAs as PEM text, instead of a truststore file")
    public static let clientCertificates = BrokerSetting<ClientCertificateChoice>(
        "ssl.client.auth", default: .none,
        meaning: "whether clients must present a certificate; a SASL_SSL listener only uses a"
            + " value that is set for that listener")
    public static let tlsVersions = BrokerSetting<[String]>(
        "ssl.enabled.protocols", default: ["TLSv1.2", "TLSv1.3"],
        meaning: "the TLS versions that the node accepts")
    public static let newestTLSVersion = BrokerSetting<String>(
        "ssl.protocol", default: "TLSv1.3",
        meaning: "the newest TLS version to use: TLSv1.2 turns off TLSv1.3")
    public static let cipherSuites = BrokerSetting<[String]>(
        "ssl.cipher.suites", default: [],
        meaning: "the allowed cipher suites; if empty, OpenSSL's defaults")
    public static let hostNameCheck = BrokerSetting<String>(
        "ssl.endpoint.identification.algorithm", default: "https",
        meaning: "with `https`, the node verifies the host name in the certificate of a node that"
            + " it connects to; empty: no verification")
    public static let principalRules = BrokerSetting<String>(
        "ssl.principal.mapping.rules", default: "DEFAULT",
        meaning: "rules that map the subject of a client certificate to a principal name")
    public static let allowsSubjectChanges = BrokerSetting<Bool>(
        "ssl.allow.dn.changes", default: false,
        meaning: "whether a running node takes a certificate whose subject lacks the permissions of a node;"
            + " other changes of the subject are always taken")

    static let tls = SettingFamily(
        title: "TLS",
        introduction: """
            For SSL and SASL_SSL listeners, and for connections to such listeners of other nodes; see
            [Security](security.md). To set a key for a single listener, prefix it with
            `listener.name.NAME.`, with the name in lower case. The node reloads changed files while it runs.
            With the prefix, the keys of both stores and `ssl.key.password` are *per-broker*.
            """,
        settings: tlsSettings + [allowsSubjectChanges.descriptor])

    static let tlsSettings = [
        keystoreType.descriptor, keystoreLocation.descriptor, keystorePassword.descriptor,
        keystoreKey.descriptor, keystoreChain.descriptor, certificateLocation.descriptor,
        keyLocation.descriptor, keyPassword.descriptor, truststoreType.descriptor,
        truststoreLocation.descriptor, truststorePassword.descriptor, truststoreCertificates.descriptor,
        clientCertificates.descriptor, tlsVersions.descriptor, newestTLSVersion.descriptor,
        cipherSuites.descriptor, hostNameCheck.descriptor, principalRules.descriptor,
    ]
}

/// Whether a TLS listener requests or requires client certificates (`ssl.client.auth`).
public enum ClientCertificateChoice: String, SettingChoice {
    case none, requested, required
}
