import LogStorage
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Replication

@Suite("When a leader whose log has shrunk knows the high watermark")
struct ElectionOffsetTests {
    private let fixture: ReplicaFixture

    init() throws { fixture = try ReplicaFixture() }

    /// A leader with one synced record, and one that is not written yet.
    private func firstLeader(replicas: [Int32] = [1]) throws -> LeaderReplica {
        let leader = try fixture.lead(fixture.assignment(replicas: replicas))
        _ = try leader.append(TestBatches.batch(), acks: .leader, waiter: RecordingWaiter(), part: 0)
        fixture.settle()
        _ = try leader.append(TestBatches.batch(), acks: .leader, waiter: RecordingWaiter(), part: 0)
        return leader
    }

    /// A skipped epoch begins a new leadership.
    private func electAgain() throws -> LeaderReplica { try fixture.lead(fixture.assignment(leaderEpoch: 2)) }

    private func loseUnwrittenRecord(of leader: LeaderReplica) {
        let fault = DiskFault([.write], paths: .hasSuffix(".log"), trigger: .nth(1), effect: .fail(.noSpace))
        fixture.disk.install(DiskFaultPlan([fault]))
        fixture.settle()
        #expect(leader.log.logEndOffset == Offset(1))
    }

    @Test("it does not wait for a record from before its election that a full disk has lost")
    func lostBeforeElection() throws {
        _ = try firstLeader()
        let leader = try electAgain()
        #expect(!leader.knowsHighWatermark)
        loseUnwrittenRecord(of: leader)
        #expect(leader.electionOffset == Offset(1) && leader.leaderEpochStartOffset == Offset(1))
        #expect(leader.knowsHighWatermark)
    }

    @Test("the loss of a later record does not make it wait for followers")
    func lostAfterElection() throws {
        let leader = try firstLeader(replicas: [1, 2])
        loseUnwrittenRecord(of: leader)
        #expect(leader.log.highWatermark == .zero && leader.knowsHighWatermark)
    }

    @Test("it does not wait for records that a mirror has cut off")
    func cutByMirror() throws {
        _ = try firstLeader()
        fixture.settle()
        let leader = try electAgain()
        #expect(leader.electionOffset == Offset(2))
        try leader.cut(to: Offset(1))
        #expect(leader.electionOffset == Offset(1) && leader.knowsHighWatermark)
    }
}
