import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCoordinators
@testable import BrokerCore
@testable import Coordinators

@Suite struct TopicChangeWorkTests {
    @Test("new leaders leave groups alone, and new partitions do not")
    func leaders() throws {
        let fixture = try LaneFixture()
        _ = try fixture.listen()
        let offsets = TopicRecord(name: InternalTopic.consumerOffsets.name, topicID: ManyTopics.id(9))
        fixture.apply(ManyTopics.records(0..<1) + [.topic(offsets), ManyTopics.partition(0, of: 9, on: 1)])
        fixture.settle()
        let shards = try #require(fixture.broker).service(GroupService.self).shards
        shards.submit(.enter(group: 0), partition: 0) { _ in }
        // A new group looks its topics up once more.
        shards.submit(.enter(group: 0, member: 1), partition: 0) { _ in }
        let group = try #require(shards.machines.first?.consumerGroups["group-0"])
        fixture.apply([.partitionChange(.init(partitionID: 0, topicID: ManyTopics.id(0), leader: -1))])
        #expect(!group.hasStaleTopics)
        fixture.apply([ManyTopics.partition(1, of: 0)])
        #expect(group.hasStaleTopics)
    }

    @Test("the offsets of a deleted topic go over many turns")
    func offsets() throws {
        let fixture = try LaneFixture()
        _ = try fixture.listen()
        fixture.apply(ManyTopics.records(0..<1, partitionCount: 50))
        fixture.lead(LaneFixture.offsets(0))
        let shard = fixture.groupShard(0)
        fixture.settle()
        for group in 0..<60 {
            shard.submit(.commit(ManyTopics.commit(group: group, partitionCount: 50), GroupRequest.caller)) {
                _ in
            }
        }
        fixture.settle()
        fixture.apply([.removeTopic(.init(topicID: ManyTopics.id(0)))])
        shard.submit(.forgetTopics([ManyTopics.name(0)])) { _ in }
        #expect(fixture.largestStep(to: 3_000) { 3_000 - shard.machine.committedOffsets.count } < 1_500)
    }

    @Test("deleting topics costs no work of groups times topics")
    func deletion() throws {
        let fixture = try LaneFixture()
        fixture.lead(LaneFixture.offsets(0))
        let shard = fixture.groupShard(0)
        fixture.settle()
        for group in 0..<50 { shard.submit(.enter(group: group)) { _ in } }
        fixture.settle()
        func work(_ count: Int) -> Int {
            let names = NameSet((1...count).map(ManyTopics.name))
            return countWork {
                shard.machine.topicsChanged(names)
                shard.submit(.forgetTopics(names)) { _ in }
            }
        }
        let (few, many) = (work(2), work(200))
        #expect(many < 2 * few)
    }
}
