internal import Base
internal import RecordFormat

/// The assignor that Kafka's clients call `sticky`. No member can get a partition of another one that would
/// still have more of them, and as few partitions as possible have a new member.
struct StickyAssignor {
    private let members: [GroupSubscriber]
    /// The members that subscribe to each topic, as indices.
    private var readers: NameDictionary<[Int]> = [:]
    private var partitions: [Set<TopicPartition>]

    static func assign(_ members: [GroupSubscriber], _ partitionCounts: NameDictionary<Int>)
        -> GroupPartitions
    {
        var assignor = StickyAssignor(members.sorted(by: GroupSubscriber.precedes), partitionCounts)
        assignor.keepOwned(partitionCounts)
        assignor.assignOthers(partitionCounts)
        while assignor.moveFromLargest() {}
        return GroupPartitions(
            zip(assignor.members.map(\.id), assignor.partitions), uniquingKeysWith: { first, _ in first })
    }

    private init(_ members: [GroupSubscriber], _ partitionCounts: NameDictionary<Int>) {
        self.members = members
        partitions = Array(repeating: [], count: members.count)
        for topic in partitionCounts.keys {
            readers[topic] = members.indices.filter { members[$0].topics.contains(topic) }
        }
    }

    /// Leaves partitions with their members. Of several members that claim a partition, the one with the
    /// latest generation has it; two members of the same generation cannot both be right.
    private mutating func keepOwned(_ counts: NameDictionary<Int>) {
        var claims: [TopicPartition: (member: Int?, generation: Int32)] = [:]
        for (index, member) in members.enumerated() {
            for partition in member.owned
            where member.topics.contains(partition.topic) && partition.partition >= 0
                && Int(partition.partition) < counts[partition.topic] ?? 0
            {
                if let other = claims[partition], !SerialNumber.precedes(other.generation, member.generation)
                {
                    if other.generation == member.generation { claims[partition]?.member = nil }
                } else {
                    claims[partition] = (index, member.generation)
                }
            }
        }
        for (partition, claim) in claims {
            if let member = claim.member { partitions[member].insert(partition) }
        }
    }

    /// Gives the other partitions to the members with the fewest ones; those of topics with few readers
    /// first.
    private mutating func assignOthers(_ counts: NameDictionary<Int>) {
        let kept = partitions.reduce(into: Set()) { $0.formUnion($1) }
        let topics = counts.sorted { left, right in
            let (fewer, more) = (readers[left.key]?.count ?? 0, readers[right.key]?.count ?? 0)
            return fewer == more ? left.key < right.key : fewer < more
        }
        for (topic, count) in topics {
            for number in 0..<count {
                let partition = TopicPartition(topic: topic, partition: Int32(number))
                if kept.contains(partition) { continue }
                if let reader = smallest(topic) { partitions[reader].insert(partition) }
            }
        }
    }

    private func smallest(_ topic: String) -> Int? {
        readers[topic]?.min { partitions[$0].count < partitions[$1].count }
    }

    /// Moves partitions to members that have at least two fewer. Each move makes the numbers more equal, so
    /// the moves come to an end.
    /// - Returns: whether a partition was moved.
    private mutating func moveFromLargest() -> Bool {
        var hasMoved = false
        for member in members.indices.sorted(by: { partitions[$0].count > partitions[$1].count }) {
            let sorted = partitions[member].sorted {
                $0.topic == $1.topic ? $0.partition > $1.partition : $0.topic < $1.topic
            }
            for partition in sorted {
                guard let other = smallest(partition.topic),
                    partitions[other].count + 1 < partitions[member].count
                else { continue }
                partitions[member].remove(partition)
                partitions[other].insert(partition)
                hasMoved = true
            }
        }
        return hasMoved
    }

    /// The assignment without partitions that another member still reads. That member releases them first,
    /// and joins again, so that they can be assigned.
    static func withoutMoves(
        _ assignment: GroupPartitions, _ members: [GroupSubscriber]
    ) -> GroupPartitions {
        var owners: [TopicPartition: NameSet] = [:]
        for member in members {
            for partition in member.owned { owners[partition, default: []].insert(member.id) }
        }
        var result: GroupPartitions = [:]
        for (id, partitions) in assignment {
            result[id] = partitions.filter { owners[$0]?.contains(id) ?? true }
        }
        return result
    }
}
