import RecordFormat
import SimulationKit
import Testing

@testable import LogStorage
@testable import Replication

@Suite("A leader and its followers")
struct FollowersOfLeaderTests {
    /// A leader of replicas 1, 2 and 3, all in sync, whose brokers have epochs 12 and 13.
    private func lead(
        _ fixture: ReplicaFixture, inSync: [Int32] = [1, 2, 3], durability: AckDurability = .synced,
        minimumInSyncReplicas: Int = 1
    ) throws -> LeaderReplica {
        fixture.manager.takeBrokerEpochs([2: 12, 3: 13])
        var assignment = fixture.assignment(
            durability: durability, replicas: [1, 2, 3], minimumInSyncReplicas: minimumInSyncReplicas)
        assignment.inSyncReplicas = inSync
        return try fixture.lead(assignment)
    }

    /// What follower 2 or 3 says.
    private func progress(
        _ nodeID: Int32, _ fetchOffset: Int64, synced: Int64? = nil, epoch: Int32 = 0,
        brokerEpoch: Int64? = nil
    ) -> FollowerProgress {
        FollowerProgress(
            nodeID: nodeID, brokerEpoch: brokerEpoch ?? Int64(nodeID) + 10, fetchOffset: Offset(fetchOffset),
            syncedEndOffset: synced.map { Offset($0) }, logStartOffset: .zero,
            lastFetchedEpoch: fetchOffset == 0 ? .none : LeaderEpoch(epoch))
    }

    private func append(
        _ count: Int, to leader: LeaderReplica, _ fixture: ReplicaFixture, _ waiter: RecordingWaiter,
        part: Int = 0
    ) throws {
        _ = try leader.append(TestBatches.batch(count: count), acks: .all, waiter: waiter, part: part)
        fixture.settle()
    }

