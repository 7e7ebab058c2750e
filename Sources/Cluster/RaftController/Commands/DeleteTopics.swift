public import ClusterMetadata
internal import KafkaProtocol
public import RecordFormat

/// A topic in a request, identified by name or by ID.
public enum TopicReference: Hashable, Sendable {
    case name(String)
    case id(TopicID)

    /// The refusal for a topic that does not exist.
    public var absence: CommandRefusal {
        switch self {
        case .name(let name):
            CommandRefusal(.unknownTopicOrPartition, "there is no topic \(TopicName.quoted(name))")
        case .id(let id): CommandRefusal(.unknownTopicID, "there is no topic with the ID \(id)")
        }
    }
}

/// Deletes topics. Each topic succeeds or fails independently.
public struct DeleteTopics: MutatingCommand {
    /// A topic that was deleted.
    public struct DeletedTopic: Hashable, Sendable {
        public let name: String
        public let id: TopicID
        public let partitionCount: Int
    }

    /// The outcome for one topic.
    public struct TopicOutcome: Sendable {
        public let topic: TopicReference
        public let result: Result<DeletedTopic, CommandRefusal>
    }

    public var topics: [TopicReference]
    public var allowance: MutationAllowance?
    /// When grace periods begin; nil: by the controller's clock.
    public var time: Timestamp?

    public init(topics: [TopicReference]) { self.topics = topics }

    /// The outcomes are in the order of the topics.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[TopicOutcome]> {
        try context.checkCount(topics.count)
        var records: [MetadataRecord] = []
        var outcomes: [TopicOutcome] = []
        var removed: Set<TopicID> = []
        var allowance = allowance
        for reference in topics {
            do throws(CommandRefusal) {
                guard context.policy.allowsDeletion else {
                    throw CommandRefusal(
                        .topicDeletionDisabled, "topics may not be deleted: delete.topic.enable is false")
                }
                let topic = try find(reference, image)
                try checkProtection(of: topic, image)
                guard removed.insert(topic.id).inserted else {
                    throw CommandRefusal(.invalidRequest, "topic \(topic.name) is named more than once")
                }
                let record = try deletion(of: topic, image, context)
                try allowance?.chargePartitions(topic.partitions.count)
                records.append(record)
                outcomes.append(
                    TopicOutcome(
                        topic: reference,
                        result: .success(
                            DeletedTopic(
                                name: topic.name, id: topic.id, partitionCount: topic.partitions.count))))
            } catch {
                outcomes.append(TopicOutcome(topic: reference, result: .failure(error)))
            }
        }
        return Decision(outcomes, records: records)
    }

    public func mutationCount(_ outcome: [TopicOutcome]) -> Int {
        outcome.reduce(0) { count, topic in
            if case .success(let deleted) = topic.result { count + deleted.partitionCount } else { count }
        }
    }

    public func refusals(in outcome: [TopicOutcome]) -> [CommandRefusal] {
        outcome.compactMap { if case .failure(let refusal) = $0.result { refusal } else { nil } }
    }

    private func checkProtection(of topic: TopicImage, _ image: MetadataImage) throws(CommandRefusal) {
        if image.isProtected(topic: topic.name) { throw CommandRefusal(protected: topic.name, "delete it") }
        if let contents = InternalTopic(name: topic.name)?.contents,
            !TopicProtection.isLifted(in: image.configurations[.topic(topic.name)])
        {
            throw CommandRefusal(protected: topic.name, "delete \(contents)")
        }
        if topic.name == SchemaTopic.name, image.ownsSchemaTopic, !image.mirrors.isReadOnly(topic.id) {
            throw CommandRefusal(
                .policyViolation,
                "topic \(topic.name) has all schemas of the registry; to delete them, first set "
                    + "\(SchemaTopic.writerSetting)=external on it")
        }
    }

    private func deletion(of topic: TopicImage, _ image: MetadataImage, _ context: DecisionContext)
        throws(CommandRefusal) -> MetadataRecord
    {
        let grace = context.policy.graceMilliseconds(topic.name, image)
        // A mirror copies its deleted topic anew, under the same name.
        guard grace > 0, !image.mirrors.isReadOnly(topic.id) else {
            return .removeTopic(RemoveTopicRecord(topicID: topic.id))
        }
        if context.hasKafkaNode || image.brokers.firstWithoutGracePeriods != nil {
            throw CommandRefusal(
                .policyViolation,
                "topic \(topic.name) has a grace period, which Kafka cannot keep; move all nodes to dmq, "
                    + "or set dmq.delete.grace.ms=0 on the topic")
        }
        let period = GracePeriod(
            from: time ?? context.now, milliseconds: grace, brokerEpoch: image.brokers.latestEpoch)
        return GracePeriod.record(period, of: topic.id)
    }

    private func find(
        _ reference: TopicReference, _ image: MetadataImage
    ) throws(CommandRefusal) -> TopicImage {
        switch reference {
        case .name(let name): if let topic = image.topics[visible: name] { return topic }
        case .id(let id): if let topic = image.topics[visible: id] { return topic }
        }
        throw reference.absence
    }
}
