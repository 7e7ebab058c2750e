internal import Base
internal import ClusterMetadata
internal import RaftController
internal import RecordFormat
internal import Settings

/// Compares topics with `dmq.topic.rules`, by the values that are in effect for them.
struct TopicJudge: Sendable {
    private let rules: TopicRules
    /// Has the defaults for topics.
    private let defaults: SettingValues
    /// The topics that nodes create for themselves, besides each `InternalTopic`.
    private let ownTopics: [String]

    /// Nil if there are no rules.
    /// - Parameter own: this node's settings, whose stored values may be older than the image.
    init?(_ image: MetadataImage, own: SettingValues) {
        let stored = image.configurations[.allBrokers]
        let layers = [stored, own.texts(in: .commandLine), own.texts(in: .file)]
        guard layers.contains(where: { $0[BrokerSettings.topicRules.name] != nil }) else { return nil }
        let shared = own.replacing(.thisBroker, with: [:]).values.replacing(.allBrokers, with: stored).values
        rules = shared[BrokerSettings.topicRules]
        if rules.isEmpty { return nil }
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
    func brokenRules(of topic: TopicShape) -> [(rule: TopicRules.Rule, value: Int64)] {
        if InternalTopic(name: topic.name) != nil || ownTopics.contains(topic.name) { return [] }
        return rules.rules(for: topic.name).compactMap { rule in
            value(rule.property, of: topic).flatMap { rule.range.contains($0) ? nil : (rule, $0) }
        }
    }

    /// A topic that breaks a rule already may stay as it is, or come closer to the rule.
    private func violation(by topic: TopicShape, formerly old: (judge: TopicJudge, topic: TopicShape)?)
        -> String?
    {
        for (rule, value) in brokenRules(of: topic) {
            if let old, let former = old.judge.value(rule.property, of: old.topic),
                (min(former, rule.range.lowerBound)...max(former, rule.range.upperBound)).contains(value)
            {
                continue
            }
            return "topic \(topic.name) would break the rule \(rule.text) of "
                + "\(BrokerSettings.topicRules.name): its \(rule.property.rawValue) would be "
                + rule.property.text(value)
        }
        return nil
    }

    /// Nil for the retention of a topic that is only compacted, and so has none.
    private func value(_ property: TopicRules.Property, of topic: TopicShape) -> Int64? {
        var values: TopicSettingValues {
            TopicSettingValues(
                broker: defaults, own: topic.settings, replicationFactor: max(topic.replicaCount, 1))
        }
        switch property {
        case .replicas: return Int64(topic.replicaCount)
        case .partitions: return Int64(topic.partitionCount)
        case .minimumInSyncReplicas:
            return Int64(min(values[TopicSettings.minimumInSyncReplicas], topic.replicaCount))
        case .retentionMilliseconds, .retentionBytes:
            let values = values
            if values[TopicSettings.cleanupPolicy] == [.compact] { return nil }
            let removal = RemovalPolicy(values)
            return property == .retentionBytes ? removal.byteCount : removal.milliseconds
        }
    }

    /// The values of topics that set nothing, or only their cleanup policy.
    private var valuesByDefault: [Int64?] {
        var topic = TopicShape(name: "", partitionCount: 1, replicaCount: .max, settings: [:])
        let plain = TopicRules.Property.allCases.map { value($0, of: topic) }
        topic.settings = [TopicSettings.cleanupPolicy.name: "delete"]
        return plain + TopicRules.Property.allCases.map { value($0, of: topic) }
    }
}
