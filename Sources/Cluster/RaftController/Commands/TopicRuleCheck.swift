internal import Base
public import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// The facts about a topic that `dmq.topic.rules` can limit.
public struct TopicShape: Sendable {
    public let name: String
    public var partitionCount: Int
    public var replicaCount: Int
    /// The topic's own settings.
    public var settings: [String: String]

    public init(name: String, partitionCount: Int, replicaCount: Int, settings: [String: String]) {
        self.name = name
        self.partitionCount = partitionCount
        self.replicaCount = replicaCount
        self.settings = settings
    }

    public init(_ topic: TopicImage, _ image: MetadataImage) {
        self.init(
            name: topic.name, partitionCount: topic.partitions.count,
            replicaCount: topic.partitions.first?.replicationFactor ?? 1,
            settings: image.configurations[.topic(topic.name)])
    }
}

/// Refuses the changes of topics that break a rule. The caller supplies it, because rules and defaults are
/// settings.
public struct TopicRuleCheck: Sendable {
    private let violation: @Sendable (TopicShape?, TopicShape) -> String?
    private let changesDefaults: Bool

    /// - Parameters:
    ///   - changesDefaults: whether the same topic can have other values after the change than before.
    ///   - violation: takes a topic before and after the change, and returns the message for a refusal.
    public init(changesDefaults: Bool, violation: @escaping @Sendable (TopicShape?, TopicShape) -> String?) {
        self.changesDefaults = changesDefaults
        self.violation = violation
    }

    func check(new topic: TopicShape) throws(CommandRefusal) { try check(nil, topic) }

    func check(_ topic: TopicShape, change: (inout TopicShape) -> Void) throws(CommandRefusal) {
        var new = topic
        change(&new)
        try check(topic, new)
    }

    /// Checks the topics that follow the brokers' defaults.
    func checkDefaults(of image: MetadataImage) throws(CommandRefusal) {
        guard changesDefaults else { return }
        for topic in image.topics.visibleByName { try check(TopicShape(topic, image)) { _ in } }
    }

    private func check(_ old: TopicShape?, _ new: TopicShape) throws(CommandRefusal) {
        if let message = violation(old, new) { throw CommandRefusal(.policyViolation, message) }
    }
}

extension CommandPolicy {
    /// For a change that leaves the brokers' settings alone; nil if there are no rules.
    func topicRules(_ image: MetadataImage) -> TopicRuleCheck? { rules.topicRules(image, nil) }
}
