internal import ClusterTools
import DMQClient
import RecordFormat
import SystemIO

/// Finds partitions that were added while records are read, and new topics that match a pattern.
struct TopicWatch {
    private let choice: TopicChoice
    private let client: Client
    private var known: Set<TopicPartition>
    private var lastLook: UInt64
    private let clock = SystemClock()

    /// How often the cluster is asked.
    private static let intervalNanoseconds: UInt64 = 10_000_000_000

    init(_ choice: TopicChoice, _ client: Client, _ known: Set<TopicPartition>) {
        self.choice = choice
        self.client = client
        self.known = known
        lastLook = clock.monotonicNanoseconds()
    }

    /// - Returns: partitions that were not known before; empty between two looks.
    mutating func newPartitions() async -> [TopicPartition] {
        let now = clock.monotonicNanoseconds()
        if now - lastLook < Self.intervalNanoseconds { return [] }
        lastLook = now
        // A failure delays new partitions until the next look.
        let names = choice.patterns.isEmpty ? choice.names : nil
        guard let topics = try? await Admin(client).describeTopics(names) else { return [] }
        var added: [TopicPartition] = []
        for (name, result) in topics {
            guard case .success(let topic) = result,
                choice.names.contains(name) || !topic.isInternal && choice.matches(name)
            else { continue }
            for partition in topic.partitions {
                let place = TopicPartition(topic: name, partition: partition.partition)
                if known.insert(place).inserted { added.append(place) }
            }
        }
        return added
    }
}
