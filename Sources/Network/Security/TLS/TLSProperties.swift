internal import Base
public import SystemIO
internal import TextFormats

/// The settings of TLS under the names of Kafka's brokers and Java clients, and of librdkafka.
///
/// | Kafka | librdkafka | meaning |
/// | --- | --- | --- |
/// | `ssl.keystore.location`, `.type`, `.password` | the same | certificate and key |
/// | `ssl.keystore.certificate.chain`, `.key` | `ssl.certificate.pem`, `ssl.key.pem` | the same as text |
/// | | `ssl.certificate.location`, `ssl.key.location` | the same in two files |
/// | `ssl.key.password` | `ssl.key.password` | of an encrypted key |
/// | `ssl.truststore.location`, `.type`, `.password` | `ssl.ca.location` | trusted CAs |
/// | `ssl.truststore.certificates` | `ssl.ca.pem` | the same as text |
/// | `ssl.endpoint.identification.algorithm` | the same | `https` checks host names; `none` does not |
/// | | `enable.ssl.certificate.verification` | `false` accepts every server |
/// | `ssl.enabled.protocols`, `ssl.protocol` | | versions |
/// | `ssl.cipher.suites` | `ssl.cipher.suites` | the standard's names, or OpenSSL's |
public struct TLSProperties: Sendable, Equatable {
    /// A value, and for messages the name under which it is set.
    public struct Value: Sendable, Equatable {
        let name: String
        let text: String

        public init(name: String, text: String) {
            self.name = name
            self.text = text
        }
    }

    /// The names of clients' properties.
    public static let clientNames = [
        "ssl.keystore.location", "ssl.keystore.type", "ssl.keystore.password", "ssl.keystore.key",
        "ssl.keystore.certificate.chain", "ssl.certificate.location", "ssl.certificate.pem",
        "ssl.key.location", "ssl.key.pem", "ssl.key.password", "ssl.truststore.location",
        "ssl.truststore.type", "ssl.truststore.password", "ssl.truststore.certificates", "ssl.ca.location",
        "ssl.ca.pem", "ssl.endpoint.identification.algorithm", "enable.ssl.certificate.verification",
        "ssl.enabled.protocols", "ssl.protocol", "ssl.cipher.suites",
    ]

    /// The CAs of an operating system have 250 KiB.
    private static let maximumFileByteCount = 16 << 20

    private let values: [String: Value]

    /// - Parameter values: by the names above.
    public init(_ values: [String: Value]) { self.values = values }

    /// Reads all files.
    /// - Parameter checksPeers: false for a listener that asks for no certificates, and so needs no password
    ///   for its truststore.
    /// - Throws: the first setting that cannot be used, with the reason.
    public func configuration(checksPeers: Bool = true) throws(TLSConfigurationError) -> TLSConfiguration {
        var result = TLSConfiguration()
        result.keystore = try keystore()
        result.keyPassword = text("ssl.key.password")
        result.truststore = try Self.opened(truststore(), isNeeded: checksPeers)
        result.versions = try versions()
        result.cipherSuites = words("ssl.cipher.suites", separators: [",", ":"])
        let check = values["ssl.endpoint.identification.algorithm"]?.text.lowercased() ?? "https"
        result.verifiesHostName = !["", "none"].contains(check)
        result.verifiesServer = text("enable.ssl.certificate.verification")?.lowercased() != "false"
        return result
    }

    /// The files that `configuration` reads.
    public var paths: [String] {
        [
            "ssl.keystore.location", "ssl.certificate.location", "ssl.key.location",
            "ssl.truststore.location", "ssl.ca.location",
        ].compactMap(text)
    }

    private func text(_ name: String) -> String? { values[name].flatMap { $0.text.isEmpty ? nil : $0.text } }

    private func words(_ name: String, separators: Set<Character> = [","]) -> [String] {
        (text(name) ?? "").split { separators.contains($0) }
            .map { String($0.filter { $0 != " " }) }.filter { !$0.isEmpty }
    }

    // MARK: Stores

    private func keystore() throws(TLSConfigurationError) -> TLSStore? {
        let chain = inline("ssl.keystore.certificate.chain") ?? inline("ssl.certificate.pem")
        let key = inline("ssl.keystore.key") ?? inline("ssl.key.pem")
        if chain == nil, text("ssl.certificate.location") == nil {
            if text("ssl.keystore.location") != nil {
                return try store("ssl.keystore", password: "ssl.keystore.password")
            }
            guard let alone = key?.setting ?? values["ssl.key.location"]?.name else { return nil }
            throw TLSConfigurationError(setting: alone, reason: "the certificate of this key is missing")
        }
        var (certificates, separateKey) = (chain, key)
        if certificates == nil { certificates = try file("ssl.certificate.location") }
        if separateKey == nil { separateKey = try file("ssl.key.location") }
        return certificates.map { .pem($0, key: separateKey) }
    }

