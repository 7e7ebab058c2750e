import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

@Suite("Elections that are asked for, and replicas that move")
struct ReassignmentTests {
    private let place = TopicPartition(topic: "a", partition: 0)

    /// Brokers, and a topic with a partition on some of them.
    private func image(_ replicas: [Int32], brokers: Int32 = 6, fenced: Set<Int32> = []) throws
        -> MetadataImage
    {
        var image = try brokersImage(brokers, fenced: fenced)
        _ = try image.run(CreateTopics(topics: [.init(name: "a", assignments: [0: replicas])]))
        return image
    }

    private func partition(_ image: MetadataImage) throws -> PartitionImage {
        try #require(image.topics["a"]?.partitions[0])
    }

    private func move(
        _ image: inout MetadataImage, to replicas: [Int32]?, allowsFactorChange: Bool = true
    ) throws -> ErrorCode? {
        try image.run(
            AlterPartitionReassignments(
                [.init(place, replicas: replicas)], allowsFactorChange: allowsFactorChange)
        )[0].refusal?.code
    }

    /// Reports a new set of in-sync replicas, as the partition's leader does.
    private func report(_ image: inout MetadataImage, _ inSync: [Int32]) throws -> ErrorCode? {
        let partition = try partition(image)
        let id = try #require(image.topics.id(named: "a"))
        let outcomes = try image.run(
            AlterPartition(
                brokerID: partition.leader, brokerEpoch: Int64(partition.leader),
                changes: [
                    .init(
                        topicID: id, partition: 0, leaderEpoch: partition.leaderEpoch,
                        partitionEpoch: partition.partitionEpoch,
                        inSyncReplicas: Dictionary(uniqueKeysWithValues: inSync.map { ($0, nil) }))
                ]))
        if case .failure(let refusal) = outcomes[0].result { return refusal.code }
        return nil
    }

    // MARK: Reassignments

    @Test("a partition moves when all new replicas are in sync, and the leader that goes is told so")
    func move() throws {
        var image = try image([1, 2, 3])
        #expect(try move(&image, to: [4, 5, 3]) == nil)
        var now = try partition(image)
        #expect(now.replicas == [4, 5, 3, 1, 2])
        #expect(now.addingReplicas == [4, 5])
        #expect(now.removingReplicas == [1, 2])
        #expect(now.inSyncReplicas == [1, 2, 3])
        #expect(now.leader == 1)
        // Each replica has the directory of its own broker.
        #expect(now.directories == [4, 5, 3, 1, 2].map { DirectoryID(UniqueID(high: 50, low: UInt64($0))) })
        #expect(try report(&image, [1, 2, 3, 4]) == nil)
        #expect(try partition(image).addingReplicas == [4, 5])
        #expect(try report(&image, [1, 2, 3, 4, 5]) == .newLeaderElected)
        now = try partition(image)
        #expect(now.replicas == [4, 5, 3])
        #expect(now.inSyncReplicas == [4, 5, 3])
        #expect(now.addingReplicas + now.removingReplicas == [])
        #expect(now.leader == 4)
        #expect(now.directories.count == 3)
    }

    @Test("a move that is under way can go elsewhere, or back")
    func changeOfMind() throws {
        var image = try image([1, 2])
        #expect(try move(&image, to: [3, 4]) == nil)
        #expect(try report(&image, [1, 2, 3]) == nil)
        #expect(try move(&image, to: [4, 5]) == nil)
        var now = try partition(image)
        #expect(now.replicas == [4, 5, 1, 2])
        #expect(now.addingReplicas == [4, 5])
        #expect(now.inSyncReplicas == [1, 2])
        #expect(try move(&image, to: nil) == nil)
        now = try partition(image)
        #expect(now.replicas == [1, 2])
        #expect(now.addingReplicas + now.removingReplicas == [])
        #expect(try move(&image, to: nil) == .noReassignmentInProgress)
    }

    @Test("what only new replicas have is not given up")
    func onlyNewInSync() throws {
        var image = try image([1])
        #expect(try move(&image, to: [2, 3]) == nil)
        #expect(try report(&image, [1, 2]) == nil)
        _ = try image.run(FenceBroker(brokerID: 1))
        #expect(try partition(image).inSyncReplicas == [2])
        #expect(try move(&image, to: nil) == .invalidReplicaAssignment)
        #expect(try move(&image, to: [4]) == nil)
        let now = try partition(image)
        #expect(now.replicas == [4, 1, 2])
        #expect(now.leader == 2)
        #expect(now.removingReplicas == [1, 2])
        #expect(try report(&image, [2, 4]) == .newLeaderElected)
        #expect(try partition(image).replicas == [4])
    }

