import Base
import RecordFormat
import SimulationKit
import Testing

@testable import LogStorage
@testable import Replication

@Suite("Followers with damaged logs")
struct DamagedFollowerTests {
    /// A broker that has crashed with ten synced records, of which the fifth is damaged.
    private func restarted() throws -> ReplicaFixture {
        let before = try ReplicaFixture()
        let log = try before.lead(before.assignment()).log
        for _ in 0..<10 {
            _ = try log.appendAsLeader(TestBatches.batch(), leaderEpoch: LeaderEpoch(0), durably: true)
        }
        before.settle()
        try before.manager.logs.checkpoint()
        var generator = SeededGenerator(seed: 1)
        _ = before.disk.crash(&generator)
        before.disk.flipBits(
            of: "/data/events-0/00000000000000000000.log", at: 5 * TestBatches.batch().byteCount - 1,
            mask: [1])
        return try ReplicaFixture(disk: before.disk)
    }

    /// - Returns: the log of the follower.
    private func follow(_ leader: Int32, inSync: [Int32], _ fixture: ReplicaFixture) throws -> PartitionLog {
        var assignment = fixture.assignment(leaderEpoch: 1, replicas: [1, 2, 3])
        assignment.leader = leader
        assignment.inSyncReplicas = inSync
        fixture.manager.apply(assignment, nodeID: 1)
        return try #require(fixture.manager.follower(of: ReplicaFixture.partition)).log
    }

    @Test("a damaged follower keeps its records, and fetches only after an attempt to repair them")
    func repair() throws {
        let fixture = try restarted()
        let log = try follow(PartitionAssignment.noLeader, inSync: [], fixture)
        #expect(log.repairs.firstDamagedOffset == Offset(4) && log.logEndOffset == Offset(10))
        log.place.onSuspicion = {}
        _ = try follow(2, inSync: [2, 3], fixture)
        #expect(fixture.manager.takeEffects(now: .zero).fetches.isEmpty)
        LogRepair(log, in: fixture.manager.logs).end(obstacle: "no copy", hasNoCopy: true) {}
        #expect(log.repairs.damagedRanges == [Offset(4)..<Offset(5)])
        let fetches = fixture.manager.takeEffects(now: .zero).fetches
        #expect(fetches.flatMap(\.partitions).map(\.fetchOffset) == [Offset(10)])
    }

    @Test("a batch with a damaged leader epoch is not copied from the leader")
    func damagedEpoch() throws {
        let fixture = try ReplicaFixture()
        let log = try follow(2, inSync: [1, 2], fixture)
        let follower = try #require(fixture.manager.follower(of: ReplicaFixture.partition))
        #expect(throws: LogError.self) {
            try follower.append(TestBatches.batch(leaderEpoch: 257), highWatermark: .zero, logStart: .zero)
        }
        try follower.append(TestBatches.batch(leaderEpoch: 1), highWatermark: .zero, logStart: .zero)
        #expect(log.logEndOffset == Offset(1) && log.latestLeaderEpoch == LeaderEpoch(1))
    }

    @Test("records that a leader may count on are not cut off")
    func inSync() throws {
        let fixture = try restarted()
        #expect(try follow(2, inSync: [1, 2], fixture).logEndOffset == Offset(10))
        #expect(try follow(3, inSync: [3], fixture).logEndOffset == Offset(10))
    }
}
