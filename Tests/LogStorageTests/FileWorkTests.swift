import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

/// A lane whose file work waits until the test runs it.
private final class Lane {
    let node: LogManagerTests.Node
    let threads = SimulatedFileThreads()
    var settings = LogFixture.smallSegments()

    init() throws {
        node = try LogManagerTests.Node(directories: ["/one"])
        node.manager.fileWorker.submit = { [threads] in threads.add($1, then: $2) }
        settings.segmentByteCount = 300
        settings.retentionMilliseconds = -1
    }

    var manager: LogManager { node.manager }

    static func partition(_ number: Int32) -> TopicPartition { TopicPartition(topic: "t", partition: number) }

    /// A log of `count` synced and committed records with one key, each of a producer of its own.
    func log(_ number: Int32 = 0, records count: Int) throws -> PartitionLog {
        let log = try manager.create(Self.partition(number), settings: settings)
        try append(count, to: log)
        log.advanceHighWatermark(to: log.logEndOffset)
        return log
    }

    func append(_ count: Int, to log: PartitionLog, epoch: Int32 = 0) throws {
        for _ in 0..<count {
            let batch = TestBatches.batch(
                [(key: [0], value: [1])], timestamp: 1000, producerID: log.logEndOffset.rawValue,
                producerEpoch: 0, sequence: 0)
            _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(epoch), durably: true)
        }
        node.settle()
    }

    /// Runs the steps of a checkpoint where a broker does.
    func checkpoint() throws {
        let round = manager.beginCheckpoint()
        threads.run { round.syncLogs() }
        var isApplied = false
        manager.applyRound(round) { isApplied = true }
        threads.runAll()
        #expect(isApplied)
        try threads.run { try round.writeFiles() }
        try manager.finish(round)
        threads.runAll()
    }

    func names(in path: String) throws -> [String] {
        try node.fileSystem.contents(ofDirectory: path).map(\.name)
    }

    /// Cuts the power, and returns the first log as the next start finds it.
    func crash() throws -> PartitionLog? {
        node.disk.beforeOperation = nil
        try node.restart(power: true)
        return manager[Self.partition(0)]
    }
}

@Suite("File work that leaves the lane")
struct FileWorkTests {
    @Test("retention deletes more segments than fit into a job, without a sync on the lane")
    func retention() throws {
        let lane = try Lane()
        lane.settings.retentionByteCount = 0
        let logs = try (0..<2).map { try lane.log($0, records: 80) }
        #expect(logs[0].segmentCount > LogManager.deletionLimit + 1)
        lane.threads.watch(lane.node.disk)
        #expect(lane.manager.deleteOldSegments() == 2 * LogManager.deletionLimit)
        lane.threads.runAll()
        #expect(lane.threads.laneSyncs == [])
        #expect(logs.allSatisfy { $0.segmentCount == 1 })
        #expect(try lane.names(in: "/one/t-1").count { $0.hasSuffix(".log") } == 1)
    }

    @Test("a log that loses a segment at every check still closes the segments that are not read")
    func releaseDuringRetention() throws {
        let lane = try Lane()
        let log = try lane.log(records: 40)
        lane.settings.retentionByteCount = log.byteCount / 2
        log.updateConfiguration(lane.settings)
        #expect(lane.manager.maintain() > 0)
        lane.threads.runAll()
        #expect(log.segmentCount > 1 && log.segments.all.dropLast().allSatisfy { $0.files.openedFile == nil })
    }

    @Test("no crash during retention brings back records that were seen to be deleted", arguments: 0...4)
    func retentionCrash(steps: Int) throws {
        let lane = try Lane()
        lane.settings.retentionByteCount = 0
        let log = try lane.log(records: 12)
        _ = lane.manager.deleteOldSegments()
        for _ in 0..<steps { lane.threads.step() }
        let seen = log.logStartOffset
        #expect(try values(of: log).count == Int(log.logEndOffset - seen))
        let found = try #require(try lane.crash())
        #expect(found.logStartOffset >= seen && found.logEndOffset == Offset(12))
    }

    @Test("a checkpoint writes epochs and a new transaction index without a sync on the lane")
    func checkpoint() throws {
        let lane = try Lane()
        lane.settings.segmentByteCount = 1 << 20
        let log = try lane.log(records: 2)
        try lane.checkpoint()
        try lane.append(2, to: log, epoch: 3)
        try log.segments.active.files.transactions.append(
            AbortedTransaction(
                producerID: ProducerID(1), firstOffset: .zero, lastOffset: Offset(1),
                lastStableOffset: Offset(2)))
        try log.advanceLogStart(to: Offset(1))
        lane.threads.watch(lane.node.disk)
        try lane.checkpoint()
        #expect(lane.threads.laneSyncs == [])
        #expect(log.checkpoints.recoveryPoint == Offset(4) && !log.leaderEpochs.isDirty)
        #expect(try lane.names(in: log.path).count { $0.hasSuffix(".snapshot") } == 1)
        let found = try #require(try lane.crash())
        #expect(found.knownLeaderEpochs.map(\.startOffset) == [Offset(1), Offset(2)])
    }

    @Test("a recovery point is not recorded before the epochs below it are written")
    func epochsFirst() throws {
        let lane = try Lane()
        let log = try lane.log(records: 2)
        let round = lane.manager.beginCheckpoint()
        round.syncLogs()
        lane.manager.applyRound(round)
        let checkpoints = lane.node.store.directories[0].checkpoints
        #expect(checkpoints[log.partition].recoveryPoint == nil)
        lane.threads.runAll()
        #expect(checkpoints[log.partition].recoveryPoint == Offset(2))
    }

