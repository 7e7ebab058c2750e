internal import Base

/// The settings of one topic: its own values, with the broker's defaults for the rest.
public struct TopicSettingValues: Sendable {
    public let broker: SettingValues
    /// The validated values that are set on the topic.
    public let own: [String: String]
    /// Decides the default of `min.insync.replicas`.
    public let replicationFactor: Int

    /// - Parameters:
    ///   - own: the values that are set on the topic. Unknown keys and invalid values are skipped, because a
    ///     later version may have written them to the metadata. An invalid value of a setting that deletes
    ///     records is replaced by the one that keeps them.
    ///   - replicationFactor: at least 1.
    public init(broker: SettingValues, own: [String: String], replicationFactor: Int) {
        invariant(replicationFactor >= 1, "a topic with \(replicationFactor) replicas")
        self.broker = broker
        self.replicationFactor = replicationFactor
        var good: [String: String] = [:]
        for (name, text) in own {
            guard let descriptor = SettingTable.descriptor(name, .topic) else { continue }
            good[name] = descriptor.text(fromStored: text) ?? descriptor.keepingText
        }
        self.own = good
    }

    /// The effective value of a topic setting.
    public subscript<Value: SettingValue>(setting: TopicSetting<Value>) -> Value {
        value(of: text(setting.name), setting.descriptor)
    }

    /// The effective value as text; nil if there is no such setting.
    public func text(_ name: String) -> String? {
        if let text = own[name] { return text }
        if name == TopicSettings.minimumInSyncReplicas.name,
            replicationFactor == 1, !broker.isSet(named: name)
        {
            return "1"
        }
        return broker.topicText(name)
    }
}
