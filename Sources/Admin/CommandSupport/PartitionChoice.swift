import Base
internal import ClusterTools
public import CommandLineKit
public import DMQClient
public import RecordFormat

/// Topics and partitions on the command line: `events`, `events:0,3`.
public struct PartitionChoice: CustomStringConvertible {
    /// The partitions of each topic; nil: all of them.
    package let topics: NameDictionary<Set<Int32>?>

    /// - Parameters:
    ///   - texts: empty for all topics.
    ///   - option: for the message about a wrong text.
    public init(_ texts: [String], option: String = "--topic") throws(CommandLineError) {
        var topics: NameDictionary<Set<Int32>?> = [:]
        for text in texts {
            let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            let name = String(parts[0])
            guard parts.count == 2 else {
                topics[name] = .some(nil)
                continue
            }
            if topics[name] == .some(nil) { continue }
            var numbers: Set<Int32> = []
            for part in parts[1].split(separator: ",", omittingEmptySubsequences: false) {
                guard let number = Int32(part), number >= 0 else {
                    throw .badValue(
                        option: option, value: text, reason: "use TOPIC or TOPIC:PARTITION,PARTITION")
                }
                numbers.insert(number)
            }
            topics[name] = numbers.union((topics[name] ?? nil) ?? [])
        }
        self.topics = topics
    }

    package func contains(_ partition: TopicPartition) -> Bool {
        if topics.isEmpty { return true }
        guard let numbers = topics[partition.topic] else { return false }
        return numbers?.contains(partition.partition) ?? true
    }

    /// All partitions of the named topics that the choice contains.
    /// - Throws: if a topic, or a partition of it, does not exist.
    public func partitions(_ client: Client) async throws -> [TopicPartition] {
        var partitions: [TopicPartition] = []
        for (name, numbers) in topics {
            let topic = try await client.topic(name)
            let known = topic.partitions.map(\.partition)
            if let missing = numbers?.first(where: { !known.contains($0) }) {
                throw CommandFailure("topic \(name) has no partition \(missing); it has \(known.count)")
            }
            partitions += (numbers.map(Array.init) ?? known).map {
                TopicPartition(topic: name, partition: $0)
            }
        }
        return partitions.inOrder()
    }

    public var description: String {
        topics.isEmpty
            ? "any topic"
            : topics.sorted { $0.key < $1.key }.map { name, numbers in
                numbers.map { "\(name):" + $0.sorted().map { "\($0)" }.joined(separator: ",") } ?? name
            }.joined(separator: " ")
    }
}
