import Base
import DMQClient
import RecordFormat

/// The new places for the replicas of a broker.
struct DrainPlan {
    /// A partition before the drain.
    struct Partition {
        let place: TopicPartition
        /// All replicas, also those that an earlier move removes when it is complete.
        let replicas: [Int32]
        var removing: [Int32] = []
        var hasLeader = true

        /// The replicas after the moves that are in progress.
        var target: [Int32] { replicas.filter { !removing.contains($0) } }
    }

    /// The new replicas of each partition.
    private(set) var targets: [TopicPartition: [Int32]] = [:]
    /// Partitions that an earlier move takes away from the broker.
    private(set) var leaving: [TopicPartition] = []
    /// Partitions without another broker to move to.
    private(set) var stuck: [TopicPartition] = []
    /// Partitions without a leader, from which nothing can be copied.
    private(set) var leaderless: [TopicPartition] = []

    /// - Parameters:
    ///   - broker: the broker that loses its replicas.
    ///   - racks: the racks of brokers that accept replicas; empty for a broker without one.
    init(emptying broker: Int32, _ partitions: [Partition], racks: [Int32: String]) {
        var choice = ReplicaChoice(racks, besides: broker, replicas: partitions.flatMap(\.target))
        for partition in partitions where partition.replicas.contains(broker) {
            if !partition.target.contains(broker) {
                leaving.append(partition.place)
            } else if !partition.hasLeader {
                leaderless.append(partition.place)
            } else if let new = choice.next(besides: partition.target, leaving: broker) {
                targets[partition.place] = partition.target.map { $0 == broker ? new : $0 }
            } else {
                stuck.append(partition.place)
            }
        }
    }

    /// - Parameters:
    ///   - others: brokers that accept replicas.
    ///   - moves: the reassignments in progress, listed before the topics were.
    init(
        emptying broker: Int32, _ topics: [TopicDescription], others: [ClusterDescription.Broker],
        _ moves: [OngoingReassignment]
    ) {
        let removing = Dictionary(
            moves.map { ($0.partition, $0.removing) }, uniquingKeysWith: { first, _ in first })
        self.init(
            emptying: broker,
            topics.sorted { $0.name < $1.name }.flatMap { topic in
                topic.partitions.map { partition in
                    let place = TopicPartition(topic: topic.name, partition: partition.partition)
                    return Partition(
                        place: place, replicas: partition.replicas, removing: removing[place] ?? [],
                        hasLeader: partition.leader != nil)
                }
            },
            racks: ReplicaChoice.racks(others))
    }
}
