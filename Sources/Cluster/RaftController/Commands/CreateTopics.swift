internal import Base
public import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
public import RecordFormat

/// Creates topics. Each topic succeeds or fails independently.
public struct CreateTopics: MutatingCommand {
    /// A topic to be created.
    public struct NewTopic: Hashable, Sendable {
        public var name: String
        /// The number of partitions; nil to use `assignments` or the cluster's default.
        public var partitionCount: Int32?
        /// The replication factor; nil to use `assignments` or the cluster's default.
        public var replicationFactor: Int16?
        /// The replicas of each partition, the preferred leader first; empty: the controller chooses.
        public var assignments: [Int32: [Int32]]
        /// The topic's settings. A nil value is an error.
        public var configuration: [String: String?]

        public init(
            name: String, partitionCount: Int32? = nil, replicationFactor: Int16? = nil,
            assignments: [Int32: [Int32]] = [:], configuration: [String: String?] = [:]
        ) {
            self.name = name
            self.partitionCount = partitionCount
            self.replicationFactor = replicationFactor
            self.assignments = assignments
            self.configuration = configuration
        }
    }

    /// A topic that was created, or would have been without `validateOnly`.
    public struct CreatedTopic: Hashable, Sendable {
        public let id: TopicID
        public let partitionCount: Int32
        public let replicationFactor: Int16
        public let configuration: [String: String]

        public init(
            id: TopicID, partitionCount: Int32, replicationFactor: Int16, configuration: [String: String]
        ) {
            self.id = id
            self.partitionCount = partitionCount
            self.replicationFactor = replicationFactor
            self.configuration = configuration
        }
    }

    /// The outcome for one topic.
    public struct TopicOutcome: Sendable {
        public let name: String
        public let result: Result<CreatedTopic, CommandRefusal>

        public init(name: String, result: Result<CreatedTopic, CommandRefusal>) {
            self.name = name
            self.result = result
        }
    }

    public var topics: [NewTopic]
    /// Only checks; creates nothing.
    public var validateOnly: Bool
    public var allowance: MutationAllowance?
    /// A random number that is the same for all attempts of one request. It determines half of each
    /// topic's ID, so any controller recognizes the topics of an attempt whose response was lost. The other
    /// half stays random, so a topic that was deleted in between does not get its ID again.
    public var retryToken: UInt64?

    public init(topics: [NewTopic], validateOnly: Bool = false) {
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
        let limit = PartitionLimit(image, fallback: context.policy.partitionLimit)
        var placer = ReplicaPlacer(
            image.openBrokers, holding: image.topics, within: limit, &context.generator)
        var state = Draft(
            image: image, rules: context.policy.topicRules(image), limit: limit,
            allowance: validateOnly ? nil : allowance)
        var outcomes: [TopicOutcome] = []
        var marks = retryToken.map { SeededGenerator(seed: $0) }
        for topic in topics {
            let mark = marks?.next()
            guard let count = counts.removeValue(forKey: topic.name) else { continue }
            let before = (placer, state.limit)
            do throws(CommandRefusal) {
                if count > 1 {
                    throw CommandRefusal(
                        .invalidRequest, "topic \(TopicName.quoted(topic.name)) is named \(count) times")
                }
                if let made = earlierResult(topic.name, mark: mark, image) {
                    outcomes.append(TopicOutcome(name: topic.name, result: .success(made)))
                    continue
                }
                let made = try create(topic, mark: mark, &state, &placer, &context)
                outcomes.append(TopicOutcome(name: topic.name, result: .success(made)))
            } catch {
                (placer, state.limit) = before
                outcomes.append(TopicOutcome(name: topic.name, result: .failure(error)))
            }
        }
        return Decision(outcomes, records: validateOnly ? [] : state.records)
    }

    public func mutationCount(_ outcome: [TopicOutcome]) -> Int {
        if validateOnly { return 0 }
        return outcome.reduce(0) { count, topic in
            if case .success(let made) = topic.result { count + Int(made.partitionCount) } else { count }
        }
    }

    public func refusals(in outcome: [TopicOutcome]) -> [CommandRefusal] {
        outcome.compactMap { if case .failure(let refusal) = $0.result { refusal } else { nil } }
    }

    /// The records, names and replicas of the topics that this command has accepted so far.
    private struct Draft {
        let image: MetadataImage
        let rules: TopicRuleCheck?
        var limit: PartitionLimit
        var allowance: MutationAllowance?
        var records: [MetadataRecord] = []
        var plainNames: NameDictionary<String> = [:]

        /// Returns an existing or just created topic whose name equals `name` when '.' and '_' are treated as
        /// the same character. Two such topics would have the same name in metrics.
        func lookalike(of name: String) -> String? {
            image.topics.lookalike(of: name) ?? plainNames[TopicsImage.plain(name)]
        }
    }

