import KafkaProtocol
import LogStorage
import RecordFormat
import Settings
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore
@testable import Replication

/// A broker that leads a partition with a follower, broker 2, whose part the test plays.
private final class LedPartition {
    let fixture: LaneFixture
    let client: BrokerClient
    let partition = TopicPartition(topic: "events", partition: 0)

    init() throws {
        fixture = try LaneFixture()
        client = try BrokerClient(port: try fixture.listen())
        fixture.core.replicas.takeBrokerEpochs([2: 12])
        lead(epoch: 0)
    }

    func lead(epoch: Int32) {
        fixture.core.replicas.apply(
            PartitionAssignment(
                partition: partition, topicID: TopicID(UniqueID(high: 7, low: 7)), leader: 1,
                leaderEpoch: LeaderEpoch(epoch), partitionEpoch: epoch, replicas: [1, 2],
                inSyncReplicas: [1, 2], minimumInSyncReplicas: 1, settings: LogConfiguration()), nodeID: 1)
        fixture.settle()
    }

    func ask<Request: RequestMessage>(_ request: Request, version: Int16) throws -> Request.Response {
        try client.send(request, version: version)
        fixture.settle()
        return try client.receive(Request.self, version: version)
    }

    /// The answer to a request that waits for the disk, which another thread does.
    func receive<Request: RequestMessage>(
        _ type: Request.Type, version: Int16, asResponse number: Int
    ) throws -> Request.Response {
        var attempts = 0
        while fixture.core.lane.counters.responses.value < number, attempts < 200_000 {
            fixture.settle()
            attempts += 1
        }
        try #require(fixture.core.lane.counters.responses.value == number, "no response")
        return try client.receive(type, version: version)
    }

    /// Appends records that the follower does not have.
    func produce(count: Int) throws {
        let batch = TestBatches.batch(count: count)
        let answer = try ask(BrokerClient.produce("events", [(0, batch)], acks: 1), version: 9)
        #expect(answer.responses.first?.partitionResponses.first?.errorCode == ErrorCode.none)
    }

    /// The follower says how far it is.
    func follow(to offset: Int64, logStart: Int64 = 0) throws {
        _ = try fixture.core.leader(of: partition).takeProgress(
            FollowerProgress(
                nodeID: 2, brokerEpoch: 12, fetchOffset: Offset(offset), syncedEndOffset: nil,
                logStartOffset: Offset(logStart), lastFetchedEpoch: LeaderEpoch(0)), now: .zero)
        fixture.settle()
    }

    func list(
        _ timestamp: Int64, version: Int16 = 7, replicaID: Int32 = -1
    ) throws -> ListOffsetsResponse.ListOffsetsPartitionResponse {
        let request = ListOffsetsRequest(
            replicaID: replicaID,
            topics: [.init(name: "events", partitions: [.init(timestamp: timestamp)])])
        return try #require(try ask(request, version: version).topics.first?.partitions.first)
    }
}

@Suite("A leader that does not know yet what is committed")
struct NewLeaderTests {
    private static let latest: Int64 = -1
    private static let earliest: Int64 = -2

    @Test("the latest offset is not available until the high watermark reaches the start of the leader epoch")
    func latestOffset() throws {
        let led = try LedPartition()
        try led.produce(count: 5)
        #expect(try led.list(Self.latest).offset == .zero)
        // Another broker has led in between.
        led.lead(epoch: 2)
        #expect(try led.list(Self.latest).errorCode == .offsetNotAvailable)
        #expect(try led.list(Self.latest, version: 4).errorCode == .leaderNotAvailable)
        // There may be a committed record of this time that the leader does not know to be committed.
        #expect(try led.list(1000).errorCode == .offsetNotAvailable)
        #expect(try led.list(Self.earliest).offset == .zero)
        // A fetch at a place that may be committed waits for records and is no error.
        let fetch = BrokerClient.fetch("events", [(0, 3)])
        let answer = try #require(try led.ask(fetch, version: 12).responses.first?.partitions.first)
        #expect(answer.errorCode == .none && answer.highWatermark == .zero)
        try led.follow(to: 5)
        #expect(try led.list(Self.latest).offset == Offset(5))
        #expect(try led.list(1000).offset == .zero)
    }

    @Test("a leader that stays knows the latest offset in a new epoch, with records in flight")
    func sameLeader() throws {
        let led = try LedPartition()
        try led.produce(count: 5)
        led.lead(epoch: 1)
        let answer = try led.list(Self.latest)
        #expect(answer.errorCode == .none && answer.offset == .zero)
    }

