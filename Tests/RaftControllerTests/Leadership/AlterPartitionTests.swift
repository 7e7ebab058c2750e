import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

/// What a leader reports, and the answer. Broker 1 leads in leader epoch 2, partition epoch 3, broker 4 has
/// no replica, broker 5 is fenced, broker 6 is shutting down, broker 7 has lost the replica's directory.
private struct Report: Sendable, CustomTestStringConvertible {
    let testDescription: String
    var broker: Int32 = 1
    var brokerEpoch: Int64 = 1
    var leaderEpoch: Int32 = 2
    var partitionEpoch: Int32 = 3
    var inSync: [Int32: Int64?] = [1: 1, 2: 2]
    var recoveryState = LeaderRecoveryState.recovered
    var partition: Int32 = 0
    var topic: String?
    let answer: ErrorCode
}

private let reports = [
    Report(testDescription: "everything is as the controller has it", answer: .none),
    Report(testDescription: "epochs of replicas are not told", inSync: [1: nil, 2: nil], answer: .none),
    Report(testDescription: "an old process of the broker", brokerEpoch: 0, answer: .staleBrokerEpoch),
    Report(testDescription: "an unknown broker", broker: 9, brokerEpoch: 9, answer: .brokerIDNotRegistered),
    Report(testDescription: "an old leader", leaderEpoch: 1, partitionEpoch: 2, answer: .fencedLeaderEpoch),
    Report(testDescription: "a leader of times to come", leaderEpoch: 3, answer: .notController),
    Report(testDescription: "a partition epoch to come", partitionEpoch: 4, answer: .notController),
    Report(
        testDescription: "a partition epoch to come in an old leader epoch", leaderEpoch: 1,
        partitionEpoch: 4,
        answer: .notController),
    Report(testDescription: "an old partition epoch", partitionEpoch: 2, answer: .invalidUpdateVersion),
    Report(testDescription: "a follower", broker: 2, brokerEpoch: 2, answer: .invalidRequest),
    Report(testDescription: "the leader is missing", inSync: [2: 2], answer: .invalidRequest),
    Report(testDescription: "nothing is in sync", inSync: [:], answer: .invalidRequest),
    Report(testDescription: "a broker without a replica", inSync: [1: 1, 4: 4], answer: .invalidRequest),
    Report(testDescription: "a fenced broker", inSync: [1: 1, 5: 5], answer: .ineligibleReplica),
    Report(testDescription: "a broker that shuts down", inSync: [1: 1, 6: 6], answer: .ineligibleReplica),
    Report(testDescription: "a directory that failed", inSync: [1: 1, 7: 7], answer: .ineligibleReplica),
    Report(testDescription: "an unregistered broker", inSync: [1: 1, 8: 8], answer: .ineligibleReplica),
    Report(
        testDescription: "a process of the replica that has ended", inSync: [1: 1, 2: 1],
        answer: .ineligibleReplica),
    Report(testDescription: "another process of its own", inSync: [1: 0], answer: .ineligibleReplica),
    Report(
        testDescription: "a recovered leader recovers", inSync: [1: 1], recoveryState: .recovering,
        answer: .invalidRequest),
    Report(testDescription: "no such partition", partition: 1, answer: .unknownTopicOrPartition),
    Report(testDescription: "no such topic", topic: "none", answer: .unknownTopicID),
]

@Suite("A leader reports in-sync replicas")
struct AlterPartitionTests {
    private func fixture() throws -> PartitionFixture {
        var fixture = try PartitionFixture(brokers: 8, replicas: [1, 2, 3, 5, 6, 7, 8])
        let id = fixture.topic.id
        for leader: Int32 in [3, 1] {
            try fixture.image.apply(
                .partitionChange(PartitionChangeRecord(partitionID: 0, topicID: id, leader: leader)))
        }
        try fixture.image.apply(
            .partitionChange(PartitionChangeRecord(partitionID: 0, topicID: id, inSyncReplicas: [1, 3])))
        try fixture.image.apply(.fenceBroker(FenceBrokerRecord(id: 5, epoch: 5)))
        for (id, directory) in [(Int32(6), UInt64(6)), (7, 77)] {
            try fixture.image.apply(
                .brokerRegistrationChange(
                    BrokerRegistrationChangeRecord(
                        brokerID: id, brokerEpoch: Int64(id), inControlledShutdown: id == 6 ? 1 : 0,
                        logDirs: [DirectoryID(UniqueID(high: 50, low: directory))])))
        }
        try fixture.image.apply(.unregisterBroker(UnregisterBrokerRecord(brokerID: 8, brokerEpoch: 8)))
        return fixture
    }

