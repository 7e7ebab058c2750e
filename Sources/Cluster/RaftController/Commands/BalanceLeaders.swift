public import ClusterMetadata
internal import KafkaProtocol

/// The periodic leader election, which runs every `leader.imbalance.check.interval.seconds`. It moves
/// leaderships back to preferred replicas, and elects leaders for leaderless partitions where possible. It
/// also completes reassignments whose target replicas are all in sync and active by now.
public struct BalanceLeaders: ControllerCommand {
    /// The result of one round of balancing.
    public struct Outcome: Hashable, Sendable {
        /// The number of partitions that were changed.
        public let count: Int
        /// Whether more partitions need a change. If so, submit the command again immediately.
        public let hasMore: Bool
        /// The partitions whose preferred leader is the restored broker, but is not in sync yet.
        public internal(set) var waitingCount = 0
    }

    /// The maximum partitions that one command changes, as in Kafka. This keeps clients from losing all their
    /// leaders at once, and lets other commands run in between.
    public static let maximumCount = 1000

    /// `auto.leader.rebalance.enable`: whether leaderships move back to preferred replicas.
    public var restoresPreferredLeaders: Bool
    /// `leader.imbalance.per.broker.percentage`: a broker gets its leaderships back when other brokers lead
    /// more than this percentage of the partitions for which it is the preferred leader.
    public var imbalancePercentage: Int

    /// If set, this broker gets all its leaderships back, and no other does.
    private var restored: Int32?

    /// For a broker whose demotion has ended.
    public init(restoring brokerID: Int32) {
        self.init()
        restored = brokerID
    }

    public init(restoresPreferredLeaders: Bool = true, imbalancePercentage: Int = 10) {
        self.restoresPreferredLeaders = restoresPreferredLeaders
        self.imbalancePercentage = imbalancePercentage
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Outcome> {
        let owed: Set<Int32> =
            restored.map { [$0] } ?? (restoresPreferredLeaders ? brokersOwedLeaderships(image) : [])
        let elections = PartitionChanges.find(
            image, context.policy, context.scan, electionLimit: Self.maximumCount + 1
        ) { partition in
            partition.leader == PartitionImage.noLeader || !partition.removingReplicas.isEmpty
                || Self.isMisplaced(partition, owed)
        } _: { transition in
            transition.keepsLeader = true
            if Self.isMisplaced(transition.partition, owed) { transition.election = .preferred }
        }
        var outcome = Outcome(
            count: min(elections.count, Self.maximumCount), hasMore: elections.count > Self.maximumCount)
        if let restored {
            for topic in image.topics.all {
                outcome.waitingCount += topic.partitions.count {
                    $0.replicas.first == restored && !$0.inSyncReplicas.contains(restored)
                }
            }
        }
        return Decision(outcome, records: Array(elections.prefix(Self.maximumCount)))
    }

    private static func isMisplaced(_ partition: PartitionImage, _ owed: Set<Int32>) -> Bool {
        guard partition.leader != PartitionImage.noLeader, let preferred = partition.replicas.first,
            preferred != partition.leader
        else { return false }
        return owed.contains(preferred) && partition.inSyncReplicas.contains(preferred)
    }

    /// The active brokers that lead too few of the partitions for which they are the preferred leader.
    private func brokersOwedLeaderships(_ image: MetadataImage) -> Set<Int32> {
        var misplaced: [Int32: Int] = [:]
        for topic in image.topics.all {
            for partition in topic.partitions {
                if let preferred = partition.replicas.first, preferred != partition.leader {
                    misplaced[preferred, default: 0] += 1
                }
            }
        }
        let owed = misplaced.filter { broker, count in
            guard image.brokers[broker]?.isActive ?? false else { return false }
            let all = image.topics.replicaCounts[broker]?.leaders ?? 0
            return count * 100 > all * imbalancePercentage
        }
        return Set(owed.keys)
    }
}
