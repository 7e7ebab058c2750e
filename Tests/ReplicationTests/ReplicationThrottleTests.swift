import LogStorage
import RecordFormat
import SimulationKit
import Testing

@testable import Replication

@Suite("Throttled replication")
struct ReplicationThrottleTests {
    @Test("bytes beyond the rate are paid off before more may come, and an idle second is saved up")
    func rate() {
        let throttle = ReplicationThrottle()
        func pauseMilliseconds(_ now: Duration) -> Int? {
            throttle.pause(now: now).map { Int(($0 / .milliseconds(1)).rounded()) }
        }
        throttle.record(1 << 40, now: .seconds(1))
        #expect(throttle.pause(now: .seconds(1)) == nil)
        throttle.setRate(1000)
        #expect(throttle.pause(now: .seconds(10)) == nil)
        throttle.record(1500, now: .seconds(10))
        #expect(pauseMilliseconds(.seconds(10)) == 500)
        #expect(pauseMilliseconds(.milliseconds(10_400)) == 100)
        #expect(throttle.pause(now: .milliseconds(10_500)) == nil)
        throttle.record(5000, now: .milliseconds(10_500))
        #expect(throttle.pause(now: .milliseconds(10_500)) == ReplicationThrottle.longestPause)
        throttle.setRate(.max)
        #expect(throttle.pause(now: .milliseconds(10_500)) == nil)
    }

    @Test("a leader throttles followers that are not in sync, of partitions that are named")
    func leader() throws {
        let fixture = try ReplicaFixture()
        fixture.manager.takeBrokerEpochs([2: 12, 3: 13])
        var assignment = fixture.assignment(replicas: [1, 2, 3])
        assignment.inSyncReplicas = [1, 2]
        let leader = try fixture.lead(assignment)
        #expect(!leader.isThrottled(follower: 3))
        assignment.isThrottledAsLeader = true
        fixture.manager.apply(assignment, nodeID: 1)
        #expect(leader.isThrottled(follower: 3) && !leader.isThrottled(follower: 2))
    }

    /// Broker 1 follows broker 2.
    private func follow(_ fixture: ReplicaFixture, _ number: Int32, inSync: [Int32]) -> FollowerReplica? {
        let partition = TopicPartition(topic: "events", partition: number)
        var assignment = fixture.assignment(partition, replicas: [2, 1])
        assignment.leader = 2
        assignment.inSyncReplicas = inSync
        assignment.isThrottledAsFollower = true
        fixture.manager.apply(assignment, nodeID: 1)
        return fixture.manager.follower(of: partition)
    }

    @Test("a follower leaves throttled replicas out of its fetches until the rate allows more")
    func follower() throws {
        let fixture = try ReplicaFixture()
        fixture.manager.throttles.follower.setRate(10)
        let behind = try #require(follow(fixture, 0, inSync: [2]))
        let inSync = try #require(follow(fixture, 1, inSync: [1, 2]))
        func requests(at now: Duration) -> [ReplicaFetchRequest] {
            fixture.settle()
            return fixture.manager.takeEffects(now: now).fetches
        }
        let first = try #require(requests(at: .seconds(1)).first)
        #expect(first.partitions.count == 2)
        let batch = TestBatches.batch(count: 3, leaderEpoch: 0)
        fixture.manager.handleFetchResponse(
            ReplicaFetchResponse(
                sessionID: 7,
                partitions: [
                    FetchedPartition(
                        partition: behind.partition, highWatermark: Offset(9), logStartOffset: .zero,
                        result: .records(batch))
                ]), to: first, now: .seconds(1))
        #expect(behind.log.logEndOffset == Offset(3))
        let second = try #require(requests(at: .seconds(1)).first)
        #expect(second.kind == .poll && second.forgotten.map(\.partition) == [behind.partition])
        #expect(!second.partitions.contains { $0.partition == behind.partition })
        // The replica that is in sync is fetched all the time.
        #expect(inSync.fetcher != nil)
        #expect(fixture.manager.nextEffectTime == .seconds(2))
        let later = requests(at: .seconds(60))
        #expect(later.flatMap(\.partitions).map(\.partition) == [behind.partition])
        #expect(later.first?.partitions.first?.fetchOffset == Offset(3))
    }
}
