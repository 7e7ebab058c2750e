import ClusterMetadata
import KafkaProtocol
import LogStorage
import RecordFormat
import Replication
import Security
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore

/// A broker that leads two partitions with a follower, broker 2, whose fetches the test sends.
private final class FollowedBroker {
    let fixture: LaneFixture
    let port: UInt16
    private let client: BrokerClient
    private var session: (id: Int32, epoch: Int32) = (0, 0)

    init(inSync: [Int32] = [1, 2], _ settings: [(key: String, value: String)] = []) throws {
        fixture = try LaneFixture(settings)
        port = try fixture.listen()
        try fixture.broker?.attach()
        client = try BrokerClient(port: port)
        apply(inSync: inSync, partitionEpoch: 0)
    }

    /// The metadata of the partitions change.
    func apply(inSync: [Int32], partitionEpoch: Int32, isThrottled: Bool = false, count: Int32 = 2) {
        var settings = LogConfiguration()
        settings.retentionMilliseconds = 1
        for number in 0..<count {
            var assignment = PartitionAssignment(
                partition: TopicPartition(topic: "events", partition: number),
                topicID: TopicID(UniqueID(high: 7, low: 7)), leader: 1, leaderEpoch: LeaderEpoch(0),
                partitionEpoch: partitionEpoch, replicas: [1, 2], inSyncReplicas: inSync,
                minimumInSyncReplicas: 1, settings: settings)
            assignment.isThrottledAsLeader = isThrottled
            fixture.core.replicas.apply(assignment, nodeID: 1)
        }
        fixture.settle()
    }

    /// Appends a record to the first partition.
    func produce() throws {
        let producer = try BrokerClient(port: port)
        let batch = TestBatches.batch(timestamp: Self.timestamp)
        try producer.send(
            BrokerClient.produce("events", [(0, batch)], acks: 0), version: 9, isAnswered: false)
        fixture.settle()
    }

    /// Long ago, so that retention deletes the record.
    private static let timestamp: Int64 = 1

    /// The partitions that the next fetch would read.
    var activeCount: Int? { fixture.broker?.service(FetchService.self).sessions[session.id]?.active.count }

    var responseCount: Int { fixture.core.lane.counters.responses.value }

    /// Sends a fetch of the session that may wait for 500 ms.
    func poll(_ partitions: [(partition: Int32, offset: Int64)] = [], isKafka: Bool = false) throws {
        var request = BrokerClient.fetch("events", partitions, wait: 500, session: session)
        request.replicaID = 2
        if !isKafka { request.unknownTaggedFields = [FetchNumberField.make(UInt64(session.epoch))] }
        if !partitions.isEmpty { request.topics[0].partitions[0].logStartOffset = .zero }
        try client.send(request, version: 12)
        fixture.settle()
    }

    /// The response to a poll: the partitions that have changed.
    func changedPartitions() throws -> [FetchResponse.PartitionData] {
        // Nothing would come while the test's thread waits.
        try #require(responseCount > session.epoch)
        let (response, parts) = try client.fetched()
        session = (response.sessionID, session.epoch + 1)
        return parts.map(\.0)
    }

    /// Asks for a partition while a poll waits, over another connection.
    func askAtOnce(_ partition: Int32) throws {
        let other = try BrokerClient(port: port)
        var request = BrokerClient.fetch("events", [(partition, 0)])
        request.replicaID = 2
        try other.send(request, version: 12)
        fixture.settle()
        _ = try other.fetched()
    }
}

@Suite("Fetches of followers of unchanged partitions")
struct IdleFollowerTests {
    /// A follower with everything, whose fetch waits although its time is up.
    private func idle(_ settings: [(key: String, value: String)] = []) throws -> FollowedBroker {
        let broker = try FollowedBroker(settings)
        try broker.poll([(0, 0)])
        broker.fixture.advance(milliseconds: 500)
        #expect(try broker.changedPartitions().count == 1)
        try broker.poll()
        broker.fixture.advance(milliseconds: 500)
        #expect(broker.responseCount == 1)
        broker.fixture.advance(milliseconds: 3000)
        #expect(broker.responseCount == 1)
        return broker
    }

    @Test("a fetch waits on when time is up and the follower has everything, but not forever")
    func waits() throws {
        let broker = try idle()
        broker.fixture.advance(milliseconds: 10_000)
        #expect(try broker.changedPartitions().isEmpty)
    }

    @Test("a follower of Kafka is answered in time, because it cannot ask for more partitions meanwhile")
    func kafka() throws {
        let broker = try FollowedBroker()
        try broker.poll([(0, 0)], isKafka: true)
        broker.fixture.advance(milliseconds: 500)
        _ = try broker.changedPartitions()
        try broker.poll(isKafka: true)
        broker.fixture.advance(milliseconds: 500)
        #expect(broker.responseCount == 2)
    }

    @Test("a follower that is not in sync is answered in time, because it joins by its next fetch")
    func outOfSync() throws {
        let broker = try FollowedBroker(inSync: [1])
        try broker.poll([(0, 0)])
        broker.fixture.advance(milliseconds: 500)
        _ = try broker.changedPartitions()
        try broker.poll()
        broker.fixture.advance(milliseconds: 500)
        #expect(broker.responseCount == 2)
    }