    private func earlierResult(_ name: String, mark: UInt64?, _ image: MetadataImage) -> CreatedTopic? {
        guard let mark, let topic = image.topics[name], topic.id.rawValue.low == mark else { return nil }
        return CreatedTopic(
            id: topic.id, partitionCount: Int32(topic.partitions.count),
            replicationFactor: Int16(clamping: topic.partitions.first?.replicationFactor ?? 0),
            configuration: image.configurations[.topic(name)])
    }

    private func create(
        _ topic: NewTopic, mark: UInt64?, _ draft: inout Draft, _ placer: inout ReplicaPlacer,
        _ context: inout DecisionContext
    ) throws(CommandRefusal) -> CreatedTopic {
        try checkName(topic.name, draft)
        let settings = try checkedSettings(topic, context.policy)
        if let folder = TieringRules.restoredFolder(settings) {
            try TieringRules.checkUnused(folder, draft.image)
        }
        let assignments = try assignments(topic, LeaderRack(settings), draft.image, &placer, context)
        try draft.rules?.check(
            new: TopicShape(
                name: topic.name, partitionCount: assignments.count,
                replicaCount: assignments.first?.count ?? 0, settings: settings))
        let id = context.newTopicID(draft.image.topics, mark: mark)
        var records: [MetadataRecord] = [.topic(TopicRecord(name: topic.name, topicID: id))]
        for (key, value) in settings.sorted(by: { $0.key < $1.key }) {
            records.append(
                .configuration(
                    ConfigRecord(
                        resourceType: ConfigurationResourceType.topic.rawValue, resourceName: topic.name,
                        name: key, value: value)))
        }
        let possibleCount = min(placer.brokerCount, GrowReplicas.fullFactor(context.policy))
        for (number, replicas) in assignments.enumerated() {
            let placement = Placement(
                isByHand: !topic.assignments.isEmpty,
                keepsCount: number == 0 && replicas.count < possibleCount)
            records.append(
                .partition(NewPartition.record(id, Int32(number), replicas: replicas, placement, draft.image))
            )
        }
        try context.checkCount(draft.records.count + records.count)
        try draft.limit.add(assignments.joined())
        try draft.allowance?.chargePartitions(assignments.count)
        draft.records += records
        draft.plainNames[TopicsImage.plain(topic.name)] = topic.name
        return CreatedTopic(
            id: id, partitionCount: Int32(assignments.count),
            replicationFactor: Int16(assignments.first?.count ?? 0), configuration: settings)
    }

    private func checkName(_ name: String, _ draft: Draft) throws(CommandRefusal) {
        if let problem = TopicName.problem(name) { throw CommandRefusal(.invalidTopicException, problem) }
        // Not TOPIC_ALREADY_EXISTS, which applications take for a success.
        if draft.image.topics.isDeleted(name) {
            throw CommandRefusal(
                .policyViolation,
                "topic \(name) is deleted, and keeps its name for its grace period; bring it back with "
                    + "dmq topic undelete \(name), or free the name with dmq topic purge \(name)")
        }
        if draft.image.topics.id(named: name) != nil {
            throw CommandRefusal(.topicAlreadyExists, "topic \(name) exists already")
        }
        if name == MetadataLog.topic {
            throw CommandRefusal(.invalidRequest, "\(name) is reserved for internal use")
        }
        if let other = draft.lookalike(of: name) {
            throw CommandRefusal(
                .invalidTopicException,
                "topic \(name) collides with topic \(other): metrics cannot tell '.' from '_'")
        }
    }

    private func checkedSettings(
        _ topic: NewTopic, _ policy: CommandPolicy
    ) throws(CommandRefusal) -> [String: String] {
        var settings: [String: String] = [:]
        for (key, value) in topic.configuration.sorted(by: { $0.key < $1.key }) {
            guard let value else {
                throw CommandRefusal(.invalidConfig, "\(key) has no value; give one, or leave it out")
            }
            settings[key] = value
        }
        if let problem = policy.rules.problem(.topic(topic.name), settings) {
            throw CommandRefusal(.invalidConfig, problem)
        }
        return settings
    }

