internal import Base
package import ClusterMetadata
internal import ClusterRules
package import Settings

/// The values that the brokers of a cluster have for each `ComparedSetting`.
///
/// A broker registers those of its settings file as names of features, `dmq.default.NAME=VALUE`. Unlike a
/// tagged field, these are also stored by controllers of Kafka. The registration is also a broker's memory:
/// the controller carries a value over if its line has vanished and the default would protect less.
package struct BrokerDefaults {
    private let image: MetadataImage
    /// The settings of each broker, in the order of their precedence.
    private var layers: [Int32: [[String: String]]] = [:]

    /// A broker with this feature registers its defaults, and sends its clock in heartbeats.
    fileprivate static let feature = "dmq.comparison"
    /// From this level of `feature` on, a broker also registers `ComparedSetting.guards`.
    private static let guardsLevel: Int16 = 2
    private static let prefix = "dmq.default."
    private static let settings: [ComparedSetting] = ComparedSetting.all + ComparedSetting.guards
    /// The protocol limits a feature's name to 32,767 bytes.
    private static let maximumValueByteCount = 32_000

    /// What a broker with these settings adds to its registration.
    package static func features(_ settings: SettingValues) -> [String: ClosedRange<Int16>] {
        var features: [String: ClosedRange<Int16>] = [feature: 0...guardsLevel]
        let own = [settings.texts(in: .commandLine), settings.texts(in: .file)]
        for setting in Self.settings {
            guard let value = setting.value(in: own), value.utf8.count <= maximumValueByteCount else {
                continue
            }
            features["\(prefix)\(setting.name)=\(value)"] = 0...1
        }
        return features
    }

    /// The features of a new registration, with the values that outlast those of the former one.
    static func features(_ new: [String: ClosedRange<Int16>], after former: BrokerImage?)
        -> [String: ClosedRange<Int16>]
    {
        guard registersGuards(new) else { return new }
        var features = new
        for (name, value) in remembered(from: former, missingIn: [registered(new)]) {
            features["\(prefix)\(name)=\(value)"] = 0...1
        }
        return features
    }

    /// The registered values of a broker that stay in force although none of `layers` has them.
    private static func remembered(from broker: BrokerImage?, missingIn layers: [[String: String]])
        -> [String: String]
    {
        let former: [String: String] = registered(broker?.features ?? [:])
        var remembered: [String: String] = [:]
        for setting in settings where setting.value(in: layers) == nil {
            guard let value = setting.value(in: [former]), setting.outlastsItsLine(value) else { continue }
            remembered[setting.name] = value
        }
        return remembered
    }

    /// The values that apply to a broker only because an earlier start had them, sorted by name.
    package static func vanished(from settings: SettingValues, of broker: BrokerImage?)
        -> [(key: String, value: String)]
    {
        let given = SettingLayer.allCases.filter { $0 != .defaults }.map(settings.texts)
        return remembered(from: broker, missingIn: given).sorted { $0.key < $1.key }
    }

    init(_ image: MetadataImage) {
        self.image = image
        for broker in image.comparedBrokers {
            layers[broker.id] = [
                image.configurations[.broker(broker.id)], image.configurations[.allBrokers],
                Self.registered(broker.features),
                SettingValues().texts(in: .defaults),
            ]
        }
    }

    /// The values in the features of a registration, by `ComparedSetting.name`.
    static func registered(_ features: [String: ClosedRange<Int16>]) -> [String: String] {
        var registered: [String: String] = [:]
        for name in features.keys.sorted() where name.hasPrefix(Self.prefix) {
            let parts = name.dropFirst(Self.prefix.count).split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            if parts.count == 2 { registered[String(parts[0])] = String(parts[1]) }
        }
        return registered
    }

    /// Whether a guard that the features lack is also missing in the broker's settings.
    static func registersGuards(_ features: [String: ClosedRange<Int16>]) -> Bool {
        features[feature]?.contains(guardsLevel) == true
    }

    /// The value of each broker that counts for a setting.
    func values(of setting: ComparedSetting) -> [Int32: String] {
        let isGuard = ComparedSetting.guards.contains { $0.name == setting.name }
        let needsAuthorizer = setting.name == ComparedSetting.allowsEveryone.name
        return layers.filter { id, texts in
            if isGuard, !Self.registersGuards(image.brokers[id]?.features ?? [:]) { return false }
            return !needsAuthorizer || ComparedSetting.authorizer.value(in: texts)?.isEmpty == false
        }
        .compactMapValues(setting.value)
    }

    /// Settings that have only the compared values of one broker.
    /// - Parameter stored: its dynamic settings, in the order of their precedence.
    /// - Parameter own: stands in for the file of a broker that has not registered its defaults.
    static func values(
        stored: [[String: String]], features: [String: ClosedRange<Int16>], own: SettingValues
    ) -> SettingValues {
        let file =
            features[feature] == nil
            ? [own.texts(in: .commandLine), own.texts(in: .file)] : [registered(features)]
        var result = SettingValues()
        for setting in ComparedSetting.all {
            result.valuesOfPeers[setting.effectiveName] = setting.value(in: stored + file)
        }
        return result
    }

    /// Replaces the values of a broker that would delete or allow what another broker, or its own last start,
    /// keeps or denies.
    func applied(to settings: SettingValues, of nodeID: Int32) -> SettingValues {
        var kept: [String: String] = [:]
        if let broker = image.brokers[nodeID] {
            let own = SettingLayer.allCases.reversed().map(settings.texts)
            // The registration of this broker may be that of an earlier process.
            let remembered = Self.remembered(from: broker, missingIn: own.dropLast())
            for setting in Self.settings {
                guard let given = setting.value(in: own) else { continue }
                let mine: String = remembered[setting.name] ?? given
                let others: [String] = values(of: setting).filter { $0.key != nodeID }.map(\.value)
                let value: String = setting.keepingMost(of: [mine] + others) ?? mine
                if value != given { kept[setting.effectiveName] = value }
            }
        }
        var result = settings
        result.valuesOfPeers = kept
        return result
    }

    /// Replaces the defaults for removing records with those that the brokers agree on. A separate controller
    /// often lacks them.
    func keepingMost(in settings: SettingValues) -> SettingValues {
        var result = settings
        for setting in ComparedSetting.all where !layers.isEmpty {
            let values = layers.sorted { $0.key < $1.key }.compactMap { setting.value(in: $0.value) }
            result.valuesOfPeers[setting.effectiveName] = setting.keepingMost(of: values)
        }
        return result
    }

    /// The topic's own grace period, or the longest default. A separate controller often lacks the setting.
    static func graceMilliseconds(of topic: String, _ image: MetadataImage, own: SettingValues) -> Int64 {
        let setting = TopicSettings.deleteGraceMilliseconds
        let values = TopicSettingValues(
            broker: own, own: image.configurations[.topic(topic)], replicationFactor: 1)
        if values.own[setting.name] != nil { return values[setting] }
        let defaults = BrokerDefaults(image).layers.values.compactMap { layers in
            layers.lazy.compactMap { $0[setting.name] }.first.flatMap { Int64(settingText: $0) }
        }
        return max(values[setting], defaults.max() ?? 0)
    }

    var findings: [Finding] {
        Self.settings.compactMap { setting in
            let values = values(of: setting)
            let overriding = layers.filter { setting.value(in: [$0.value[0]]) != nil }.keys.min()
            let command =
                setting.isReadOnly
                ? "dmq server --set" : "dmq config set --broker \(overriding?.description ?? "all")"
            return Finding.ofDefault(
                setting.name, values, applied: setting.keepingMost(of: Array(values.values)),
                remedy: "\(command) \(setting.name)=VALUE")
        }
    }
}

extension BrokerImage {
    /// False for Kafka, which deletes by its own clock and settings.
    var comparesItself: Bool { features[BrokerDefaults.feature] != nil }
}

extension MetadataImage {
    /// The brokers whose clocks and defaults count. One that is down counts for as long as it has replicas.
    package var comparedBrokers: [BrokerImage] {
        brokers.sorted.filter {
            $0.comparesItself && (!$0.isFenced || topics.replicaCounts[$0.id]?.replicas ?? 0 > 0)
        }
    }
}
