internal import Base
public import ClusterMetadata
internal import KafkaProtocol
public import RecordFormat

/// A partition leader's request to change the in-sync replicas (KIP-497, KIP-841). The request has a second
/// use: any replica reports what it lacks, and where its log ends while the partition has no leader, so that
/// the controller can elect the one with the longest log.
public struct AlterPartition: ControllerCommand {
    /// The requested change of one partition.
    public struct Change: Hashable, Sendable {
        public var topicID: TopicID
        public var partition: Int32
        public var leaderEpoch: LeaderEpoch
        public var partitionEpoch: Int32
        /// The proposed in-sync replicas: node IDs with their broker epochs (KIP-903), which are nil if
        /// unknown.
        public var inSyncReplicas: [Int32: Int64?]
        public var leaderRecoveryState: LeaderRecoveryState
        /// The log end of the sender's replica. If this is set, `inSyncReplicas` is ignored.
        public var report: LogEndReport?
        /// The in-sync replica that is to lead instead: as planned, or from a damaged leader of 0.7.0.
        public var successor: Int32?
        /// What the sender's replica lacks. If this is set, `inSyncReplicas` is ignored.
        public var shortfall: Shortfall?

        var isReport: Bool { report != nil || shortfall != nil }

        /// Whether no leader has been elected since the sender read the end of its log.
        func isEndCurrent(in partition: PartitionImage) -> Bool {
            partition.leader == PartitionImage.noLeader && leaderEpoch == partition.leaderEpoch
        }

        public init(
            topicID: TopicID, partition: Int32, leaderEpoch: LeaderEpoch, partitionEpoch: Int32,
            inSyncReplicas: [Int32: Int64?], leaderRecoveryState: LeaderRecoveryState = .recovered
        ) {
            self.topicID = topicID
            self.partition = partition
            self.leaderEpoch = leaderEpoch
            self.partitionEpoch = partitionEpoch
            self.inSyncReplicas = inSyncReplicas
            self.leaderRecoveryState = leaderRecoveryState
        }

        /// Asks for the election of `successor`, and leaves the in-sync replicas as they are.
        public init(topicID: TopicID, partition: Int32, _ image: PartitionImage, successor: Int32) {
            self.init(
                topicID: topicID, partition: partition, leaderEpoch: image.leaderEpoch,
                partitionEpoch: image.partitionEpoch,
                inSyncReplicas: Dictionary(uniqueKeysWithValues: image.inSyncReplicas.map { ($0, nil) }))
            self.successor = successor
        }
    }

    /// The state of a partition after the change.
    public struct AlteredPartition: Hashable, Sendable {
        public let leader: Int32
        public let leaderEpoch: LeaderEpoch
        public let inSyncReplicas: [Int32]
        public let leaderRecoveryState: LeaderRecoveryState
        public let partitionEpoch: Int32

        public init(
            leader: Int32, leaderEpoch: LeaderEpoch, inSyncReplicas: [Int32],
            leaderRecoveryState: LeaderRecoveryState, partitionEpoch: Int32
        ) {
            self.leader = leader
            self.leaderEpoch = leaderEpoch
            self.inSyncReplicas = inSyncReplicas
            self.leaderRecoveryState = leaderRecoveryState
            self.partitionEpoch = partitionEpoch
        }

        init(_ partition: PartitionImage) {
            leader = partition.leader
            leaderEpoch = partition.leaderEpoch
            inSyncReplicas = partition.inSyncReplicas
            leaderRecoveryState = partition.leaderRecoveryState
            partitionEpoch = partition.partitionEpoch
        }
    }

    private struct Place: Hashable {
        let topicID: TopicID
        let partition: Int32
    }

    /// The outcome for one partition.
    public struct PartitionOutcome: Sendable {
        public let topicID: TopicID
        public let partition: Int32
        public let result: Result<AlteredPartition, CommandRefusal>

        public init(
            topicID: TopicID, partition: Int32, result: Result<AlteredPartition, CommandRefusal>
        ) {
            self.topicID = topicID
            self.partition = partition
            self.result = result
        }
    }

    public var brokerID: Int32
    public var brokerEpoch: Int64
    public var changes: [Change]

    public init(brokerID: Int32, brokerEpoch: Int64, changes: [Change]) {
        self.brokerID = brokerID
        self.brokerEpoch = brokerEpoch
        self.changes = changes
    }

