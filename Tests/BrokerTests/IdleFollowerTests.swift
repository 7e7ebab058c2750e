import KafkaProtocol
import LogStorage
import RecordFormat
import Replication
import SimulationKit
import Testing

@testable import Broker

/// A broker that leads two partitions with a follower, broker 2, whose fetches the test sends.
private final class FollowedBroker {
    let fixture: LaneFixture
    let port: UInt16
    private let client: BrokerClient
    private var session: (id: Int32, epoch: Int32) = (0, 0)

    init(inSync: [Int32] = [1, 2]) throws {
        fixture = try LaneFixture()
        port = try fixture.listen()
        client = try BrokerClient(port: port)
        for number in 0...1 as ClosedRange<Int32> {
            fixture.core.replicas.apply(
                PartitionAssignment(
                    partition: TopicPartition(topic: "events", partition: number),
                    topicID: TopicID(UniqueID(high: 7, low: 7)), leader: 1, leaderEpoch: LeaderEpoch(0),
                    partitionEpoch: 0, replicas: [1, 2], inSyncReplicas: inSync, minimumInSyncReplicas: 1,
                    settings: LogConfiguration()), nodeID: 1)
        }
        fixture.settle()
    }

    var responseCount: Int { fixture.core.lane.counters.responses.value }

    /// Sends a fetch of the session that may wait for 500 ms.
    func poll(_ partitions: [(partition: Int32, offset: Int64)] = []) throws {
        var request = BrokerClient.fetch("events", partitions, wait: 500, session: session)
        request.replicaID = 2
        if !partitions.isEmpty { request.topics[0].partitions[0].logStartOffset = .zero }
        try client.send(request, version: 12)
        fixture.settle()
    }

    /// The response to a poll: the partitions that it has news of.
    func news() throws -> [FetchResponse.PartitionData] {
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

@Suite("Fetches of followers without news")
struct IdleFollowerTests {
    /// A follower with everything, whose fetch waits although its time is up.
    private func idle() throws -> FollowedBroker {
        let broker = try FollowedBroker()
        try broker.poll([(0, 0)])
        broker.fixture.advance(milliseconds: 500)
        #expect(try broker.news().count == 1)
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
        #expect(try broker.news().isEmpty)
    }

    @Test("a follower that is not in sync is answered in time, because it joins by its next fetch")
    func outOfSync() throws {
        let broker = try FollowedBroker(inSync: [1])
        try broker.poll([(0, 0)])
        broker.fixture.advance(milliseconds: 500)
        _ = try broker.news()
        try broker.poll()
        broker.fixture.advance(milliseconds: 500)
        #expect(broker.responseCount == 2)
    }

    @Test("a follower that asks for another partition gets the answer that it waits for")
    func joins() throws {
        let broker = try idle()
        try broker.askAtOnce(1)
        #expect(try broker.news().isEmpty)
    }
}
