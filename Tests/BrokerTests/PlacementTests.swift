import Base
import ClusterRules
import RecordFormat
import Testing

@testable import BrokerCore
@testable import LogStorage

/// The planners of one broker, and where they have put its replicas.
private struct PlannedBroker {
    let id: Int32
    let paths: [String]
    var planner: LanePlanner
    var placement: PartitionPlacement
    var directories = DirectoryPlanner()
    var chosenPaths: [TopicPartition: String] = [:]

    init(_ id: Int32, lanes: Int, disks: Int = 1) {
        self.id = id
        paths = (0..<disks).map { "/disk\($0)" }
        planner = LanePlanner(laneCount: lanes)
        placement = PartitionPlacement(laneCount: lanes)
    }

    func own(_ assignment: [[Int32]]) -> [LanePlanner.Replica] {
        assignment.enumerated().filter { $1.contains(id) }.map {
            LanePlanner.Replica(number: Int32($0), isLeader: $1[0] == id, replicationFactor: $1.count)
        }
    }

    mutating func assign(_ topic: String, _ assignment: [[Int32]]) {
        let replicas = own(assignment)
        for route in planner.assign(replicas, of: topic) { placement.move(route.partition, to: route.lane) }
        // Lanes create their logs in any order.
        var generator = SeededGenerator(seed: UInt64(replicas.count))
        for replica in replicas.shuffled(using: &generator) {
            let partition = TopicPartition(topic: topic, partition: replica.number)
            if chosenPaths[partition] != nil { continue }
            chosenPaths[partition] = directories.place(
                partition, of: nil, isLeader: replica.isLeader, among: paths)
        }
    }

    func lane(_ topic: String, _ number: Int) -> Int {
        placement.lane(of: TopicPartition(topic: topic, partition: Int32(number)))
    }

    /// Whether no lane or disk has more than 1.25 times its share plus one, of leaders, followers or both.
    func isEven(_ topics: [(name: String, assignment: [[Int32]])]) -> Bool {
        [[true], [false], [true, false]].allSatisfy { (roles: [Bool]) in
            let partitions = topics.flatMap { topic in
                own(topic.assignment).filter { roles.contains($0.isLeader) }
                    .map { TopicPartition(topic: topic.name, partition: $0.number) }
            }
            return isSpread(partitions.map(placement.lane), over: placement.laneCount)
                && isSpread(partitions.map { chosenPaths[$0] }, over: paths.count)
        }
    }

    private func isSpread(_ places: [some Hashable], over count: Int) -> Bool {
        let most = Dictionary(grouping: places) { $0 }.values.map(\.count).max() ?? 0
        return Double(most) <= 1.25 * Double(places.count) / Double(count) + 1
    }
}

@Suite("Placing replicas on lanes and disks")
struct PlacementTests {
    private func makePlacer(brokers: Int, racks: Int? = nil, seed: UInt64 = 1) -> ReplicaPlacer {
        var generator = SeededGenerator(seed: seed)
        let candidates = (0..<brokers).map { id in
            ReplicaPlacer.Candidate(
                id: Int32(id), rack: racks.map { "rack\(id % $0)" }, isActive: true, leaderCount: 0,
                replicaCount: 0)
        }
        return ReplicaPlacer(candidates, &generator)
    }

    @Test("a topic is even when it is new, has grown, and after a restart", arguments: 3...12)
    func even(brokers: Int) {
        let seed = UInt64(brokers)
        var generator = SeededGenerator(seed: seed)
        var placer = makePlacer(brokers: brokers, racks: Bool.random(using: &generator) ? 3 : nil, seed: seed)
        let assignments = (1...3).map { factor in
            placer.beginTopic()
            return (0..<brokers * 150 / factor).map { _ in placer.place(factor) }
        }
        for lanes in 2...96 {
            let whole = assignments[Int.random(in: 0..<3, using: &generator)]
            let grown = Array(whole.prefix(Int.random(in: 1...whole.count, using: &generator)))
            let new = Array(grown.prefix(Int.random(in: 1...grown.count, using: &generator)))
            var broker = PlannedBroker(Int32(lanes % brokers), lanes: lanes, disks: (lanes + brokers) % 8 + 1)
            var restarted = broker
            broker.assign("earlier", Array(assignments[2].prefix(20)))
            broker.assign("events", new)
            #expect(broker.isEven([("events", new)]), "new, \(lanes) lanes, seed \(seed)")
            broker.assign("events", grown)
            #expect(broker.isEven([("events", grown)]), "grown, \(lanes) lanes, seed \(seed)")
            restarted.assign("events", grown)
            #expect(restarted.isEven([("events", grown)]), "restarted, \(lanes) lanes, seed \(seed)")
        }
    }

    @Test("topics with one partition are even together", arguments: [2, 3, 8, 16, 32])
    func smallTopics(lanes: Int) {
        var placer = makePlacer(brokers: 3)
        var broker = PlannedBroker(0, lanes: lanes, disks: 3)
        let topics = (0..<lanes * 12).map { number in
            placer.beginTopic()
            return (name: "topic-\(number)", assignment: [placer.place(3)])
        }
        for topic in topics { broker.assign(topic.name, topic.assignment) }
        #expect(broker.isEven(topics), "\(lanes) lanes")
    }

    @Test("three brokers with three replicas agree on the lanes", arguments: [2, 4, 6, 16, 48])
    func agreement(lanes: Int) {
        var placer = makePlacer(brokers: 3)
        let assignment = (0..<lanes * 6).map { _ in placer.place(3) }
        let chosen = (0..<3).map { (id: Int32) in
            var broker = PlannedBroker(id, lanes: lanes)
            broker.assign("events", assignment)
            return assignment.indices.map { broker.lane("events", $0) }
        }
        #expect(Set(chosen).count == 1)
    }

    @Test("a lane needs no more streams from a leader than it may open", arguments: [6, 12])
    func streams(brokers: Int) {
        var placer = makePlacer(brokers: brokers)
        var (leader, follower) = (PlannedBroker(0, lanes: 48), PlannedBroker(1, lanes: 48))
        var sources: [Int: Set<Int>] = [:]
        for count in stride(from: 10, through: 300, by: 10) {
            placer.beginTopic()
            let (topic, assignment) = ("topic-\(count)", (0..<count).map { _ in placer.place(3) })
            leader.assign(topic, assignment)
            follower.assign(topic, assignment)
            for (number, replicas) in assignment.enumerated() where replicas[0] == 0 && replicas.contains(1) {
                sources[follower.lane(topic, number), default: []].insert(leader.lane(topic, number))
            }
        }
        let counts = sources.values.map(\.count)
        #expect(counts.allSatisfy { $0 <= 16 })
        #expect(counts.reduce(0, +) <= 48 * 5)
    }

    @Test("a removed replica keeps its lane until its latest removal is complete")
    func removal() {
        let partition = TopicPartition(topic: "events", partition: 0)
        var broker = PlannedBroker(0, lanes: 4)
        broker.assign("events", [[0]])
        let hashed = broker.lane("events", 0)
        broker.planner.noteMove(of: partition, to: (hashed + 1) % 4)
        let first = broker.planner.retire(partition) ?? -1
        broker.assign("events", [[0]])
        let whileAssigned = broker.planner.forget(partition, mark: first)
        let second = broker.planner.retire(partition) ?? -1
        let outdated = broker.planner.forget(partition, mark: first)
        let latest = broker.planner.forget(partition, mark: second)
        #expect(whileAssigned == nil && outdated == nil && latest?.lane == hashed)
    }
}
