public import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
internal import RecordFormat

/// Adds partitions to topics. Each topic succeeds or fails independently.
public struct CreatePartitions: MutatingCommand {
    /// The request to add partitions to one topic.
    public struct Growth: Hashable, Sendable {
        public var name: String
        /// The new total number of partitions.
        public var partitionCount: Int32
        /// The replicas of each new partition, in order; nil: the controller chooses.
        public var assignments: [[Int32]]?

        public init(name: String, partitionCount: Int32, assignments: [[Int32]]? = nil) {
            self.name = name
            self.partitionCount = partitionCount
            self.assignments = assignments
        }
    }

    /// The outcome for one topic.
    public struct TopicOutcome: Sendable {
        public let name: String
        /// The error; nil on success.
        public let refusal: CommandRefusal?
        /// The number of partitions added.
        public let addedCount: Int
    }

    public var topics: [Growth]
    /// If true, the request is only validated and nothing is created.
    public var validateOnly: Bool
    public var allowance: MutationAllowance?
    /// Whether internal topics that are not protected get partitions too.
    public var isForced = false
    var isFromMirror = false

    public init(topics: [Growth], validateOnly: Bool = false) {
        self.topics = topics
        self.validateOnly = validateOnly
    }

    /// The outcomes are in the order of the topics. A topic that is listed twice gets one error.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[TopicOutcome]> {
        try context.checkCount(topics.count)
        var counts: NameDictionary<Int> = [:]
        for topic in topics { counts[topic.name, default: 0] += 1 }
        var limit = PartitionLimit(image, fallback: context.policy.partitionLimit)
        var placer = ReplicaPlacer(
            image.openBrokers, holding: image.topics, within: limit, &context.generator)
        var records: [MetadataRecord] = []
        var outcomes: [TopicOutcome] = []
        var allowance = validateOnly ? nil : allowance
        let rules = context.policy.topicRules(image)
        for topic in topics {
            guard let count = counts.removeValue(forKey: topic.name) else { continue }
            let before = (placer, limit)
            do throws(CommandRefusal) {
                if count > 1 {
                    throw CommandRefusal(
                        .invalidRequest, "topic \(TopicName.quoted(topic.name)) is named \(count) times")
                }
                let new = try self.records(topic, image, &placer, &limit, context, before: records.count)
                if let rules, let present = image.topics[topic.name] {
                    try rules.check(TopicShape(present, image)) { $0.partitionCount += new.count }
                }
                try allowance?.chargePartitions(new.count)
                records += new
                outcomes.append(TopicOutcome(name: topic.name, refusal: nil, addedCount: new.count))
            } catch {
                (placer, limit) = before
                outcomes.append(TopicOutcome(name: topic.name, refusal: error, addedCount: 0))
            }
        }
        return Decision(outcomes, records: validateOnly ? [] : records)
    }

    public func mutationCount(_ outcome: [TopicOutcome]) -> Int {
        validateOnly ? 0 : outcome.reduce(0) { $0 + $1.addedCount }
    }

    public func refusals(in outcome: [TopicOutcome]) -> [CommandRefusal] { outcome.compactMap(\.refusal) }

    private func records(
        _ growth: Growth, _ image: MetadataImage, _ placer: inout ReplicaPlacer,
        _ limit: inout PartitionLimit,
        _ context: DecisionContext, before recordCount: Int
    ) throws(CommandRefusal) -> [MetadataRecord] {
        guard let topic = image.topics[visible: growth.name] else {
            throw CommandRefusal(
                .unknownTopicOrPartition, "there is no topic \(TopicName.quoted(growth.name))")
        }
        if image.mirrors.isReadOnly(topic.id), !isFromMirror {
            throw CommandRefusal(
                .policyViolation, "topic \(topic.name) is mirrored; add partitions at its source")
        }
        if topic.name == SchemaTopic.name, image.ownsSchemaTopic, !isFromMirror {
            throw CommandRefusal(
                .policyViolation, "the schema registry uses only one partition of \(topic.name)")
        }
        let present = Int32(topic.partitions.count)
        guard growth.partitionCount > present else {
            let relation = growth.partitionCount == present ? "that many" : "more: \(present)"
            throw CommandRefusal(
                .invalidPartitions,
                "topic \(topic.name) cannot get \(growth.partitionCount) partitions, it has \(relation) "
                    + "already; partitions cannot be removed")
        }
        // Coordinators find their state by a hash modulo the number of partitions.
        if let contents = InternalTopic(name: topic.name)?.contents {
            if image.isProtected(topic: topic.name) {
                throw CommandRefusal(protected: topic.name, "lose \(contents)")
            }
            if !isForced, let refusal = ChangeCheck(.internalTopic(topic.name, contents: contents)).refusal {
                throw CommandRefusal(.policyViolation, refusal)
            }
        }
        let added = growth.partitionCount - present
        try context.checkCount(recordCount + Int(added))
        let factor = topic.partitions.first?.replicationFactor ?? 1
        let replicas: [[Int32]]
        if let assignments = growth.assignments {
            guard assignments.count == Int(added) else {
                throw CommandRefusal(
                    .invalidReplicaAssignment,
                    "\(added) partitions are to be added, replicas are given for \(assignments.count)")
            }
            var numbered: [Int32: [Int32]] = [:]
            for (index, list) in assignments.enumerated() { numbered[present + Int32(index)] = list }
            replicas = try NewPartition.checked(numbered, from: present, factor: factor, image)
        } else {
            try NewPartition.checkFactor(Int16(clamping: factor), placer, image)
            placer.beginTopic(topic, image)
            replicas = (0..<added).map { _ in placer.place(factor) }
        }
        try limit.add(replicas.joined())
        return replicas.enumerated().map { index, list in
            .partition(
                NewPartition.record(
                    topic.id, present + Int32(index), replicas: list,
                    Placement(isByHand: growth.assignments != nil),
                    image))
        }
    }
}