    @Test("replicas are put into another order, or taken away, at once; who goes hears of it by a new epoch")
    func atOnce() throws {
        var image = try image([1, 2, 3])
        #expect(try move(&image, to: [3, 1, 2]) == nil)
        #expect(try partition(image).replicas == [3, 1, 2])
        #expect(try partition(image).leader == 1)
        #expect(try partition(image).leaderEpoch == LeaderEpoch(0))
        #expect(try move(&image, to: [1], allowsFactorChange: false) == .invalidReplicationFactor)
        #expect(try move(&image, to: [1]) == nil)
        #expect(try partition(image).inSyncReplicas == [1])
        #expect(try partition(image).leaderEpoch == LeaderEpoch(1))
    }

    @Test("replicas that cannot be are refused")
    func refusals() throws {
        var image = try image([1])
        #expect(try move(&image, to: []) == .invalidReplicaAssignment)
        #expect(try move(&image, to: [1, 1]) == .invalidReplicaAssignment)
        #expect(try move(&image, to: [9]) == .invalidReplicaAssignment)
        try image.apply(.configuration(cordon(2)))
        #expect(try move(&image, to: [2]) == .invalidReplicaAssignment)
        let unknown = try image.run(
            AlterPartitionReassignments([
                .init(TopicPartition(topic: "none", partition: 0), replicas: [1]),
                .init(TopicPartition(topic: "a", partition: 7), replicas: [1]), .init(place, replicas: [1]),
                .init(place, replicas: [3]),
            ]))
        #expect(
            unknown.map { $0.refusal?.code } == [
                .unknownTopicOrPartition, .unknownTopicOrPartition, nil, .invalidRequest,
            ])
    }

    private func cordon(_ broker: Int32) -> ConfigRecord {
        ConfigRecord(
            resourceType: ConfigurationResourceType.broker.rawValue, resourceName: "\(broker)",
            name: "cordoned.log.dirs", value: "*")
    }

    @Test("a cordoned broker gets no new replicas, and keeps those that it has")
    func cordons() throws {
        var image = try image([2], brokers: 3)
        try image.apply(.configuration(cordon(2)))
        for number in 0..<12 {
            _ = try image.run(
                CreateTopics(topics: [.init(name: "t\(number)", partitionCount: 2)]), seed: UInt64(number))
        }
        #expect(image.topics.all.allSatisfy { $0.name == "a" || $0.partitions.allSatisfy { $0.leader != 2 } })
        func create(_ topic: CreateTopics.NewTopic) throws -> ErrorCode? {
            let result = try image.run(CreateTopics(topics: [topic]))[0].result
            if case .failure(let refusal) = result { return refusal.code }
            return nil
        }
        #expect(try create(.init(name: "b", replicationFactor: 3)) == .invalidReplicationFactor)
        #expect(try create(.init(name: "b", assignments: [0: [2]])) == .invalidReplicaAssignment)
        #expect(try partition(image).leader == 2)
    }

    // MARK: Elections

    private func elect(
        _ image: inout MetadataImage, _ type: ElectionType, _ partitions: [TopicPartition]?
    ) throws -> [ErrorCode?] {
        try image.run(ElectLeaders(type, partitions)).map { $0.refusal?.code }
    }

    @Test("the preferred replica leads again when it is asked for and in sync")
    func preferredLeader() throws {
        var image = try image([1, 2, 3])
        #expect(try elect(&image, .preferred, [place]) == [.electionNotNeeded])
        _ = try image.run(FenceBroker(brokerID: 1))
        _ = try image.run(BrokerHeartbeat(brokerID: 1, brokerEpoch: 1))
        #expect(try partition(image).leader == 2)
        // It is there, but not in sync; the others are no better than the one that leads.
        #expect(try elect(&image, .preferred, [place]) == [.preferredLeaderNotAvailable])
        #expect(try partition(image).leader == 2)
        #expect(try report(&image, [1, 2, 3]) == nil)
        #expect(
            try elect(&image, .preferred, [place, place, TopicPartition(topic: "b", partition: 0)]) == [
                nil, .invalidRequest, .unknownTopicOrPartition,
            ])
        #expect(try partition(image).leader == 1)
        // Of all partitions, those that need nothing are not told.
        #expect(try elect(&image, .preferred, nil) == [])
    }

    @Test("a replica that is not in sync leads only where that is asked for")
    func uncleanLeader() throws {
        var image = try image([1, 2])
        _ = try image.run(FenceBroker(brokerID: 2))
        _ = try image.run(FenceBroker(brokerID: 1))
        #expect(try elect(&image, .unclean, [place]) == [.eligibleLeadersNotAvailable])
        _ = try image.run(BrokerHeartbeat(brokerID: 2, brokerEpoch: 2))
        #expect(try partition(image).leader == PartitionImage.noLeader)
        #expect(try elect(&image, .preferred, [place]) == [.preferredLeaderNotAvailable])
        #expect(try elect(&image, .unclean, nil) == [nil])
        let now = try partition(image)
        #expect(now.leader == 2)
        #expect(now.inSyncReplicas == [2])
        #expect(now.leaderRecoveryState == .recovering)
        #expect(try elect(&image, .unclean, [place]) == [.electionNotNeeded])
    }
}
