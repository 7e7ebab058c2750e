import LogStorage
import RecordFormat
import SimulationKit
import Testing

@testable import Replication

/// A leader of replicas 1, 2 and 3, all in sync, whose brokers have epochs 12 and 13.
private func lead(_ fixture: ReplicaFixture) throws -> LeaderReplica {
    fixture.manager.takeBrokerEpochs([2: 12, 3: 13])
    return try fixture.lead(fixture.assignment(replicas: [1, 2, 3]))
}

/// What a follower says that has everything up to an offset.
private func progress(_ nodeID: Int32, _ fetchOffset: Int64, start: Int64 = 0) -> FollowerProgress {
    FollowerProgress(
        nodeID: nodeID, brokerEpoch: Int64(nodeID) + 10, fetchOffset: Offset(fetchOffset),
        syncedEndOffset: nil, logStartOffset: Offset(start),
        lastFetchedEpoch: fetchOffset == 0 ? .none : LeaderEpoch(0))
}

private func append(_ count: Int, to leader: LeaderReplica, _ fixture: ReplicaFixture) throws {
    _ = try leader.append(
        TestBatches.batch(count: count), acks: .leader, waiter: RecordingWaiter(), part: 0)
    fixture.settle()
}

@Suite("The lag of followers")
struct FollowerStatusTests {
    @Test("a follower's lag is the time since it had all records, and zero once it has them")
    func lag() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        #expect(leader.followerStatus(now: .seconds(1)).map(\.logEndOffset) == [nil, nil])
        _ = try leader.takeProgress(progress(2, 0), now: .seconds(1))
        try append(5, to: leader, fixture)
        var status = leader.followerStatus(now: .seconds(4))
        #expect(status.map(\.nodeID) == [2, 3] && status.allSatisfy(\.isInSync))
        #expect(status.map(\.logEndOffset) == [.zero, nil])
        #expect(status.map(\.lag) == [.seconds(3), nil])
        _ = try leader.takeProgress(progress(2, 5), now: .seconds(5))
        status = leader.followerStatus(now: .seconds(9))
        #expect(status[0].lag == .zero && status[0].logEndOffset == Offset(5))
    }

    @Test("an idle partition needs no ticks while a follower's broker is away")
    func away() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        _ = try leader.takeProgress(progress(2, 0), now: .seconds(1))
        let epochs = fixture.manager.context.brokerEpochs
        #expect(leader.takeInSync([1, 2], partitionEpoch: 100))
        fixture.manager.takeBrokerEpochs(epochs.filter { $0.key != 3 })
        fixture.manager.tick(now: .seconds(2))
        #expect(!fixture.manager.needsTicks)
        fixture.manager.takeBrokerEpochs(epochs)
        #expect(fixture.manager.needsTicks)
    }

    @Test("the time in which a partition had no new records is no lag")
    func quiet() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        for id in [2, 3] as [Int32] { _ = try leader.takeProgress(progress(id, 0), now: .seconds(1)) }
        fixture.manager.tick(now: .seconds(2))
        #expect(!fixture.manager.needsTicks)
        try append(5, to: leader, fixture)
        #expect(fixture.manager.needsTicks)
        fixture.manager.resumeTicks(now: .seconds(600))
        #expect(leader.followerStatus(now: .seconds(601)).map(\.lag) == [.seconds(1), .seconds(1)])
        fixture.manager.tick(now: .seconds(602))
        #expect(leader.followerStatus(now: .seconds(603)).map(\.lag) == [.seconds(3), .seconds(3)])
    }
}

@Suite("Records deleted on all replicas")
struct DeletionWaiterTests {
    private final class Outcome {
        var results: [Result<Offset, ReplicaError>] = []
        var lowWatermarks: [Offset] { results.compactMap { try? $0.get() } }
    }

    private func wait(_ leader: LeaderReplica, _ outcome: Outcome, before offset: Int64) -> DeletionWaitID {
        leader.waitForDeletion(before: Offset(offset)) { outcome.results.append($0) }
    }

