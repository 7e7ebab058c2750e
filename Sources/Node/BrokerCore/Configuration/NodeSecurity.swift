public import Security
public import Settings
public import SystemIO

/// How clients and other nodes authenticate at this node, and how this node does at others; read from the
/// settings.
public struct NodeSecurity: Sendable {
    /// By the names of listeners with SASL.
    package let listeners: [String: SaslListener]
    /// What checks the tokens of clients, by the names of listeners; on those without SASL for HTTP only.
    package let tokens: [String: TokenVerifier]
    /// Nil without `delegation.token.secret.key`.
    package let delegationTokens: DelegationTokenSecrets?
    /// The credentials for the listeners of other brokers; nil if they use no SASL.
    public let brokers: SaslLogin?
    /// The credentials for the listeners of controllers; nil if they use no SASL.
    public let controllers: SaslLogin?
    /// How long the answer to a failed login waits.
    let failureMilliseconds: Int64
    package let tls: NodeTLS
    /// Advice about JAAS options that have no effect, by the name of their setting.
    package let unusedOptions: [String: String]
    /// Faults with which the node starts, although logins will fail; each as a sentence.
    public let mistakes: [String]
    /// For connections to controllers; nil for plain text.
    public var controllerTLS: TLSKeys? { tls.controllers }

    /// - Throws: all settings that are missing or contradict each other.
    public init(_ settings: SettingValues, _ plan: ListenerPlan) throws(SettingErrors) {
        var reader = NodeSecurityReader(settings: settings)
        delegationTokens = settings.delegationTokenKey.map { DelegationTokenSecrets(key: $0) }
        failureMilliseconds = Int64(settings[BrokerSettings.failedAuthenticationMilliseconds])
        var listeners: [String: SaslListener] = [:]
        for listener in plan.listeners where listener.securityProtocol.hasSasl {
            listeners[listener.name] = reader.listener(listener.name)
        }
        var tokens: [String: TokenVerifier] = [:]
        for listener in plan.listeners {
            tokens[listener.name] =
                listener.securityProtocol == .plaintext
                ? reader.tokens(listener.name, isRequired: false) : listeners[listener.name]?.tokens
        }
        self.listeners = listeners
        self.tokens = tokens
        // A node that is a whole cluster has nothing to authenticate at.
        let isAlone =
            plan.roles.isSuperset(of: [.broker, .controller]) && (plan.voters ?? []).count <= 1
            && plan.bootstrapServers.isEmpty
        let brokerListener = plan.listeners.first { $0.name == plan.interBroker }
        brokers =
            brokerListener?.securityProtocol.hasSasl ?? false
            ? reader.login(
                plan.interBroker ?? "", BrokerSettings.interBrokerMechanism, isRequired: !isAlone) : nil
        let controllerName = plan.quorumListeners.first ?? ""
        // One listener for both purposes needs only one mechanism.
        let sharesMechanism =
            controllerName == plan.interBroker && !settings.isSet(BrokerSettings.controllerMechanism)
        let mechanism =
            sharesMechanism ? BrokerSettings.interBrokerMechanism : BrokerSettings.controllerMechanism
        controllers =
            plan.controllerSecurity.hasSasl
            ? reader.login(controllerName, mechanism, isRequired: !isAlone) : nil
        var tlsReader = NodeTLSReader(settings: settings)
        tlsReader.read(plan, controllerName: controllerName)
        tls = tlsReader.result
        unusedOptions = reader.unusedOptions
        // Listeners without SASL inherit a key set that may be meant for another listener or node.
        let takesNoTokens = tokens.isEmpty && plan.roles.contains(.broker)
        mistakes = takesNoTokens ? reader.tokenGaps.map { "HTTP takes no tokens: \($0)" } : []
        if !isAlone {
            reader.checkOffer(of: brokers, on: plan.interBroker ?? "")
            reader.checkOffer(of: controllers, on: controllerName)
        }
        let errors = reader.errors + tlsReader.errors
        if !errors.isEmpty { throw SettingErrors(errors: errors) }
    }

    /// Whether other machines reach a listener without authentication.
    package func isOpen(_ listener: String, at host: HostAddress) -> Bool {
        let needsCertificate = tls.listeners[listener]?.requiresCertificate ?? false
        return !host.isLoopback && listeners[listener] == nil && !needsCertificate
    }
}

/// Reads a `NodeSecurity` and gathers errors.
struct NodeSecurityReader {
    let settings: SettingValues
    var errors: [SettingError] = []
    var unusedOptions: [String: String] = [:]
    /// Why listeners without SASL take no tokens, although they have a key set.
    var tokenGaps: [String] = []

