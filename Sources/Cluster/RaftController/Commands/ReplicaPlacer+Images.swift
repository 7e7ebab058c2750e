internal import Base
internal import ClusterMetadata
internal import ClusterRules

extension ReplicaPlacer {
    /// - Parameters:
    ///   - brokers: the brokers that may get replicas.
    ///   - topics: the topics whose replicas they already have.
    init(
        _ brokers: [BrokerImage], holding topics: TopicsImage, within limit: PartitionLimit? = nil,
        _ generator: inout SeededGenerator
    ) {
        let candidates = brokers.map { broker in
            let count = topics.replicaCounts[broker.id]
            return Candidate(
                id: broker.id, rack: broker.rack, isActive: broker.isActive, leaderCount: count?.leaders ?? 0,
                replicaCount: count?.replicas ?? 0, replicaLimit: limit?.limit(of: broker.id) ?? .max)
        }
        self.init(candidates, &generator)
    }
}
