import Base
public import DMQClient
public import RecordFormat

/// Separates partitions of deleted topics, whose offsets stay committed for some time, from existing ones.
public struct ExistingPartitions {
    public let existing: [TopicPartition]
    public let deleted: [TopicPartition]

    public init(_ all: [TopicPartition], _ admin: Admin) async throws {
        var known: Set<TopicPartition> = []
        let described = all.isEmpty ? [:] : try await admin.describeTopics(NameSet(all.map(\.topic)).sorted())
        for (name, result) in described {
            guard case .success(let topic) = result else { continue }
            for partition in topic.partitions {
                known.insert(TopicPartition(topic: name, partition: partition.partition))
            }
        }
        existing = all.filter(known.contains)
        deleted = all.filter { !known.contains($0) }
    }
}
