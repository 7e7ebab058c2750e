/// Per-listener settings, `listener.name.NAME.KEY` and `listener.name.NAME.MECHANISM.KEY`. Listener and
/// mechanism are in lower case, as Kafka expects them.
enum ListenerSetting {
    static let prefix = "listener.name."
    /// The key of the JAAS entry, which lists a mechanism's users and the node's own credentials.
    static let loginConfiguration = "sasl.jaas.config"
    /// The keys of TLS that can be changed for a listener while its broker runs, as in Kafka (decision 0053).
    static let dynamicKeys = [
        BrokerSettings.keystoreLocation.name, BrokerSettings.keystoreType.name,
        BrokerSettings.keystorePassword.name, BrokerSettings.keyPassword.name,
        BrokerSettings.keystoreKey.name, BrokerSettings.keystoreChain.name,
        BrokerSettings.truststoreLocation.name, BrokerSettings.truststoreType.name,
        BrokerSettings.truststorePassword.name, BrokerSettings.truststoreCertificates.name,
    ]

    private static let ofListeners =
        [
            BrokerSettings.saslMechanisms.descriptor, BrokerSettings.saslReceiveMaximumBytes.descriptor,
            BrokerSettings.reauthenticationMilliseconds.descriptor,
            BrokerSettings.maximumConnections.descriptor, BrokerSettings.maximumConnectionRate.descriptor,
        ] + BrokerSettings.tokens.settings + BrokerSettings.kerberos.settings + BrokerSettings.tlsSettings
    private static let ofMechanisms = [
        BrokerSettings.reauthenticationMilliseconds.descriptor,
        BrokerSetting<SettingSecret?>(
            loginConfiguration, default: nil,
            meaning: "the JAAS entry for a mechanism on a listener: its users and the node's own login"
        ).descriptor,
    ]
    /// Each mechanism with the settings that only it has.
    private static let mechanisms: [(name: String, settings: [SettingDescriptor])] = [
        ("plain", []), ("scram-sha-256", []), ("scram-sha-512", []),
        ("oauthbearer", BrokerSettings.tokens.settings), ("gssapi", BrokerSettings.kerberos.settings),
    ]

    static func name(_ key: String, listener: String, mechanism: String? = nil) -> String {
        prefix + listener.lowercased() + "." + (mechanism.map { $0.lowercased() + "." } ?? "") + key
    }

    /// The descriptor of a per-listener key; nil if `name` is not one.
    static func descriptor(_ name: String) -> SettingDescriptor? {
        guard name.hasPrefix(prefix), name.utf8.count <= SettingTable.maximumNameByteCount else { return nil }
        let rest = name.dropFirst(prefix.count)
        // Names of listeners have no dots.
        guard let dot = rest.firstIndex(of: "."), rest[..<dot] == rest[..<dot].lowercased(),
            ListenerName(settingText: String(rest[..<dot])) != nil
        else { return nil }
        let key = rest[rest.index(after: dot)...]
        if let found = ofListeners.first(where: { $0.name == key }) {
            return found.named(name, updateMode: dynamicKeys.contains(found.name) ? .perBroker : nil)
        }
        for (mechanism, settings) in mechanisms where key.hasPrefix(mechanism + ".") {
            let own = key.dropFirst(mechanism.count + 1)
            return (ofMechanisms + settings).first { $0.name == own }?.named(name)
        }
        return nil
    }
}

/// A secret value, such as a password, which reports and messages never show.
public struct SettingSecret: SettingValue {
    let text: String

    public static var settingType: SettingType { .password }
    public static func form(in unit: SettingUnit) -> String { "text" }
    public var settingText: String? { text }

    public init?(settingText: String) {
        text = trimmed(settingText)
        if text.isEmpty { return nil }
    }
}

extension SettingValues {
    /// Returns a setting's value for a listener. The key for listener and mechanism takes precedence, then
    /// the key for the listener, then the general key.
    public func read<Value: SettingValue>(
        _ setting: BrokerSetting<Value>, listener: String, mechanism: String? = nil
    ) -> Value {
        let names =
            (mechanism.map { [ListenerSetting.name(setting.name, listener: listener, mechanism: $0)] } ?? [])
            + [ListenerSetting.name(setting.name, listener: listener)]
        for name in names {
            if let text = text(name), let value = Value(settingText: text) { return value }
        }
        return self[setting]
    }

    /// The value that is set for this listener alone; nil if there is none.
    public func own<Value: SettingValue>(_ setting: BrokerSetting<Value>, listener: String) -> Value? {
        text(ListenerSetting.name(setting.name, listener: listener)).flatMap { Value(settingText: $0) }
    }

    /// Whether the settings file contains passwords or other secrets.
    public var hasSecrets: Bool {
        texts(in: .file).keys.contains { SettingTable.descriptor($0, .broker)?.isSensitive ?? false }
    }

    /// `listener.name.NAME.MECHANISM.sasl.jaas.config`; nil if it is not set.
    public func loginConfiguration(listener: String, mechanism: String) -> String? {
        text(Self.loginConfigurationName(listener: listener, mechanism: mechanism))
    }

    /// The full key of a listener's `sasl.jaas.config` for a mechanism, for messages.
    public static func loginConfigurationName(listener: String, mechanism: String) -> String {
        ListenerSetting.name(ListenerSetting.loginConfiguration, listener: listener, mechanism: mechanism)
    }
}
