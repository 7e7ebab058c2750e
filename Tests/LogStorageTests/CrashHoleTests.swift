import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

/// Whatever a crash leaves of a deletion or a truncation, the log has no hole and loses nothing synced.
@Suite("Deletions and truncations over crashes")
struct CrashHoleTests {
    private func append(_ count: Int, to log: PartitionLog, _ fixture: LogFixture, durably: Bool) throws {
        for _ in 0..<count {
            _ = try log.appendAsLeader(
                TestBatches.batch(value: Array(repeating: 7, count: 200)), leaderEpoch: LeaderEpoch(0),
                durably: durably)
            fixture.settle()
        }
    }

    @Test("a log that a crash has left below its start loses nothing that was synced after")
    func begunAnewAboveItsEnd() throws {
        var generator = SeededGenerator(seed: 1)
        let fixture = try LogFixture()
        var log = try fixture.open()
        try append(10, to: log, fixture, durably: false)
        log.advanceHighWatermark(to: Offset(10))
        try log.advanceLogStart(to: Offset(8))
        _ = fixture.disk.crash(&generator, mode: .loseAll)
        fixture.mountAgain()
        log = try fixture.open(recoveryPoint: .zero, logStartOffset: Offset(8))
        #expect(log.logEndOffset == Offset(8))
        try append(2, to: log, fixture, durably: true)
        #expect(log.syncedEndOffset == Offset(10))
        // The checkpoint is still that of before the first crash.
        _ = fixture.disk.crash(&generator, mode: .loseAll)
        fixture.mountAgain()
        log = try fixture.open(recoveryPoint: .zero, logStartOffset: Offset(8))
        #expect(log.logEndOffset == Offset(10))
        #expect(try values(of: log).map(\.offset) == [8, 9])
    }

    @Test(
        "a crash while segments are deleted leaves the newer ones, whichever names survive", arguments: 1...40
    )
    func deletedPrefix(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        let fixture = try LogFixture()
        fixture.configuration.segmentByteCount = 600
        fixture.configuration.retentionByteCount = 600
        var log = try fixture.open()
        try append(20, to: log, fixture, durably: true)
        log.advanceHighWatermark(to: log.logEndOffset)
        #expect(try log.retention.deleteOldSegments() > 3)
        _ = fixture.disk.crash(&generator, mode: CrashMode(data: .keepAll, directories: .subset))
        fixture.mountAgain()
        log = try fixture.open(recoveryPoint: generator.chance(1, in: 2) ? nil : Offset(20))
        #expect(log.logEndOffset == Offset(20) && log.damage.isEmpty)
        let found = try values(of: log).map(\.offset)
        #expect(found == Array(log.logStartOffset.rawValue..<20))
    }

    @Test(
        "a log truncated into a gap that compaction left ends where a restart finds its end",
        arguments: 1...20)
    func truncatedIntoGap(seed: UInt64) throws {
        let workload = try CleanerWorkload(seed: seed)
        for (offset, key) in ["a", "b", "b", "b", "c", "d"].enumerated() {
            try workload.append([
                Record(
                    offset: Offset(Int64(offset)), timestamp: Timestamp(1000 + Int64(offset)),
                    key: Array(key.utf8), value: [UInt8(offset)], headers: [])
            ])
        }
        try workload.log.roll()
        try workload.settle()
        _ = try #require(try workload.clean())
        // 1 and 2 are gone.
        #expect(try workload.log.truncate(to: Offset(2)) == Offset(1))
        let point = workload.log.checkpoints.recoveryPoint
        #expect(point == Offset(1) && workload.log.writtenEndOffset == Offset(1))
        _ = workload.fixture.disk.crash(&workload.generator)
        try workload.reopen(recoveryPoint: point)
        #expect(workload.log.damage.isEmpty)
        #expect(workload.log.logEndOffset == Offset(1))
        #expect(try records(in: batches(of: workload.log)).map(\.offset) == [.zero])
    }

    @Test(
        "a copy keeps the records behind gaps that are wider than a segment",
        arguments: [[7_000_000_000], [0, 1 << 31, 3 << 31, 9_000_000_000]] as [[Int64]])
    func wideGaps(offsets: [Int64]) throws {
        let workload = try CleanerWorkload(seed: 1)
        var settings = workload.log.configuration
        settings.cleanupPolicy = .delete
        workload.log.updateConfiguration(settings)
        func copy(_ offsets: [Int64]) throws {
            var bytes: [UInt8] = []
            for offset in offsets {
                var builder = RecordBatchBuilder(
                    baseOffset: Offset(offset), partitionLeaderEpoch: LeaderEpoch(1))
                builder.append(timestamp: Timestamp(1000), key: nil, value: nil)
                bytes += try builder.finish(compressor: Compressor())
            }
            _ = try workload.log.appendAsFollower(BufferSlice(IOBuffer(copying: bytes)), durably: true)
        }
        try copy(offsets)
        #expect(throws: LogError.self) { try copy([1 << 60]) }
        try workload.settle()
        _ = workload.fixture.disk.crash(&workload.generator)
        try workload.reopen(recoveryPoint: .zero)
        #expect(workload.log.damage.isEmpty)
        #expect(try records(in: batches(of: workload.log)).map(\.offset.rawValue) == offsets)
    }

