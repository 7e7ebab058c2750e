public import Base
public import ClusterMetadata
internal import ClusterRules
internal import RecordFormat

/// Plans the reassignments that raise topics to their intended replication factor. For example, a topic that
/// was created on a single node has one replica, and gets more when other nodes join.
public enum ReplicaGrowth {
    /// Returns the reassignments that add the missing replicas; empty if no partition can get more. Existing
    /// replicas stay, including those that are still being added. A partition is skipped while a reassignment
    /// is removing replicas from it.
    ///
    /// - Parameters:
    ///   - maximumCount: the maximum number of partitions to reassign, because all of them are copied at the
    ///     same time. The next call finds the rest.
    ///   - wanted: returns a topic's intended replication factor, or nil to skip the topic. The factor is
    ///     capped by the number of active brokers that accept new replicas.
    public static func targets(
        _ image: MetadataImage, maximumCount: Int, within limit: PartitionLimit? = nil,
        _ generator: inout SeededGenerator,
        wanted: (TopicImage) -> Int?
    ) -> [AlterPartitionReassignments.Target] {
        let brokers = image.openBrokers.filter(\.isActive)
        var placer = ReplicaPlacer(brokers, holding: image.topics, within: limit, &generator)
        var targets: [AlterPartitionReassignments.Target] = []
        let growing = image.topics.all.compactMap { topic -> (topic: TopicImage, factor: Int)? in
            guard let factor = wanted(topic), topic.partitions.contains(where: { $0.replicas.count < factor })
            else { return nil }
            return (topic, factor)
        }
        for (topic, factor) in growing.sorted(by: { $0.topic.name < $1.topic.name }) {
            placer.beginTopic(topic, image)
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
