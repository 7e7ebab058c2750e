public import ClusterMetadata
internal import KafkaProtocol
public import RecordFormat

/// Makes replicas in a topic's `LeaderRack` the preferred leaders, and elects them. It copies nothing.
///
/// One command does a bounded part of the work. Its outcome has the command that continues there, so all of
/// them together take time linear in the number of partitions.
public struct PinLeaders: ControllerCommand {
    /// The result of one part.
    public struct Outcome: Sendable {
        /// The number of partitions that were changed.
        public let count: Int
        /// Nil after the last partition.
        public let rest: PinLeaders?
    }

    /// The partitions that one command looks at.
    static let partitionLimit = 500

    private let elects: Bool
    private var topics: ArraySlice<TopicID>
    /// The next partition of the first topic.
    private var next = 0
    /// By broker: the preferred leaders of that topic, as far as they are decided. Nil until needed.
    private var topicCounts: [Int32: Int]?
    /// How often this pass has begun a list of replicas with the same two brokers.
    private var pairCounts: [[Int32]: Int] = [:]

    /// - Parameter elects: `auto.leader.rebalance.enable`. If false, only the order of the replicas changes.
    public init(_ topics: [TopicID], elects: Bool = true) {
        self.topics = topics[...]
        self.elects = elects
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Outcome> {
        let rules = ReplicationRules(image, context.policy)
        var rest = self
        var records: [MetadataRecord] = []
        var allCounts = image.topics.replicaCounts.mapValues(\.leaders)
        var budget = Self.partitionLimit
        while budget > 0, let id = rest.topics.first {
            if let topic = image.topics[id] {
                let own = rules[topic.name]
                let end = min(topic.partitions.count, rest.next + budget)
                budget -= end - rest.next
                while rest.next < end {
                    if let record = rest.record(topic, own, image, &allCounts) {
                        records.append(.partitionChange(record))
                    }
                    rest.next += 1
                }
                if end < topic.partitions.count { break }
            }
            rest.topics.removeFirst()
            (rest.next, rest.topicCounts) = (0, nil)
        }
        let outcome = Outcome(count: records.count, rest: rest.topics.isEmpty ? nil : rest)
        return Decision(outcome, records: records, isAtomic: false)
    }

    /// The change of the next partition; nil if it needs none.
    private mutating func record(
        _ topic: TopicImage, _ rules: ReplicationRules.Topic, _ image: MetadataImage,
        _ allCounts: inout [Int32: Int]
    ) -> PartitionChangeRecord? {
        let partition = topic.partitions[next]
        guard let rack = rules.leaderRack, partition.leader != PartitionImage.noLeader else { return nil }
        let candidates = rack.candidatesForFirst(of: partition, image)
        var first = candidates.first
        if candidates.count > 1 {
            var counts = topicCounts ?? Self.decidedCounts(topic, rack, image)
            func load(_ id: Int32) -> (Int, Int) { (counts[id] ?? 0, allCounts[id] ?? 0) }
            first = candidates.min { load($0) < load($1) }
            if let first { counts[first, default: 0] += 1 }
            topicCounts = counts
        }
        let leader = elects ? first ?? rack.dueLeader(of: partition, image) : nil
        if first == nil, leader == nil { return nil }

        var transition = PartitionTransition(partition, topic.id, Int32(next), rules, image)
        transition.keepsLeader = true
        transition.successor = leader
        if let first {
            if let second = chooseSecond(after: first, partition) { transition.prefer(second) }
            transition.prefer(first)
            allCounts[first, default: 0] += 1
        }
        return transition.record()
    }

    /// The second replica leads when the rack fails. Left alone, it would always be in the previous rack.
    private mutating func chooseSecond(after first: Int32, _ partition: PartitionImage) -> Int32? {
        if partition.placement.isByHand || Reassignment(of: partition).isUnderWay { return nil }
        func count(_ id: Int32) -> Int { pairCounts[[first, id]] ?? 0 }
        let second = partition.replicas.filter { $0 != first }.min { count($0) < count($1) }
        if let second { pairCounts[[first, second], default: 0] += 1 }
        return second
    }

    /// Counts the partitions that leave no choice, so that the others can make up for them.
    private static func decidedCounts(
        _ topic: TopicImage, _ rack: LeaderRack, _ image: MetadataImage
    ) -> [Int32: Int] {
        let inRack = Set(image.brokers.sorted.map(\.id).filter { rack.contains($0, image) })
        var counts: [Int32: Int] = [:]
        for partition in topic.partitions {
            guard let id = partition.replicas.first(where: inRack.contains) else { continue }
            if id == partition.replicas.first || partition.replicas.count(where: inRack.contains) == 1 {
                counts[id, default: 0] += 1
            }
        }
        return counts
    }
}
