import Base
import ClusterMetadata
import ClusterRules
import KafkaProtocol
import RecordFormat
import SimulationSeeds
import Testing

@testable import RaftController

private let setting = "dmq.leader.rack"

extension PartitionFixture {
    /// Six brokers: 1 and 4 in rack x, 2 and 5 in y, 3 and 6 in z.
    fileprivate init(racked topic: CreateTopics.NewTopic) throws {
        try self.init()
        image = try brokersImage(6, racks: ["x", "y", "z"])
        _ = try run(CreateTopics(topics: [topic]))[0].result.get()
    }

    /// Returns the number of changes that each command has made.
    @discardableResult
    fileprivate mutating func pin(elects: Bool = true) throws -> [Int] {
        var counts: [Int] = []
        var next: PinLeaders? = PinLeaders([topic.id], elects: elects)
        while let command = next {
            let outcome = try run(command)
            counts.append(outcome.count)
            next = outcome.rest
        }
        return counts
    }

    fileprivate mutating func setProbation(_ id: Int32, _ isOn: Bool) throws {
        let entries = isOn ? [BrokerStanding.Entry(.unreachable, .onProbation)] : []
        _ = try run(DemoteBroker(brokerID: id, brokerEpoch: epoch(id), entries: entries))
    }

    fileprivate mutating func setCordon(_ id: Int32, _ isOn: Bool) throws {
        let record = ConfigRecord(
            resourceType: ConfigurationResourceType.broker.rawValue, resourceName: "\(id)",
            name: "cordoned.log.dirs", value: isOn ? "*" : nil)
        try image.apply(.configuration(record))
    }

    fileprivate var leaderCounts: [Int32: Int] {
        Dictionary(grouping: topic.partitions, by: \.leader).mapValues(\.count)
    }
}

@Suite("A topic's rack for leaders")
struct LeaderRackTests {
    private func assigned(_ replicas: [Int32]) throws -> PartitionFixture {
        try PartitionFixture(
            racked: .init(name: "a", assignments: [0: replicas], configuration: [setting: " x "]))
    }

    @Test("new partitions are led evenly from the rack, and span racks", arguments: [1, 2, 3] as [Int16])
    func placement(factor: Int16) throws {
        var cluster = try PartitionFixture(
            racked: .init(
                name: "a", partitionCount: 7, replicationFactor: factor, configuration: [setting: "x"]))
        _ = try cluster.run(CreatePartitions(topics: [.init(name: "a", partitionCount: 12)]))
        #expect(cluster.leaderCounts == [1: 6, 4: 6])
        try cluster.setProbation(4, true)
        _ = try cluster.run(CreatePartitions(topics: [.init(name: "a", partitionCount: 14)]))
        #expect(cluster.topic.partitions.suffix(2).map(\.leader) == [1, 1])
        for partition in cluster.topic.partitions {
            let racks: Set<Int32> = Set(partition.replicas.map { $0 % 3 })
            #expect(racks.count == Int(factor))
        }
    }

    @Test("a topic that grows gets its next replica in the rack")
    func growth() throws {
        var cluster = try assigned([2])
        _ = try cluster.run(GrowReplicas(internalFactors: ["a": 2]))
        #expect(cluster.partition.replicas[0] % 3 == 1)
        #expect(try cluster.pin() == [0])
    }

    @Test("a leader is followed from its rack while that is possible", arguments: [false, true])
    func failover(isControlled: Bool) throws {
        var cluster = try assigned([1, 2, 4])
        try cluster.apply(isControlled ? .stop(1) : .fence(1))
        #expect(cluster.partition.leader == 4)
        try cluster.apply(isControlled ? .stop(4) : .fence(4))
        #expect(cluster.partition.leader == 2)
    }