    @Test("acks=all waits until every in-sync replica has the record on stable storage")
    func synced() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        let waiter = RecordingWaiter()
        try append(5, to: leader, fixture, waiter)
        #expect(try leader.takeProgress(progress(2, 5), now: .zero) == nil)
        #expect(try leader.takeProgress(progress(3, 5, synced: 3), now: .zero) == nil)
        #expect(leader.log.highWatermark == Offset(3))
        #expect(waiter.finished == [])
        #expect(try leader.takeProgress(progress(3, 5, synced: 5), now: .zero) == nil)
        #expect(leader.log.highWatermark == Offset(5))
        #expect(waiter.finished == [0])
    }

    @Test("a leader that steps down refuses requests, and still counts a proposed replica when it resumes")
    func stepsDown() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture, inSync: [1, 2])
        _ = try leader.takeProgress(progress(3, 0), now: .zero)
        #expect(fixture.manager.takeEffects(now: .zero).proposals.count == 1)
        let waiter = RecordingWaiter()
        try append(5, to: leader, fixture, waiter)
        var assignment = leader.assignment
        assignment.hasSteppedDown = true
        #expect(fixture.manager.apply(assignment, nodeID: 1).coordinators == .stop)
        #expect(waiter.errors.count == 1)
        #expect(throws: ReplicaError.self) { try fixture.manager.leader(of: leader.partition) }
        assignment.hasSteppedDown = false
        #expect(fixture.manager.apply(assignment, nodeID: 1).coordinators == .start)
        let resumed = try fixture.manager.leader(of: leader.partition)
        _ = try resumed.takeProgress(progress(2, 5), now: .zero)
        #expect(resumed.log.highWatermark == .zero)
        _ = try resumed.takeProgress(progress(3, 5), now: .zero)
        #expect(resumed.log.highWatermark == Offset(5))
    }

    @Test("a demoted follower is neither waited for nor proposed, although it has caught up")
    func barred() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        _ = try leader.takeProgress(progress(3, 0), now: .zero)
        let waiter = RecordingWaiter()
        try append(5, to: leader, fixture, waiter)
        _ = try leader.takeProgress(progress(2, 5), now: .zero)
        var assignment = leader.assignment
        assignment.inSyncReplicas = [1, 2]
        assignment.partitionEpoch += 1
        assignment.barredReplicas = [3]
        fixture.manager.apply(assignment, nodeID: 1)
        #expect(waiter.finished == [0])
        _ = try leader.takeProgress(progress(3, 5), now: .zero)
        #expect(fixture.manager.takeEffects(now: .zero).proposals.isEmpty)
    }

    @Test("a request learns once for each append that this broker has stored it, before the followers have")
    func stored() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        let waiter = RecordingWaiter()
        for part in 0..<40 { try append(1, to: leader, fixture, waiter, part: part) }
        #expect(waiter.stored == Array(0..<40) && waiter.finished == [])
        for follower: Int32 in [2, 3] { _ = try leader.takeProgress(progress(follower, 35), now: .zero) }
        #expect(waiter.finished.count == 35)
        for part in 40..<50 { try append(1, to: leader, fixture, waiter, part: part) }
        #expect(waiter.stored == Array(0..<50))
    }

    @Test("a fetch that was sent before the report of a sync, and comes after it, takes nothing back")
    func overtaken() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        let waiter = RecordingWaiter()
        try append(5, to: leader, fixture, waiter)
        var fetch = progress(3, 5, synced: 0)
        var report = progress(3, 5, synced: 5)
        (fetch.requestNumber, report.requestNumber) = (7, 8)
        #expect(try leader.takeProgress(report, now: .zero) == nil)
        #expect(try leader.takeProgress(fetch, now: .zero) == nil)
        #expect(try leader.takeProgress(progress(2, 5), now: .zero) == nil)
        #expect(waiter.finished == [0])
        // The numbers of a broker that was started anew begin again.
        try append(1, to: leader, fixture, waiter, part: 1)
        fixture.manager.takeBrokerEpochs([2: 12, 3: 14])
        var anew = progress(3, 0, brokerEpoch: 14)
        anew.requestNumber = 1
        _ = try leader.takeProgress(anew, now: .zero)
        _ = try leader.takeProgress(progress(2, 6), now: .zero)
        #expect(waiter.finished == [0])
    }

    @Test("with page-cache durability the log end offsets count")
    func pageCache() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture, durability: .pageCache)
        let waiter = RecordingWaiter()
        try append(5, to: leader, fixture, waiter)
        for id in [2, 3] as [Int32] { _ = try leader.takeProgress(progress(id, 5, synced: 0), now: .zero) }
        #expect(waiter.finished == [0])
    }

    @Test("a replica counts from the moment the controller is asked to add it")
    func joining() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture, inSync: [1, 2])
        let waiter = RecordingWaiter()
        _ = try leader.takeProgress(progress(3, 0), now: .zero)
        let proposal = try #require(fixture.manager.takeEffects(now: .zero).proposals.first)
        #expect(proposal.inSyncReplicas.map(\.nodeID) == [1, 2, 3])
        #expect(proposal.inSyncReplicas.map(\.brokerEpoch) == [nil, nil, 13])
        try append(1, to: leader, fixture, waiter)
        _ = try leader.takeProgress(progress(2, 1), now: .zero)
        #expect(waiter.finished == [])
        // No answer: the same is proposed again, and the replica goes on counting.
        fixture.manager.finish(proposal, .unknown, now: .zero)
        fixture.manager.tick(now: .milliseconds(100))
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [])
        fixture.manager.tick(now: .milliseconds(600))
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [proposal])
        #expect(waiter.finished == [])
        _ = try leader.takeProgress(progress(3, 1), now: .zero)
        #expect(waiter.finished == [0])
        fixture.manager.finish(
            proposal, .accepted(leaderEpoch: LeaderEpoch(0), partitionEpoch: 1, inSyncReplicas: [1, 2, 3]),
            now: .zero)
        #expect(leader.inSyncReplicas == [1, 2, 3])
        let changes = fixture.manager.inSyncChanges
        #expect(changes.expansionCount == 1 && changes.shrinkCount == 0)
    }

    @Test("a replica that lags is counted until the controller has confirmed its removal")
    func leaving() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture, inSync: [1, 2])
        let waiter = RecordingWaiter()
        try append(1, to: leader, fixture, waiter)
        for seconds in 0...10 { fixture.manager.tick(now: .seconds(seconds)) }
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [])
        fixture.manager.tick(now: .seconds(11))
        let proposal = try #require(fixture.manager.takeEffects(now: .zero).proposals.first)
        #expect(proposal.inSyncReplicas.map(\.nodeID) == [1])
        #expect(waiter.finished == [])
        fixture.manager.finish(proposal, .superseded, now: .seconds(11))
        #expect(waiter.finished == [])
        // The response may overtake a change of min.insync.replicas, so only the metadata count.
        fixture.manager.finish(
            proposal, .accepted(leaderEpoch: LeaderEpoch(0), partitionEpoch: 1, inSyncReplicas: [1]),
            now: .seconds(11))
        #expect(waiter.finished == [])
        var assignment = leader.assignment
        assignment.partitionEpoch = 1
        assignment.inSyncReplicas = [1]
        fixture.manager.apply(assignment, nodeID: 1)
        #expect(waiter.finished == [0])
        let changes = fixture.manager.inSyncChanges
        #expect(changes.expansionCount == 0 && changes.shrinkCount == 1)
    }

    @Test("a quiet follower stays in sync while another one is away")
    func quietBesideAbsent() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture, inSync: [1, 2])
        _ = try leader.takeProgress(progress(2, 0), now: .zero)
        for seconds in 0...20 { fixture.manager.tick(now: .seconds(seconds)) }
        try append(1, to: leader, fixture, RecordingWaiter())
        for seconds in 21...30 { fixture.manager.tick(now: .seconds(seconds)) }
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [])
        fixture.manager.tick(now: .seconds(31))
        #expect(fixture.manager.takeEffects(now: .zero).proposals.count == 1)
    }

    @Test("a follower that had nothing to say for long, as nothing was written, is not taken for slow")
    func quiet() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        for id in [2, 3] as [Int32] { _ = try leader.takeProgress(progress(id, 0), now: .zero) }
        for seconds in 0...100 { fixture.manager.tick(now: .seconds(seconds)) }
        try append(1, to: leader, fixture, RecordingWaiter())
        for seconds in 101...109 { fixture.manager.tick(now: .seconds(seconds)) }
        _ = try leader.takeProgress(progress(2, 1), now: .seconds(109))
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [])
        fixture.manager.tick(now: .seconds(111))
        let proposal = try #require(fixture.manager.takeEffects(now: .zero).proposals.first)
        #expect(proposal.inSyncReplicas.map(\.nodeID) == [1, 2])
    }

    @Test("fetches of followers are woken when records are deleted, as the followers are to delete them too")
    func deletion() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        try append(3, to: leader, fixture, RecordingWaiter())
        for id in [2, 3] as [Int32] { _ = try leader.takeProgress(progress(id, 3), now: .zero) }
        let fetch = RecordingWaiter()
        leader.wait(fetch, part: 4, limit: .logEnd)
        #expect(try leader.deleteRecords(before: Offset(2)) == Offset(2))
        #expect(fetch.advanced == [4])
    }

    @Test("a follower is removed also if it may lag for less than two ticks")
    func shortLag() throws {
        let fixture = try ReplicaFixture()
        fixture.manager.settings.maximumLag = .milliseconds(600)
        let leader = try lead(fixture)
        try append(1, to: leader, fixture, RecordingWaiter())
        for tick in 0...3 { fixture.manager.tick(now: ReplicaManager.tickInterval * tick) }
        #expect(fixture.manager.takeEffects(now: .zero).proposals.count == 1)
    }

    @Test(
        "followers have longer to create their logs, until a record waits for them", arguments: [false, true])
    func creation(getsRecord: Bool) throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        for seconds in 0...60 { fixture.manager.tick(now: .seconds(seconds)) }
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [])
        if getsRecord { try append(1, to: leader, fixture, RecordingWaiter()) }
        for seconds in 61...(getsRecord ? 61 : 121) { fixture.manager.tick(now: .seconds(seconds)) }
        #expect(fixture.manager.takeEffects(now: .zero).proposals.count == 1)
    }

    @Test("after a pause of the leader no follower is removed")
    func pause() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        try append(1, to: leader, fixture, RecordingWaiter())
        fixture.manager.tick(now: .seconds(1))
        fixture.manager.tick(now: .seconds(100))
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [])
    }

    @Test("with fewer replicas than min.insync.replicas nothing more is committed, and produces learn it")
    func minimum() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture, inSync: [1, 2], minimumInSyncReplicas: 2)
        let waiter = RecordingWaiter()
        try append(1, to: leader, fixture, waiter)
        var assignment = leader.assignment
        assignment.partitionEpoch = 1
        assignment.inSyncReplicas = [1]
        fixture.manager.apply(assignment, nodeID: 1)
        guard case .notEnoughReplicasAfterAppend(_, inSync: 1, needed: 2) = waiter.errors.first?.error else {
            Issue.record("\(waiter.errors)")
            return
        }
        #expect(leader.log.highWatermark == .zero)
        #expect(throws: ReplicaError.self) { try append(1, to: leader, fixture, waiter) }
        // Replica 2 has left last and may be elected: it has to have what is committed.
        assignment.partitionEpoch = 2
        assignment.inSyncReplicas = [1, 3]
        fixture.manager.apply(assignment, nodeID: 1)
        _ = try leader.takeProgress(progress(3, 1), now: .zero)
        #expect(leader.log.highWatermark == Offset(1))
    }

    @Test(
        "a broker that was started anew has to fetch before it counts, and joins with its current epoch only")
    func brokerEpochs() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture, inSync: [1, 2])
        let waiter = RecordingWaiter()
        try append(1, to: leader, fixture, waiter)
        fixture.manager.takeBrokerEpochs([2: 22, 3: 13])
        #expect(throws: ReplicaError.self) { try leader.takeProgress(progress(2, 1), now: .zero) }
        #expect(waiter.finished == [])
        _ = try leader.takeProgress(progress(2, 1, brokerEpoch: 22), now: .zero)
        #expect(waiter.finished == [0])
        // Not known yet as it fetches; then it is fenced.
        _ = try leader.takeProgress(progress(3, 1, brokerEpoch: 23), now: .zero)
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [])
        fixture.manager.takeBrokerEpochs([2: 22])
        _ = try leader.takeProgress(progress(3, 1, brokerEpoch: 23), now: .zero)
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [])
        fixture.manager.takeBrokerEpochs([2: 22, 3: 23])
        _ = try leader.takeProgress(progress(3, 1, brokerEpoch: 23), now: .zero)
        #expect(fixture.manager.takeEffects(now: .zero).proposals.count == 1)
    }

    @Test("a follower joins only with everything up to the start of the leader epoch")
    func epochStart() throws {
        let fixture = try ReplicaFixture()
        let first = try lead(fixture, inSync: [1, 2])
        try append(4, to: first, fixture, RecordingWaiter())
        // Led elsewhere for a while: what is committed of the four records is not known here.
        var assignment = first.assignment
        assignment.leaderEpoch = LeaderEpoch(5)
        assignment.partitionEpoch = 5
        let leader = try fixture.lead(assignment)
        #expect(leader !== first)
        #expect(leader.leaderEpochStartOffset == Offset(4))
        _ = try leader.takeProgress(progress(3, 2), now: .zero)
        #expect(fixture.manager.takeEffects(now: .zero).proposals == [])
        _ = try leader.takeProgress(progress(3, 4), now: .zero)
        #expect(fixture.manager.takeEffects(now: .zero).proposals.count == 1)
    }

    @Test("the high watermark waits for a follower that has caught up, so that it can join")
    func waitsForJoining() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture, inSync: [1])
        let waiter = RecordingWaiter()
        // Behind at its first fetch, it gets to where the log ended then, while the log goes on.
        try append(5, to: leader, fixture, waiter)
        _ = try leader.takeProgress(progress(3, 0), now: .zero)
        try append(5, to: leader, fixture, waiter)
        _ = try leader.takeProgress(progress(3, 5), now: .milliseconds(1))
        #expect(leader.log.highWatermark == Offset(10))
        try append(5, to: leader, fixture, waiter)
        #expect(leader.log.highWatermark == Offset(10))
        _ = try leader.takeProgress(progress(3, 10), now: .milliseconds(2))
        #expect(fixture.manager.takeEffects(now: .zero).proposals.count == 1)
    }

    @Test("a follower with records that the leader does not have learns where the logs part")
    func divergence() throws {
        let fixture = try ReplicaFixture()
        let first = try lead(fixture)
        try append(4, to: first, fixture, RecordingWaiter())
        var assignment = first.assignment
        assignment.leaderEpoch = LeaderEpoch(3)
        assignment.partitionEpoch = 3
        let leader = try fixture.lead(assignment)
        try append(4, to: leader, fixture, RecordingWaiter())
        #expect(
            try leader.takeProgress(progress(2, 6, epoch: 0), now: .zero)
                == DivergingEpoch(epoch: LeaderEpoch(0), endOffset: Offset(4)))
        #expect(
            try leader.takeProgress(progress(2, 6, epoch: 2), now: .zero)
                == DivergingEpoch(epoch: LeaderEpoch(0), endOffset: Offset(4)))
        #expect(try leader.takeProgress(progress(2, 6, epoch: 3), now: .zero) == nil)
        #expect(throws: ReplicaError.self) { try leader.takeProgress(progress(2, 6, epoch: 4), now: .zero) }
        #expect(throws: ReplicaError.self) { try leader.takeProgress(progress(9, 6, epoch: 3), now: .zero) }
    }

    @Test("a follower's fetch is woken by written records, before any sync")
    func wakes() throws {
        let fixture = try ReplicaFixture()
        let leader = try lead(fixture)
        let follower = RecordingWaiter()
        let consumer = RecordingWaiter()
        leader.wait(follower, part: 1, limit: .logEnd)
        leader.wait(consumer, part: 2)
        _ = try leader.append(TestBatches.batch(), acks: .leader, waiter: RecordingWaiter(), part: 0)
        fixture.lane.flush()
        #expect(leader.log.syncedEndOffset == .zero)
        #expect(follower.advanced == [1])
        #expect(consumer.advanced == [])
        #expect(leader.waitingFetchCount == 1)
    }
}