    @Test("tools get the log end offset, and how far the followers are")
    func followers() throws {
        let led = try LedPartition()
        try led.produce(count: 4)
        try led.follow(to: 0)
        var answer = try led.list(Self.latest, replicaID: FollowerReport.replicaID)
        #expect(answer.offset == Offset(4))
        var report = try #require(FollowerReport(answer.unknownTaggedFields))
        #expect(report.followers.map(\.nodeID) == [2])
        #expect(report.missingRecordCount(of: report.followers[0]) == 4)
        #expect(report.copiedPercentage(of: report.followers[0]) == 0)
        try led.follow(to: 3)
        answer = try led.list(Self.latest, replicaID: FollowerReport.replicaID)
        report = try #require(FollowerReport(answer.unknownTaggedFields))
        #expect(report.copiedPercentage(of: report.followers[0]) == 75)
        #expect(try led.list(Self.latest).unknownTaggedFields.isEmpty)
        #expect(
            try led.list(Self.latest, version: 5, replicaID: FollowerReport.replicaID).offset == Offset(4))
    }

    private func delete(before offset: Int64, milliseconds: Int32) -> DeleteRecordsRequest {
        DeleteRecordsRequest(
            topics: [.init(name: "events", partitions: [.init(offset: Offset(offset))])],
            timeoutMilliseconds: milliseconds)
    }

    @Test("DeleteRecords is answered when the follower has deleted the records too, or when time is up")
    func deletion() throws {
        let led = try LedPartition()
        try led.produce(count: 5)
        try led.follow(to: 5)
        try led.client.send(delete(before: 3, milliseconds: 10_000), version: 2)
        led.fixture.settle()
        #expect(try led.fixture.core.leader(of: led.partition).log.logStartOffset == Offset(3))
        #expect(led.fixture.core.lane.counters.responses.value == 1)
        try led.follow(to: 5, logStart: 3)
        var answer = try led.receive(DeleteRecordsRequest.self, version: 2, asResponse: 2)
        #expect(answer.topics.first?.partitions.first?.lowWatermark == 3)
        try led.client.send(delete(before: 4, milliseconds: 1_000), version: 2)
        led.fixture.settle()
        led.fixture.advance(milliseconds: 1_001)
        answer = try led.receive(DeleteRecordsRequest.self, version: 2, asResponse: 3)
        #expect(answer.topics.first?.partitions.first?.errorCode == .requestTimedOut)
        #expect(answer.topics.first?.partitions.first?.lowWatermark == 3)
    }
}

@Suite("The replica nearest to a consumer")
struct ReplicaSelectorTests {
    private let racks: [Int32: String] = [2: "a", 3: "a", 4: "b"]

    private func follower(
        _ nodeID: Int32, end: Int64?, start: Int64? = 0, lag: Duration? = .zero, isInSync: Bool = true
    ) -> FollowerStatus {
        FollowerStatus(
            nodeID: nodeID, isInSync: isInSync, logEndOffset: end.map { Offset($0) },
            logStartOffset: start.map { Offset($0) }, lag: lag)
    }

    private func nearest(_ followers: [FollowerStatus], to rack: String = "a", from offset: Int64 = 5)
        -> Int32?
    {
        ReplicaSelector.nearest(to: rack, from: Offset(offset), followers) { racks[$0] }
    }

    @Test("is in the consumer's rack, in sync, and has the record that the consumer wants next")
    func chooses() {
        #expect(nearest([follower(2, end: 9), follower(3, end: 10), follower(4, end: 11)]) == 3)
        #expect(nearest([follower(2, end: 9), follower(4, end: 11)], to: "b") == 4)
        #expect(nearest([follower(2, end: 9)], to: "c") == nil)
        #expect(nearest([follower(2, end: 9, isInSync: false), follower(3, end: 4)]) == nil)
        #expect(nearest([follower(2, end: 9, start: 6), follower(3, end: nil, start: nil)]) == nil)
        #expect(nearest([follower(2, end: 9, lag: .seconds(1)), follower(3, end: 9, lag: .seconds(2))]) == 2)
        #expect(nearest([follower(2, end: 9, lag: nil), follower(3, end: 9, lag: .seconds(2))]) == 3)
    }

    @Test("is chosen for Kafka's class names only")
    func names() {
        #expect(ReplicaSelector(className: nil) == .leader)
        #expect(
            ReplicaSelector(className: "org.apache.kafka.common.replica.RackAwareReplicaSelector")
                == .rackAware)
        #expect(ReplicaSelector(className: "com.example.Selector") == nil)
    }
}
