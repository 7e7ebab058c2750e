public import Security
public import SystemIO
internal import TextFormats

/// Settings in the names of Kafka's clients, from a file (`client.properties`) and from pairs such as
/// `sasl.username=alice`. librdkafka's names are taken too. A later value replaces an earlier one.
///
/// | name | effect |
/// | --- | --- |
/// | `bootstrap.servers`, `client.id` | where the command line names none |
/// | `security.protocol` | PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL; by default the third with a user |
/// | `sasl.mechanism`, `sasl.mechanisms` | PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER |
/// | `sasl.jaas.config` | user and password, as Kafka writes them |
/// | `sasl.username`, `sasl.password` | the same, as librdkafka has them |
/// | `sasl.oauthbearer.*` | where tokens come from, see `tokenNames` |
/// | `ssl.*`, `enable.ssl.certificate.verification` | see `TLSProperties` |
public struct ClientProperties: Sendable {
    private var values: [String: String] = [:]

    private static let known =
        [
            "bootstrap.servers", "client.id", "security.protocol", "sasl.mechanism", "sasl.mechanisms",
            "sasl.jaas.config", "sasl.username", "sasl.password",
        ] + tokenNames
    private static let allKnown = known + TLSProperties.clientNames
    /// Kafka's own are a few lines.
    private static let maximumFileByteCount = 1 << 20

    public init() {}

    /// Reads a file; settings in it that dmq does not use are ignored.
    public mutating func read(file path: String) throws(ClientError) {
        let bytes: [UInt8]
        do throws(IOError) {
            bytes = try WholeFile.read(path, maximumByteCount: Self.maximumFileByteCount)
        } catch {
            throw .configuration(
                setting: "the file of client properties", value: path, reason: "\(error.errno)")
        }
        try parse(bytes, path: path)
    }

    mutating func parse(_ bytes: [UInt8], path: String) throws(ClientError) {
        do throws(JavaPropertiesError) {
            for entry in try JavaProperties(parsing: bytes, allowsRepetition: true).entries {
                values[Self.asUTF8(entry.key)] = Self.asUTF8(entry.value)
            }
        } catch {
            throw .configuration(setting: "the file of client properties", value: path, reason: "\(error)")
        }
    }

    /// Property files are read byte by byte as characters, and most editors save UTF-8.
    private static func asUTF8(_ text: String) -> String {
        var bytes: [UInt8] = []
        for scalar in text.unicodeScalars {
            guard scalar.value < 0x100 else { return text }
            bytes.append(UInt8(truncatingIfNeeded: scalar.value))
        }
        return String(validating: bytes, as: UTF8.self) ?? text
    }

    /// Takes `NAME=VALUE`.
    public mutating func set(_ pair: String) throws(ClientError) {
        guard let equals = pair.firstIndex(of: "="), equals != pair.startIndex else {
            throw .configuration(
                setting: "a client property", value: String(pair.prefix { $0 != "=" }),
                reason: "write NAME=VALUE, as in security.protocol=SASL_PLAINTEXT")
        }
        let name = String(pair[..<equals])
        guard Self.allKnown.contains(name) else {
            let near = nearestSpelling(to: name, among: Self.allKnown).map { "did you mean \($0)?" }
            let all = "dmq uses only \(Self.known.joined(separator: ", ")) and ssl.* properties"
            throw .configuration(setting: "a client property", value: name, reason: near ?? all)
        }
        values[name] = String(pair[pair.index(after: equals)...])
    }

    /// `bootstrap.servers`, nil if it is not set.
    public var bootstrapServers: [String]? {
        text("bootstrap.servers")?.split(separator: ",").map { $0.filter { $0 != " " } }
    }

    /// `client.id`, nil if it is not set.
    public var clientID: String? { text("client.id") }

    /// The user that logs in with a password; nil with a token of either kind.
    public var userName: String? {
        let jaas = text("sasl.jaas.config").flatMap { try? JAASConfiguration(parsing: $0) }
        return jaas?.usesDelegationToken == true ? nil : text("sasl.username") ?? jaas?.login?.user
    }

    /// The value of the first of these names that has one.
    func text(_ names: String...) -> String? {
        names.lazy.compactMap { values[$0] }.first { !$0.isEmpty }
    }

    /// In capitals.
    private func securityProtocol() throws(ClientError) -> String {
        let hasUser =
            text("sasl.username", "sasl.jaas.config", "sasl.oauthbearer.token.endpoint.url") != nil
        let spoken =
            text("security.protocol")?.uppercased() ?? (hasUser ? "SASL_PLAINTEXT" : "PLAINTEXT")
        guard ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"].contains(spoken) else {
            throw .configuration(
                setting: "security.protocol", value: spoken,
                reason: "it must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
        }
        return spoken
    }

    /// Keys and certificates; nil for a listener without TLS.
    public func tls() throws(ClientError) -> TLSKeys? {
        guard try securityProtocol().hasSuffix("SSL") else { return nil }
        let names = Set(TLSProperties.clientNames)
        var properties: [String: TLSProperties.Value] = [:]
        for (name, text) in values where names.contains(name) {
            properties[name] = .init(name: name, text: text)
        }
        do throws(TLSConfigurationError) {
            return TLSKeys(try TLSContext.client(try TLSProperties(properties).configuration()))
        } catch {
            throw .tls(error)
        }
    }

    /// The credentials; nil for a listener without SASL.
    public func login() throws(ClientError) -> SaslLogin? {
        let user = text("sasl.username")
        let jaas = text("sasl.jaas.config")
        let spoken = try securityProtocol()
        if !spoken.hasPrefix("SASL") { return nil }
        let name = text("sasl.mechanism", "sasl.mechanisms")?.uppercased() ?? ScramMechanism.sha256.name
        if name == SaslMechanism.bearer.name { return try tokenLogin() }
        guard let mechanism = SaslMechanism(name: name) else {
            let all = SaslMechanism.allCases.map(\.name).joined(separator: ", ")
            throw .configuration(setting: "sasl.mechanism", value: name, reason: "it must be one of \(all)")
        }
        var found: (user: String, password: String)?
        var usesDelegationToken = false
        if let jaas {
            do throws(JAASError) {
                let configuration = try JAASConfiguration(parsing: jaas)
                found = configuration.login
                usesDelegationToken = configuration.usesDelegationToken
            } catch {
                throw .configuration(setting: "sasl.jaas.config", value: "...", reason: "\(error)")
            }
        }
        guard let user = user ?? found?.user, let password = text("sasl.password") ?? found?.password else {
            throw .configuration(
                setting: "security.protocol", value: spoken,
                reason:
                    "user or password are missing; set sasl.username and sasl.password, or sasl.jaas.config")
        }
        return SaslLogin(
            mechanism, user: user, password: password, usesDelegationToken: usesDelegationToken)
    }

    /// The configuration of a client with these properties.
    public func configuration(
        bootstrapServers: [String], clientID: String
    ) throws(ClientError) -> ClientConfiguration {
        var result = ClientConfiguration(bootstrapServers: bootstrapServers, clientID: clientID)
        result.login = try login()
        result.tls = try tls()
        return result
    }
}