    @Test("the many partitions of a fenced follower are not read again until it may join")
    func parked() throws {
        let broker = try FollowedBroker(inSync: [1])
        broker.apply(inSync: [1], partitionEpoch: 1, count: 300)
        try broker.poll((0..<300).map { ($0, 0) })
        broker.fixture.advance(milliseconds: 500)
        _ = try broker.changedPartitions()
        #expect(broker.activeCount == 0)
        broker.fixture.core.replicas.takeBrokerEpochs([2: -1])
        for _ in 0..<2 { broker.fixture.advance(milliseconds: 500) }
        #expect(broker.activeCount == 300)
    }

    @Test("a follower with everything is told of a new record at once")
    func record() throws {
        let broker = try idle()
        #expect(broker.activeCount == 0)
        try broker.produce()
        #expect(try broker.changedPartitions().map { $0.records?.range?.isEmpty } == [false])
    }

    @Test("the time in which a follower had everything does not count when it falls behind")
    func fallsBehind() throws {
        let broker = try FollowedBroker()
        let core = broker.fixture.core
        let leader = try core.leader(of: TopicPartition(topic: "events", partition: 0))
        try broker.poll([(0, 0), (1, 0)])
        broker.fixture.advance(milliseconds: 500)
        #expect(!core.replicas.needsTicks)
        broker.fixture.advance(milliseconds: 60_000)
        try broker.produce()
        for _ in 0..<4 { broker.fixture.advance(milliseconds: 500) }
        #expect(leader.followerStatus(now: core.monotonicTime).map(\.lag) == [.seconds(2)])
    }

    @Test("a follower that the controller takes out of sync is answered, and its next fetch counts")
    func removed() throws {
        let broker = try idle()
        broker.apply(inSync: [1], partitionEpoch: 1)
        #expect(broker.responseCount == 2)
        _ = try broker.changedPartitions()
        #expect(broker.activeCount == 1)
    }

    @Test("a follower with everything learns that retention has moved the log start")
    func retention() throws {
        let broker = try idle()
        try broker.produce()
        _ = try broker.changedPartitions()
        try broker.poll([(0, 1)])
        broker.fixture.advance(milliseconds: 500)
        #expect(try broker.changedPartitions().map(\.highWatermark) == [Offset(1)])
        try broker.poll()
        #expect(broker.activeCount == 0)
        let before = broker.responseCount
        #expect(broker.fixture.core.logs.deleteOldSegments() == 1)
        broker.fixture.settle()
        try #require(broker.responseCount == before + 1)
        #expect(try broker.changedPartitions().map(\.logStartOffset) == [Offset(1)])
    }

    @Test("a follower that asks for another partition gets the answer that it waits for")
    func joins() throws {
        let broker = try idle()
        try broker.askAtOnce(1)
        #expect(try broker.changedPartitions().isEmpty)
    }

    @Test("a client that poses as a follower does not end the follower's wait")
    func withoutPermission() throws {
        let broker = try idle(TestNode.authorizer() + [("allow.everyone.if.no.acl.found", "true")])
        let cluster = AccessControlEntry.Pattern(.cluster, ResourceType.clusterName)
        let denial = AccessControlEntry(.anonymous, isDenial: true, .clusterAction, on: cluster)
        var image = MetadataImage()
        try image.apply(.accessControlEntry(denial.record(id: .zero)))
        broker.fixture.core.begin(image)
        try broker.askAtOnce(1)
        #expect(broker.responseCount == 2)
    }
}

@Suite("Fetches of throttled followers")
struct ThrottledFollowerTests {
    /// A follower that is not in sync waits for a record, which the throttle holds back for so long.
    private func throttled(milliseconds: Int) throws -> FollowedBroker {
        let broker = try FollowedBroker(inSync: [1])
        broker.apply(inSync: [1], partitionEpoch: 1, isThrottled: true)
        try broker.produce()
        let throttle = broker.fixture.core.replicas.throttles.leader
        // A byte in a millisecond, after a first second's worth that is free.
        throttle.setRate(1000)
        broker.fixture.advance(milliseconds: 1000)
        throttle.record(1000 + milliseconds, now: broker.fixture.core.monotonicTime)
        try broker.poll([(0, 0)])
        return broker
    }

    @Test("a fetch gets its records when the throttle ends, before its wait time is over")
    func resumes() throws {
        let broker = try throttled(milliseconds: 200)
        broker.fixture.advance(milliseconds: 190)
        #expect(broker.responseCount == 0)
        broker.fixture.advance(milliseconds: 20)
        #expect(try broker.changedPartitions().map { $0.records?.range?.isEmpty } == [false])
    }

    @Test("the wait time ends on time, also after the throttle has ended and begun again")
    func deadline() throws {
        let broker = try throttled(milliseconds: 200)
        broker.fixture.core.replicas.throttles.leader.record(700, now: broker.fixture.core.monotonicTime)
        broker.fixture.advance(milliseconds: 210)
        broker.fixture.advance(milliseconds: 280)
        #expect(broker.responseCount == 0)
        broker.fixture.advance(milliseconds: 20)
        #expect(try broker.changedPartitions().map { $0.records?.byteCount ?? 0 } == [0])
    }
}
