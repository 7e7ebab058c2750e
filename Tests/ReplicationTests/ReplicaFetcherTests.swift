import Base
import LogStorage
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Replication

@Suite("Fetches of followers")
struct ReplicaFetcherTests {
    @Test("a session names all partitions once, then those that have changed")
    func session() throws {
        let follower = try FollowerFixture()
        let other = TopicPartition(topic: "events", partition: 1)
        let replica = try follower.follow()
        _ = try follower.follow(other)
        var poll = try follower.poll()
        #expect(poll.sessionEpoch == 0 && poll.sessionID == 0 && poll.leader == 2)
        #expect(poll.partitions.map(\.partition) == [FollowerFixture.partition, other])
        #expect(poll.partitions.map(\.lastFetchedEpoch) == [.none, .none])
        #expect(follower.requests().isEmpty)
        follower.answer(poll, follower.records(3, at: 0), highWatermark: 2)
        #expect(replica.log.logEndOffset == Offset(3))
        poll = try follower.poll()
        #expect(poll.sessionEpoch == 1 && poll.sessionID == 7)
        #expect(poll.partitions.map(\.fetchOffset) == [Offset(3)])
        #expect(poll.partitions.map(\.lastFetchedEpoch) == [LeaderEpoch(0)])
        #expect(replica.log.highWatermark == Offset(2))
        follower.answer(poll, .records(nil), highWatermark: 3, logStart: 1)
        #expect(replica.log.highWatermark == Offset(3))
        #expect(replica.log.logStartOffset == Offset(1))
    }

    @Test("after an answer without records, a poll names the partition only if its log start has moved")
    func answersWithoutRecords() throws {
        let follower = try FollowerFixture()
        _ = try follower.follow()
        follower.answer(try follower.poll(), follower.records(3, at: 0))
        follower.answer(try follower.poll(), .records(nil), highWatermark: 3)
        let poll = try follower.poll()
        #expect(poll.partitions.isEmpty)
        follower.answer(poll, .records(nil), highWatermark: 3, logStart: 2)
        #expect(try follower.poll().partitions.map(\.logStartOffset) == [Offset(2)])
    }

    @Test(
        "a poll and an immediate request do not go on asking for the same records", arguments: [false, true])
    func copiesOnce(isAnswerLate: Bool) throws {
        let follower = try FollowerFixture()
        let other = TopicPartition(topic: "events", partition: 1)
        _ = try follower.follow()
        let poll = try follower.poll()
        _ = try follower.follow(other)
        let request = try #require(follower.requests().first)
        follower.answer(poll, .records(nil))
        if isAnswerLate { follower.now = .seconds(1) }
        #expect(follower.requests().count == (isAnswerLate ? 1 : 0))
        follower.answer(request, follower.records(2, at: 0), other)
        #expect(follower.requests().flatMap(\.partitions).map(\.wantsRecords) == [!isAnswerLate])
    }

    @Test("a replica that is not in sync fetches on while its records are being synced")
    func catchesUpWithoutWaiting() throws {
        let follower = try FollowerFixture()
        _ = try follower.follow(isInSync: false)
        follower.answer(try follower.poll(), follower.records(3, at: 0))
        let request = try #require(follower.requests().first)
        #expect(request.partitions.map(\.fetchOffset) == [Offset(3)])
        #expect(request.partitions.map(\.syncedEndOffset) == [.zero])
    }

