internal import Base
internal import Security
internal import Settings
package import SystemIO

/// TLS of one listener, with its settings.
package struct ListenerTLS: Sendable {
    /// For the connections that come in.
    package let keys: TLSKeys
    let principals: PrincipalMapping
    let requiresCertificate: Bool
}

/// Keys and certificates of a node, for its listeners and for connections to other nodes.
package struct NodeTLS: Sendable {
    /// By the names of listeners with TLS.
    package fileprivate(set) var listeners: [String: ListenerTLS] = [:]
    /// For connections to other brokers; nil for plain text.
    package fileprivate(set) var brokers: TLSKeys?
    /// For connections to controllers; nil for plain text.
    fileprivate(set) var controllers: TLSKeys?
    /// What has to be read again when files change.
    package fileprivate(set) var sources: [TLSKeySource] = []

    init() {}
}

/// Where a context comes from, so that it can be made again.
package struct TLSKeySource: Sendable {
    package let keys: TLSKeys
    package let listener: String
    /// False for connections to other nodes.
    let isServer: Bool
    /// As they were at the start.
    let properties: TLSProperties
    let make: @Sendable (TLSProperties) throws(TLSConfigurationError) -> TLSContext
}

extension TLSProperties {
    init(_ settings: SettingValues, listener: String) {
        var values = settings.tlsTexts(listener: listener).mapValues { Value(name: $0.name, text: $0.text) }
        // Kafka has no settings for these, so they go by librdkafka's names here.
        values["ssl.certificate.location"] = values.removeValue(
            forKey: BrokerSettings.certificateLocation.name)
        values["ssl.key.location"] = values.removeValue(forKey: BrokerSettings.keyLocation.name)
        self.init(values)
    }
}

/// Reads a `NodeTLS` and gathers errors.
struct NodeTLSReader {
    let settings: SettingValues
    private(set) var errors: [SettingError] = []
    private(set) var result = NodeTLS()

    init(settings: SettingValues) { self.settings = settings }

    mutating func read(_ plan: ListenerPlan, controllerName: String) {
        for listener in plan.listeners where listener.securityProtocol.hasTLS {
            let choice = settings.clientCertificates(listener: listener.name, listener.securityProtocol)
            guard let keys = serverKeys(listener.name, choice) else { continue }
            result.listeners[listener.name] = ListenerTLS(
                keys: keys, principals: principals(listener.name), requiresCertificate: choice == .required)
        }
        let brokerListener = plan.listeners.first { $0.name == plan.interBroker }
        if let brokerListener, brokerListener.securityProtocol.hasTLS {
            result.brokers = clientKeys(brokerListener.name)
        }
        if plan.controllerSecurity.hasTLS { result.controllers = clientKeys(controllerName) }
    }

    private mutating func serverKeys(_ listener: String, _ choice: ClientCertificateChoice) -> TLSKeys? {
        add(listener, isServer: true) { (properties) throws(TLSConfigurationError) in
            var configuration = try properties.configuration(checksPeers: choice != .none)
            guard configuration.keystore != nil else {
                throw TLSConfigurationError(
                    setting: "ssl.keystore.location",
                    reason: "listener \(listener) has no certificate; name a PEM, PKCS12 or JKS file")
            }
            configuration.clientCertificates =
                switch choice {
                case .none: .ignored
                case .requested: .requested
                case .required: .required
                }
            // Certificates that public CAs have issued to strangers must not open the listener.
            if choice != .none && configuration.truststore == nil {
                throw TLSConfigurationError(
                    setting: "ssl.truststore.location",
                    reason: "listener \(listener) asks clients for certificates (ssl.client.auth); name the"
                        + " file with the CA that issues them")
            }
            return try configuration.context(isServer: true)
        }
    }

    private mutating func clientKeys(_ listener: String) -> TLSKeys? {
        add(listener, isServer: false) { (properties) throws(TLSConfigurationError) in
            try properties.configuration().context(isServer: false)
        }
    }

    private mutating func add(
        _ listener: String, isServer: Bool,
        _ make: @escaping @Sendable (TLSProperties) throws(TLSConfigurationError) -> TLSContext
    ) -> TLSKeys? {
        let properties = TLSProperties(settings, listener: listener)
        do throws(TLSConfigurationError) {
            let keys = TLSKeys(try make(properties))
            result.sources.append(
                TLSKeySource(
                    keys: keys, listener: listener, isServer: isServer, properties: properties, make: make))
            return keys
        } catch {
            // Both directions of a listener have the same files.
            let found = SettingError.conflict("\(error)")
            if !errors.contains(found) { errors.append(found) }
            return nil
        }
    }

    private mutating func principals(_ listener: String) -> PrincipalMapping {
        do throws(PrincipalMapping.Malformed) {
            return try PrincipalMapping(settings.principalRules(listener: listener))
        } catch {
            errors.append(.conflict("\(BrokerSettings.principalRules.name) cannot be read: \(error)"))
            return .standard
        }
    }
}