    @Test("a deletion is done when the slowest live follower has the new log start offset")
    func slowest() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        try append(5, to: leader, fixture)
        for id in [2, 3] as [Int32] { _ = try leader.takeProgress(progress(id, 5), now: .zero) }
        #expect(try leader.deleteRecords(before: Offset(4)) == Offset(4))
        #expect(leader.lowWatermark == .zero)
        let outcome = Outcome()
        _ = wait(leader, outcome, before: 4)
        _ = try leader.takeProgress(progress(2, 5, start: 4), now: .zero)
        #expect(outcome.results.isEmpty)
        _ = try leader.takeProgress(progress(3, 5, start: 4), now: .zero)
        #expect(outcome.lowWatermarks == [Offset(4)])
    }

    @Test("a follower whose broker is gone is not waited for")
    func dead() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        try append(2, to: leader, fixture)
        for id in [2, 3] as [Int32] { _ = try leader.takeProgress(progress(id, 2), now: .zero) }
        _ = try leader.deleteRecords(before: nil)
        let outcome = Outcome()
        _ = wait(leader, outcome, before: 2)
        let cancelled = Outcome()
        leader.cancel(wait(leader, cancelled, before: 2))
        _ = try leader.takeProgress(progress(2, 2, start: 2), now: .zero)
        #expect(outcome.results.isEmpty)
        fixture.manager.takeBrokerEpochs([2: 12])
        #expect(outcome.lowWatermarks == [Offset(2)])
        #expect(cancelled.results.isEmpty)
    }

    @Test("a deletion that waits fails when another broker leads")
    func moved() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        let outcome = Outcome()
        _ = wait(leader, outcome, before: 1)
        var assignment = leader.assignment
        assignment.leader = 2
        assignment.leaderEpoch = LeaderEpoch(1)
        fixture.manager.apply(assignment, nodeID: 1)
        guard case .failure(.notLeader) = outcome.results.first else {
            Issue.record("\(outcome.results)")
            return
        }
    }
}

@Suite("Consumers of a follower")
struct FollowerReadTests {
    /// Broker 1 follows broker 2, with five records of which three are committed.
    private func follow(_ fixture: ReplicaFixture) throws -> FollowerReplica {
        var assignment = fixture.assignment(replicas: [1, 2])
        assignment.leader = 2
        fixture.manager.apply(assignment, nodeID: 1)
        let follower = try #require(fixture.manager.follower(of: assignment.partition))
        for offset in 0..<5 {
            let batch = TestBatches.batch(baseOffset: Int64(offset), leaderEpoch: 0)
            try follower.append(batch, highWatermark: Offset(3), logStart: .zero)
        }
        fixture.settle()
        return follower
    }

    @Test("consumers read up to the high watermark that the follower knows, and are woken when it moves")
    func reads() throws {
        let fixture = try ReplicaFixture()
        let follower = try follow(fixture)
        let replica = try fixture.manager.replica(of: follower.partition, leaderEpoch: LeaderEpoch(0))
        #expect(replica === follower)
        let read = try replica.read(
            from: .zero, maximumByteCount: 1 << 20, limit: .highWatermark, access: .blocking)
        #expect(read.slice?.nextOffset == Offset(3))
        let waiter = RecordingWaiter()
        replica.wait(waiter, part: 7, limit: .highWatermark)
        try follower.append(nil, highWatermark: Offset(3), logStart: .zero)
        #expect(waiter.advanced == [])
        try follower.append(nil, highWatermark: Offset(5), logStart: .zero)
        #expect(waiter.advanced == [7])
        #expect(throws: ReplicaError.self) { try fixture.manager.leader(of: follower.partition) }
        #expect(throws: ReplicaError.self) {
            try fixture.manager.replica(of: follower.partition, leaderEpoch: LeaderEpoch(1))
        }
    }

    @Test("an election wakes the consumers of a follower, and a new role ends their reads")
    func elections() throws {
        let fixture = try ReplicaFixture()
        let follower = try follow(fixture)
        let waiter = RecordingWaiter()
        follower.wait(waiter, part: 1, limit: .highWatermark)
        var assignment = follower.assignment
        assignment.leaderEpoch = LeaderEpoch(1)
        fixture.manager.apply(assignment, nodeID: 1)
        #expect(waiter.advanced == [1])
        follower.wait(waiter, part: 2, limit: .highWatermark)
        assignment.leader = 1
        assignment.leaderEpoch = LeaderEpoch(2)
        fixture.manager.apply(assignment, nodeID: 1)
        #expect(waiter.advanced == [1, 2])
        #expect(throws: ReplicaError.self) {
            try follower.read(from: .zero, maximumByteCount: 1, limit: .highWatermark)
        }
    }
}
