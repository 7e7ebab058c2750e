import Coordinators
import KafkaProtocol
import RecordFormat
import Replication
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCoordinators
@testable import BrokerCore

/// A coordinator on a lane without a node.
@Suite struct CoordinatorShardTests {
    private static let partition = TopicPartition(topic: InternalTopic.consumerOffsets.name, partition: 3)
    private static let caller = GroupCaller(clientID: "test", clientHost: "/127.0.0.1", version: 8)

    private func shard(_ fixture: LaneFixture) -> CoordinatorShard<GroupMachine> {
        let core = fixture.core
        return CoordinatorShard(
            Self.partition, codec: .none, core: core,
            make: { GroupMachine(core.settings.groups, environment: LaneGroupEnvironment(core)) })
    }

    private func commit(_ offset: Int64) -> GroupRequest {
        .commit(
            OffsetCommitRequest(
                groupID: "g",
                topics: [
                    .init(
                        name: "events",
                        partitions: [.init(partitionIndex: 0, committedOffset: Offset(offset))])
                ]), Self.caller)
    }

    private func committed(_ shard: CoordinatorShard<GroupMachine>, _ fixture: LaneFixture) -> Int64? {
        var found: Int64?
        shard.submit(.fetch(.init(groupID: "g", topics: nil), requireStable: false)) {
            if case .fetch(let group) = $0 {
                found = group.topics.first?.partitions.first?.committedOffset.rawValue
            }
        }
        fixture.settle()
        return found
    }

    @Test("Committed offsets are in the log, from which the next coordinator loads them")
    func loads() throws {
        let fixture = try LaneFixture()
        fixture.lead(Self.partition)
        let first = shard(fixture)
        fixture.settle()
        #expect(first.isActive)
        var code: ErrorCode?
        first.submit(commit(5)) {
            if case .commit(let answer) = $0 { code = answer.topics[0].partitions[0].errorCode }
        }
        fixture.settle()
        #expect(code == ErrorCode.none)
        first.end()
        #expect(!first.isActive)
        fixture.disk.emptyPageCache()
        let second = shard(fixture)
        fixture.settle()
        #expect(committed(second, fixture) == 5)
        #expect(fixture.core.metrics.counts.coldReads.count == 1)
        #expect(fixture.sink.lines(containing: "coordinator loaded").count == 1)
    }

    @Test("Requests are refused while the state is loaded, and after the coordinator has ended")
    func refuses() throws {
        let fixture = try LaneFixture()
        fixture.lead(Self.partition)
        let shard = shard(fixture)
        var codes: [ErrorCode] = []
        func ask() {
            shard.submit(.heartbeat(HeartbeatRequest(groupID: "g", memberID: "m"))) {
                if case .heartbeat(let answer) = $0 { codes.append(answer.errorCode) }
            }
        }
        ask()
        fixture.settle()
        ask()
        shard.end()
        ask()
        #expect(codes == [.coordinatorLoadInProgress, .unknownMemberID, .notCoordinator])
    }

    @Test("A coordinator without its partition reports why, and loads once this broker leads the partition")
    func withoutPartition() throws {
        let fixture = try LaneFixture()
        let shard = shard(fixture)
        fixture.settle()
        #expect(!shard.isActive)
        #expect(fixture.sink.lines(containing: "coordinator cannot be loaded").count == 1)
        fixture.lead(Self.partition)
        shard.leadershipConfirmed()
        fixture.settle()
        #expect(shard.isActive)
    }

    @Test("A stop during a commit sends the client to the next coordinator, and logs no error")
    func stops() throws {
        let fixture = try LaneFixture()
        fixture.lead(Self.partition)
        let shard = shard(fixture)
        fixture.settle()
        var code: ErrorCode?
        shard.submit(commit(5)) {
            if case .commit(let answer) = $0 { code = answer.topics[0].partitions[0].errorCode }
        }
        fixture.core.replicas.close()
        shard.end()
        fixture.settle()
        #expect(code == .notCoordinator && fixture.sink.lines(containing: "reloading").isEmpty)
    }
}
