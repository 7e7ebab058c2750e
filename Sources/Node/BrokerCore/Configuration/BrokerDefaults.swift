internal import Base
package import ClusterMetadata
internal import ClusterRules
package import Settings

/// The values that the brokers of a cluster have for each `ComparedSetting`.
///
/// A broker registers those of its settings file as names of features, `dmq.default.NAME=VALUE`. Unlike a
/// tagged field, these are also stored by controllers of Kafka.
package struct BrokerDefaults {
    private let image: MetadataImage
    /// The settings of each broker, in the order of their precedence.
    private var layers: [Int32: [[String: String]]] = [:]

    /// A broker with this feature registers its defaults, and sends its clock in heartbeats.
    fileprivate static let feature = "dmq.comparison"
    private static let prefix = "dmq.default."

    /// What a broker with these settings adds to its registration.
    package static func features(_ settings: SettingValues) -> [String: ClosedRange<Int16>] {
        var features: [String: ClosedRange<Int16>] = [feature: 0...1]
        let own = [settings.texts(in: .commandLine), settings.texts(in: .file)]
        for setting in ComparedSetting.all {
            if let value = setting.value(in: own) { features["\(prefix)\(setting.name)=\(value)"] = 0...1 }
        }
        return features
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

    private static func registered(_ features: [String: ClosedRange<Int16>]) -> [String: String] {
        var registered: [String: String] = [:]
        for name in features.keys.sorted() where name.hasPrefix(Self.prefix) {
            let parts = name.dropFirst(Self.prefix.count).split(
                separator: "=", omittingEmptySubsequences: false)
            if parts.count == 2 { registered[String(parts[0])] = String(parts[1]) }
        }
        return registered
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

    /// Replaces the values of a broker that would delete what another one keeps.
    func applied(to settings: SettingValues, of nodeID: Int32) -> SettingValues {
        // The registration of this broker may be that of an earlier process.
        let others = image.brokers[nodeID] == nil ? [] : layers.filter { $0.key != nodeID }.map(\.value)
        let own = SettingLayer.allCases.reversed().map(settings.texts)
        var kept: [String: String] = [:]
        for setting in ComparedSetting.all where !others.isEmpty {
            let values = ([own] + others).compactMap(setting.value)
            if let value = setting.keepingMost(of: values), value != values.first {
                kept[setting.effectiveName] = value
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
        ComparedSetting.all.compactMap { setting in
            let values = layers.compactMapValues(setting.value)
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
