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

    /// Starts placing for a topic that exists.
    mutating func beginTopic(_ topic: TopicImage, _ image: MetadataImage) {
        let rack = image.configurations.leaderRacks[topic.name]
        beginTopic(topic.partitions.map(\.replicas), leaders: rack?.favouredBrokers(image))
    }
}