    @Test("an election on request follows the rack, whether or not the order does", arguments: [false, true])
    func requestedElection(isReordered: Bool) throws {
        var cluster = try assigned([2, 3, 1])
        if isReordered { #expect(try cluster.pin(elects: false) == [1]) }
        #expect(cluster.partition.leader == 2)
        _ = try cluster.run(ElectLeaders(.preferred, nil))
        #expect(cluster.partition.leader == 1)
        #expect(cluster.partition.replicas == [1, 2, 3])
    }

    @Test("the rack does not help a replica in trouble", arguments: 0..<4)
    func trouble(kind: Int) throws {
        var cluster = try assigned([2, 3, 1])
        switch kind {
        case 0: try cluster.apply(.inSync([2, 3]))
        case 1: try cluster.apply(.lacks(1, .holes))
        case 2: try cluster.setProbation(1, true)
        default: try cluster.setCordon(1, true)
        }
        #expect(try cluster.pin() == [0])
        try cluster.apply(.fence(2))
        #expect(cluster.partition.leader == 3)
    }

    @Test("a large topic takes one pass of bounded commands, which spread its leaders")
    func largeTopic() throws {
        var assignments: [Int32: [Int32]] = [:]
        for number: Int32 in 0..<1200 { assignments[number] = number < 800 ? [2, 1, 4] : [2, 3, 1] }
        var cluster = try PartitionFixture(racked: .init(name: "a", assignments: assignments))
        try cluster.apply(.set(setting, "x"))
        #expect(try cluster.pin() == [500, 500, 200])
        #expect(cluster.leaderCounts == [1: 600, 4: 600])
        _ = try cluster.run(DeleteTopics(topics: [.name("a")]))
        #expect(cluster.image.configurations.leaderRacks.isEmpty)
    }

    @Test(
        "the rack leads whenever it can, and elections agree", arguments: Seeds.range(debug: 20, release: 200)
    )
    func randomEvents(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let ids: [Int32] = [1, 2, 3, 4, 5, 6]
        var cluster = try assigned(Array(ids.shuffled(using: &random).prefix(4)))
        var rack = "x"
        for _ in 0..<60 {
            let (id, isOn) = (ids.randomElement(using: &random)!, random.chance(1, in: 3))
            let active = cluster.partition.replicas.filter { cluster.image.brokers[$0]!.isActive }
            // The controller refuses events that do not fit the state.
            switch Int.random(in: 0..<8, using: &random) {
            case 0: try? cluster.apply(isOn ? .fence(id) : .heartbeat(id))
            case 1: try cluster.setProbation(id, isOn)
            case 2: try cluster.setCordon(id, isOn)
            case 3: try? cluster.apply(.lacks(id, isOn ? .holes : []))
            case 4: try? cluster.apply(.reassign(Array(ids.shuffled(using: &random).prefix(4))))
            case 5:
                rack = ["x", "y", "typo", ""].randomElement(using: &random)!
                try cluster.apply(.set(setting, rack))
            default: try? cluster.apply(.inSync(active.filter { $0 != id }))
            }
            try checkRest(&cluster, rack: rack)
        }
    }

    private func checkRest(_ cluster: inout PartitionFixture, rack: String) throws {
        let (image, before) = (cluster.image, cluster.partition)
        let fit = before.inSyncReplicas.filter { id in
            let broker = image.brokers[id]!
            guard broker.rack == rack, broker.isActive, broker.standing.entries.isEmpty else { return false }
            return !image.isCordoned(broker) && image.completeness(of: before).isComplete(id)
                && !before.removingReplicas.contains(id)
        }
        try cluster.pin()
        if fit.isEmpty { #expect(cluster.partition == before) }
        _ = try cluster.run(BalanceLeaders())
        if !fit.isEmpty, before.leader >= 0 {
            #expect(image.brokers[cluster.partition.leader]?.rack == rack)
            #expect(image.brokers[cluster.partition.replicas[0]]?.rack == rack)
            #expect(try cluster.pin() == [0])
        }
    }
}