    /// The replicas of each partition: the request's manual assignment after validation, or a new placement.
    private func assignments(
        _ topic: NewTopic, _ rack: LeaderRack?, _ image: MetadataImage, _ placer: inout ReplicaPlacer,
        _ context: DecisionContext
    ) throws(CommandRefusal) -> [[Int32]] {
        if !topic.assignments.isEmpty {
            if topic.partitionCount != nil {
                throw CommandRefusal(
                    .invalidRequest, "a topic with an assignment of replicas has no number of partitions")
            }
            if topic.replicationFactor != nil {
                throw CommandRefusal(
                    .invalidRequest, "a topic with an assignment of replicas has no replication factor")
            }
            try context.checkCount(topic.assignments.count)
            let assignments = try NewPartition.checked(topic.assignments, from: 0, factor: nil, image)
            return assignments
        }
        let count = topic.partitionCount ?? context.policy.defaultPartitionCount
        guard count > 0 else {
            throw CommandRefusal(
                .invalidPartitions, "a topic of \(count) partitions is not possible; ask for 1 or more")
        }
        // Check the count before placing replicas, so that a huge count allocates nothing.
        try context.checkCount(Int(count))
        let usual =
            context.policy.defaultReplicationFactor ?? Int16(clamping: max(1, min(3, placer.brokerCount)))
        let factor = topic.replicationFactor ?? usual
        try NewPartition.checkFactor(factor, placer, image)
        guard placer.activeCount > 0 else {
            throw CommandRefusal(
                .invalidReplicationFactor, "all brokers are fenced; wait until one of them is unfenced")
        }
        placer.beginTopic(leaders: rack?.favouredBrokers(image))
        return (0..<count).map { _ in placer.place(Int(factor)) }
    }
}

/// Builds and validates new partitions, for `CreateTopics` and `CreatePartitions`.
enum NewPartition {
    /// Returns the record that creates a partition. All replicas on active brokers start in sync, because all
    /// logs are still empty. Demoted ones join later if they are needed.
    static func record(
        _ topicID: TopicID, _ number: Int32, replicas: [Int32], _ placement: Placement, _ image: MetadataImage
    ) -> PartitionRecord {
        func condition(_ replica: Int32) -> ReplicaCondition {
            image.condition(of: replica, in: image.brokers[replica]?.defaultDirectory)
        }
        let active = ReplicaCondition.keptInSync(
            replicas.filter { image.brokers[$0]?.isActive ?? false }, minimum: 1, condition)
        let leader = active.min { condition($0) < condition($1) }
        var record = PartitionRecord(
            partitionID: number, topicID: topicID, replicas: replicas,
            inSyncReplicas: active.isEmpty ? Array(replicas.prefix(1)) : active,
            leader: leader ?? PartitionImage.noLeader, leaderEpoch: LeaderEpoch(0),
            partitionEpoch: 0,
            directories: image.metadataVersion.hasDirectories
                ? replicas.map { image.brokers[$0]?.defaultDirectory ?? .unassigned } : [])
        if placement != Placement() { record.unknownTaggedFields = [placement.field] }
        return record
    }

    static func checkFactor(
        _ factor: Int16, _ placer: ReplicaPlacer, _ image: MetadataImage
    ) throws(CommandRefusal) {
        let (brokerCount, cordonedCount) = (placer.brokerCount, image.brokers.count - placer.brokerCount)
        guard factor > 0 else {
            throw CommandRefusal(
                .invalidReplicationFactor,
                "a replication factor of \(factor) is not possible; ask for 1 or more")
        }
        guard Int(factor) <= brokerCount else {
            throw CommandRefusal(
                .invalidReplicationFactor,
                "a replication factor of \(factor) needs \(factor) brokers, the cluster has \(brokerCount)"
                    + (cordonedCount > 0 ? " beside \(cordonedCount) that take no new replicas" : "")
                    + "; ask for \(max(1, brokerCount)) or less, or add brokers")
        }
    }

    /// Validates a manual replica assignment, and returns the replicas in partition order.
    ///
    /// - Parameters:
    ///   - first: the number that the first partition must have.
    ///   - factor: the required number of replicas; nil requires the same number as the first partition has.
    static func checked(
        _ assignments: [Int32: [Int32]], from first: Int32, factor: Int?, _ image: MetadataImage
    ) throws(CommandRefusal) -> [[Int32]] {
        var result: [[Int32]] = []
        var expected = factor
        for (number, replicas) in assignments.sorted(by: { $0.key < $1.key }) {
            func refusal(_ reason: String) -> CommandRefusal {
                CommandRefusal(.invalidReplicaAssignment, "partition \(number): \(reason)")
            }
            guard number == first + Int32(result.count) else {
                throw refusal("partitions must be numbered from \(first) on without gaps")
            }
            guard !replicas.isEmpty else { throw refusal("it has no replica") }
            guard Set(replicas).count == replicas.count else { throw refusal("a broker is named twice") }
            if let unknown = replicas.first(where: { image.brokers[$0] == nil }) {
                throw refusal("broker \(unknown) is not registered")
            }
            if let cordoned = replicas.first(where: { image.brokers[$0].map(image.isCordoned) ?? false }) {
                throw refusal("broker \(cordoned) is cordoned: it takes no new replicas")
            }
            guard replicas.contains(where: { image.brokers[$0]?.isActive ?? false }) else {
                throw refusal("all of its brokers are fenced")
            }
            guard replicas.count == expected ?? replicas.count else {
                throw refusal("it has \(replicas.count) replicas, not \(expected ?? 0) as the others")
            }
            expected = replicas.count
            result.append(replicas)
        }
        return result
    }
}
