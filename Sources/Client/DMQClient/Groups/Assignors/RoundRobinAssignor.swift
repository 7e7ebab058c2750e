internal import Base
internal import RecordFormat

/// The assignor that Kafka's clients call `roundrobin`: the partitions of all topics are dealt out one by
/// one. Members that do not subscribe to the topic are passed over.
enum RoundRobinAssignor {
    static func assign(_ members: [GroupSubscriber], _ partitionCounts: NameDictionary<Int>)
        -> GroupPartitions
    {
        var result = GroupPartitions(members.map { ($0.id, []) }, uniquingKeysWith: { first, _ in first })
        let ring = members.sorted(by: GroupSubscriber.precedes)
        var next = 0
        for (topic, count) in partitionCounts.sorted(by: { $0.key < $1.key }) {
            guard ring.contains(where: { $0.topics.contains(topic) }) else { continue }
            for partition in 0..<count {
                while !ring[next % ring.count].topics.contains(topic) { next += 1 }
                result[ring[next % ring.count].id]?.insert(
                    TopicPartition(topic: topic, partition: Int32(partition)))
                next += 1
            }
        }
        return result
    }
}
