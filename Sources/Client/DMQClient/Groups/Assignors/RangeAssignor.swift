internal import Base
internal import RecordFormat

/// The assignor that Kafka's clients call `range`: the members divide the partitions of each topic into
/// ranges of about the same size.
enum RangeAssignor {
    static func assign(_ members: [GroupSubscriber], _ partitionCounts: NameDictionary<Int>)
        -> GroupPartitions
    {
        var result = GroupPartitions(members.map { ($0.id, []) }, uniquingKeysWith: { first, _ in first })
        for (topic, count) in partitionCounts {
            let readers = members.filter { $0.topics.contains(topic) }.sorted(by: GroupSubscriber.precedes)
            if readers.isEmpty { continue }
            let (share, rest) = count.quotientAndRemainder(dividingBy: readers.count)
            var start = 0
            for (place, reader) in readers.enumerated() {
                let end = start + share + (place < rest ? 1 : 0)
                for partition in start..<end {
                    result[reader.id]?.insert(TopicPartition(topic: topic, partition: Int32(partition)))
                }
                start = end
            }
        }
        return result
    }
}
