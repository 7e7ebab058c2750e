public import Base
public import ClusterMetadata
internal import ClusterRules
internal import RecordFormat

/// Finds the reassignments that give topics the replicas that they are to have: a topic that was made while
/// the cluster had one node has one replica, until others join and it is given more.
public enum ReplicaGrowth {
    /// The targets for `AlterPartitionReassignments`; empty when nothing can grow. Existing replicas stay,
    /// also those that are still being added. Partitions that are losing replicas are left alone.
    ///
    /// - Parameters:
    ///   - maximumCount: partitions at once, as all are copied side by side; the next call finds more.
    ///   - wanted: the replication factor that a topic is to have; nil: the topic stays as it is. Where the
    ///     cluster has fewer active brokers that take replicas, their number counts.
    public static func targets(
        _ image: MetadataImage, maximumCount: Int, _ generator: inout SeededGenerator,
        wanted: (TopicImage) -> Int?
    ) -> [AlterPartitionReassignments.Target] {
        let brokers = image.openBrokers.filter(\.isActive)
        var placer = ReplicaPlacer(brokers, holding: image.topics, &generator)
        var targets: [AlterPartitionReassignments.Target] = []
        for topic in image.topics.sortedByName {
            guard let factor = wanted(topic) else { continue }
            placer.beginTopic(topic.partitions.map(\.replicas))
            for (number, partition) in topic.partitions.enumerated() {
                if targets.count == maximumCount { return targets }
                if !partition.removingReplicas.isEmpty || partition.replicas.count >= factor { continue }
                let replicas = placer.grow(partition.replicas, to: factor)
                if replicas.count == partition.replicas.count { continue }
                targets.append(
                    AlterPartitionReassignments.Target(
                        TopicPartition(topic: topic.name, partition: Int32(number)), replicas: replicas))
            }
        }
        return targets
    }
}
