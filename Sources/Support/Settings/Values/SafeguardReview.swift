internal import Base
internal import TextFormats

/// A key and its value as a node was given them, whether dmq knows the key or not.
public struct GivenSetting: Sendable {
    public let key: String
    let value: String
    /// What messages call it, such as the name of its variable.
    let name: String
    /// The listener to which an option of `sasl.jaas.config` belongs.
    let listener: String?

    public init(_ key: String, _ value: String, name: String? = nil, listener: String? = nil) {
        self.key = key
        self.value = trimmed(value)
        self.name = name ?? key
        self.listener = listener
    }

    /// The lines of a `server.properties` that count; none if it is malformed.
    public static func all(inFile bytes: [UInt8]) -> [GivenSetting] {
        let entries = (try? JavaProperties(parsing: bytes, allowsRepetition: true).entries) ?? []
        var seen: Set<String> = []
        return entries.reversed().filter { seen.insert($0.key).inserted }.reversed().map {
            GivenSetting($0.key, $0.value)
        }
    }
}

/// Finds what a node was given about access or the place of data, and does not apply. The results are
/// sentences with a remedy, and never quote a value.
public struct SafeguardReview {
    private let values: SettingValues
    private let texts: [String: String]

    /// These decide as the standard authorizer does.
    private static let zooKeeperAuthorizers = [
        "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer",
    ]

    /// - Parameter values: the settings with which the node would run.
    public init(_ values: SettingValues) {
        self.values = values
        texts = values.texts(in: .file).merging(values.texts(in: .commandLine)) { $1 }
    }

    /// - Parameter given: the keys of all sources.
    public func unmet(_ given: [GivenSetting]) -> [String] {
        let ignored = given.filter { !$0.value.isEmpty }.compactMap { setting in
            remedy(for: setting).map { "\(setting.name) has no effect: \($0)" }
        }
        return ignored + unexpanded(given) + unprotectedListeners()
    }

    /// Whether a key from a file that is not read is about access or the place of data, and is not set.
    public func misses(_ key: String) -> Bool {
        if case .guarding? = UnservedKey.matching(key, .broker)?.treatment { return true }
        return (Safeguard.settings.contains(key) || Self.setting(ofListenerKey: key) != nil) && !isSet(key)
    }

    private func isSet(_ key: String, listener: String? = nil) -> Bool {
        let synonyms = SettingTable.withSynonyms.map { $0.synonyms.map(\.name) }.first { $0.contains(key) }
        var names = synonyms ?? [key]
        if let listener {
            names += [nil, "oauthbearer"].map { ListenerSetting.name(key, listener: listener, mechanism: $0) }
        }
        return names.contains { !texts[$0, default: ""].isEmpty }
    }

    private static func setting(ofListenerKey key: String) -> String? {
        key.hasPrefix(ListenerSetting.prefix) ? Safeguard.settings.first { key.hasSuffix("." + $0) } : nil
    }

    private func remedy(for given: GivenSetting) -> String? {
        let key = given.key
        if let safeguard = Safeguard.matching(key) {
            let isReplaced = safeguard.replacement.map { isSet($0, listener: given.listener) } ?? false
            return isReplaced || safeguard.harmless.contains(given.value.lowercased())
                ? nil : safeguard.advice
        }
        let isKnown = SettingTable.descriptor(key, .broker) != nil
        if let setting = Self.setting(ofListenerKey: key) {
            if isKnown && namesListener(key) || given.value == values.text(setting) { return nil }
            return "write listener.name.NAME.\(setting), with the name of a listener in lower case"
        }
        if key == BrokerSettings.authorizer.name {
            let served = Self.zooKeeperAuthorizers + [AuthorizerChoice.standard.rawValue]
            return served.contains { given.value.contains($0) }
                ? nil
                : "only access control lists are enforced; set it to \(AuthorizerChoice.standard.rawValue)"
        }
        // The short list comes first, because a search among all settings is slow.
        guard !isKnown, UnservedKey.matching(key, .broker) == nil,
            let meant = nearestSpelling(to: key, among: Safeguard.settings), !isSet(meant),
            abs(meant.count - key.count) <= 2, SettingTable.nearest(to: key, .broker) == meant
        else { return nil }
        return "did you mean \(meant)?"
    }

    /// Nodes often share their settings, so the listeners of other nodes count too.
    private func namesListener(_ key: String) -> Bool {
        var names = values[BrokerSettings.listeners].map(\.name)
        names += values[BrokerSettings.securityProtocolMap].map(\.name)
        names += values[BrokerSettings.controllerListenerNames].map(\.text)
        return names.contains { key.hasPrefix(ListenerSetting.name("", listener: $0)) }
    }

    /// A placeholder such as `${env:SECRET}` would itself be the password or the path.
    private func unexpanded(_ given: [GivenSetting]) -> [String] {
        let providers = given.filter { $0.key == "config.providers" }.flatMap { listParts($0.value) }
        return texts.filter { _, text in providers.contains { text.contains("${\($0):") } }.keys.sorted().map
        {
            "config.providers has no effect: write the value of \($0) out"
        }
    }

    /// Listeners for nodes that are less protected than the settings suggest. Kafka refuses both cases.
    private func unprotectedListeners() -> [String] {
        guard let plan = try? ListenerPlan(values) else { return [] }
        var found: [String] = []
        let mapped =
            values[BrokerSettings.securityProtocolMap].map(\.name) + SecurityProtocol.allCases.map(\.rawValue)
        if plan.listeners.contains(where: { $0.securityProtocol != .plaintext }) {
            found += plan.listeners.filter { !mapped.contains($0.name) }.map {
                "listener \($0.name) is open, unlike others: add it to listener.security.protocol.map"
            }
        }
        if let wanted = values[BrokerSettings.interBrokerSecurity], wanted != .plaintext,
            plan.listeners.contains(where: { $0.name == plan.interBroker && $0.securityProtocol != wanted })
        {
            found.append(
                "security.inter.broker.protocol has no effect: remove it, or inter.broker.listener.name")
        }
        return found
    }
}