    @Test("a log that starts in a gap and is truncated there begins anew at its start")
    func truncatedToStartInGap() throws {
        let workload = try CleanerWorkload(seed: 1)
        for (offset, key) in ["a", "b", "b", "b", "c"].enumerated() {
            try workload.append([
                Record(
                    offset: Offset(Int64(offset)), timestamp: Timestamp(1000), key: Array(key.utf8),
                    value: [UInt8(offset)], headers: [])
            ])
        }
        try workload.log.roll()
        try workload.settle()
        _ = try #require(try workload.clean())
        try workload.log.advanceLogStart(to: Offset(2))
        #expect(try workload.log.truncate(to: Offset(3)) == Offset(2))
        #expect(workload.log.segmentCount == 1 && workload.log.byteCount == 0)
        #expect(workload.log.logStartOffset == Offset(2))
    }

    @Test(
        "a start that the power ends loses no aborted transaction and no time below the recovery point",
        arguments: 1...30)
    func interruptedRecovery(change: Int) throws {
        for seed in 1...8 as ClosedRange<UInt64> {
            var generator = SeededGenerator(seed: seed)
            let fixture = try LogFixture()
            // No entries in the offset index yet: recovery makes some below the recovery point.
            fixture.configuration.indexIntervalByteCount = 1 << 20
            var log = try fixture.open()
            _ = try log.appendAsLeader(
                TestBatches.batch(
                    timestamp: 5000, producerID: 5, producerEpoch: 0, sequence: 0, isTransactional: true),
                leaderEpoch: LeaderEpoch(0), durably: true)
            _ = try log.appendAsLeader(
                TestBatches.marker(isAbort: true, producerID: 5, producerEpoch: 0),
                leaderEpoch: LeaderEpoch(0), origin: .coordinator, durably: true)
            try append(8, to: log, fixture, durably: true)
            let point = try log.checkpoints.prepare().recoveryPoint
            #expect(point == Offset(10))
            _ = fixture.disk.crash(&generator)
            fixture.mountAgain()
            fixture.configuration.indexIntervalByteCount = 200
            fixture.disk.install(.losingPower(atChange: change))
            _ = try? fixture.open(recoveryPoint: point)
            fixture.disk.liftFaults()
            _ = fixture.disk.crash(&generator, mode: CrashMode(data: .subset, directories: .subset))
            fixture.mountAgain()
            log = try fixture.open(recoveryPoint: point)
            #expect(try log.abortedTransactions(from: .zero, upTo: point).count == 1, "seed \(seed)")
            let latest = try log.search.offset(forTimestamp: Timestamp(4000), limit: .logEnd)
            #expect(latest?.offset == .zero, "seed \(seed)")
        }
    }

    @Test("a transaction below a log start that a crash takes back is known as it was, truncation or not")
    func startTakenBack() throws {
        var generator = SeededGenerator(seed: 1)
        let fixture = try LogFixture()
        var log = try fixture.open()
        _ = try log.appendAsLeader(
            TestBatches.batch(producerID: 5, producerEpoch: 0, sequence: 0, isTransactional: true),
            leaderEpoch: LeaderEpoch(0), durably: true)
        try append(4, to: log, fixture, durably: true)
        log.advanceHighWatermark(to: Offset(4))
        try log.advanceLogStart(to: Offset(2))
        try log.truncate(to: Offset(4))
        // With a snapshot of what is known of producers.
        try log.roll()
        _ = fixture.disk.crash(&generator, mode: .keepAll)
        fixture.mountAgain()
        log = try fixture.open(recoveryPoint: Offset(4))
        #expect(log.logStartOffset == .zero && log.logEndOffset == Offset(4))
        _ = try log.appendAsLeader(
            TestBatches.marker(isAbort: true, producerID: 5, producerEpoch: 0), leaderEpoch: LeaderEpoch(0),
            origin: .coordinator, durably: true)
        fixture.settle()
        let aborted = try log.abortedTransactions(from: .zero, upTo: Offset(5))
        #expect(aborted.map(\.firstOffset) == [.zero])
    }