    /// The outcomes are in the order of the changes.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[PartitionOutcome]> {
        _ = try RegisteredBroker.find(brokerID, epoch: brokerEpoch, image)
        try context.checkCount(changes.count)
        let rules = ReplicationRules(image, context.policy)
        var records: [MetadataRecord] = []
        var outcomes: [PartitionOutcome] = []
        var named: Set<Place> = []
        for change in changes {
            var result: Result<AlteredPartition, CommandRefusal>
            do throws(CommandRefusal) {
                guard named.insert(Place(topicID: change.topicID, partition: change.partition)).inserted
                else { throw CommandRefusal(.invalidRequest, "the partition is named more than once") }
                let (topic, before) = try partition(change, image)
                try check(change, before, image)
                try checkDemotions(change, before, rules[topic.name], image)
                let record = transition(change, before, rules[topic.name], image).record()
                if let record { records.append(.partitionChange(record)) }
                let after = record.map { before.applying($0) } ?? before
                // The requesting broker may no longer be the leader: its change can complete a reassignment,
                // or let another replica take over during a controlled shutdown.
                result =
                    after.leader == brokerID || change.isReport
                    ? .success(AlteredPartition(after))
                    : .failure(
                        CommandRefusal(.newLeaderElected, "broker \(after.leader) leads it from now on"))
            } catch {
                result = .failure(error)
            }
            outcomes.append(
                PartitionOutcome(topicID: change.topicID, partition: change.partition, result: result))
        }
        return Decision(outcomes, records: records)
    }

    private func partition(
        _ change: Change, _ image: MetadataImage
    ) throws(CommandRefusal) -> (TopicImage, PartitionImage) {
        guard let topic = image.topics[change.topicID] else {
            throw CommandRefusal(.unknownTopicID, "there is no topic with the ID \(change.topicID)")
        }
        guard let partition = image.topics[change.topicID, change.partition] else {
            throw CommandRefusal(
                .unknownTopicOrPartition,
                "topic \(change.topicID) has no partition \(change.partition)")
        }
        return (topic, partition)
    }

    private func transition(
        _ change: Change, _ partition: PartitionImage, _ rules: ReplicationRules.Topic, _ image: MetadataImage
    ) -> PartitionTransition {
        var transition = PartitionTransition(partition, change.topicID, change.partition, rules, image)
        transition.keepsLeader = true
        if change.isReport {
            if let report = change.report, change.isEndCurrent(in: partition) {
                transition.reported = (brokerID, report)
            }
            transition.reportedShortfall = change.shortfall.map { (brokerID, $0) }
            return transition
        }
        var inSync = partition.replicas.filter { change.inSyncReplicas.keys.contains($0) }
        // If the leader is shutting down and another replica is in sync, remove the leader from the in-sync
        // replicas, so that another replica is elected.
        if inSync.count > 1, !image.canLead(brokerID, partition) { inSync.removeAll { $0 == brokerID } }
        transition.inSyncReplicas = inSync
        transition.recoveryState = change.leaderRecoveryState
        transition.successor = change.successor
        transition.isSuccessorReady = change.successor != nil
        return transition
    }

    /// Refuses a change whose epochs differ from the controller's, or that lists replicas that cannot be in
    /// sync.
    private func check(
        _ change: Change, _ partition: PartitionImage, _ image: MetadataImage
    ) throws(CommandRefusal) {
        if change.isReport {
            guard partition.replicas.contains(brokerID) else {
                throw CommandRefusal(.notLeaderOrFollower, "broker \(brokerID) has no replica of it")
            }
            // Do not check the partition epoch, because each report of another replica increases it.
            if change.shortfall != nil || change.isEndCurrent(in: partition) { return }
            throw CommandRefusal(.fencedLeaderEpoch, "a leader was elected since the end of the log was read")
        }
        try checkEpochs(change, partition)
        let named = change.inSyncReplicas
        guard !named.isEmpty, named.keys.allSatisfy({ partition.replicas.contains($0) }),
            named.keys.contains(brokerID)
        else {
            throw CommandRefusal(
                .invalidRequest,
                "the in-sync replicas must be a subset of \(partition.replicas), the leader among them")
        }
        if change.leaderRecoveryState == .recovering {
            guard partition.leaderRecoveryState == .recovering else {
                throw CommandRefusal(.invalidRequest, "a leader that has recovered does not recover again")
            }
            guard named.count == 1 else {
                throw CommandRefusal(
                    .invalidRequest, "while the leader recovers no other replica can be in sync")
            }
        }
        for (id, epoch) in named.sorted(by: { $0.key < $1.key }) {
            let known = image.brokers[id]?.epoch
            // The requesting leader may stay in sync even during its controlled shutdown. Its broker epoch
            // has already been checked.
            let isActive = id == brokerID || image.canLead(id, partition)
            guard isActive, epoch ?? known == known else {
                throw CommandRefusal(
                    .ineligibleReplica,
                    "broker \(id) is fenced, stopping or was restarted, or its directory is offline")
            }
        }
    }

    /// Refuses to add a demoted replica that is not needed. Leaders that know of the demotion do not ask.
    private func checkDemotions(
        _ change: Change, _ partition: PartitionImage, _ rules: ReplicationRules.Topic, _ image: MetadataImage
    ) throws(CommandRefusal) {
        if change.isReport { return }
        let barred = image.barredReplicas(of: partition, minimum: rules.minimumInSyncReplicas)
        if let id = barred.first(where: change.inSyncReplicas.keys.contains) {
            throw CommandRefusal(.ineligibleReplica, "broker \(id) is demoted")
        }
    }

    private func checkEpochs(_ change: Change, _ partition: PartitionImage) throws(CommandRefusal) {
        // If the request has a higher epoch than this controller knows, this controller's metadata are stale,
        // so another node must have become the active controller.
        if change.leaderEpoch > partition.leaderEpoch || change.partitionEpoch > partition.partitionEpoch {
            throw CommandRefusal(
                .notController,
                "leader epoch \(change.leaderEpoch) and partition epoch \(change.partitionEpoch) are not "
                    + "known here, only \(partition.leaderEpoch) and \(partition.partitionEpoch)")
        }
        if change.leaderEpoch < partition.leaderEpoch {
            throw CommandRefusal(
                .fencedLeaderEpoch,
                "leader epoch \(change.leaderEpoch) is stale, it is now \(partition.leaderEpoch)")
        }
        guard partition.leader == brokerID else {
            throw CommandRefusal(
                .invalidRequest, "broker \(brokerID) does not lead it, broker \(partition.leader) does")
        }
        if change.partitionEpoch < partition.partitionEpoch {
            throw CommandRefusal(
                .invalidUpdateVersion,
                "partition epoch \(change.partitionEpoch) is stale, it is now \(partition.partitionEpoch)")
        }
    }
}