    @Test("a slow sync does not hold up a poll, and is reported as soon as it ends")
    func reports() throws {
        let follower = try FollowerFixture()
        _ = try follower.follow()
        follower.answer(try follower.poll(), follower.records(3, at: 0))
        let poll = try #require(follower.requests().first)
        #expect(poll.kind == .poll)
        #expect(poll.partitions.map(\.syncedEndOffset) == [.zero])
        follower.fixture.settle()
        let report = try #require(follower.requests().first)
        #expect(report.kind == .immediate && report.sessionEpoch == -1)
        #expect(report.partitions.map(\.syncedEndOffset) == [Offset(3)])
        #expect(report.partitions.map(\.wantsRecords) == [false])
        #expect(follower.requests().isEmpty)
        follower.answer(report, .records(nil), highWatermark: 3)
        #expect(follower.requests().isEmpty)
        #expect(
            follower.fixture.manager.follower(of: FollowerFixture.partition)?.log.highWatermark == Offset(3))
        // What the session has of the partition is older than the report.
        follower.answer(poll, .records(nil))
        #expect(try follower.poll().partitions.map(\.syncedEndOffset) == [Offset(3)])
    }

    @Test("with page-cache durability no sync is asked for or reported")
    func pageCache() throws {
        let follower = try FollowerFixture()
        _ = try follower.follow(durability: .pageCache)
        follower.answer(try follower.poll(), follower.records(3, at: 0))
        _ = try follower.poll()
        #expect(follower.fixture.queue.pendingCount == 0)
        #expect(follower.requests().isEmpty)
    }

    @Test("a partition that joins while a poll waits is asked for at once")
    func joins() throws {
        let follower = try FollowerFixture()
        let other = TopicPartition(topic: "events", partition: 1)
        _ = try follower.follow()
        let poll = try follower.poll()
        let replica = try follower.follow(other)
        let request = try #require(follower.requests().first)
        #expect(request.kind == .immediate)
        #expect(request.partitions.map(\.partition) == [other])
        #expect(request.partitions.map(\.wantsRecords) == [true])
        follower.answer(request, follower.records(2, at: 0), other)
        #expect(replica.log.logEndOffset == Offset(2))
        follower.answer(poll, .records(nil))
        let next = try follower.poll()
        #expect(next.partitions.map(\.partition) == [other])
        #expect(next.partitions.map(\.fetchOffset) == [Offset(2)])
    }

    @Test("new records of a partition that has joined do not wait until the poll ends")
    func catchesUp() throws {
        let follower = try FollowerFixture()
        let other = TopicPartition(topic: "events", partition: 1)
        _ = try follower.follow()
        let poll = try follower.poll()
        let replica = try follower.follow(other)
        for _ in 0..<3 {
            let request = try #require(follower.requests().first)
            follower.answer(request, .records(nil), other)
            #expect(follower.requests().isEmpty)
            let next = try #require(follower.fixture.manager.nextEffectTime)
            #expect(next > follower.now && next <= follower.now + .milliseconds(5))
            follower.now = next
            follower.fixture.manager.tick(now: next)
        }
        let request = try #require(follower.requests().first)
        #expect(request.partitions.map(\.partition) == [other])
        follower.answer(request, follower.records(2, at: 0), other)
        #expect(replica.log.logEndOffset == Offset(2))
        // The next poll asks for both.
        follower.answer(poll, .records(nil))
        #expect(try follower.poll().partitions.map(\.partition) == [other])
        #expect(follower.fixture.manager.nextEffectTime == nil)
    }

    @Test("records that the leader does not have are cut off, epoch by epoch")
    func truncation() throws {
        let follower = try FollowerFixture()
        let replica = try follower.follow(epoch: 5)
        for (offset, epoch) in [(0, 1), (3, 2), (6, 4)] as [(Int64, Int32)] {
            follower.answer(try follower.poll(), follower.records(3, at: offset, epoch: epoch))
        }
        var poll = try follower.poll()
        #expect(poll.partitions.map(\.lastFetchedEpoch) == [LeaderEpoch(4)])
        // Epoch 3 is not known here: back to the end of epoch 2.
        follower.answer(poll, .diverging(DivergingEpoch(epoch: LeaderEpoch(3), endOffset: Offset(8))))
        #expect(replica.log.logEndOffset == Offset(6))
        poll = try follower.poll()
        #expect(poll.partitions.map(\.lastFetchedEpoch) == [LeaderEpoch(2)])
        follower.answer(poll, .diverging(DivergingEpoch(epoch: LeaderEpoch(1), endOffset: Offset(2))))
        #expect(replica.log.logEndOffset == .zero)
        #expect(try follower.poll().partitions.map(\.lastFetchedEpoch) == [LeaderEpoch.none])
    }

    @Test("records below the high watermark that are cut off count as lost, and are logged as an error")
    func lostRecords() throws {
        let follower = try FollowerFixture()
        let manager = follower.fixture.manager
        _ = try follower.follow(epoch: 5)
        for offset in [0, 3, 6] as [Int64] {
            follower.answer(try follower.poll(), follower.records(3, at: offset, epoch: 1), highWatermark: 6)
        }
        func cut(to offset: Int64) throws {
            let diverging = DivergingEpoch(epoch: LeaderEpoch(1), endOffset: Offset(offset))
            follower.answer(try follower.poll(), .diverging(diverging))
        }
        try cut(to: 6)
        #expect(manager.lostRecords.count == 0 && follower.fixture.sink.lines(atLeast: .error).isEmpty)
        try cut(to: 3)
        #expect(manager.lostRecords.count == 3)
        #expect(follower.fixture.sink.lines(atLeast: .error).map { $0.contains("events-0") } == [true, true])
        #expect(manager.lostRecords.recentCounts(now: .seconds(86_399)) == ["/data": 3])
        #expect(manager.lostRecords.recentCounts(now: .seconds(86_400)).isEmpty)
    }

    @Test(
        "records are not lost if a compacted leader has them, but no batch of their epoch",
        arguments: [false, true])
    func compactedEpoch(isCompacted: Bool) throws {
        let follower = try FollowerFixture()
        let log = try follower.follow(epoch: 5).log
        var settings = log.configuration
        if isCompacted { settings.cleanupPolicy = .compact }
        log.updateConfiguration(settings)
        follower.answer(try follower.poll(), follower.records(3, at: 0, epoch: 1))
        follower.answer(try follower.poll(), follower.records(3, at: 3, epoch: 2), highWatermark: 6)
        let diverging = DivergingEpoch(epoch: LeaderEpoch(1), endOffset: Offset(6))
        follower.answer(try follower.poll(), .diverging(diverging))
        #expect(log.logEndOffset == Offset(3))
        #expect(follower.fixture.manager.lostRecords.count == (isCompacted ? 0 : 3))
    }

    @Test(
        "after a crash, records above the last checkpoint count as lost if the leader was elected unchecked",
        arguments: [(false, 12, 3), (false, 10, 0), (true, 12, 0)] as [(Bool, Int64, Int64)])
    func possiblyLost(_ tracksEligibleLeaders: Bool, _ leaderBrokerEpoch: Int64, _ lost: Int64) throws {
        let before = try FollowerFixture()
        _ = try before.follow(epoch: 1)
        for offset in [0, 3] as [Int64] {
            before.answer(try before.poll(), before.records(3, at: offset, epoch: 1))
        }
        before.fixture.settle()
        let follower = try FollowerFixture(after: before)
        follower.fixture.manager.tracksEligibleLeaders = tracksEligibleLeaders
        follower.fixture.manager.takeBrokerEpochs([1: 11, 2: leaderBrokerEpoch])
        let replica = try follower.follow(epoch: 2)
        follower.answer(
            try follower.poll(), .diverging(DivergingEpoch(epoch: LeaderEpoch(1), endOffset: Offset(3))))
        #expect(replica.log.logEndOffset == Offset(3))
        #expect(follower.fixture.manager.lostRecords.count == lost)
    }

    @Test("the epoch of a leader that never appended is forgotten when the next one does not know it")
    func emptyEpoch() throws {
        let follower = try FollowerFixture()
        let leader = try follower.fixture.lead(follower.fixture.assignment(leaderEpoch: 1, replicas: [1, 2]))
        _ = try leader.append(TestBatches.batch(count: 3), acks: .leader, waiter: RecordingWaiter(), part: 0)
        _ = try follower.fixture.lead(follower.fixture.assignment(leaderEpoch: 4, replicas: [1, 2]))
        let replica = try follower.follow(epoch: 5)
        let poll = try follower.poll()
        #expect(poll.partitions.map(\.lastFetchedEpoch) == [LeaderEpoch(4)])
        follower.answer(poll, .diverging(DivergingEpoch(epoch: LeaderEpoch(1), endOffset: Offset(3))))
        #expect(replica.log.logEndOffset == Offset(3))
        #expect(try follower.poll().partitions.map(\.lastFetchedEpoch) == [LeaderEpoch(1)])
    }

    @Test("a log that ends before the leader's starts begins anew there, also inside of a batch")
    func outOfRange() throws {
        let follower = try FollowerFixture()
        let replica = try follower.follow()
        follower.answer(try follower.poll(), follower.records(3, at: 0))
        follower.answer(try follower.poll(), .failed(.offsetOutOfRange), logStart: 20)
        #expect(replica.log.logStartOffset == Offset(20))
        let poll = try follower.poll()
        #expect(poll.partitions.map(\.fetchOffset) == [Offset(20)])
        follower.answer(poll, follower.records(10, at: 15), highWatermark: 25, logStart: 20)
        #expect(replica.log.logEndOffset == Offset(25))
        _ = try follower.poll()
        #expect(replica.log.logStartOffset == Offset(20))
        #expect(replica.log.highWatermark == Offset(25))
    }

    @Test("a log that ends inside of the leader's first batch, at its log start, begins with that batch")
    func endsInFirstBatch() throws {
        let follower = try FollowerFixture()
        let replica = try follower.follow()
        follower.answer(try follower.poll(), follower.records(3, at: 0), highWatermark: 3)
        follower.answer(try follower.poll(), follower.records(4, at: 2), highWatermark: 6, logStart: 3)
        #expect(try follower.poll().partitions.map(\.fetchOffset) == [Offset(6)])
        #expect(replica.log.logStartOffset == Offset(3))
    }

    @Test(
        "records that end at the leader's log start are dropped unless they are known to be the leader's",
        arguments: [(false, 2, false), (false, 3, true), (true, 2, true)] as [(Bool, Int64, Bool)])
    func endsAtLogStart(isInSync: Bool, highWatermark: Int64, isKept: Bool) throws {
        let follower = try FollowerFixture()
        let replica = try follower.follow(isInSync: isInSync)
        follower.answer(try follower.poll(), follower.records(3, at: 0), highWatermark: highWatermark)
        let poll = try follower.poll()
        let byteCount = replica.log.byteCount
        follower.answer(poll, .records(nil), highWatermark: 3, logStart: 3)
        #expect(replica.log.byteCount == (isKept ? byteCount : 0))
        #expect(replica.log.logStartOffset == Offset(3) && replica.log.logEndOffset == Offset(3))
    }

    @Test("a partition that fails is left out for a while, longer each time, or until the metadata change")
    func backoff() throws {
        let follower = try FollowerFixture()
        let other = TopicPartition(topic: "events", partition: 1)
        _ = try follower.follow(other)
        _ = try follower.follow()
        var pauses: [Duration] = []
        for _ in 0..<9 {
            follower.answer(try follower.poll(), .failed(.other))
            let poll = try follower.poll()
            #expect(poll.forgotten.map(\.partition) == [FollowerFixture.partition])
            #expect(poll.partitions.isEmpty)
            let next = try #require(follower.fixture.manager.nextEffectTime)
            pauses.append(next - follower.now)
            follower.now = next
            follower.answer(poll, .records(nil), other)
        }
        #expect(pauses == [10, 20, 40, 80, 160, 320, 640, 1000, 1000].map { .milliseconds($0) })
        follower.answer(try follower.poll(), .failed(.fencedLeaderEpoch))
        follower.answer(try follower.poll(), .records(nil), other)
        _ = try follower.follow(epoch: 1)
        let poll = try follower.poll()
        #expect(poll.partitions.map(\.currentLeaderEpoch) == [LeaderEpoch(1)])
    }

    @Test("a leader that does not answer is asked again for everything")
    func failure() throws {
        let follower = try FollowerFixture()
        _ = try follower.follow()
        var poll = try follower.poll()
        follower.fixture.manager.fail(poll, now: follower.now)
        #expect(follower.requests().isEmpty)
        follower.now = .seconds(1)
        // An answer that comes after all says nothing.
        follower.answer(poll, follower.records(1, at: 0))
        poll = try follower.poll()
        #expect(poll.sessionEpoch == 0 && poll.partitions.map(\.fetchOffset) == [.zero])
        follower.answer(poll, .records(nil))
        poll = try follower.poll()
        follower.fixture.manager.handleFetchResponse(
            ReplicaFetchResponse(sessionID: 0, isSessionLost: true, partitions: []), to: poll,
            now: follower.now)
        #expect(try follower.poll().partitions.count == 1)
    }

    @Test("a pause of all partitions leaves no session behind on the leader")
    func replacedSession() throws {
        let follower = try FollowerFixture()
        _ = try follower.follow()
        follower.answer(try follower.poll(), .failed(.offsetOutOfRange), logStart: -1)
        #expect(follower.requests().isEmpty)
        follower.now = .seconds(1)
        let poll = try follower.poll()
        #expect(poll.sessionID == 7 && poll.sessionEpoch == 0 && poll.partitions.count == 1)
        follower.fixture.manager.fail(poll, now: follower.now)
        follower.now = .seconds(2)
        #expect(try follower.poll().sessionID == 0)
    }

    @Test("an answer of the leader before the last election is not taken")
    func stale() throws {
        let follower = try FollowerFixture()
        let replica = try follower.follow()
        let old = try follower.poll()
        _ = try follower.follow(leader: 3, epoch: 1)
        let poll = try follower.poll()
        #expect(poll.leader == 3)
        follower.answer(old, follower.records(3, at: 0))
        #expect(replica.log.logEndOffset == .zero)
        follower.answer(poll, follower.records(2, at: 0, epoch: 1))
        #expect(replica.log.logEndOffset == Offset(2))
        // Broker 2 leads nothing any more.
        follower.fixture.settle()
        #expect(follower.requests().map(\.leader) == [3])
    }

    @Test("a log directory that fails ends the fetches of its partitions")
    func failedDisk() throws {
        let follower = try FollowerFixture()
        _ = try follower.follow()
        follower.answer(try follower.poll(), follower.records(1, at: 0))
        follower.fixture.disk.install(
            DiskFaultPlan([DiskFault([.sync], trigger: .from(1), effect: .fail(.inputOutput))]))
        follower.fixture.settle()
        follower.answer(try #require(follower.requests().first), follower.records(1, at: 1))
        follower.now = .seconds(100)
        follower.fixture.manager.tick(now: follower.now)
        #expect(follower.requests().isEmpty)
        #expect(follower.fixture.manager.nextEffectTime == nil)
    }
}

