import Balancing
import Base
import RecordFormat
import Testing

let mebibyte: Int64 = 1 << 20
let gibibyte: Int64 = 1 << 30

/// A cluster that carries out plans as the controller does: some of the moves at a time, and copies take a
/// while. Every plan is checked against `SafetyRules`.
struct ModelCluster {
    var state: ClusterState
    var options = PlanOptions()
    var generator: SeededGenerator
    /// All moves that have begun.
    var history: [Move] = []
    /// The bytes of other files on each directory, by broker.
    var foreignBytes: [Int32: [Int64]] = [:]

    init(brokerCount: Int, rackCount: Int = 0, seed: UInt64 = 1) {
        generator = SeededGenerator(seed: seed)
        state = ClusterState(brokers: [], topics: [])
        for index in 0..<brokerCount { addBroker(rack: rackCount > 0 ? "rack-\(index % rackCount)" : nil) }
    }

    // MARK: Setting up

    @discardableResult
    mutating func addBroker(rack: String? = nil) -> Int32 {
        let id = (state.brokers.map(\.id).max() ?? 0) + 1
        state.brokers.append(BrokerState(id: id, rack: rack))
        return id
    }

    subscript(broker id: Int32) -> BrokerState {
        get { state.brokers.first { $0.id == id }! }
        set { state.brokers[state.brokers.firstIndex { $0.id == id }!] = newValue }
    }

    /// Stripes the replicas over the brokers, as Kafka does.
    mutating func addTopic(
        _ name: String, partitions: Int, replicas: Int = 3, load: (Int) -> PartitionLoad = { _ in .init() }
    ) {
        let ids = state.brokers.map(\.id)
        let start = Int.random(in: ids.indices, using: &generator)
        addTopic(
            name,
            (0..<partitions).map { number in (0..<replicas).map { ids[(start + number + $0) % ids.count] } },
            load: load)
    }

    mutating func addTopic(
        _ name: String, _ replicas: [[Int32]], load: (Int) -> PartitionLoad = { _ in .init() }
    ) {
        let partitions = replicas.enumerated().map { number, replicas in
            var partition = PartitionState(replicas: replicas)
            partition.load = load(number)
            partition.places = replicas.map { _ in ReplicaPlace(directory: 0, lane: 0) }
            return partition
        }
        state.topics.append(TopicState(name: name, partitions: partitions))
    }

    mutating func giveDisks(_ id: Int32, _ capacities: [Int64], foreign: [Int64] = []) {
        self[broker: id].directories = capacities.map {
            DirectoryState(totalByteCount: $0, freeByteCount: $0)
        }
        foreignBytes[id] = foreign
    }

    mutating func stop(_ id: Int32, minutesAgo minutes: Int64) {
        self[broker: id].presence = .absent(milliseconds: minutes * 60_000)
        updatePartitions { partition in
            partition.inSync.removeAll { $0 == id }
            if partition.leader == id { partition.leader = partition.inSync.first }
        }
    }

    mutating func updatePartitions(_ change: (inout PartitionState) -> Void) {
        for topic in state.topics.indices {
            for number in state.topics[topic].partitions.indices {
                change(&state.topics[topic].partitions[number])
            }
        }
    }

    // MARK: Reading

    var partitions: [PartitionState] { state.topics.flatMap(\.partitions) }

    /// For each broker, in their order.
    func totals(of topic: String? = nil, _ value: (PartitionState, Int32) -> Int64) -> [Int64] {
        var sums: [Int32: Int64] = [:]
        for partition in state.topics.filter({ topic == nil || $0.name == topic }).flatMap(\.partitions) {
            for id in partition.replicas { sums[id, default: 0] += value(partition, id) }
        }
        return state.brokers.map { sums[$0.id] ?? 0 }
    }

    func replicaCounts(of topic: String? = nil) -> [Int64] { totals(of: topic) { _, _ in 1 } }
    func leaderCounts(of topic: String? = nil) -> [Int64] { totals(of: topic) { $0.leader == $1 ? 1 : 0 } }
    var sizes: [Int64] { totals { partition, _ in partition.load.byteCount } }
    var leaderTraffic: [Int64] {
        totals { $0.leader == $1 ? $0.load.bytesInPerSecond + $0.load.bytesOutPerSecond : 0 }
    }

    var copies: [Move] { history.filter { if case .copy = $0.action { true } else { false } } }

    // MARK: Running

