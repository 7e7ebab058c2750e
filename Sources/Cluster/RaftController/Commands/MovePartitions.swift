internal import Base
public import ClusterMetadata
internal import KafkaProtocol
public import RecordFormat

/// Begins moves that the balancer has planned, each partition independently. A plan is older than the
/// metadata, so each move is checked again, and refused unless it is still what was planned and still safe.
public struct MovePartitions: ControllerCommand {
    /// The move of one partition.
    public struct Step: Hashable, Sendable {
        public var partition: TopicPartition
        /// The partition's replicas when the move was planned.
        public var before: [Int32]
        /// The preferred leader first. If these are the same brokers as before, the first becomes the leader.
        public var replicas: [Int32]
        /// For `Placement.moveReason`; not 0.
        public var reason: UInt8
        /// The move takes replicas off lost or drained brokers. Only such a move changes a placement by hand,
        /// or replaces a reassignment that no user has asked for.
        public var isEvacuation: Bool

        public init(
            _ partition: TopicPartition, before: [Int32], replicas: [Int32], reason: UInt8, isEvacuation: Bool
        ) {
            self.partition = partition
            self.before = before
            self.replicas = replicas
            self.reason = reason
            self.isEvacuation = isEvacuation
        }
    }

    public var steps: [Step]

    public init(_ steps: [Step]) { self.steps = steps }

    /// The outcomes are in the order of the steps: nil for a move that has begun.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[CommandRefusal?]> {
        try context.checkCount(steps.count)
        if image.balancer.isPaused { throw Self.refusal("the balancer is paused") }
        let rules = ReplicationRules(image, context.policy)
        var records: [MetadataRecord] = []
        var outcomes: [CommandRefusal?] = []
        var limit = PartitionLimit(image, fallback: context.policy.partitionLimit)
        var named: Set<TopicPartition> = []
        for step in steps {
            do throws(CommandRefusal) {
                guard named.insert(step.partition).inserted else { throw Self.refusal("it is named twice") }
                records.append(.partitionChange(try record(step, image, rules, &limit)))
                outcomes.append(nil)
            } catch {
                outcomes.append(error)
            }
        }
        return Decision(outcomes, records: records, isAtomic: false)
    }

    private static func refusal(_ reason: String) -> CommandRefusal {
        CommandRefusal(.invalidReplicaAssignment, reason)
    }

    private func record(
        _ step: Step, _ image: MetadataImage, _ rules: ReplicationRules, _ limit: inout PartitionLimit
    ) throws(CommandRefusal) -> PartitionChangeRecord {
        let (topicID, partition) = try image.find(step.partition)
        try checkIsFree(partition, for: step)
        try AlterPartitionReassignments.check(
            step.replicas, for: partition, allowsFactorChange: false, image)
        try checkBrokers(step, partition, image)
        try limit.add(step.replicas.filter { !partition.replicas.contains($0) })

        let own = rules[step.partition.topic]
        var transition = PartitionTransition(partition, topicID, step.partition.partition, own, image)
        transition.reassign(to: step.replicas)
        transition.keepsLeader = true
        let isElection = Set(step.replicas) == Set(partition.replicas)
        if isElection { transition.election = .preferred }
        guard var record = transition.record() else { throw Self.refusal("nothing would change") }

        let after = partition.applying(record)
        if isElection, after.plannedLeader ?? after.leader != step.replicas[0] {
            throw Self.refusal("broker \(step.replicas[0]) cannot lead it")
        }
        if after.inSyncReplicas.count < min(partition.inSyncReplicas.count, step.replicas.count) {
            throw Self.refusal("it would have fewer in-sync replicas")
        }
        if Reassignment(of: after).isUnderWay {
            var placement = partition.placement
            placement.moveReason = step.reason
            placement.write(to: &record)
        }
        return record
    }

    private func checkIsFree(_ partition: PartitionImage, for step: Step) throws(CommandRefusal) {
        guard partition.replicas == step.before else { throw Self.refusal("its replicas have changed") }
        guard partition.leader != PartitionImage.noLeader else { throw Self.refusal("it has no leader") }
        let (isMoving, placement) = (Reassignment(of: partition).isUnderWay, partition.placement)
        if isMoving, !step.isEvacuation || placement.isByHand && !placement.isBalancing {
            throw Self.refusal("it is being reassigned")
        }
        if placement.isByHand, !step.isEvacuation { throw Self.refusal("it was placed by hand") }
    }

    private func checkBrokers(
        _ step: Step, _ partition: PartitionImage, _ image: MetadataImage
    ) throws(CommandRefusal) {
        for id in step.replicas where !partition.replicas.contains(id) {
            guard image.brokers[id]?.isActive ?? false else {
                throw Self.refusal("broker \(id) is not active")
            }
        }
        func rackCount(_ ids: [Int32]) -> Int {
            NameSet(ids.compactMap { image.brokers[$0]?.rack }.filter { !$0.isEmpty }).count
        }
        // A rack does not count if its replica is gone already, or an operator wants it gone.
        let counted = partition.replicas.filter { id in
            !partition.removingReplicas.contains(id)
                && (!step.isEvacuation
                    || image.brokers[id].map { $0.isActive && $0.hasDirectory(of: partition) } == true
                        && image.balancer.drains[id] == nil)
        }
        if rackCount(step.replicas) < rackCount(counted) { throw Self.refusal("it would be in fewer racks") }
    }
}

