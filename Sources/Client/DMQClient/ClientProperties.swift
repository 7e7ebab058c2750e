internal import Base
internal import NodeLinks
public import Security
public import SystemIO
internal import TextFormats

/// Settings in the names of Kafka's clients, from a file (`client.properties`) and from pairs such as
/// `sasl.username=alice`. librdkafka's names are taken too. A later value replaces an earlier one.
///
/// | name | effect |
/// | --- | --- |
/// | `bootstrap.servers`, `client.id` | where the command line names none |
/// | `client.rack`, `partitioner.rack.aware` | the client's rack, and `isRackAware()` |
/// | `security.protocol` | PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL; by default the third with a user |
/// | `sasl.mechanism`, `sasl.mechanisms` | PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI |
/// | `sasl.jaas.config` | user and password, or keytab and principal, as Kafka writes them |
/// | `sasl.username`, `sasl.password` | the same, as librdkafka has them |
/// | `sasl.oauthbearer.*` | where tokens come from |
/// | `sasl.kerberos.*` | the service's name, and librdkafka's keytab and principal |
/// | `ssl.*`, `enable.ssl.certificate.verification` | see `TLSProperties` |
public struct ClientProperties: Sendable {
    package private(set) var values: [String: String] = [:]

    private static let known =
        ["bootstrap.servers", "client.id", "client.rack", "partitioner.rack.aware"]
        + SecurityProperties.loginNames
    package static let allKnown = known + TLSProperties.clientNames
    /// The properties whose values are passwords, keys and tokens.
    package static let secretNames = allKnown.filter { name in
        [".password", ".secret", ".jaas.config", ".key", ".key.pem"].contains { name.hasSuffix($0) }
    }
    /// Kafka's own are a few lines.
    private static let maximumFileByteCount = 1 << 20

    public init() {}

    /// Takes properties that were read elsewhere; those that dmq does not use are ignored.
    package init(_ values: [String: String]) { self.values = values }

    /// Reads a file; settings in it that dmq does not use are ignored.
    public mutating func read(file path: String) throws(ClientError) {
        let bytes: [UInt8]
        do throws(IOError) {
            bytes = try WholeFile.read(path, maximumByteCount: Self.maximumFileByteCount)
        } catch {
            throw .configuration(
                setting: "the file of client properties", value: SecretText.shownPath(path),
                reason: "\(error.errno)")
        }
        try parse(bytes, path: path)
    }

    mutating func parse(_ bytes: [UInt8], path: String) throws(ClientError) {
        let found: [String: String]
        do throws(JavaPropertiesError) {
            found = try JavaProperties(parsing: bytes, allowsRepetition: true).valuesAsUTF8
        } catch {
            throw .configuration(setting: "the file of client properties", value: path, reason: "\(error)")
        }
        for (name, value) in found { try store(value, for: name) }
    }

    /// Takes `NAME=VALUE`.
    public mutating func set(_ pair: String) throws(ClientError) { try set(pair, place: "a client property") }

    /// Takes several pairs. Errors name a wrong one by its number.
    package mutating func set(pairs: [String]) throws(ClientError) {
        for (index, pair) in pairs.enumerated() {
            try set(
                pair, place: pairs.count == 1 ? "a client property" : "client property number \(index + 1)")
        }
    }

    private mutating func set(_ pair: String, place: String) throws(ClientError) {
        let name = String(pair.prefix { $0 != "=" })
        let hasValue = !name.isEmpty && name != pair
        if hasValue, Self.allKnown.contains(name) {
            return try store(String(pair.dropFirst(name.count + 1)), for: name)
        }
        let near = nearestSpelling(to: String(name.prefix(100)), among: Self.allKnown)
        let all = "dmq uses only \(Self.known.joined(separator: ", ")) and ssl.* properties"
        let reason =
            hasValue
            ? near.map { "did you mean \($0)?" } ?? all
            : "write NAME=VALUE, as in security.protocol=SASL_PLAINTEXT"
        let isShown =
            (hasValue || near != nil) && SecretText.isName(name, nearest: near, secrets: Self.secretNames)
        throw .configuration(setting: place, value: isShown ? name : SecretText.omitted, reason: reason)
    }

    /// Refuses a secret within another property, which messages or brokers would get to see.
    private mutating func store(_ value: String, for name: String) throws(ClientError) {
        if Self.allKnown.contains(name), !Self.secretNames.contains(name),
            let other = SecretText.assignedSecret(in: value, secrets: Self.secretNames)
        {
            throw .configuration(
                setting: name, value: SecretText.omitted,
                reason: "its value goes on with \(other); separate the two properties, or remove the "
                    + "backslash at the end of the line")
        }
        values[name] = value
    }

    /// `bootstrap.servers`, nil if it is not set.
    public var bootstrapServers: [String]? {
        text("bootstrap.servers")?.split(separator: ",").map { $0.filter { $0 != " " } }
    }

    /// `client.id`, nil if it is not set.
    public var clientID: String? { text("client.id") }

    /// `partitioner.rack.aware`, for `ProducerConfiguration.isRackAware`.
    public func isRackAware() throws(ClientError) -> Bool {
        let name = "partitioner.rack.aware"
        guard let value = word(name) else { return false }
        guard let flag = Bool(value.lowercased()) else {
            throw .configuration(setting: name, value: value, reason: "write true or false")
        }
        return flag
    }

    /// The user that logs in with a password; nil with a token of either kind.
    public var userName: String? {
        let jaas = text("sasl.jaas.config").flatMap { try? JAASConfiguration(parsing: $0) }
        return jaas?.usesDelegationToken == true ? nil : text("sasl.username") ?? jaas?.login?.user
    }

    private func text(_ name: String) -> String? { SecurityProperties(values).text(name) }

    package func word(_ name: String) -> String? { SecurityProperties(values).word(name) }

    /// The properties for TLS and SASL, for a broker that is to connect with them.
    package var securityValues: [String: String] {
        values.filter {
            SecurityProperties.loginNames.contains($0.key) || TLSProperties.clientNames.contains($0.key)
        }
    }

    /// Keys and certificates; nil for a listener without TLS.
    public func tls() throws(ClientError) -> TLSKeys? {
        do { return try SecurityProperties(values).tls() } catch { throw Self.converted(error) }
    }

    /// The credentials; nil for a listener without SASL.
    public func login() throws(ClientError) -> SaslLogin? {
        do { return try SecurityProperties(values).login() } catch { throw Self.converted(error) }
    }

    private static func converted(_ error: SecurityPropertyError) -> ClientError {
        switch error {
        case .configuration(let setting, let value, let reason):
            .configuration(setting: setting, value: value, reason: reason)
        case .tls(let error): .tls(error)
        }
    }

    /// The configuration of a client with these properties.
    public func configuration(
        bootstrapServers: [String], clientID: String
    ) throws(ClientError) -> ClientConfiguration {
        var result = ClientConfiguration(bootstrapServers: bootstrapServers, clientID: clientID)
        result.rack = word("client.rack")
        result.login = try login()
        result.tls = try tls()
        return result
    }
}
