import ClusterMetadata
import ClusterRules
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

extension PartitionFixture {
    /// - Parameter demotion: nil ends the broker's demotions.
    fileprivate mutating func demote(
        _ id: Int32, _ demotion: Demotion? = .unreachable, _ phase: BrokerStanding.Phase = .faulty
    ) throws {
        let entries = demotion.map { [BrokerStanding.Entry($0, phase)] } ?? []
        _ = try run(DemoteBroker(brokerID: id, brokerEpoch: epoch(id), entries: entries))
    }

    fileprivate mutating func demote(_ id: Int32, disk trouble: DiskTrouble) throws {
        try demote(id, .disk(partition.directory(of: id) ?? .unassigned, trouble))
    }
}

@Suite("Demoted brokers in elections")
struct DemotionTests {
    @Test("a demoted leader leaves, joins again on probation, and leads when its demotion has ended")
    func life() throws {
        var cluster = try PartitionFixture(tracksEligibleLeaders: true)
        try cluster.demote(1)
        #expect(cluster.state == "2: 2 3")
        try cluster.demote(1, .unreachable, .resting)
        #expect(throws: CommandRefusal.self) { try cluster.apply(.inSync([1, 2, 3])) }
        #expect(try cluster.run(BalanceLeaders(restoring: 1)).waitingCount == 1)
        try cluster.demote(1, .unreachable, .onProbation)
        try cluster.apply(.inSync([1, 2, 3]))
        _ = try cluster.run(BalanceLeaders())
        _ = try cluster.run(ElectLeaders(.preferred, nil))
        #expect(cluster.state == "2: 1 2 3")
        try cluster.demote(1, nil)
        #expect(try cluster.run(BalanceLeaders(restoring: 1)).count == 1)
        #expect(cluster.state == "1: 1 2 3")
    }

    @Test(
        "when all brokers fail and recover in turn, neither the last nor the first keeps the others' leaders")
    func allInTurn() throws {
        var cluster = try PartitionFixture(tracksEligibleLeaders: true)
        for id: Int32 in 1...3 { try cluster.demote(id, .unreachable, .onProbation) }
        #expect(cluster.state == "1: 1 2 3")
        try cluster.demote(2, nil)
        #expect(cluster.state == "1: 1 2 3")
    }

    @Test("it stays in sync while the minimum needs it, and leaves when a better replica has joined")
    func needed() throws {
        var cluster = try PartitionFixture(tracksEligibleLeaders: true)
        try cluster.apply(.inSync([1, 2]))
        try cluster.demote(1, disk: .slow)
        #expect(cluster.state == "2: 1 2")
        try cluster.apply(.inSync([1, 2, 3]))
        #expect(cluster.state == "2: 2 3")
        try cluster.apply(.fence(3))
        try cluster.apply(.inSync([1, 2]))
        #expect(cluster.state == "2: 1 2")
    }

    @Test("a partition that grows from one replica keeps its second copy")
    func growing() throws {
        var cluster = try PartitionFixture(replicas: [1], tracksEligibleLeaders: true)
        _ = try cluster.run(
            AlterPartitionReassignments([.init(PartitionFixture.place, replicas: [1, 2, 3])]))
        try cluster.apply(.inSync([1, 2]))
        try cluster.demote(1)
        #expect(cluster.partition.leader == 2 && cluster.partition.inSyncReplicas == [1, 2])
        try cluster.apply(.inSync([2]))
        try cluster.apply(.inSync([1, 2]))
        #expect(cluster.partition.inSyncReplicas == [1, 2])
    }

    @Test("replicas that are equally bad all stay in sync, and a worse one leaves")
    func equallyBad() throws {
        var cluster = try PartitionFixture()
        for id in 1...3 as ClosedRange<Int32> { try cluster.demote(id, disk: .slow) }
        try cluster.apply(.inSync([1, 2, 3]))
        #expect(cluster.state == "3: 1 2 3")
        try cluster.demote(3, disk: .hanging)
        #expect(cluster.state == "1: 1 2")
    }

    @Test("trouble in another log directory changes nothing")
    func otherDirectory() throws {
        var cluster = try PartitionFixture()
        try cluster.demote(1, .disk(DirectoryID(UniqueID(high: 77, low: 77)), .full))
        #expect(cluster.state == "1: 1 2 3")
    }

    @Test(
        "the last in-sync replica leads on, unless an eligible leader can take over",
        arguments: [false, true])
    func lastInSync(tracksEligibleLeaders: Bool) throws {
        var cluster = try PartitionFixture(
            tracksEligibleLeaders: tracksEligibleLeaders, settings: ["unclean.leader.election.enable": "true"]
        )
        try cluster.apply(.inSync([1, 2]))
        try cluster.apply(.inSync([1]))
        try cluster.demote(1)
        #expect(cluster.state == (tracksEligibleLeaders ? "2: 2, eligible 1" : "1: 1"))
    }

    @Test(
        "a fail-over and a controlled shutdown pass over a demoted replica, but use it if there is no other",
        arguments: [PartitionFixture.Event.fence(1), .stop(1)])
    func successor(_ event: PartitionFixture.Event) throws {
        var cluster = try PartitionFixture()
        try cluster.demote(2, .unreachable, .onProbation)
        try cluster.apply(event)
        #expect(cluster.state == "3: 2 3")
        try cluster.apply(.fence(3))
        #expect(cluster.state == "2: 2")
    }

    @Test("a new partition is not led by a demoted broker")
    func newTopic() throws {
        var cluster = try PartitionFixture()
        try cluster.demote(1)
        _ = try cluster.run(CreateTopics(topics: [.init(name: "b", assignments: [0: [1, 2, 3]])]))
        let partition = cluster.image.topics["b"]?.partitions.first
        #expect(partition?.leader == 2 && partition?.inSyncReplicas == [2, 3])
    }

    @Test("demotions are in snapshots, outlast fencing, and end with a restart")
    func stored() throws {
        var cluster = try PartitionFixture()
        try cluster.demote(1)
        try cluster.demote(2, .disk(cluster.directory(2), .full), .resting)
        try cluster.apply(.fence(1))
        let loaded = MetadataImage().applying(cluster.image.records())
        #expect(loaded.brokers == cluster.image.brokers)
        #expect(loaded.demotions == [2: [.disk(cluster.directory(2), .full)]])
        try cluster.apply(.heartbeat(1))
        #expect(cluster.image.demotions[1] == [.unreachable])
        try cluster.apply(.start(1, isClean: true))
        try cluster.apply(.heartbeat(1))
        #expect(cluster.image.demotions[1] == nil)
    }
}
