import Base
import CAllocationCounter
import ClusterMetadata
import Coordinators
import KafkaProtocol
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCoordinators
@testable import BrokerCore
@testable import LogStorage

/// The heap allocations of this thread, which stand for its work: unlike time, they do not depend on load.
func countWork(_ body: () throws -> Void) rethrows -> Int {
    let before = dmq_allocation_count()
    try body()
    return Int(dmq_allocation_count() - before)
}

/// Topics by number, with names that need the heap.
enum ManyTopics {
    static func name(_ number: Int) -> String { "team.orders.topic-\(number)" }
    static func id(_ number: Int) -> TopicID { TopicID(UniqueID(high: 5, low: UInt64(number))) }

    static func records(_ numbers: Range<Int>, partitionCount: Int32 = 1, on broker: Int32 = 2)
        -> [MetadataRecord]
    {
        numbers.flatMap { number -> [MetadataRecord] in
            [.topic(TopicRecord(name: name(number), topicID: id(number)))]
                + (0..<partitionCount).map { partition($0, of: number, on: broker) }
        }
    }

    static func partition(_ index: Int32, of number: Int, on broker: Int32 = 2) -> MetadataRecord {
        .partition(
            PartitionRecord(
                partitionID: index, topicID: id(number), replicas: [broker], inSyncReplicas: [broker],
                leader: broker, leaderEpoch: LeaderEpoch(0), partitionEpoch: 0))
    }

    /// Commits offsets in the first topic.
    static func commit(group: Int, partitionCount: Int32) -> OffsetCommitRequest {
        let partitions: [OffsetCommitRequest.OffsetCommitRequestPartition] = (0..<partitionCount).map {
            .init(partitionIndex: $0, committedOffset: .zero)
        }
        return OffsetCommitRequest(
            groupID: "group-\(group)", topics: [.init(name: name(0), partitions: partitions)])
    }
}

extension GroupRequest {
    static let caller = GroupCaller(clientID: "test", clientHost: "/127.0.0.1", version: 1)

    /// Joins a consumer group that reads the first of `ManyTopics`.
    static func enter(group: Int, member: Int = 0) -> GroupRequest {
        .consumerHeartbeat(
            ConsumerGroupHeartbeatRequest(
                groupID: "group-\(group)", memberID: "member-\(member)", rebalanceTimeoutMilliseconds: 60_000,
                subscribedTopicNames: [ManyTopics.name(0)], topicPartitions: []), caller)
    }
}

extension LaneFixture {
    func apply(_ records: [MetadataRecord]) { broker?.applyMetadataChange(.records(records, upTo: .zero)) }

    /// A coordinator that has yet to load its partition.
    func groupShard(_ number: Int32) -> CoordinatorShard<GroupMachine> {
        CoordinatorShard(
            Self.offsets(number), codec: .none, core: core,
            make: { [core] in GroupMachine(core.settings.groups, environment: LaneGroupEnvironment(core)) })
    }

    static func offsets(_ number: Int32) -> TopicPartition {
        TopicPartition(topic: InternalTopic.consumerOffsets.name, partition: number)
    }

    /// Runs turns until `progress` has reached `total`, and returns the most that one turn has added.
    func largestStep(to total: Int, _ progress: () -> Int) -> Int {
        var largest = progress()
        for _ in 0..<1_000 where progress() < total {
            let before = progress()
            core.lane.turn(waitNanoseconds: 0)
            while logLane.poll(waitNanoseconds: 0) > 0 {}
            largest = max(largest, progress() - before)
        }
        #expect(progress() == total)
        return largest
    }
}

extension TestNode {
    /// The work of the last lane during `body`, see `countWork`.
    func countLaneWork(_ body: () throws -> Void) throws -> Int {
        func count() throws -> UInt64 {
            try #require(node.lanes.gatherAndWait { _ in dmq_allocation_count() }?.last)
        }
        let before = try count()
        try body()
        return Int(try count() - before)
    }
}
