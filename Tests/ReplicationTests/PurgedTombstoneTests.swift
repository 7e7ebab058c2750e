import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage
@testable import Replication

/// A broker with one replica of a compacted partition.
private final class Node {
    let id: Int32
    private(set) var fixture: ReplicaFixture
    private(set) var brokerEpoch: Int64 = 1
    private var assignment: PartitionAssignment?

    init(_ id: Int32) throws {
        self.id = id
        fixture = try ReplicaFixture()
    }

    var log: PartitionLog { get throws { try #require(fixture.manager.logs[ReplicaFixture.partition]) } }
    var leader: LeaderReplica { get throws { try fixture.manager.leader(of: ReplicaFixture.partition) } }
    var copyCount: Int { fixture.sink.lines(containing: "log is copied again").count }

    /// Only the leader is in sync.
    func assign(leader: Int32, epoch: Int32) {
        var assignment = fixture.assignment(leaderEpoch: epoch, replicas: [1, 2, 3])
        assignment.leader = leader
        assignment.inSyncReplicas = [leader]
        assignment.settings.cleanupPolicy = .compact
        assignment.settings.minimumCleanableDirtyRatio = 0
        assignment.settings.deleteRetentionMilliseconds = 0
        self.assignment = assignment
        fixture.manager.apply(assignment, nodeID: id)
    }

    /// After a loss of power.
    func restart() throws {
        var generator = SeededGenerator(seed: 1)
        fixture.disk.crash(&generator, mode: .loseAll)
        fixture = try ReplicaFixture(disk: fixture.disk)
        brokerEpoch += 1
        if let assignment { fixture.manager.apply(assignment, nodeID: id) }
    }

    func append(_ batch: BufferSlice, origin: AppendOrigin = .client) throws {
        _ = try leader.append(batch, acks: .none, origin: origin, waiter: RecordingWaiter(), part: 0)
        fixture.settle()
    }

    /// A nil value deletes the key.
    func put(_ key: String, _ value: [UInt8]? = [1]) throws {
        try append(TestBatches.batch([(key: Array(key.utf8), value: value)], timestamp: 1000))
    }

    /// One round over all that is committed, after another record if this node leads.
    func compact() throws {
        if fixture.manager.role(of: ReplicaFixture.partition) == .leader { try put("other") }
        try log.roll()
        fixture.settle()
        try log.syncNow()
        try fixture.manager.logs.checkpoint()
        var configuration = CleanerConfiguration()
        configuration.dedupeByteCount = 1 << 16
        let cleaner = LogCleaner(
            configuration: configuration,
            throttle: DiskThrottle(bytesPerSecond: nil, timeSource: fixture.clock) { _ in },
            timeSource: fixture.clock, secret: { (5, 6) })
        repeat { fixture.manager.logs.compact(with: cleaner, lane: 0) } while cleaner.runNext()
    }

    /// Fetches one batch at a time, `count` times.
    func fetch(from source: Node, count: Int = 20) throws {
        for _ in 0..<count {
            fixture.settle()
            for request in fixture.manager.takeEffects(now: .zero).fetches {
                let answers = try request.partitions.map { try source.answer($0, of: self) }
                fixture.manager.handleFetchResponse(
                    ReplicaFetchResponse(sessionID: 0, partitions: answers), to: request, now: .zero)
            }
        }
        fixture.settle()
    }

    func answer(_ asked: ReplicaFetchPartition, of follower: Node) throws -> FetchedPartition {
        let progress = FollowerProgress(
            nodeID: follower.id, brokerEpoch: follower.brokerEpoch, fetchOffset: asked.fetchOffset,
            syncedEndOffset: asked.syncedEndOffset, logStartOffset: asked.logStartOffset,
            lastFetchedEpoch: asked.lastFetchedEpoch)
        let result: FetchedPartition.Result
        if let diverging = try leader.takeProgress(progress, now: .zero) {
            result = .diverging(diverging)
        } else {
            let slice = try leader.read(from: asked.fetchOffset, maximumByteCount: 1, limit: .logEnd).slice
            result = .records(try slice.map { try LogMove.bytes(of: $0) })
        }
        return FetchedPartition(
            partition: asked.partition, highWatermark: try log.highWatermark,
            logStartOffset: try log.logStartOffset, result: result)
    }

    /// Of all records in the log but "other"; a tombstone is marked with a minus.
    func keys() throws -> [String] {
        var keys: [String] = []
        var next = try log.logStartOffset
        while let slice = try log.read(from: next, maximumByteCount: 1, limit: .logEnd).slice {
            let batch = try LogMove.bytes(of: slice)
            let header = try RecordBatchHeader(parsing: batch.bytes)
            next = slice.nextOffset
            if header.attributes.isControl { continue }
            for record in try RecordBatch.records(
                of: batch.bytes, header: header, decompressor: Decompressor())
            {
                keys.append(
                    (record.value == nil ? "-" : "") + String(decoding: record.key ?? [], as: UTF8.self))
            }
        }
        return keys.filter { $0 != "other" }
    }
}

@Suite("Followers that are away while compaction purges tombstones and markers")
struct PurgedTombstoneTests {
    private let one: Node
    private let two: Node
    private let three: Node

    /// Node 1 leads, and node 3 has the keys "erased" and "kept".
    init() throws {
        (one, two, three) = (try Node(1), try Node(2), try Node(3))
        elect(one, epoch: 0)
        try one.put("erased")
        try one.put("kept")
        try three.fetch(from: one)
    }

    private func elect(_ leader: Node, epoch: Int32) {
        for node in [one, two, three] { node.assign(leader: leader.id, epoch: epoch) }
    }

    private func eraseAndPurge() throws {
        try one.put("erased", nil)
        try one.compact()
        try one.compact()
        try #require(try one.keys() == ["kept"])
    }

    @Test("a follower that has missed a tombstone copies the log again, once", arguments: [false, true])
    func missedTombstone(leaderRestarts: Bool) throws {
        try eraseAndPurge()
        if leaderRestarts { try one.restart() }
        try three.fetch(from: one)
        #expect(try three.keys() == ["kept"])
        #expect(try three.log.logEndOffset == one.log.logEndOffset)
        #expect(three.copyCount == 1)
    }

    @Test("an empty follower that starts after the leader's first records copies them, once")
    func emptyFollower() throws {
        try two.log.truncateFullyAndStart(at: Offset(2))
        try two.fetch(from: one)
        #expect(try two.keys() == ["erased", "kept"])
        #expect(two.copyCount == 1)
    }

    @Test("a follower keeps its log if compaction has purged nothing that it lacks")
    func nothingMissed() throws {
        try one.put("erased", nil)
        try one.compact()
        try three.fetch(from: one)
        try one.compact()
        try three.fetch(from: one)
        #expect(try one.keys() == ["kept"] && three.keys() == ["erased", "kept", "-erased"])
        #expect(three.copyCount == 0)
    }

    @Test("a new leader knows of a purge in the log that it has copied, also after a restart")
    func inheritedPurge() throws {
        try eraseAndPurge()
        try two.fetch(from: one)
        try two.restart()
        elect(two, epoch: 1)
        try three.fetch(from: two)
        #expect(try three.keys() == ["kept"])
    }

    @Test("a new leader knows of its own purge as a follower")
    func purgeOfFollower() throws {
        try one.put("erased", nil)
        for _ in 0..<2 {
            try one.put("other")
            try two.fetch(from: one)
            try two.compact()
        }
        try #require(try two.keys() == ["kept"])
        elect(two, epoch: 1)
        try three.fetch(from: two)
        #expect(try three.keys() == ["kept"])
    }

    @Test("a follower that has missed a transaction marker copies the log again")
    func missedMarker() throws {
        try one.append(
            TestBatches.batch(
                [(key: Array("aborted".utf8), value: [1])], timestamp: 1000, producerID: 7, producerEpoch: 0,
                sequence: 0, isTransactional: true))
        try three.fetch(from: one)
        try one.append(
            TestBatches.marker(isAbort: true, producerID: 7, producerEpoch: 0), origin: .coordinator)
        try one.append(
            TestBatches.batch(
                [(key: Array("later".utf8), value: [1])], timestamp: 1000, producerID: 7, producerEpoch: 0,
                sequence: 1))
        for _ in 0..<3 { try one.compact() }
        try three.fetch(from: one)
        #expect(try three.keys() == ["erased", "kept", "later"])
        #expect(try three.log.lastStableOffset == one.log.logEndOffset)
    }

    @Test(
        "a copy starts over after a purge, which a leader defers while the follower's broker is alive",
        arguments: [false, true])
    func purgeDuringCopy(isAlive: Bool) throws {
        if isAlive { one.fixture.manager.takeBrokerEpochs([2: two.brokerEpoch]) }
        try one.put("erased", nil)
        try two.fetch(from: one, count: 1)
        try one.compact()
        try one.compact()
        #expect(try one.keys().contains("-erased") == isAlive)
        try two.fetch(from: one)
        #expect(try two.keys() == (isAlive ? ["erased", "kept", "-erased"] : ["kept"]))
        #expect(two.copyCount == (isAlive ? 0 : 1))
    }

    @Test("a follower of an earlier release, which takes the answer for a divergence, drops its log too")
    func earlierFollower() throws {
        try eraseAndPurge()
        let follower = try #require(three.fixture.manager.follower(of: ReplicaFixture.partition))
        if case .diverging(let diverging) = try one.answer(follower.request, of: three).result {
            try follower.truncate(to: follower.commonEndOffset(with: diverging), because: .divergence)
        }
        #expect(try three.log.logEndOffset == .zero)
        try three.fetch(from: one)
        #expect(try three.keys() == ["kept"] && three.copyCount == 0)
    }

    @Test("a log that an earlier release has compacted counts as purged up to its cleaner offset")
    func earlierLog() throws {
        try eraseAndPurge()
        try one.fixture.manager.logs.checkpoint()
        let log = try one.log
        try log.directory.fileSystem.remove(LogLayout.path(log.path, LogLayout.purgedOffsetFile))
        try log.directory.fileSystem.syncDirectory(log.path)
        try one.restart()
        try three.fetch(from: one)
        #expect(try three.keys() == ["kept"])
    }

    private var purgedPath: String {
        get throws { LogLayout.path(try one.log.path, LogLayout.purgedOffsetFile) }
    }

    /// Scrubs the leader's small files, and returns the number of damaged ones.
    private func scrub() throws -> Int {
        StateFileCheck.start(of: try one.log) {}
        one.fixture.settle()
        return try one.log.directory.ledger.totals.foundCount
    }

    @Test("a purged end offset that damage has raised is not believed after a crash, and is repaired")
    func raisedOffset() throws {
        try eraseAndPurge()
        try three.fetch(from: one)
        for _ in 0..<5 { try one.put("other") }
        try one.fixture.manager.logs.checkpoint()
        let stored = try #require(one.fixture.disk.writtenBytes(try purgedPath))
        one.fixture.disk.overwrite(try purgedPath, with: [UInt8(ascii: "9")] + stored.dropFirst())
        try one.restart()
        try #require(try three.log.logEndOffset < Offset(9))
        let copyCount = three.copyCount
        try three.fetch(from: one)
        #expect(three.copyCount == copyCount)
        #expect(try scrub() == 1)
        #expect(
            try one.fixture.disk.writtenBytes(purgedPath)
                == PurgedOffsetFile.encode(one.log.compaction.purgedEndOffset))
    }

    @Test("a purged end offset of format version 5 is read, and gets its checksum without a report of damage")
    func offsetWithoutChecksum() throws {
        try eraseAndPurge()
        one.fixture.disk.overwrite(try purgedPath, with: Array("3\n".utf8))
        try one.restart()
        #expect(try one.log.compaction.purgedEndOffset == Offset(3))
        #expect(try scrub() == 0)
        #expect(one.fixture.disk.writtenBytes(try purgedPath) == Array("3 crc32c=1909385492\n".utf8))
    }

    /// This is also how release 0.5.0 gets the offset when the file has a checksum.
    @Test("after an orderly stop the inventory replaces a purged end offset that cannot be parsed")
    func offsetFromInventory() throws {
        try eraseAndPurge()
        let path = try purgedPath
        one.fixture.manager.logs.close()
        one.fixture.store.markCleanShutdown(brokerEpoch: one.brokerEpoch)
        one.fixture.disk.overwrite(path, with: Array("3 unknown\n".utf8))
        try one.restart()
        #expect(try one.log.compaction.purgedEndOffset == Offset(3))
    }

    @Test("no changed bit and no cut leaves a valid purged end offset", arguments: [0, 4711, Int64.max])
    func damagedOffset(number: Int64) {
        let bytes = PurgedOffsetFile.encode(Offset(number))
        #expect(PurgedOffsetFile.parse(bytes) == number)
        // Earlier releases use this parser, and must not find another number.
        #expect(NumberFile.parse(bytes) == nil)
        for position in bytes.indices {
            #expect(PurgedOffsetFile.parse(Array(bytes[..<position])) == nil)
            for bit in 0..<8 {
                var changed = bytes
                changed[position] ^= 1 << bit
                #expect(PurgedOffsetFile.parse(changed) == nil)
            }
        }
    }

    @Test("after an unclean election of an unfinished copy, new offsets do not count as purged")
    func uncleanElection() throws {
        try eraseAndPurge()
        try two.fetch(from: one, count: 1)
        #expect(try two.log.compaction.purgedEndOffset > two.log.logEndOffset)
        elect(two, epoch: 1)
        #expect(try two.log.compaction.purgedEndOffset == two.log.logEndOffset)
    }
}