@Suite("Logs of followers")
struct FollowerLogTests {
    @Test("an answer that is larger than a segment goes into several")
    func segments() throws {
        let follower = try FollowerFixture()
        let replica = try follower.follow()
        var bytes: [UInt8] = []
        for number in 0..<40 as Range<Int64> {
            let batch = TestBatches.batch(
                value: Array(repeating: 1, count: 1000), baseOffset: number, leaderEpoch: 0)
            batch.bytes.withUnsafeBytes { bytes.append(contentsOf: $0) }
        }
        let records = BufferSlice(IOBuffer(copying: bytes))
        follower.answer(try follower.poll(), .records(records), highWatermark: 40)
        follower.fixture.settle()
        #expect(replica.log.logEndOffset == Offset(40))
        #expect(replica.log.highWatermark == Offset(40))
        #expect(replica.log.segmentCount == 3)
    }

    @Test("logs that diverge are truncated one in a turn, and fetched again when that is durable")
    func truncationsInBackground() throws {
        let follower = try FollowerFixture()
        let partitions = (0..<3).map { TopicPartition(topic: FollowerFixture.partition.topic, partition: $0) }
        let replicas = try partitions.map { try follower.follow($0) }
        func answerAll(_ result: () -> FetchedPartition.Result) throws {
            let answers = partitions.map {
                FetchedPartition(partition: $0, highWatermark: .zero, logStartOffset: .zero, result: result())
            }
            follower.fixture.manager.handleFetchResponse(
                ReplicaFetchResponse(sessionID: 7, partitions: answers), to: try follower.poll(), now: .zero)
        }
        for offset in 0..<2 as Range<Int64> { try answerAll { follower.records(1, at: offset) } }
        let threads = SimulatedFileThreads()
        follower.fixture.manager.logs.fileWorker.submit = { threads.add($1, then: $2) }
        try answerAll { .diverging(DivergingEpoch(epoch: LeaderEpoch(0), endOffset: Offset(1))) }
        threads.watch(follower.fixture.disk)
        var truncated = 0
        while !threads.isIdle {
            if replicas.allSatisfy({ $0.fileWaitCount > 0 }) { #expect(follower.requests().isEmpty) }
            threads.step()
            let count = replicas.count { $0.log.logEndOffset == Offset(1) }
            #expect(count <= truncated + 1)
            truncated = count
        }
        #expect(threads.laneSyncs == [])
        #expect(try follower.poll().partitions.map(\.fetchOffset) == [Offset(1), Offset(1), Offset(1)])
    }

    @Test("the high watermark on disk never is above records that were cut off")
    func highWatermark() throws {
        let follower = try FollowerFixture()
        let replica = try follower.follow()
        follower.answer(try follower.poll(), follower.records(5, at: 0), highWatermark: 5)
        follower.answer(try follower.poll(), follower.records(5, at: 5), highWatermark: 10)
        follower.fixture.settle()
        try follower.fixture.manager.logs.checkpoint()
        let checkpoints = follower.fixture.store.directories[0].checkpoints
        #expect(checkpoints[FollowerFixture.partition].highWatermark == Offset(10))
        try replica.log.truncate(to: Offset(5))
        let path = "/data/replication-offset-checkpoint"
        let file = try #require(try OffsetCheckpoint.read(path, follower.fixture.disk.mount()))
        #expect(file.entries.map(\.offset) == [Offset(5)])
    }
}