    private static let served = LoginMechanism.allCases.map(\.name).joined(separator: ", ")

    mutating func listener(_ name: String) -> SaslListener {
        var mechanisms: [LoginMechanism] = []
        let words: [String] =
            impliesKerberos(name)
            ? [LoginMechanism.kerberos.name] : settings.read(BrokerSettings.saslMechanisms, listener: name)
        for word in words {
            if let mechanism = LoginMechanism(name: word) {
                if !mechanisms.contains(mechanism) { mechanisms.append(mechanism) }
            } else {
                errors.append(
                    .conflict(
                        "listener \(name) is to have the SASL mechanism \(word), which is not served; set"
                            + " sasl.enabled.mechanisms to some of \(Self.served)"))
            }
        }
        if mechanisms.isEmpty, errors.isEmpty {
            errors.append(
                .conflict(
                    "listener \(name) has no SASL mechanism; set sasl.enabled.mechanisms to some of"
                        + " \(Self.served)"))
        }
        var users: NameDictionary<String> = [:]
        if mechanisms.contains(.plain) {
            users = configuration(name, .plain)?.users ?? [:]
            if users.isEmpty, unusedOptions[Self.setting(name, .plain)] != nil {
                errors.append(
                    .conflict(
                        "listener \(name) has Strimzi's OAuth over PLAIN, which is not served; use the"
                            + " mechanism OAUTHBEARER with \(BrokerSettings.tokenKeys.name), or SCRAM"))
            } else if users.isEmpty, errors.isEmpty {
                errors.append(
                    .conflict(
                        "listener \(name) has the SASL mechanism PLAIN and no users for it; set"
                            + " \(Self.setting(name, .plain))=org.apache.kafka.common.security.plain"
                            + ".PlainLoginModule required user_NAME=\"PASSWORD\";"))
            }
        }
        let tokens = mechanisms.contains(.bearer) ? tokens(name, isRequired: true) : nil
        let kerberos = mechanisms.contains(.kerberos) ? acceptor(name) : nil
        var milliseconds: [LoginMechanism: Int64] = [:]
        for mechanism in mechanisms {
            milliseconds[mechanism] = settings.read(
                BrokerSettings.reauthenticationMilliseconds, listener: name, mechanism: mechanism.name)
        }
        return SaslListener(
            mechanisms: mechanisms, users: users,
            requestByteCount: settings.read(BrokerSettings.saslReceiveMaximumBytes, listener: name),
            sessionMilliseconds: milliseconds, tokens: tokens, kerberos: kerberos)
    }

    /// How this node authenticates at the listeners of this name.
    mutating func login(
        _ listener: String, _ setting: BrokerSetting<String>, isRequired: Bool
    ) -> SaslLogin? {
        let name = settings[setting]
        guard let mechanism = LoginMechanism(name: name) else {
            if isRequired {
                errors.append(
                    .conflict(
                        "\(setting.name) is \(name), which is not served; set it to one of \(Self.served)"))
            }
            return nil
        }
        guard let withPasswords = mechanism.withPasswords else {
            return mechanism == .bearer
                ? tokenLogin(listener, isRequired: isRequired)
                : kerberosLogin(listener, isRequired: isRequired)
        }
        let found = configuration(listener, mechanism)?.login
        // GSSAPI is Kafka's default.
        if found == nil, !settings.isSet(setting), hasKerberosEntry(listener) {
            return kerberosLogin(listener, isRequired: isRequired)
        }
        if found == nil, isRequired, errors.isEmpty {
            errors.append(
                .conflict(
                    "this node has no credentials for listener \(listener) of other nodes; set"
                        + " \(Self.setting(listener, mechanism))=org.apache.kafka.common.security.scram"
                        + ".ScramLoginModule required username=\"NAME\" password=\"PASSWORD\";"))
        }
        return found.map { SaslLogin(withPasswords, user: $0.user, password: $0.password) }
    }

    mutating func configuration(_ listener: String, _ mechanism: LoginMechanism) -> JAASConfiguration? {
        guard let text = settings.loginConfiguration(listener: listener, mechanism: mechanism.name) else {
            return nil
        }
        do throws(JAASError) {
            let found = try JAASConfiguration(parsing: text)
            unusedOptions[Self.setting(listener, mechanism)] = StrimziOptions.advice(for: found.options)
            return found
        } catch {
            errors.append(.conflict("\(Self.setting(listener, mechanism)) cannot be read: \(error)"))
            return nil
        }
    }

    static func setting(_ listener: String, _ mechanism: LoginMechanism) -> String {
        SettingValues.loginConfigurationName(listener: listener, mechanism: mechanism.name)
    }
}
