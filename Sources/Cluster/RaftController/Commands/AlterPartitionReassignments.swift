public import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
public import RecordFormat

/// Starts or cancels partition reassignments (KIP-455), each partition independently. A reassignment begins
/// immediately and ends when all target replicas are in sync and complete.
public struct AlterPartitionReassignments: ControllerCommand {
    /// The target replicas of one partition.
    public struct Target: Hashable, Sendable {
        public var partition: TopicPartition
        /// The node IDs of the target replicas, preferred leader first. Nil cancels a reassignment in
        /// progress.
        public var replicas: [Int32]?

        public init(_ partition: TopicPartition, replicas: [Int32]?) {
            self.partition = partition
            self.replicas = replicas
        }
    }

    /// The outcome for one partition.
    public struct PartitionOutcome: Sendable {
        public let partition: TopicPartition
        /// The error; nil if the reassignment has begun or is complete.
        public let refusal: CommandRefusal?
    }

    public var targets: [Target]
    /// Whether a reassignment may change a partition's replication factor (KIP-860).
    public var allowsFactorChange: Bool
    /// Whether a user has chosen the replicas, so that the balancer leaves them where they are.
    public var isByHand: Bool

    public init(_ targets: [Target], allowsFactorChange: Bool = true, isByHand: Bool = false) {
        self.isByHand = isByHand
        self.targets = targets
        self.allowsFactorChange = allowsFactorChange
    }

