import Base
import ClusterMetadata
import KafkaProtocol
import LogStorage
import RecordFormat
import Replication
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore

@Suite struct RoleTurnTests {
    private let removal = MetadataRecord.removeTopic(.init(topicID: ManyTopics.id(0)))

    /// A lane that has just learned of a topic with so many partitions.
    private func lane(partitionCount: Int32) throws -> LaneFixture {
        let fixture = try LaneFixture()
        _ = try fixture.listen()
        fixture.apply(ManyTopics.records(0..<1, partitionCount: partitionCount, on: 1))
        return fixture
    }

    private func partition(_ number: Int32) -> TopicPartition {
        TopicPartition(topic: ManyTopics.name(0), partition: number)
    }

    @Test("many logs are created, lose their leader and are deleted over several turns")
    func turns() throws {
        let fixture = try lane(partitionCount: 600)
        let core = fixture.core
        #expect(fixture.largestStep(to: 600) { core.logs.all.count } < 100)
        fixture.apply(
            (0..<600).map { .partitionChange(.init(partitionID: $0, topicID: ManyTopics.id(0), leader: -1)) })
        #expect(fixture.largestStep(to: 600) { core.replicas.followers.count } < 600)
        fixture.apply([removal])
        #expect(fixture.largestStep(to: 600) { 600 - core.logs.all.count } < 100)
    }

    @Test("a new leader does not wait behind new logs")
    func priority() throws {
        let fixture = try lane(partitionCount: 300)
        let first = try #require(fixture.core.logs.all.first).partition
        fixture.apply([
            .partitionChange(.init(partitionID: first.partition, topicID: ManyTopics.id(0), leader: -1))
        ])
        fixture.core.lane.turn(waitNanoseconds: 0)
        #expect(fixture.core.replicas.role(of: first) == .leaderless)
    }

    @Test("an append finds its replica in the present role, and new settings reach all logs at once")
    func expedited() throws {
        let fixture = try LaneFixture()
        let client = try BrokerClient(port: try fixture.listen())
        fixture.apply(ManyTopics.records(0..<1, partitionCount: 600, on: 1))
        _ = fixture.largestStep(to: 600) { fixture.core.logs.all.count }
        fixture.apply([
            .configuration(
                .init(resourceType: 2, resourceName: ManyTopics.name(0), name: "retention.ms", value: "7"))
        ])
        #expect(fixture.core.logs.all.allSatisfy { $0.configuration.retentionMilliseconds == 7 })
        // The queue gets no further turn.
        fixture.core.background.end()
        fixture.apply(
            (0..<600).map { .partitionChange(.init(partitionID: $0, topicID: ManyTopics.id(0), leader: -1)) })
        let former = try #require(fixture.core.replicas.leaders.first).log
        let data = ProduceRequest.PartitionProduceData(
            index: former.partition.partition,
            records: .inline([UInt8](copying: TestBatches.batch(count: 1).bytes)))
        _ = try client.send(
            ProduceRequest(acks: 1, topicData: [.init(name: ManyTopics.name(0), partitionData: [data])]),
            version: 9)
        while fixture.core.lane.counters.requests.value == 0 { fixture.settle() }
        #expect(
            former.logEndOffset == .zero && fixture.core.replicas.role(of: former.partition) == .leaderless)
    }

    @Test("a new topic never has the replicas of a deleted one with its name")
    func recreation() throws {
        let fixture = try lane(partitionCount: 200)
        fixture.settle()
        fixture.apply([removal])
        fixture.apply(
            [.topic(TopicRecord(name: ManyTopics.name(0), topicID: ManyTopics.id(1)))]
                + (0..<150).map { ManyTopics.partition($0, of: 1, on: 1) })
        #expect(fixture.core.logs.all.allSatisfy { $0.topicID == ManyTopics.id(1) })
        fixture.settle()
        #expect(
            fixture.core.replicas.leaders.map(\.topicID) == Array(repeating: ManyTopics.id(1), count: 150))
    }

    @Test("a lane that closes deletes the logs that wait for it, and creates none")
    func closing() throws {
        let fixture = try lane(partitionCount: 200)
        fixture.settle()
        fixture.apply([removal] + ManyTopics.records(1..<2, on: 1))
        fixture.broker?.roles.finishRemovals()
        #expect(fixture.core.logs.all.isEmpty)
    }

    @Test("a node answers CreateTopics when it has the logs")
    func creation() throws {
        let node = try TestNode(
            lanes: 2, directories: ["/data"], disk: SimulatedDisk(clock: SimulatedClock()))
        let request = CreateTopicsRequest(
            topics: [.init(name: "wide", numPartitions: 1_000, replicationFactor: 1)],
            timeoutMilliseconds: 60_000)
        #expect(try node.client().ask(request, version: 7).topics[0].errorCode == .none)
        #expect(node.node.lanes.gatherAndWait { $0.core.replicas.count }?.reduce(0, +) == 1_000)
    }
}
