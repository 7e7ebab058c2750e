internal import Base
public import ClusterMetadata
internal import KafkaProtocol

/// Counts the replicas that one command adds to each broker, against that broker's
/// `dmq.broker.partitions.max`.
public struct PartitionLimit {
    private static let setting = "dmq.broker.partitions.max"

    private let image: MetadataImage
    private let fallback: Int
    private var added: [Int32: Int] = [:]

    /// - Parameter fallback: the limit of a broker for which the metadata have none.
    public init(_ image: MetadataImage, fallback: Int) {
        self.image = image
        self.fallback = fallback
    }

    func limit(of broker: Int32) -> Int {
        StoredSetting.integer(image.configurations[.broker(broker)][Self.setting])
            ?? StoredSetting.integer(image.configurations[.allBrokers][Self.setting]) ?? fallback
    }

    private func count(of broker: Int32) -> Int {
        (image.topics.replicaCounts[broker]?.replicas ?? 0) + added[broker, default: 0]
    }

    /// Whether the broker takes no more replicas.
    public func isFull(_ broker: Int32) -> Bool { count(of: broker) >= limit(of: broker) }

    /// A line for the cluster's health if the broker has nine tenths of its limit.
    public func warning(for broker: Int32) -> String? {
        let (count, limit) = (count(of: broker), limit(of: broker))
        return count >= limit - limit / 10 ? "it has \(count) of \(limit) partitions (\(Self.setting))" : nil
    }

    /// Counts one more replica for each element. Throws, and counts none, if a broker has no room.
    mutating func add(_ brokers: some Sequence<Int32>) throws(CommandRefusal) {
        let wanted = Dictionary(brokers.map { ($0, 1) }, uniquingKeysWith: +)
        for (broker, more) in wanted.sorted(by: <) where count(of: broker) + more > limit(of: broker) {
            throw CommandRefusal(
                .policyViolation,
                "broker \(broker) has \(count(of: broker)) partitions and may have \(limit(of: broker)), so "
                    + "it cannot take \(more) more; add brokers, or raise \(Self.setting)")
        }
        added.merge(wanted, uniquingKeysWith: +)
    }
}