    @Test(
        "the partitions of a deleted topic share their syncs, and none is on the lane"
    )
    func deletion() throws {
        var syncCounts: Set<Int> = []
        for count in [1, 20] as [Int32] {
            let lane = try Lane()
            for number in 0..<count { _ = try lane.log(number, records: 1) }
            try lane.checkpoint()
            lane.threads.watch(lane.node.disk)
            let before = lane.node.disk.count(.syncDirectory)
            for number in 0..<count { lane.manager.delete(Lane.partition(number), id: (1, 2)) }
            lane.threads.runAll()
            syncCounts.insert(lane.node.disk.count(.syncDirectory) - before)
            _ = try lane.manager.create(Lane.partition(count - 1), settings: lane.settings)
            #expect(lane.threads.laneSyncs == [])
            #expect(try lane.crash()?.logEndOffset ?? .zero == .zero)
        }
        #expect(syncCounts.count == 1)
    }

    @Test("a log that is created while the old one has file work waits for it", arguments: 0...6)
    func creationDuringDeletion(steps: Int) throws {
        let lane = try Lane()
        lane.settings.retentionByteCount = 0
        _ = try lane.log(records: 12)
        _ = lane.manager.deleteOldSegments()
        lane.threads.step()
        lane.threads.step()
        lane.manager.delete(Lane.partition(0), id: (1, 2))
        for _ in 0..<steps { lane.threads.step() }
        _ = try lane.log(records: 1)
        lane.threads.runAll()
        #expect(try values(of: try #require(try lane.crash())).count == 1)
    }

    @Test("a deletion that a full disk has refused is repeated, and the name is not reused before")
    func deletionOnFullDisk() throws {
        let lane = try Lane()
        _ = try lane.log(records: 1)
        lane.node.disk.install(
            DiskFaultPlan([DiskFault([.rename], trigger: .from(1), effect: .fail(.noSpace))]))
        lane.manager.delete(Lane.partition(0), id: (1, 2))
        lane.threads.runAll()
        #expect(throws: LogError.self) { try lane.manager.create(Lane.partition(0), settings: lane.settings) }
        lane.node.disk.liftFaults()
        lane.manager.retryDeletions()
        lane.threads.runAll()
        #expect(try lane.crash() == nil)
    }

    @Test("compaction swaps segments without a sync on the lane, and the log can be read at each step")
    func compaction() throws {
        let lane = try Lane()
        lane.settings.cleanupPolicy = .compact
        lane.settings.minimumCleanableDirtyRatio = 0
        let log = try lane.log(records: 12)
        try lane.checkpoint()
        let clock = lane.node.clock
        let cleaner = LogCleaner(
            configuration: CleanerWorkload.small(),
            throttle: DiskThrottle(bytesPerSecond: nil, timeSource: clock) { _ in }, timeSource: clock,
            secret: { (5, 6) })
        lane.threads.watch(lane.node.disk)
        repeat {
            lane.threads.run { _ = cleaner.runNext() }
            lane.manager.compact(with: cleaner, lane: 0)
            while !lane.threads.isIdle {
                lane.threads.step()
                for _ in 0..<2 { log.files.releaseUnused() }
                #expect(try !values(of: log).isEmpty)
            }
        } while log.compaction.isRunning
        #expect(lane.threads.laneSyncs == [])
        let kept = try values(of: log).count
        #expect(kept < 12)
        #expect(try values(of: try #require(try lane.crash())).count == kept)
    }

    @Test("a truncation syncs in the background, and the next append waits for that", arguments: 0...2)
    func truncation(steps: Int) throws {
        let lane = try Lane()
        lane.settings.segmentByteCount = 1 << 20
        let log = try lane.log(records: 2)
        try lane.append(3, to: log, epoch: 5)
        try log.place.write(log.leaderEpochs)
        log.leaderEpochs.noteWritten(log.leaderEpochs)
        lane.threads.watch(lane.node.disk)
        while (try? log.truncation.begin(to: Offset(2))) == nil {
            try #require(!lane.threads.isIdle)
            lane.threads.runAll()
        }
        for _ in 0..<steps { lane.threads.step() }
        #expect(lane.threads.laneSyncs == [])
        try lane.append(1, to: log, epoch: 1)
        #expect(
            log.writtenEndOffset == Offset(log.writer.owesSteps ? 2 : 3)
                && (steps > 0 || log.writer.owesSteps))
        lane.threads.runAll()
        lane.node.settle()
        let found = try #require(try lane.crash())
        #expect(found.logEndOffset == Offset(3) && found.latestLeaderEpoch == LeaderEpoch(1))
    }

    @Test("a broker goes on after its registration only when its epoch is durable")
    func registration() throws {
        let lane = try Lane()
        lane.threads.watch(lane.node.disk)
        var isWritten = false
        lane.manager.noteRegistration(brokerEpoch: 7) { isWritten = true }
        #expect(!isWritten)
        lane.threads.runAll()
        #expect(isWritten && lane.threads.laneSyncs == [])
        _ = try lane.crash()
        #expect(lane.node.store.lastBrokerEpoch == 7)
    }

    @Test("a follower writes after a gap only when the purged end offset is durable")
    func inheritedPurge() throws {
        let lane = try Lane()
        lane.settings.cleanupPolicy = .compact
        let log = try lane.log(records: 1)
        let batch = TestBatches.batch(count: 1, baseOffset: 9, leaderEpoch: 0)
        lane.threads.watch(lane.node.disk)
        #expect(try log.appendAsFollower(batch, durably: false) == Offset(10))
        log.writer.flush()
        #expect(log.writtenEndOffset == Offset(1))
        lane.threads.runAll()
        log.writer.flush()
        #expect(log.writtenEndOffset == Offset(10))
        #expect(lane.threads.laneSyncs == [])
        #expect(try lane.crash()?.compaction.purgedEndOffset == Offset(9))
    }
}
