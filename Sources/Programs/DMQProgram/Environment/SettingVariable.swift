internal import ClusterDefinition
import Settings
internal import TextFormats

/// An environment variable whose name has the form of a broker setting.
struct SettingVariable {
    /// The naming conventions. Of several variables for one setting, that of the latest case applies.
    enum Convention: Comparable {
        /// `KAFKA_`, as in the apache/kafka image.
        case apache
        /// `KAFKA_CFG_`, as in Bitnami's image.
        case bitnami
        case dmq
    }

    let name: String
    let convention: Convention
    /// The setting's name, which may be unknown.
    let key: String
    let value: String

    /// Longer prefixes come first.
    private static let prefixes: [(text: String, convention: Convention)] = [
        ("KAFKA_CFG_", .bitnami), ("KAFKA_", .apache), ("DMQ_", .dmq),
    ]

    /// Variables of dmq's clients, of the JVM's scripts and of the images, which are no settings.
    private static let otherNames = [
        "DMQ_BOOTSTRAP", "DMQ_CONFIG", "DMQ_VALGRIND", "DMQ_VERSION", ListenerURL.variable,
        ImageVariables.imageVariable, "DMQ_PROFILE", "KAFKA_DEBUG",
        "KAFKA_ENABLE_KRAFT", "KAFKA_HOME", "KAFKA_PORT", "KAFKA_VERSION",
        StartupApply.pathVariable, TopicList.variable, TopicList.separatorVariable,
    ]
    private static let otherPrefixes = ["KAFKA_JMX_", "KAFKA_LOG4J_", "KAFKA_TOOLS_LOG4J_"]

    /// Whether dmq has a broker setting with this key.
    var isSetting: Bool { SettingTable.descriptor(key, .broker) != nil }

    /// The value for logs: without passwords, also those in URLs.
    var shownValue: String {
        let isSensitive = SettingTable.descriptor(key, .broker)?.isSensitive ?? true
        return isSensitive || SecretText.looksSecret(value) ? "[hidden]" : value
    }

    /// Kubernetes defines several variables for each Service, such as `KAFKA_PORT=tcp://10.0.0.1:9092`,
    /// `DMQ_SERVICE_HOST` and `KAFKA_PORT_9092_TCP_ADDR`.
    private static func isServiceLink(_ name: String, _ value: String) -> Bool {
        if name.hasSuffix("_SERVICE_HOST") || name.contains("_SERVICE_PORT") { return true }
        if name.hasSuffix("_PORT"), value.contains("://") { return true }
        let words = name.split(separator: "_")
        return zip(words, words.dropFirst()).contains { $0 == "PORT" && UInt16($1) != nil }
    }

    /// The rules of the apache/kafka image: `_` is a dot, `__` an underscore and `___` a hyphen.
    private static func key(_ text: Substring, _ convention: Convention) -> String {
        let key = text.lowercased().replacing("_", with: ".").replacing("...", with: "-")
            .replacing("..", with: "_")
        // Bitnami's image keeps the underscore in the listener names SASL_SSL and SASL_PLAINTEXT.
        let withProtocols = key.replacing("sasl.ssl", with: "sasl_ssl")
            .replacing("sasl.plaintext", with: "sasl_plaintext")
        let candidates = [key, withProtocols] + (convention == .dmq ? ["dmq." + key] : [])
        return candidates.first { SettingTable.descriptor($0, .broker) != nil } ?? key
    }

    /// Kafka's images copy a value into a properties file, so backslashes escape characters and join lines.
    /// A value with other line breaks, such as a PEM key, stays as it is.
    private static func unescaped(_ value: String) -> String {
        guard value.contains("\\"), value.utf8.allSatisfy({ $0 < 0x80 }),
            let entries = try? JavaProperties(parsing: Array("key=\(value)".utf8)).entries, entries.count == 1
        else { return value }
        return entries[0].value
    }
}

extension SettingVariable {
    /// - Returns: nil for a variable that has another purpose.
    init?(name: String, value: String) {
        guard let prefix = Self.prefixes.first(where: { name.hasPrefix($0.text) }),
            name.utf8.count > prefix.text.utf8.count, !Self.otherNames.contains(name),
            !name.hasSuffix("_OPTS"), !Self.otherPrefixes.contains(where: { name.hasPrefix($0) }),
            !Self.isServiceLink(name, value)
        else { return nil }
        let key = Self.key(name.dropFirst(prefix.text.count), prefix.convention)
        // In a file of variables, a wrong separator makes a part of the value a part of the name.
        let shownName = SettingTable.descriptor(key, .broker) == nil ? SettingTable.withoutValue(name) : name
        self.init(
            name: shownName, convention: prefix.convention, key: key,
            value: prefix.convention == .dmq ? value : Self.unescaped(value))
    }
}
