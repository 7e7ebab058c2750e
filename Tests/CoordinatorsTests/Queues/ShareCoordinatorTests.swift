import Base
import KafkaProtocol
import RecordFormat
import Testing

@testable import Coordinators
@testable import Queues

private final class StateNode {
    let log = MemoryLog()
    let topics = TableOfTopics(["topic": 1])
    private let runtime: CoordinatorRuntime<ShareStateMachine>
    private let now = CoordinatorMoment(monotonicMilliseconds: 0, wallClockMilliseconds: 0)

    init(replaying records: ArraySlice<CoordinatorRecordBytes> = []) throws {
        runtime = CoordinatorRuntime(
            machine: ShareStateMachine(updatesPerSnapshot: 500, environment: topics), log: log)
        for record in records {
            let value = try #require(record.value)
            try runtime.machine.replay(key: record.key.span.bytes, value: value.span.bytes)
        }
        runtime.activate(endOffset: .zero, now)
    }

    @discardableResult
    func submit(_ request: ShareStateRequest, commits: Bool = true) -> ShareStateResponse? {
        var response: ShareStateResponse?
        runtime.submit(request, random: .zero, now) { response = $0 }
        if commits { log.commit() }
        runtime.advance()
        return response
    }

    @discardableResult
    func ask(_ operation: ShareStateOperation, commits: Bool = true) -> ShareStateResponse? {
        submit(
            .partition(SharePartitionKey(group: "g", PartitionID(topics.id("topic"), 0)), operation),
            commits: commits)
    }

    @discardableResult
    func read(_ epoch: Int32 = 1) -> ShareStateResponse? { ask(.read(LeaderEpoch(epoch), page: nil)) }

    func write(_ offsets: [Int64], _ state: DeliveryState = .acknowledged, epoch: Int32 = 1) -> ErrorCode? {
        var change = StoredState(startOffset: 0)
        for offset in offsets {
            change.note(offset..<offset + 1, StoredRecord(deliveryCount: 1, state: state))
        }
        return ask(.write(stateEpoch: 0, LeaderEpoch(epoch), change))?.code
    }
}

@Suite struct ShareCoordinatorTests {
    @Test("only the last reader may write, and a late write undoes nothing")
    func fencing() throws {
        let node = try StateNode()
        #expect(node.write([1]) == .fencedStateEpoch)
        node.read()
        #expect(node.write([1]) == ErrorCode.none && node.write([1], .available) == ErrorCode.none)
        #expect(node.read(2)?.state.records.all.map(\.value.state) == [.acknowledged])
        #expect(node.write([2]) == .fencedLeaderEpoch && node.read()?.code == .fencedLeaderEpoch)
        node.ask(.initialize(stateEpoch: 1, startOffset: Offset(7)))
        #expect(node.write([8], epoch: 2) == .fencedStateEpoch && node.read(2)?.state.startOffset == 7)
        node.submit(.forgetTopics([node.topics.id("topic")]))
        #expect(node.ask(.summarize)?.state.startOffset == -1)
    }

    @Test("a coordinator that cannot commit confirms no leader")
    func deposed() throws {
        let node = try StateNode()
        node.read()
        let empty = ShareStateOperation.write(stateEpoch: 0, LeaderEpoch(1), StoredState())
        #expect(node.ask(empty, commits: false) != nil)
        node.log.isReplicated = true
        #expect(node.ask(empty, commits: false) == nil)
    }

    @Test(
        "a state of several pages survives a crash during its snapshot, and the deletion of the log before it"
    )
    func snapshots() throws {
        let node = try StateNode()
        node.read()
        #expect(node.write((0..<4100).map { 2 * $0 + 1 }) == ErrorCode.none)
        let start = node.log.records.count
        node.submit(.writeSnapshots(isFirst: true))
        #expect(try StateNode(replaying: node.log.records[...]).read()?.state.records.runCount == 4100)
        #expect(node.write([2]) == ErrorCode.none)
        while node.submit(.writeSnapshots(isFirst: false))?.hasMore == true {}
        #expect(
            try StateNode(replaying: node.log.records[start...]).read()?.state.records.offsetCount == 4101)
    }

    @Test("assignments cover all partitions and members evenly, and stay as they are without a change")
    func assignments() {
        for partitionCount in [1, 2, 3, 7, 12] {
            var shares: [Set<Int32>] = []
            for memberCount in Array(1...15) + (1...14).reversed() {
                shares = ShareAssignment.divide(partitionCount, Array((shares + [[]]).prefix(memberCount)))
                let sizes = shares.map(\.count).sorted()
                #expect(Set(shares.joined()).count == partitionCount && sizes[0] >= 1)
                #expect(sizes[memberCount - 1] - sizes[0] <= 1)
                #expect(ShareAssignment.divide(partitionCount, shares) == shares)
            }
        }
    }

    @Test("members join, follow their topics, outlast the coordinator, and expire")
    func membership() throws {
        var settings = GroupSettings()
        settings.shareMaximumSize = 2
        let node = try GroupNode(settings, topics: ["topic": 1])
        func beat(_ member: String, _ epoch: Int32) -> ShareGroupHeartbeatResponse? {
            let request = ShareGroupHeartbeatRequest(
                groupID: "group", memberID: member, memberEpoch: epoch,
                subscribedTopicNames: epoch == 0 ? ["topic"] : nil)
            let reply = node.ask(
                .shareHeartbeat(request, GroupCaller(clientID: "c", clientHost: "/h", version: 1)))
            return if case .shareHeartbeat(let response, _) = reply.value { response } else { nil }
        }
        func partitions(_ member: String, _ epoch: Int32) -> [Int32]? {
            beat(member, epoch)?.assignment?.topicPartitions.first?.partitions
        }
        #expect(beat("a", 2)?.errorCode == .groupIDNotFound)
        #expect(partitions("a", 0) == [0] && partitions("b", 0) == [0] && partitions("b", 3) == nil)
        #expect(
            beat("c", 0)?.errorCode == .groupMaxSizeReached && beat("a", 9)?.errorCode == .fencedMemberEpoch)
        #expect(node.ask(.enter("consumer")).beat?.errorCode == .groupIDNotFound)
        node.setTopic("topic", 2)
        #expect(partitions("b", 3) == nil)
        node.ask(.shareTopics(group: "group", .extend(node.machine.addedPartitions(ofShareGroup: "group"))))
        #expect(
            partitions("a", 2) == [0, 1] && partitions("b", 3) == [0, 1] && partitions("b", 3) == [0, 1])
        try node.crash()
        node.advance(milliseconds: 44_000)
        #expect(beat("a", 4)?.memberEpoch == 4)
        node.advance(milliseconds: 1000)
        #expect(beat("b", 4)?.errorCode == .unknownMemberID)
        let unchanged = try #require(beat("a", 4))
        #expect(unchanged.memberEpoch == 5 && unchanged.assignment == nil)
        #expect(beat("a", -1)?.memberEpoch == -1)
        node.ask(.delete(group: "group"))
        try node.crash()
        #expect(node.machine.groupCount == 0)
    }
}
