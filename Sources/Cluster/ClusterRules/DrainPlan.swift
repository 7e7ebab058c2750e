public import RecordFormat

/// The new places for the replicas of a broker.
public struct DrainPlan: Sendable {
    /// A partition before the drain.
    public struct Partition: Sendable {
        public let place: TopicPartition
        /// All replicas, also those that an earlier move removes when it is complete.
        let replicas: [Int32]
        let removing: [Int32]
        let hasLeader: Bool

        public init(place: TopicPartition, replicas: [Int32], removing: [Int32] = [], hasLeader: Bool = true)
        {
            self.place = place
            self.replicas = replicas
            self.removing = removing
            self.hasLeader = hasLeader
        }

        /// The replicas after the moves that are in progress.
        public var target: [Int32] { replicas.filter { !removing.contains($0) } }
    }

    /// The new replicas of each partition.
    public private(set) var targets: [TopicPartition: [Int32]] = [:]
    /// Partitions that an earlier move takes away from the broker.
    public private(set) var leaving: [TopicPartition] = []
    /// Partitions without another broker to move to.
    public private(set) var stuck: [TopicPartition] = []
    /// Partitions without a leader, from which nothing can be copied.
    public private(set) var leaderless: [TopicPartition] = []

    /// - Parameters:
    ///   - broker: the broker that loses its replicas.
    ///   - replacement: gets each replica that it does not have yet.
    ///   - racks: the racks of brokers that accept replicas; empty for a broker without one.
    ///   - leaderRacks: `dmq.leader.rack` by topic.
    public init(
        emptying broker: Int32, onto replacement: Int32? = nil, _ partitions: [Partition],
        racks: [Int32: String], leaderRacks: [String: String] = [:]
    ) {
        var choice = ReplicaChoice(racks, besides: broker, replicas: partitions.flatMap(\.target))
        for partition in partitions where partition.replicas.contains(broker) {
            if !partition.target.contains(broker) {
                leaving.append(partition.place)
            } else if !partition.hasLeader {
                leaderless.append(partition.place)
            } else if let replacement, !partition.target.contains(replacement) {
                targets[partition.place] = partition.target.map { $0 == broker ? replacement : $0 }
            } else if let new = choice.next(
                besides: partition.target, leaving: broker, leaderRack: leaderRacks[partition.place.topic])
            {
                targets[partition.place] = partition.target.map { $0 == broker ? new : $0 }
            } else {
                stuck.append(partition.place)
            }
        }
    }
}
