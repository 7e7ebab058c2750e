/// The effective value of a TLS setting for one listener.
public struct TLSSettingText: Sendable, Equatable {
    /// The name under which it is set, for messages.
    public let name: String
    public let text: String
}

extension SettingValues {
    /// The TLS settings of a listener that have a value, by their general key. A per-listener value overrides
    /// the general one.
    public func tlsTexts(listener: String) -> [String: TLSSettingText] {
        var result: [String: TLSSettingText] = [:]
        func collectText<Value>(_ setting: BrokerSetting<Value>) {
            let own = ListenerSetting.name(setting.name, listener: listener)
            for name in [own, setting.name] {
                guard result[setting.name] == nil, let text = text(name), !text.isEmpty || name == own else {
                    continue
                }
                result[setting.name] = TLSSettingText(name: name, text: text)
            }
        }
        collectText(BrokerSettings.keystoreType)
        collectText(BrokerSettings.keystoreLocation)
        collectText(BrokerSettings.keystorePassword)
        collectText(BrokerSettings.keystoreKey)
        collectText(BrokerSettings.keystoreChain)
        // The general files must not hide a keystore that is set for the listener, also while it runs.
        if text(ListenerSetting.name(BrokerSettings.keystoreLocation.name, listener: listener)) == nil {
            collectText(BrokerSettings.certificateLocation)
            collectText(BrokerSettings.keyLocation)
        }
        collectText(BrokerSettings.keyPassword)
        collectText(BrokerSettings.truststoreType)
        collectText(BrokerSettings.truststoreLocation)
        collectText(BrokerSettings.truststorePassword)
        collectText(BrokerSettings.truststoreCertificates)
        collectText(BrokerSettings.tlsVersions)
        collectText(BrokerSettings.newestTLSVersion)
        collectText(BrokerSettings.cipherSuites)
        // Always include this setting: an empty value turns off host name verification.
        let check = read(BrokerSettings.hostNameCheck, listener: listener)
        result[BrokerSettings.hostNameCheck.name] = TLSSettingText(
            name: BrokerSettings.hostNameCheck.name, text: check)
        return result
    }

    /// The full keys with which the stores of a listener can be changed while its broker runs.
    public static func storeNames(listener: String) -> [String] {
        ListenerSetting.dynamicKeys.map { ListenerSetting.name($0, listener: listener) }
    }

    /// `ssl.client.auth` of a listener. As in Kafka, a SASL_SSL listener ignores the general setting, because
    /// SASL already identifies its clients.
    public func clientCertificates(
        listener: String, _ securityProtocol: SecurityProtocol
    ) -> ClientCertificateChoice {
        if securityProtocol == .saslTLS,
            text(ListenerSetting.name(BrokerSettings.clientCertificates.name, listener: listener)) == nil
        {
            return .none
        }
        return read(BrokerSettings.clientCertificates, listener: listener)
    }

    /// `ssl.principal.mapping.rules` of a listener.
    public func principalRules(listener: String) -> String {
        read(BrokerSettings.principalRules, listener: listener)
    }
}