    /// The outcomes are in the order of the targets.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[PartitionOutcome]> {
        try context.checkCount(targets.count)
        let rules = ReplicationRules(image, context.policy)
        var records: [MetadataRecord] = []
        var outcomes: [PartitionOutcome] = []
        var limit = PartitionLimit(image, fallback: context.policy.partitionLimit)
        var named: Set<TopicPartition> = []
        let topicRules = context.policy.topicRules(image)
        for target in targets {
            do throws(CommandRefusal) {
                guard named.insert(target.partition).inserted else {
                    throw CommandRefusal(.invalidRequest, "\(target.partition) is named more than once")
                }
                if let topicRules { try Self.check(target, topicRules, image) }
                if let record = try record(
                    target, image, rules[target.partition.topic], &limit)
                {
                    records.append(.partitionChange(record))
                }
                outcomes.append(PartitionOutcome(partition: target.partition, refusal: nil))
            } catch {
                outcomes.append(PartitionOutcome(partition: target.partition, refusal: error))
            }
        }
        let accepted = zip(targets, outcomes).filter { $1.refusal == nil }.map(\.0)
        let marks = isByHand && !context.hasKafkaNode ? Self.relief(by: accepted, image) : []
        return Decision(outcomes, records: marks + records, isAtomic: false)
    }

    /// Marks the brokers that only lose replicas, and unmarks those that get any. Tools empty a broker in
    /// many steps, so the first one counts.
    private static func relief(by targets: [Target], _ image: MetadataImage) -> [MetadataRecord] {
        var (losing, gaining): (Set<Int32>, Set<Int32>) = ([], [])
        for target in targets {
            guard let wanted = target.replicas, let (_, partition) = try? image.find(target.partition) else {
                continue
            }
            losing.formUnion(partition.replicas.filter { !wanted.contains($0) && image.brokers[$0] != nil })
            gaining.formUnion(wanted.filter { !partition.replicas.contains($0) })
        }
        var state = image.balancer
        state.relieved = state.relieved.union(losing).subtracting(gaining)
        return state.records(since: image.balancer)
    }

    private func record(
        _ target: Target, _ image: MetadataImage, _ rules: ReplicationRules.Topic,
        _ limit: inout PartitionLimit
    ) throws(CommandRefusal) -> PartitionChangeRecord? {
        let (topicID, partition) = try image.find(target.partition)
        let replicas: [Int32]
        var keepsCount = partition.placement.keepsCount
        if let wanted = target.replicas {
            replicas = wanted
            try Self.check(wanted, for: partition, allowsFactorChange: allowsFactorChange, image)
            let count = Reassignment.replicasBefore(partition).count
            if wanted.count < count {
                try Self.checkShrinking(target.partition.topic, from: count, to: wanted.count, image)
                keepsCount = target.partition.partition == 0
            }
            try limit.add(wanted.filter { !partition.replicas.contains($0) })
        } else {
            replicas = try replicasToReturnTo(target.partition, partition, rules)
        }
        var transition = PartitionTransition(
            partition, topicID, target.partition.partition, rules, image)
        transition.reassign(to: replicas)
        transition.keepsLeader = true
        // Also where the replicas stay the same: the user wants them there.
        let placement = Placement(
            isByHand: partition.placement.isByHand || isByHand && target.replicas != nil,
            keepsCount: keepsCount)
        if placement == partition.placement { return transition.record() }
        var record =
            transition.record()
            ?? PartitionChangeRecord(partitionID: target.partition.partition, topicID: topicID)
        placement.write(to: &record)
        return record
    }

    /// A cancellation only restores what the partition had.
    private static func check(_ target: Target, _ rules: TopicRuleCheck, _ image: MetadataImage)
        throws(CommandRefusal)
    {
        let (id, partition) = try image.find(target.partition)
        var count: Int { Reassignment.replicasBefore(partition).count }
        guard let wanted = target.replicas, wanted.count != count, let topic = image.topics[id] else {
            return
        }
        var shape = TopicShape(topic, image)
        shape.replicaCount = count
        try rules.check(shape) { $0.replicaCount = wanted.count }
    }

    private static func checkShrinking(
        _ topic: String, from count: Int, to newCount: Int, _ image: MetadataImage
    ) throws(CommandRefusal) {
        let isProtected = image.isProtected(topic: topic)
        let change = ClusterChange.topic(
            topic, from: TopicLayout(replicaCount: count, isProtected: isProtected),
            to: TopicLayout(replicaCount: newCount, isProtected: isProtected))
        if let refusal = ChangeCheck(change).refusal { throw CommandRefusal(.policyViolation, refusal) }
    }

    /// Returns the replicas that a partition gets back when its reassignment is cancelled. Throws if no
    /// reassignment is in progress. Also throws if none of those replicas has all committed records, unless
    /// unclean elections are enabled.
    private func replicasToReturnTo(
        _ place: TopicPartition, _ partition: PartitionImage, _ rules: ReplicationRules.Topic
    ) throws(CommandRefusal) -> [Int32] {
        guard Reassignment(of: partition).isUnderWay else {
            throw CommandRefusal(
                .noReassignmentInProgress, "no reassignment of \(place) is in progress")
        }
        let replicas = Reassignment.replicasBefore(partition)
        let complete = partition.inSyncReplicas + partition.eligibleLeaders
        guard complete.contains(where: replicas.contains) || rules.allowsUncleanLeaders else {
            throw CommandRefusal(
                .invalidReplicaAssignment,
                "only new replicas, \(complete), have all records: cancelling would lose some")
        }
        return replicas
    }

    /// Throws if a partition cannot have these replicas.
    static func check(
        _ replicas: [Int32], for partition: PartitionImage, allowsFactorChange: Bool, _ image: MetadataImage
    ) throws(CommandRefusal) {
        guard !replicas.isEmpty else {
            throw CommandRefusal(.invalidReplicaAssignment, "a partition needs a replica, none is named")
        }
        guard Set(replicas).count == replicas.count else {
            throw CommandRefusal(.invalidReplicaAssignment, "a broker is named twice in \(replicas)")
        }
        let before = Reassignment.replicasBefore(partition)
        for replica in replicas where !before.contains(replica) {
            guard let broker = image.brokers[replica] else {
                throw CommandRefusal(.invalidReplicaAssignment, "broker \(replica) is not registered")
            }
            if image.isCordoned(broker) {
                throw CommandRefusal(
                    .invalidReplicaAssignment, "broker \(replica) is cordoned: it takes no new replicas")
            }
        }
        let count = partition.replicationFactor
        if !allowsFactorChange, replicas.count != count {
            throw CommandRefusal(
                .invalidReplicationFactor,
                "\(replicas.count) replicas are named, the partition has \(count), and the request does not "
                    + "allow another number")
        }
    }
}