    @Test("what a follower copied of a compacted leader does not hide a tail that a crash has lost")
    func lostTailBehindGap() throws {
        var generator = SeededGenerator(seed: 1)
        let fixture = try LogFixture()
        var log = try fixture.open()
        for (offset, durably) in [(Int64(0), true), (5, true), (6, false)] {
            _ = try log.appendAsFollower(
                TestBatches.batch(baseOffset: offset, leaderEpoch: 0), durably: durably)
            if durably { fixture.settle() } else { fixture.lane.flush() }
        }
        // The name of the next segment is durable, the sync of this one is on its way.
        try log.roll()
        _ = fixture.disk.crash(&generator, mode: .loseAll)
        fixture.mountAgain()
        log = try fixture.open(recoveryPoint: .zero)
        #expect(log.logEndOffset == Offset(6) && log.segmentCount == 1)
        #expect(try values(of: log).map(\.offset) == [0, 5])
    }

    @Test("a log that began anew below its old start keeps what was synced there")
    func begunAnewBelowItsStart() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let partition = TopicPartition(topic: "t", partition: 0)
        var log = try node.manager.create(partition, settings: LogFixture.smallSegments())
        try node.append(20, to: log)
        log.advanceHighWatermark(to: Offset(20))
        try log.advanceLogStart(to: Offset(15))
        try node.manager.checkpoint()
        // The leader's log ends before this one begins.
        try log.truncateFullyAndStart(at: Offset(5))
        try node.append(4, to: log)
        #expect(log.syncedEndOffset == Offset(9))
        try node.restart(power: true)
        log = try #require(node.manager[partition])
        #expect(log.logStartOffset == Offset(5) && log.logEndOffset == Offset(9))
    }

    @Test("a log that begins anew where it starts never ends below that, wherever the power goes")
    func begunAnewAtItsStart() throws {
        for change in 1...60 {
            let node = try LogManagerTests.Node(directories: ["/one"])
            let partition = TopicPartition(topic: "t", partition: 0)
            let log = try node.manager.create(partition, settings: LogFixture.smallSegments())
            _ = try log.appendAsLeader(
                TestBatches.batch(count: 9), leaderEpoch: LeaderEpoch(0), durably: true)
            node.settle()
            log.advanceHighWatermark(to: Offset(9))
            try log.advanceLogStart(to: Offset(5))
            try node.manager.checkpoint()
            try log.advanceLogStart(to: Offset(7))
            node.disk.install(.losingPower(atChange: change))
            // The only batch goes whole, and the log has given out offsets up to here.
            let isWhole = (try? log.truncate(to: Offset(8))) != nil
            node.disk.liftFaults()
            try node.restart(power: true)
            let found = try #require(node.manager[partition])
            #expect(found.logEndOffset == Offset(9) || found.logEndOffset == Offset(7), "change \(change)")
            if isWhole { return }
        }
        Issue.record("no truncation was whole")
    }

    @Test("a recovery point that found no room to fall is on disk before the next truncation cuts")
    func recoveryPointWithoutRoom() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let partition = TopicPartition(topic: "t", partition: 0)
        let log = try node.manager.create(partition, settings: LogFixture.smallSegments())
        try node.append(20, to: log)
        try node.manager.checkpoint()
        node.disk.install(
            DiskFaultPlan([
                DiskFault([.open], paths: .hasSuffix(".tmp"), trigger: .nth(1), effect: .fail(.noSpace))
            ]))
        #expect(throws: LogError.self) { try log.truncate(to: Offset(5)) }
        node.disk.liftFaults()
        // The first truncation is owed, and ends before this one.
        try log.truncate(to: Offset(6))
        try node.restart(power: true)
        let found = try #require(node.manager[partition])
        #expect(found.damage.isEmpty && found.logEndOffset == Offset(5))
        #expect(found.checkpoints.recoveryPoint <= Offset(5))
    }

    @Test("an interrupted checkpoint leaves no recovery point without the log start of its time")
    func interruptedCheckpoint() throws {
        for change in 1...40 {
            let node = try LogManagerTests.Node(directories: ["/one"])
            let partition = TopicPartition(topic: "t", partition: 0)
            let log = try node.manager.create(partition, settings: LogFixture.smallSegments())
            try node.append(4, to: log)
            try node.manager.checkpoint()
            try node.append(4, to: log)
            log.advanceHighWatermark(to: Offset(8))
            try log.advanceLogStart(to: Offset(6))
            node.disk.install(.losingPower(atChange: change))
            let isWhole = (try? node.manager.checkpoint()) != nil
            node.disk.liftFaults()
            try node.restart(power: true)
            let point = node.store.directories[0].checkpoints[partition]
            #expect((point.recoveryPoint ?? .zero) <= Offset(4) || point.logStartOffset == Offset(6))
            if isWhole { return }
        }
        Issue.record("no checkpoint was whole")
    }
}
