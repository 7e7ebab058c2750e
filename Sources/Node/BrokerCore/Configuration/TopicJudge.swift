internal import Base
internal import ClusterMetadata
internal import RaftController
internal import RecordFormat
internal import Settings

/// Compares topics with `dmq.topic.rules`, by the values that are in effect for them.
struct TopicJudge: Sendable {
    /// The stored rules, or else those of this node's file and of each broker's. A topic must meet them all.
    private let rules: [TopicRules]
    /// Has the defaults for topics.
    private let defaults: SettingValues
    /// The topics that nodes create for themselves, besides each `InternalTopic`.
    private let ownTopics: [String]

    /// Nil if there are no rules.
    /// - Parameter own: this node's settings, whose stored values may be older than the image.
    init?(_ image: MetadataImage, own: SettingValues) {
        let stored = image.configurations[.allBrokers]
        let name: String = BrokerSettings.topicRules.name
        var texts: [String?] = [
            stored[name] ?? own.texts(in: .commandLine)[name] ?? own.texts(in: .file)[name]
        ]
        if stored[name] == nil {
            texts += image.comparedBrokers.map { BrokerDefaults.registered($0.features)[name] }
        }
        rules = Set(texts.compactMap(\.self)).sorted()
            .compactMap { TopicRules(settingText: SettingTable.normalized(name, $0, .broker)) }
            .filter { !$0.isEmpty }
        if rules.isEmpty { return nil }
        let shared = own.replacing(.thisBroker, with: [:]).values.replacing(.allBrokers, with: stored).values
        defaults = BrokerDefaults(image).keepingMost(in: shared)
        ownTopics = [SchemaTopic.name, shared[BrokerSettings.auditTopic]].compactMap(\.self)
    }

    /// The controller's check of a change.
    /// - Parameter changed: the metadata after a change of the brokers' settings.
    static func check(_ image: MetadataImage, _ changed: MetadataImage?, own: SettingValues)
        -> TopicRuleCheck?
    {
        guard let before = TopicJudge(image, own: own) else { return nil }
        // New rules are never refused because of existing topics.
        guard let after = changed == nil ? before : changed.flatMap({ TopicJudge($0, own: own) }),
            after.rules == before.rules
        else { return nil }
        return TopicRuleCheck(changesDefaults: before.valuesByDefault != after.valuesByDefault) { old, new in
            after.violation(by: new, formerly: old.map { (before, $0) })
        }
    }

    /// The rules that a topic breaks, with its values.
    func brokenRules(of topic: TopicShape) -> [(rule: TopicRules.Rule, value: TopicRules.Value)] {
        if InternalTopic(name: topic.name) != nil || ownTopics.contains(topic.name) { return [] }
        var seen: Set<TopicRules.Rule> = []
        return rules.flatMap { $0.rules(for: topic.name) }.compactMap { rule in
            guard let value = value(rule.property, of: topic), !rule.allows(value) else { return nil }
            return seen.insert(rule).inserted ? (rule, value) : nil
        }
    }

    /// A topic that breaks a rule already may stay as it is, or come closer to the rule.
    private func violation(by topic: TopicShape, formerly old: (judge: TopicJudge, topic: TopicShape)?)
        -> String?
    {
        for (rule, value) in brokenRules(of: topic) {
            if let old, rule.allows(value, after: old.judge.value(rule.property, of: old.topic)) { continue }
            return "topic \(topic.name) would break the rule \(rule.text) of "
                + "\(BrokerSettings.topicRules.name): its \(rule.property.name) would be "
                + rule.property.text(value)
        }
        return nil
    }

    /// Nil for the retention of a topic that is only compacted, and so has none.
    private func value(_ property: TopicRules.Property, of topic: TopicShape) -> TopicRules.Value? {
        guard case .setting(let name) = property else {
            return .number(Int64(property == .replicas ? topic.replicaCount : topic.partitionCount))
        }
        let values = TopicSettingValues(
            broker: defaults, own: topic.settings, replicationFactor: max(topic.replicaCount, 1))
        switch name {
        case TopicSettings.minimumInSyncReplicas.name:
            return .number(Int64(min(values[TopicSettings.minimumInSyncReplicas], topic.replicaCount)))
        case TopicSettings.retentionMilliseconds.name, TopicSettings.retentionBytes.name:
            if values[TopicSettings.cleanupPolicy] == [.compact] { return nil }
            let removal = RemovalPolicy(values)
            return .number(
                name == TopicSettings.retentionBytes.name ? removal.byteCount : removal.milliseconds)
        case TopicSettings.localRetentionMilliseconds.name where values.text(name) == Self.asTotalRetention:
            return value(.setting(TopicSettings.retentionMilliseconds.name), of: topic)
        case TopicSettings.localRetentionBytes.name where values.text(name) == Self.asTotalRetention:
            return value(.setting(TopicSettings.retentionBytes.name), of: topic)
        default: return property.value(values.text(name) ?? "")
        }
    }

    private static let asTotalRetention = "-2"

    /// The values of topics that set nothing, or only their cleanup policy.
    private var valuesByDefault: [TopicRules.Value?] {
        let properties: [TopicRules.Property] = rules.flatMap(\.properties)
        var topic = TopicShape(name: "", partitionCount: 1, replicaCount: .max, settings: [:])
        let plain = properties.map { value($0, of: topic) }
        topic.settings = [TopicSettings.cleanupPolicy.name: "delete"]
        return plain + properties.map { value($0, of: topic) }
    }
}
