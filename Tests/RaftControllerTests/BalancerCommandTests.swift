import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

/// Five brokers in the racks a, b, c, a, b, and a partition on the first three that no user has placed.
private struct Cluster {
    let place = TopicPartition(topic: "a", partition: 0)
    var image: MetadataImage

    init(isByHand: Bool = false) throws {
        image = try brokersImage(5, racks: ["a", "b", "c"])
        _ = try image.run(CreateTopics(topics: [.init(name: "a", assignments: [0: [1, 2, 3]])]))
        if !isByHand { _ = try image.run(SteerBalancer.release(nil)) }
    }

    var partition: PartitionImage {
        guard let topic = image.topics["a"] else { invariantFailed("the topic is gone") }
        return topic.partitions[0]
    }

    /// Returns the refusal's message.
    mutating func move(to replicas: [Int32], before: [Int32]? = nil, isEvacuation: Bool = false) throws
        -> String?
    {
        let step = MovePartitions.Step(
            place, before: before ?? partition.replicas, replicas: replicas, reason: 5,
            isEvacuation: isEvacuation)
        return try image.run(MovePartitions([step]))[0]?.message
    }

    mutating func reassignByHand(_ replicas: [Int32]?) throws {
        _ = try image.run(AlterPartitionReassignments([.init(place, replicas: replicas)], isByHand: true))
    }

    mutating func report(inSync: [Int32]) throws {
        let (partition, id) = (partition, try #require(image.topics.id(named: "a")))
        _ = try image.run(
            AlterPartition(
                brokerID: partition.leader, brokerEpoch: Int64(partition.leader),
                changes: [
                    .init(
                        topicID: id, partition: 0, leaderEpoch: partition.leaderEpoch,
                        partitionEpoch: partition.partitionEpoch,
                        inSyncReplicas: Dictionary(uniqueKeysWithValues: inSync.map { ($0, nil) }))
                ]))
    }

    /// The image as another controller would load it from a snapshot.
    func reloaded() throws -> MetadataImage {
        var other = MetadataImage()
        for record in image.records() { try other.apply(record) }
        return other
    }
}

@Suite("The balancer's commands")
struct BalancerCommandTests {
    @Test("a copy is marked as the balancer's until it ends, also in a snapshot, and keeps its leader")
    func copy() throws {
        var cluster = try Cluster()
        #expect(try cluster.move(to: [1, 5, 3]) == nil)
        #expect(cluster.partition.placement == Placement(moveReason: 5))
        #expect(try cluster.reloaded().balancingPartitions == [cluster.place])
        try cluster.report(inSync: [1, 2, 3, 5])
        #expect(cluster.partition.replicas == [1, 5, 3] && cluster.partition.leader == 1)
        #expect(cluster.partition.placement == Placement())
    }

    @Test("an election needs a replica that is in sync")
    func election() throws {
        var cluster = try Cluster()
        try cluster.report(inSync: [1, 2])
        #expect(try cluster.move(to: [3, 1, 2]) == "broker 3 cannot lead it")
        #expect(try cluster.move(to: [2, 1, 3]) == nil)
        #expect(cluster.partition.leader == 2 && cluster.partition.placement == Placement())
    }

    @Test("a move that is stale or unsafe is refused")
    func refusals() throws {
        var cluster = try Cluster()
        #expect(try cluster.move(to: [4, 2, 3], before: [2, 1, 3]) == "its replicas have changed")
        #expect(try cluster.move(to: [1, 2, 4]) == "it would be in fewer racks")
        #expect(try cluster.move(to: [1, 2]) != nil)
        _ = try cluster.image.run(FenceBroker(brokerID: 4))
        #expect(try cluster.move(to: [4, 2, 3]) == "broker 4 is not active")
        _ = try cluster.image.run(SteerBalancer.drain(5, replacement: nil))
        #expect(try cluster.move(to: [1, 5, 3]) != nil)
        _ = try cluster.image.run(SteerBalancer.pause)
        #expect(throws: CommandRefusal.self) { try cluster.move(to: [2, 1, 3]) }
        #expect(cluster.partition.replicas == [1, 2, 3])
    }

