import LogStorage
import RecordFormat
import SimulationKit
import Testing

@testable import Replication

@Suite("Replicas that move to another lane")
final class ReplicaLaneTests {
    private let fixture: ReplicaFixture
    private let other: ReplicaManager
    private let partition = ReplicaFixture.partition
    /// What the old lane was asked to run.
    private var relayed: [() -> Void] = []

    init() throws {
        fixture = try ReplicaFixture()
        other = fixture.addLane()
        for manager in [fixture.manager, other] { manager.takeBrokerEpochs([2: 12, 3: 13]) }
    }

    private func move(_ assignment: PartitionAssignment, now: Duration = .zero) throws {
        let source = fixture.manager
        _ = source.logs.prepareToLeaveLane(partition, cleaner: nil)
        fixture.settle()
        try #require(source.suspend(partition) && source.logs.prepareToLeaveLane(partition, cleaner: nil))
        other.attach(source.detach(partition) { [unowned self] in relayed.append($0) }, now: now)
        other.apply(assignment, nodeID: 1)
    }

    private func report(_ nodeID: Int32, _ offset: Int64, to leader: LeaderReplica) throws {
        let progress = FollowerProgress(
            nodeID: nodeID, brokerEpoch: Int64(nodeID) + 10, fetchOffset: Offset(offset),
            syncedEndOffset: nil,
            logStartOffset: .zero, lastFetchedEpoch: offset == 0 ? .none : LeaderEpoch(0))
        _ = try leader.takeProgress(progress, now: .zero)
    }

    @Test("a leader keeps what followers have reported, and acknowledges waiting appends on the old lane")
    func leader() throws {
        let assignment = fixture.assignment(replicas: [1, 2, 3])
        let old = try fixture.lead(assignment)
        let waiter = RecordingWaiter()
        _ = try old.append(TestBatches.batch(count: 5), acks: .all, waiter: waiter, part: 7)
        fixture.settle()
        try report(2, 5, to: old)
        old.wait(waiter, part: 1)
        try move(assignment)
        #expect(waiter.advanced == [1] && fixture.manager.role(of: partition) == .absent)
        let new = try other.leader(of: partition)
        #expect(new.leaderEpochStartOffset == .zero && new.knowsHighWatermark)
        try report(3, 5, to: new)
        #expect(new.log.highWatermark == Offset(5) && waiter.finished == [])
        for step in relayed { step() }
        #expect(waiter.finished == [7] && waiter.errors.isEmpty)
    }

    @Test("waiting appends fail if the new lane already knows of another leader")
    func deposed() throws {
        var assignment = fixture.assignment(replicas: [1, 2, 3])
        let waiter = RecordingWaiter()
        _ = try fixture.lead(assignment).append(TestBatches.batch(), acks: .all, waiter: waiter, part: 7)
        (assignment.leader, assignment.leaderEpoch, assignment.partitionEpoch) = (2, LeaderEpoch(1), 1)
        try move(assignment)
        for step in relayed { step() }
        #expect(other.role(of: partition) == .follower && waiter.errors.map(\.part) == [7])
    }

    @Test("a proposal whose answer goes to the old lane is sent again")
    func proposal() throws {
        var assignment = fixture.assignment(replicas: [1, 2, 3])
        assignment.inSyncReplicas = [1, 2]
        try report(3, 0, to: try fixture.lead(assignment))
        let sent = fixture.manager.takeEffects(now: .zero).proposals
        #expect(sent.count == 1 && fixture.manager.awaitsAnswers(partition))
        try move(assignment)
        other.tick(now: .seconds(5))
        #expect(other.takeEffects(now: .seconds(5)).proposals == sent)
    }

    @Test("a follower's fetches on the new lane have higher numbers than those on the old one")
    func follower() throws {
        var assignment = fixture.assignment(replicas: [1, 2, 3])
        assignment.leader = 2
        fixture.manager.apply(assignment, nodeID: 1)
        let before = try #require(fixture.manager.takeEffects(now: .zero).fetches.first)
        try move(assignment)
        let after = try #require(other.takeEffects(now: .zero).fetches.first)
        #expect(after.number > before.number && after.partitions.map(\.partition) == [partition])
    }
}
