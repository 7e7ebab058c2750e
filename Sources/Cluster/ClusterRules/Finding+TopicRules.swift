public import RecordFormat

extension Finding.Code {
    public static let topicRuleBroken = Self("topic-rule-broken")
}

extension Finding {
    /// Topics are older than a rule that they break.
    /// - Parameter partitions: the first one of each topic.
    public static func ofBrokenRule(_ rule: String, by partitions: [TopicPartition]) -> Finding {
        Finding(
            .topicRuleBroken, .advice, .partitions, "topics break the rule \(rule)",
            remedy: "change these topics, or add an exception to dmq.topic.rules", partitions: partitions)
    }
}
