import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage
@testable import Replication

/// A broker that follows broker 2, whose answers the tests write.
final class FollowerFixture {
    let fixture: ReplicaFixture
    var now: Duration = .zero
    static let partition = ReplicaFixture.partition

    init() throws { fixture = try ReplicaFixture() }

    /// Starts on the disk of a broker that loses its power.
    init(after crashed: FollowerFixture) throws {
        var generator = SeededGenerator(seed: 1)
        crashed.fixture.disk.crash(&generator)
        fixture = try ReplicaFixture(disk: crashed.fixture.disk)
        for log in fixture.store.recoverLogs(
            settings: { _ in LogConfiguration() }, run: { $0.forEach { $0() } })
        { try fixture.manager.logs.adopt(log) }
    }

    func follow(
        _ partition: TopicPartition = FollowerFixture.partition, leader: Int32 = 2, epoch: Int32 = 0,
        durability: AckDurability = .synced, isInSync: Bool = true
    ) throws -> FollowerReplica {
        var assignment = fixture.assignment(
            partition, leaderEpoch: epoch, durability: durability, replicas: [1, 2, 3])
        assignment.leader = leader
        if !isInSync { assignment.inSyncReplicas = [2, 3] }
        fixture.manager.apply(assignment, nodeID: 1)
        try fixture.syncCreation(of: partition)
        return try #require(fixture.manager.follower(of: partition))
    }

    /// What is sent at the end of a turn.
    func requests() -> [ReplicaFetchRequest] {
        fixture.lane.flush()
        return fixture.manager.takeEffects(now: now).fetches
    }

    /// The poll that is sent once all records are synced.
    func poll() throws -> ReplicaFetchRequest {
        fixture.settle()
        let requests = requests()
        #expect(requests.map(\.kind) == [.poll])
        return try #require(requests.first)
    }

    func answer(
        _ request: ReplicaFetchRequest, _ result: FetchedPartition.Result,
        _ partition: TopicPartition = FollowerFixture.partition, highWatermark: Int64 = 0, logStart: Int64 = 0
    ) {
        fixture.manager.handleFetchResponse(
            ReplicaFetchResponse(
                sessionID: request.kind == .poll ? 7 : 0,
                partitions: [
                    FetchedPartition(
                        partition: partition, highWatermark: Offset(highWatermark),
                        logStartOffset: Offset(logStart), result: result)
                ]), to: request, now: now)
    }

    /// Records as the leader's log has them.
    func records(_ count: Int, at offset: Int64, epoch: Int32 = 0) -> FetchedPartition.Result {
        .records(TestBatches.batch(count: count, baseOffset: offset, leaderEpoch: epoch))
    }
}