    mutating func plan(sourceLocation: SourceLocation = #_sourceLocation) -> Plan {
        measureDisks()
        let plan = Planner.plan(state, options)
        for broken in SafetyRules(state, options).violations(in: plan).prefix(3) {
            Issue.record("\(broken)", sourceLocation: sourceLocation)
        }
        for index in state.brokers.indices {
            state.brokers[index].isFilling = plan.filling.contains(state.brokers[index].id)
        }
        return plan
    }

    /// Plans and moves until nothing is left to do.
    /// - Parameters:
    ///   - pace: how many moves may begin in a round.
    ///   - disturb: called between the rounds.
    /// - Returns: the last plan, which has no moves.
    @discardableResult
    mutating func settle(
        pace: Int = .max, rounds: Int = 400, sourceLocation: SourceLocation = #_sourceLocation,
        disturb: (inout ModelCluster) -> Void = { _ in }
    ) -> Plan {
        for _ in 0..<rounds {
            let plan = plan(sourceLocation: sourceLocation)
            let topics = Dictionary(uniqueKeysWithValues: state.topics.enumerated().map { ($1.name, $0) })
            // The controller skips moves whose brokers are busy.
            let chosen = plan.moves.filter { _ in pace == .max || generator.chance(3, in: 4) }.prefix(pace)
            for move in chosen { begin(move, topic: topics[move.partition.topic]!) }
            if !finishCopies(all: pace == .max), plan.moves.isEmpty { return plan }
            disturb(&self)
        }
        Issue.record("the plans do not end: \(history.suffix(4))", sourceLocation: sourceLocation)
        return Plan()
    }

    private mutating func begin(_ move: Move, topic: Int) {
        history.append(move)
        var partition = state.topics[topic].partitions[Int(move.partition.partition)]
        let places = Dictionary(uniqueKeysWithValues: zip(partition.replicas, partition.places))
        switch move.action {
        case .lane(let broker, _, let lane):
            partition.places[partition.replicas.firstIndex(of: broker)!].lane = Int16(lane)
        case .directory(let broker, _, let directory):
            partition.places[partition.replicas.firstIndex(of: broker)!].directory = Int16(directory)
        case .leader(_, let leader):
            partition.replicas = move.replicas
            partition.places = move.replicas.map { places[$0]! }
            partition.leader = leader
        case .copy:
            let before = partition.replicas.filter { !partition.adding.contains($0) }
            partition.adding = move.replicas.filter { !before.contains($0) }
            partition.removing = before.filter { !move.replicas.contains($0) }
            partition.replicas = move.replicas + partition.removing
            partition.inSync.removeAll { !partition.replicas.contains($0) }
            partition.places = partition.replicas.map { places[$0] ?? newPlace(on: $0) }
        }
        state.topics[topic].partitions[Int(move.partition.partition)] = partition
    }

    private func newPlace(on id: Int32) -> ReplicaPlace {
        let directories = self[broker: id].directories
        let roomiest = directories.indices.max {
            directories[$0].freeByteCount < directories[$1].freeByteCount
        }
        return ReplicaPlace(directory: Int16(roomiest ?? 0), lane: 0)
    }

    /// - Returns: whether any copy was able to go on.
    private mutating func finishCopies(all: Bool) -> Bool {
        let active = Set(state.brokers.filter { $0.presence == .active }.map(\.id))
        var (generator, wasBusy) = (generator, false)
        updatePartitions { partition in
            if partition.adding.isEmpty || partition.leader == nil { return }
            let target = partition.replicas.filter { !partition.removing.contains($0) }
            let copying = partition.adding.filter { active.contains($0) && !partition.inSync.contains($0) }
            wasBusy = wasBusy || !copying.isEmpty
            guard all || generator.chance(1, in: 2) else { return }
            partition.inSync += copying
            guard target.allSatisfy(partition.inSync.contains) else { return }
            partition.places.removeLast(partition.removing.count)
            (partition.replicas, partition.inSync, partition.adding, partition.removing) = (
                target, target, [], []
            )
            if !target.contains(partition.leader!) { partition.leader = target[0] }
        }
        self.generator = generator
        return wasBusy
    }

    private mutating func measureDisks() {
        guard state.brokers.contains(where: { !$0.directories.isEmpty }) else { return }
        var used = foreignBytes.mapValues { $0 + Array(repeating: 0, count: 4) }
        for partition in partitions {
            for (id, place) in zip(partition.replicas, partition.places) where !partition.adding.contains(id)
            {
                used[id]?[Int(place.directory)] += partition.load.byteCount
            }
        }
        for (index, broker) in state.brokers.enumerated() {
            for (number, directory) in broker.directories.enumerated() {
                state.brokers[index].directories[number].freeByteCount =
                    directory.totalByteCount - used[broker.id]![number]
            }
        }
    }
}
