import Balancing
import Base
internal import CommandLineKit

/// `dmq-bench planner`: how long the balancer's planner takes for a large cluster.
struct PlannerCommand {
    static let description = CommandDescription(
        name: "dmq-bench planner", summary: "Measures the time of one plan of the balancer.",
        options: [
            CommandOption(
                "brokers", .integer(4...1000), placeholder: "COUNT", summary: "in three racks [100]"),
            CommandOption(
                "partitions", .integer(1...1_000_000), placeholder: "COUNT",
                summary: "with three replicas each [100000]"),
            CommandOption(
                "topics", .integer(1...1_000_000), placeholder: "COUNT", summary: "of equal size [2000]"),
        ])

    private let brokerCount: Int
    private let partitionCount: Int
    private let topicCount: Int

    private static let rackCount = 3
    private static let runCount = 5

    init(_ command: ParsedCommand) {
        brokerCount = command.integerIfGiven("brokers") ?? 100
        partitionCount = command.integerIfGiven("partitions") ?? 100_000
        topicCount = min(command.integerIfGiven("topics") ?? 2000, partitionCount)
    }

    func run() {
        let usual = cluster()
        measure("random placement", usual)

        var grown = usual
        grown.brokers += (brokerCount..<brokerCount + max(brokerCount / 10, 1)).map(broker)
        measure("a tenth more brokers", grown)

        var damaged = usual
        damaged.brokers[0].presence = .absent(milliseconds: .max)
        measure("one broker lost", damaged)

        var regrouped = usual
        for index in regrouped.brokers.indices {
            regrouped.brokers[index].rack = "rack-\(index * Self.rackCount / brokerCount)"
        }
        measure("all racks changed", regrouped)

        var options = PlanOptions()
        options.copiesForLoad = true
        measure("copies for load", usual, options)
    }

    private func broker(_ index: Int) -> BrokerState {
        var broker = BrokerState(id: Int32(index), rack: "rack-\(index % Self.rackCount)")
        broker.laneCount = 8
        broker.directories = [DirectoryState(totalByteCount: 1 << 50, freeByteCount: 1 << 49)]
        return broker
    }

    /// Each partition has a random broker in each rack, and a few partitions have most of the load.
    private func cluster() -> ClusterState {
        var random = SeededGenerator(seed: 1)
        let racks = (0..<Self.rackCount).map {
            stride(from: $0, to: brokerCount, by: Self.rackCount).map { Int32($0) }
        }
        var topics = (0..<topicCount).map { TopicState(name: "topic-\($0)", partitions: []) }
        for number in 0..<partitionCount {
            let replicas = racks.compactMap { $0.randomElement(using: &random) }
            var partition = PartitionState(replicas: replicas.shuffled(using: &random))
            partition.places = replicas.map { _ in ReplicaPlace(directory: 0, lane: Int16(number % 8)) }
            let rate = Int64(10_000 / Double.random(in: 0.001...1, using: &random))
            partition.load = PartitionLoad(
                byteCount: rate * 3600, bytesInPerSecond: rate, bytesOutPerSecond: rate * 2)
            topics[number % topicCount].partitions.append(partition)
        }
        return ClusterState(brokers: (0..<brokerCount).map(broker), topics: topics)
    }

    private func measure(_ situation: String, _ cluster: ClusterState, _ options: PlanOptions = PlanOptions())
    {
        var moveCount = 0
        let times = (0..<Self.runCount).map { _ in
            milliseconds { moveCount = Planner.plan(cluster, options).moves.count }
        }
        print("\(situation): \(moveCount) moves, median \(Int(median(of: times) ?? 0)) ms")
    }
}
