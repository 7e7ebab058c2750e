import Base
import LogStorage
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Replication

@Suite("Replication streams")
struct ReplicaStreamTests {
    @Test("Records are pushed while earlier ones are under way, and count once the follower has synced them")
    func pipelined() throws {
        let fixture = try StreamFixture.joined()
        for end in 3...5 as ClosedRange<Int64> {
            try fixture.produce()
            try fixture.deliver(try fixture.takePushed(), syncs: false)
            #expect(fixture.follower.log.logEndOffset == Offset(end))
        }
        try fixture.deliverCommands()
        #expect(fixture.leader.log.highWatermark == Offset(2))
        try fixture.exchange()
        #expect(fixture.producer.finished.count == 5 && fixture.follower.log.highWatermark == Offset(5))
        #expect(fixture.fetches.isEmpty)
    }

    @Test("A silent follower gets one window, and the rest from the log, each byte once")
    func window() throws {
        let fixture = try StreamFixture.joined()
        var pushed: [UInt8] = []
        for _ in 0..<100 {
            try fixture.produce(byteCount: 400)
            pushed += try fixture.takePushed()
        }
        #expect((3000...StreamFixture.windowByteCount + 1000).contains(pushed.count))
        var total = 0
        while !pushed.isEmpty {
            total += pushed.count
            try fixture.deliver(pushed)
            try fixture.deliverCommands()
            pushed = try fixture.takePushed()
        }
        #expect(fixture.producer.finished.count == 102 && fixture.fetches.isEmpty)
        #expect(Int64(total) < fixture.leader.log.byteCount * 11 / 10)
    }

    enum Fence: CaseIterable {
        case leaderEpoch, otherLeader, steppedDown, brokerEpoch, outOfSync, laterFetch
    }

    private func raise(_ fence: Fence, in fixture: StreamFixture) throws {
        fixture.assignment.partitionEpoch += 1
        fixture.assignment.minimumInSyncReplicas = 2
        switch fence {
        case .leaderEpoch: fixture.assignment.leaderEpoch = LeaderEpoch(1)
        case .otherLeader: (fixture.assignment.leader, fixture.assignment.leaderEpoch) = (2, LeaderEpoch(1))
        case .steppedDown: fixture.assignment.hasSteppedDown = true
        case .brokerEpoch: fixture.first.manager.takeBrokerEpochs([1: 5, 2: 6])
        case .outOfSync: fixture.assignment.inSyncReplicas = [1]
        case .laterFetch:
            let progress = FollowerProgress(
                nodeID: 2, brokerEpoch: 5, fetchOffset: .zero, syncedEndOffset: nil, logStartOffset: .zero,
                lastFetchedEpoch: .none, requestNumber: 1000)
            _ = try fixture.leader.takeProgress(progress, now: fixture.now)
        }
        fixture.first.manager.apply(fixture.assignment, nodeID: 1)
    }

    @Test("A report that is overtaken commits nothing, and the follower fetches", arguments: Fence.allCases)
    func lateReport(_ fence: Fence) throws {
        let fixture = try StreamFixture.joined()
        try fixture.produce()
        try fixture.deliver(try fixture.takePushed())
        try raise(fence, in: fixture)
        try fixture.exchange()
        #expect(fixture.leader.log.highWatermark == Offset(2) && !fixture.isStreamed)
        #expect(fixture.fetches.flatMap(\.partitions).map(\.fetchOffset) == [Offset(3)])
    }

    @Test("A join that is overtaken is refused", arguments: Fence.allCases)
    func lateJoin(_ fence: Fence) throws {
        let fixture = try StreamFixture()
        try raise(fence, in: fixture)
        try fixture.exchange()
        #expect(fixture.leader.log.highWatermark == .zero && !fixture.isStreamed)
    }

    @Test("A follower that knows of an election ignores the records of the old leader")
    func deposedLeader() throws {
        let fixture = try StreamFixture.joined()
        try fixture.produce()
        fixture.assignment.leaderEpoch = LeaderEpoch(2)
        fixture.second.manager.apply(fixture.assignment, nodeID: 2)
        try fixture.exchange()
        #expect(fixture.follower.log.logEndOffset == Offset(2) && fixture.producer.finished.count == 2)
    }

    @Test("Records that do not continue the log are not appended, and the follower joins again after a fetch")
    func gap() throws {
        let fixture = try StreamFixture.joined()
        try fixture.produce()
        _ = try fixture.takePushed()
        try fixture.produce()
        try fixture.exchange()
        #expect(fixture.follower.log.logEndOffset == Offset(2) && !fixture.isStreamed)
        try fixture.fetchNewRecord()
        try fixture.exchange()
        #expect(fixture.isStreamed && fixture.producer.finished.count == 5)
    }

    @Test("A partition on another lane of the leader gets a stream to that lane")
    func otherLane() throws {
        let fixture = try StreamFixture()
        try raise(.laterFetch, in: fixture)
        try fixture.deliverCommands(otherLane: 3)
        try fixture.exchange()
        try fixture.fetchNewRecord()
        #expect(fixture.stream.lane == 3)
    }

    @Test("Deleted records are deleted on the follower, which confirms it")
    func deletion() throws {
        let fixture = try StreamFixture.joined()
        _ = try fixture.leader.deleteRecords(before: Offset(1))
        try fixture.exchange()
        #expect(fixture.leader.lowWatermark == Offset(1) && fixture.isStreamed)
    }

    @Test("An idle stream stays open only while its leader answers pings", arguments: [false, true])
    func silence(answers: Bool) throws {
        let fixture = try StreamFixture.joined()
        while fixture.now < .seconds(60), let next = fixture.second.manager.nextEffectTime {
            fixture.now = next
            fixture.endFollowerTurn()
            if answers { try fixture.exchange() }
        }
        #expect(fixture.isClosed != answers && fixture.fetches.isEmpty == answers)
    }

    @Test("Unknown slots, a slot that is in use and too large a confirmation are malformed")
    func malformed() throws {
        let join = try StreamFixture().commands
        var writers = [ByteWriter(), ByteWriter(), ByteWriter()]
        StreamCommand.leave(slot: 1).write(to: &writers[0])
        StreamCommand.confirm(byteCount: 1 << 20).write(to: &writers[1])
        StreamEntry.highWatermark(slot: 1, .zero).write(to: &writers[2])
        let fixture = try StreamFixture.joined()
        for bytes in [join, writers[0].bytes, writers[1].bytes] {
            fixture.commands = bytes
            #expect(throws: StreamFormatError.self) { try fixture.deliverCommands() }
        }
        #expect(throws: StreamFormatError.self) { try fixture.deliver(writers[2].bytes) }
    }
}
