public import ClusterMetadata
internal import RecordFormat

/// Adds replicas to topics that have too few because the cluster had too few brokers when they were created.
///
/// - An internal topic grows whenever it has fewer replicas than its configured replication factor.
/// - Any other topic grows when a new broker joins, but only if every earlier broker has a replica of it. It
///   grows up to `default.replication.factor`.
///
/// A topic that was created with fewer replicas than brokers does not grow, because that was intended.
/// `Placement.keepsCount` records that: later the metadata cannot tell a new broker from an empty one that
/// has restarted.
public struct GrowReplicas: ControllerCommand {
    /// The replication factors of internal topics, by name.
    public var internalFactors: [String: Int]
    /// The ID of a broker that has just become active. Topics other than internal ones grow only if this
    /// broker is new, which means that it has no replicas yet.
    public var joined: Int32?

    /// The default of `default.replication.factor` and of the settings for internal topics.
    public static let usualFactor = 3

    public init(internalFactors: [String: Int] = [:], joined: Int32? = nil) {
        self.internalFactors = internalFactors
        self.joined = joined
    }

    /// The replication factor at which topics other than internal ones stop growing.
    static func fullFactor(_ policy: CommandPolicy) -> Int {
        policy.defaultReplicationFactor.map(Int.init) ?? usualFactor
    }

    /// The outcome is the number of partitions that get more replicas.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Int> {
        let brokersBefore = brokersBeforeJoin(image)
        let usual = Self.fullFactor(context.policy)
        let targets = ReplicaGrowth.targets(
            image, maximumCount: context.policy.maximumRecordCount,
            within: PartitionLimit(image, fallback: context.policy.partitionLimit), &context.generator
        ) { topic in
            if let factor = internalFactors[topic.name] { return factor }
            guard let brokersBefore, let first = topic.partitions.first, !first.placement.keepsCount,
                first.replicationFactor >= brokersBefore
            else { return nil }
            return min(usual, brokersBefore + 1)
        }
        if targets.isEmpty { return Decision(0) }
        let moves = try AlterPartitionReassignments(targets).decide(image, &context)
        return Decision(
            moves.outcome.count { $0.refusal == nil }, records: moves.records, isAtomic: moves.isAtomic)
    }

    /// The number of brokers that held replicas, or could have, before the broker `joined` was added to the
    /// cluster. Nil if no broker has joined, or if that broker is not new because it already holds replicas.
    private func brokersBeforeJoin(_ image: MetadataImage) -> Int? {
        guard let joined, image.brokers[joined]?.isActive == true, image.topics.replicaCounts[joined] == nil
        else { return nil }
        // Topics of earlier releases lack `keepsCount`, so running brokers without replicas count too.
        let emptyCount = image.openBrokers.count {
            $0.id != joined && $0.isActive && image.topics.replicaCounts[$0.id] == nil
        }
        return image.topics.replicaCounts.count + emptyCount
    }
}