    @Test("epochs and replicas are checked as Kafka does", arguments: reports)
    private func check(report: Report) throws {
        var fixture = try fixture()
        let before = fixture.partition
        let command = AlterPartition(
            brokerID: report.broker, brokerEpoch: report.brokerEpoch,
            changes: [
                .init(
                    topicID: report.topic == nil ? fixture.topic.id : TopicID(UniqueID(high: 1, low: 1)),
                    partition: report.partition, leaderEpoch: LeaderEpoch(report.leaderEpoch),
                    partitionEpoch: report.partitionEpoch, inSyncReplicas: report.inSync,
                    leaderRecoveryState: report.recoveryState)
            ])
        do {
            let altered = try fixture.run(command)[0].result.get()
            #expect(report.answer == .none)
            #expect(altered.inSyncReplicas == [1, 2])
            #expect(altered.partitionEpoch == 4)
            // Broker 3 is in sync no more, which begins no leader epoch.
            #expect(altered.leaderEpoch == before.leaderEpoch)
        } catch let refusal as CommandRefusal {
            #expect(refusal.code == report.answer, "\(refusal)")
            #expect(fixture.partition == before)
        }
    }

    @Test("a report that changes nothing writes nothing")
    func unchanged() throws {
        var fixture = try fixture()
        let before = fixture.partition
        #expect(try fixture.report([1, 3]).get().partitionEpoch == before.partitionEpoch)
        #expect(fixture.partition == before)
    }

    @Test("while a leader recovers it is alone in sync, and ends that with its next report")
    func recovery() throws {
        var fixture = try PartitionFixture(settings: ["unclean.leader.election.enable": "true"])
        try fixture.apply(.inSync([1]))
        try fixture.apply(.fence(1))
        #expect(fixture.state == "2: 2, recovering")
        let partition = fixture.partition
        func report(_ inSync: [Int32]) throws -> ErrorCode? {
            let outcome = try fixture.run(
                AlterPartition(
                    brokerID: 2, brokerEpoch: 2,
                    changes: [
                        .init(
                            topicID: fixture.topic.id, partition: 0, leaderEpoch: partition.leaderEpoch,
                            partitionEpoch: partition.partitionEpoch,
                            inSyncReplicas: Dictionary(uniqueKeysWithValues: inSync.map { ($0, nil) }),
                            leaderRecoveryState: .recovering)
                    ]))
            if case .failure(let refusal) = outcome[0].result { return refusal.code }
            return nil
        }
        #expect(try report([2, 3]) == .invalidRequest)
        #expect(try report([2]) == nil)
        #expect(fixture.state == "2: 2, recovering")
        try fixture.apply(.inSync([2, 3]))
        #expect(fixture.state == "2: 2 3")
    }

    @Test("a leader that shuts down hands over to the first replica that comes in sync")
    func leaderShutsDown() throws {
        var fixture = try PartitionFixture()
        try fixture.apply(.inSync([1]))
        let request = BrokerHeartbeat(brokerID: 1, brokerEpoch: 1, wantsShutDown: true)
        #expect(try fixture.run(request).mayShutDown)
        #expect(fixture.state == "1: 1")
        let result = try fixture.report([1, 2])
        #expect(throws: CommandRefusal.self) { try result.get() }
        #expect(fixture.state == "2: 2")
        if case .failure(let refusal) = result { #expect(refusal.code == .newLeaderElected) }
    }

    @Test(
        "a leader hands over to its successor and stays in sync, unless that replica cannot lead",
        arguments: [([], "3: 1 2 3"), ([.inSync([1, 2])], "1: 1 2"), ([.fence(3)], "1: 1 2")]
            as [([PartitionFixture.Event], String)])
    func successor(events: [PartitionFixture.Event], state: String) throws {
        var fixture = try PartitionFixture()
        for event in events { try fixture.apply(event) }
        let before = fixture.partition
        let result = try fixture.report(before.inSyncReplicas, successor: 3)
        #expect(fixture.state == state)
        switch result {
        case .success: #expect(fixture.partition == before)
        case .failure(let refusal):
            #expect(refusal.code == .newLeaderElected && fixture.partition.leaderEpoch > before.leaderEpoch)
        }
    }
}