    @Test("a placement by hand moves only off a lost or drained broker, and stays one")
    func byHand() throws {
        var cluster = try Cluster(isByHand: true)
        #expect(try cluster.reloaded().topics["a"]?.partitions[0].placement.isByHand == true)
        #expect(try cluster.move(to: [4, 2, 3]) == "it was placed by hand")
        _ = try cluster.image.run(FenceBroker(brokerID: 3))
        #expect(try cluster.move(to: [1, 2, 4], isEvacuation: true) == nil)
        try cluster.report(inSync: [1, 2, 4])
        #expect(
            cluster.partition.replicas == [1, 2, 4]
                && cluster.partition.placement == Placement(isByHand: true))
    }

    @Test("a user's reassignment replaces the balancer's, and is neither replaced nor cancelled by it")
    func usersWin() throws {
        var cluster = try Cluster()
        _ = try cluster.move(to: [4, 2, 3])
        try cluster.reassignByHand([4, 2, 3])
        #expect(cluster.partition.placement == Placement(isByHand: true))
        #expect(try cluster.move(to: [4, 5, 3], isEvacuation: true) == "it is being reassigned")
        #expect(try cluster.image.run(SteerBalancer.cancel) == 0)
        #expect(cluster.partition.addingReplicas == [4])
    }

    @Test("replicas that a command has computed, or the controller, are not placed by hand")
    func computed() throws {
        var cluster = try Cluster()
        _ = try cluster.image.run(CreatePartitions(topics: [.init(name: "a", partitionCount: 2)]))
        _ = try cluster.image.run(
            CreatePartitions(topics: [.init(name: "a", partitionCount: 3, assignments: [[1, 2, 3]])]))
        let command = AlterPartitionReassignments([.init(cluster.place, replicas: [4, 2, 3])])
        _ = try cluster.image.run(command)
        #expect(cluster.image.topics["a"]?.partitions.map(\.placement.isByHand) == [false, false, true])
    }

    @Test("partitions that are added during a move get as many replicas as the moving one will have")
    func growthDuringMove() throws {
        var cluster = try Cluster()
        try cluster.reassignByHand([4, 5, 3])
        _ = try cluster.image.run(CreatePartitions(topics: [.init(name: "a", partitionCount: 2)]))
        _ = try cluster.image.run(
            CreatePartitions(topics: [.init(name: "a", partitionCount: 3, assignments: [[1, 2, 3]])]))
        #expect(cluster.image.topics["a"]?.partitions.map(\.replicas.count) == [5, 3, 3])
    }

    @Test("cancel restores the replicas in their order, unless a new one is in sync")
    func cancel() throws {
        var cluster = try Cluster()
        _ = try cluster.move(to: [4, 2, 3])
        var late = cluster
        #expect(try cluster.image.run(SteerBalancer.cancel) == 1)
        #expect(cluster.partition.replicas == [1, 2, 3] && cluster.partition.placement == Placement())
        #expect(cluster.image.balancer.isPaused)

        try late.report(inSync: [1, 2, 4])
        #expect(try late.image.run(SteerBalancer.cancel) == 0)
        #expect(late.partition.inSyncReplicas.contains(4))
    }

    @Test("pauses, runs and drains are in snapshots, and a drain ends with its broker's registration")
    func steering() throws {
        var cluster = try Cluster()
        let commands: [SteerBalancer] = [
            .start(.load), .pause, .drain(3, replacement: 4), .drain(2, replacement: nil),
            .progress(filling: [5], completed: nil),
        ]
        for command in commands { _ = try cluster.image.run(command) }
        let state = try cluster.reloaded().balancer
        #expect(state.isPaused && state.run == .load && state.filling == [5])
        #expect(state.drains == [3: .init(replacement: 4), 2: .init(replacement: nil)])
        for wrong in [
            SteerBalancer.drain(9, replacement: nil), .drain(1, replacement: 1), .drain(1, replacement: 2),
            .release(["b"]),
        ] {
            #expect(throws: CommandRefusal.self) { try cluster.image.run(wrong) }
        }
        _ = try cluster.image.run(FenceBroker(brokerID: 3))
        _ = try cluster.image.run(UnregisterBroker(brokerID: 3))
        #expect(Array(cluster.image.balancer.drains.keys) == [2])
    }
}