    func truststore() throws(TLSConfigurationError) -> TLSStore? {
        if let certificates = inline("ssl.truststore.certificates") ?? inline("ssl.ca.pem") {
            return .pem(certificates, key: nil)
        }
        if text("ssl.truststore.location") != nil {
            return try store("ssl.truststore", password: "ssl.truststore.password")
        }
        // librdkafka looks for the system's CAs itself then.
        if text("ssl.ca.location") == "probe" { return nil }
        return try file("ssl.ca.location").map { .pem($0, key: nil) }
    }

    /// Replaces a PKCS#12 truststore whose password is missing by the certificates that need none.
    static func opened(_ store: TLSStore?, isNeeded: Bool = true) throws(TLSConfigurationError) -> TLSStore? {
        guard case .pkcs12(let source, let password) = store, password.isEmpty,
            (try? store?.trustedPEM()) == nil, let text = OpenTruststore.certificates(in: source.bytes)
        else { return store }
        if !text.isEmpty {
            return .pem(TLSSource(setting: source.setting, path: source.path, bytes: text), key: nil)
        }
        guard isNeeded else { return nil }
        throw TLSConfigurationError(
            setting: source.setting,
            reason: "\(source.path ?? "the store") has no certificate that can be read without a password; "
                + "set ssl.truststore.password")
    }

    /// A store of Kafka's. Like Java, this reads JKS and PKCS12 files under either type.
    private func store(_ name: String, password: String) throws(TLSConfigurationError) -> TLSStore? {
        guard let source = try file(name + ".location") else { return nil }
        let type = text(name + ".type")?.uppercased() ?? "JKS"
        guard ["PEM", "PKCS12", "JKS"].contains(type) else {
            throw TLSConfigurationError(
                setting: values[name + ".type"]?.name ?? name, reason: "\(type) is not JKS, PKCS12 or PEM")
        }
        if source.bytes.starts(with: JavaKeystore.magic) {
            return .jks(source, password: text(password) ?? "")
        }
        let isText = source.bytes.starts(with: Array("-----BEGIN".utf8)) || type == "PEM"
        return isText || type == "JKS" && source.bytes.first != 0x30
            ? .pem(source, key: nil) : .pkcs12(source, password: text(password) ?? "")
    }

    private func inline(_ name: String) -> TLSSource? {
        guard let value = values[name], !value.text.isEmpty else { return nil }
        return TLSSource(setting: value.name, bytes: Array(PEMText.withLines(value.text).utf8))
    }

    private func file(_ name: String) throws(TLSConfigurationError) -> TLSSource? {
        guard let value = values[name], !value.text.isEmpty else { return nil }
        do throws(IOError) {
            let bytes = try WholeFile.read(value.text, maximumByteCount: Self.maximumFileByteCount)
            return TLSSource(setting: value.name, path: value.text, bytes: bytes)
        } catch {
            throw TLSConfigurationError(
                setting: value.name,
                reason: "\(SecretText.shownPath(value.text)) cannot be read: \(error.errno)")
        }
    }

    // MARK: Versions

    private func versions() throws(TLSConfigurationError) -> ClosedRange<TLSVersion> {
        let name = "ssl.enabled.protocols"
        let named = words(name)
        let known = named.compactMap { TLSVersion(rawValue: $0) }
        if !named.isEmpty && known.isEmpty {
            throw TLSConfigurationError(
                setting: values[name]?.name ?? name,
                reason: "none of \(named.joined(separator: ", ")) is served; use TLSv1.2 or TLSv1.3")
        }
        let lowest = known.min() ?? .tls12
        let highest = text("ssl.protocol") == TLSVersion.tls12.rawValue ? .tls12 : known.max() ?? .tls13
        guard lowest <= highest else {
            throw TLSConfigurationError(
                setting: values["ssl.protocol"]?.name ?? name, reason: "it leaves out all of \(name)")
        }
        return lowest...highest
    }
}

/// PEM within a setting, where the ends of lines often are spaces.
enum PEMText {
    private static let lineLength = 64

    /// With the lines that OpenSSL needs.
    static func withLines(_ text: String) -> String {
        var result = ""
        var rest = text[...]
        while let begin = rest.firstRange(of: "-----BEGIN "),
            let head = rest[begin.upperBound...].firstRange(of: "-----"),
            let end = rest[head.upperBound...].firstRange(of: "-----END "),
            let tail = rest[end.upperBound...].firstRange(of: "-----")
        {
            result += rest[begin.lowerBound..<head.upperBound] + "\n"
            var body = rest[head.upperBound..<end.lowerBound].filter { !$0.isWhitespace }[...]
            while !body.isEmpty {
                result += body.prefix(lineLength) + "\n"
                body = body.dropFirst(lineLength)
            }
            result += rest[end.lowerBound..<tail.upperBound] + "\n"
            rest = rest[tail.upperBound...]
        }
        return result
    }
}