/// Gives up reassignments that the balancer has begun. One whose new replica is in sync already goes on,
/// because the partition would lose that replica.
public struct RevertMoves: ControllerCommand {
    /// Nil for all.
    public var partitions: [TopicPartition]?

    public init(_ partitions: [TopicPartition]?) { self.partitions = partitions }

    /// The outcome lists the partitions that have their earlier replicas again.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[TopicPartition]> {
        let rules = ReplicationRules(image, context.policy)
        var records: [MetadataRecord] = []
        var reverted: [TopicPartition] = []
        var named: Set<TopicPartition> = []
        for place in partitions ?? image.balancingPartitions where named.insert(place).inserted {
            guard let (topicID, partition) = try? image.find(place), Self.mayRevert(partition) else {
                continue
            }
            let own = rules[place.topic]
            var transition = PartitionTransition(partition, topicID, place.partition, own, image)
            transition.reassign(to: Self.earlierReplicas(partition))
            transition.keepsLeader = true
            guard let record = transition.record() else { continue }
            records.append(.partitionChange(record))
            reverted.append(place)
        }
        return Decision(reverted, records: records, isAtomic: false)
    }

    /// Without a leader, a new replica may be the one with the most records.
    private static func mayRevert(_ partition: PartitionImage) -> Bool {
        let complete = partition.inSyncReplicas + partition.eligibleLeaders
        return partition.placement.isBalancing && partition.leader != PartitionImage.noLeader
            && !partition.addingReplicas.contains(where: complete.contains)
    }

    /// Each old replica gets the position back that a new one has taken, which restores the order.
    private static func earlierReplicas(_ partition: PartitionImage) -> [Int32] {
        var leaving = partition.removingReplicas.filter { !partition.addingReplicas.contains($0) }[...]
        let placed = partition.replicas.filter { !partition.removingReplicas.contains($0) }
            .compactMap { partition.addingReplicas.contains($0) ? leaving.popFirst() : $0 }
        return placed + leaving
    }
}

extension MetadataImage {
    /// The partitions with a reassignment that the balancer has begun, in a deterministic order.
    public var balancingPartitions: [TopicPartition] {
        var found: [TopicPartition] = []
        for topic in topics.all {
            for number in topic.partitions.indices where topic.partitions[number].placement.isBalancing {
                found.append(TopicPartition(topic: topic.name, partition: Int32(number)))
            }
        }
        return found.sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }
    }
}
