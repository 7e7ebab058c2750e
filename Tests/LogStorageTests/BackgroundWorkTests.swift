import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

/// A compacted log in one of two directories, whose background work the test runs step by step.
private final class BusyLog {
    static let partition = TopicPartition(topic: "t", partition: 0)
    let node: LogManagerTests.Node
    let cleaner: LogCleaner
    private var nextID: UInt64 = 0
    /// The values that the log has to have, by offset; all keys differ.
    private(set) var expected: [[UInt8]] = []

    init() throws {
        node = try LogManagerTests.Node()
        var configuration = CleanerWorkload.small()
        configuration.backoffMilliseconds = 0
        cleaner = LogCleaner(
            configuration: configuration,
            throttle: DiskThrottle(bytesPerSecond: nil, timeSource: node.clock) { _ in },
            timeSource: node.clock,
            secret: { (5, 6) })
        try create()
    }

    var manager: LogManager { node.manager }
    var log: PartitionLog { get throws { try #require(manager[Self.partition]) } }
    var failures: [IOError] { node.store.directories.compactMap(\.directory.failure) }

    func newID() -> (UInt64, UInt64) {
        nextID += 1
        return (nextID, nextID)
    }

    func create() throws {
        var settings = LogFixture.smallSegments()
        settings.segmentByteCount = 512
        settings.cleanupPolicy = .compact
        settings.minimumCleanableDirtyRatio = 0
        _ = try manager.create(Self.partition, settings: settings)
        expected = []
    }

    /// Each batch also has a record of one common key, so that compaction changes every segment.
    func append(_ count: Int) throws {
        let log = try log
        for _ in 0..<count {
            let value = Array("\(newID().0)".utf8)
            let batch = TestBatches.batch(
                [(key: [0], value: []), (key: value, value: value)], timestamp: 1000,
                producerID: Int64(nextID),
                producerEpoch: 0, sequence: 0)
            _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
            expected.append(value)
        }
        node.settle()
        log.advanceHighWatermark(to: log.logEndOffset)
    }

    func truncate(keeping count: Int) throws {
        try log.truncate(to: Offset(2 * Int64(count)))
        expected.removeLast(expected.count - count)
    }

    func beginMove() throws -> LogMove {
        let source = try log.directory
        let target = try #require(node.store.directories.first { $0.directory !== source })
        return try manager.beginMove(of: Self.partition, to: target, id: newID())
    }

    func copy(_ move: LogMove) throws {
        guard let slice = try move.nextSlice(maximumByteCount: 1 << 20) else { return }
        try move.append(try LogMove.bytes(of: slice))
        node.settle()
    }

    func compact() { manager.compact(with: cleaner, lane: 0) }

    func foundValues() throws -> [[UInt8]] { try values(of: try log).map(\.value).filter { !$0.isEmpty } }
}

@Suite("Background work while its log is deleted, moved or truncated")
struct BackgroundWorkTests {
    @Test("a cleaner thread that runs in the middle of a deletion does not fail the disk")
    func deletionDuringCompaction() throws {
        let busy = try BusyLog()
        try busy.append(30)
        try busy.manager.checkpoint()
        busy.compact()
        #expect(busy.cleaner.runNext())
        busy.compact()
        var hasRun = false
        busy.node.disk.beforeOperation = { [cleaner = busy.cleaner] operation, _ in
            if operation == .syncDirectory, cleaner.runNext() { hasRun = true }
        }
        busy.manager.delete(BusyLog.partition, id: (1, 2))
        #expect(hasRun)
        #expect(busy.failures == [])
    }

    @Test("a failed sync of the cleaner is final although its log is deleted meanwhile")
    func failureDuringDeletion() throws {
        let busy = try BusyLog()
        try busy.append(30)
        try busy.manager.checkpoint()
        busy.compact()
        let log = try busy.log
        busy.node.disk.install(
            DiskFaultPlan([DiskFault([.sync], trigger: .nth(1), effect: .fail(.inputOutput))]))
        busy.node.disk.beforeOperation = { [weak log] operation, _ in
            if operation == .sync { log?.cleaning.cancelRound() }
        }
        busy.cleaner.runNext()
        #expect(busy.failures.map(\.errno) == [.inputOutput])
    }

    @Test("a failed sync of a checkpoint is final although its log is truncated meanwhile")
    func failureDuringTruncation() throws {
        let busy = try BusyLog()
        try busy.append(3)
        let round = busy.manager.beginCheckpoint()
        try busy.truncate(keeping: 2)
        busy.node.disk.install(
            DiskFaultPlan([DiskFault([.sync], trigger: .nth(1), effect: .fail(.inputOutput))]))
        round.syncLogs()
        busy.manager.applyRound(round)
        #expect(busy.failures.map(\.errno) == [.inputOutput])
    }

    @Test("the copy of a move loses what a truncation removes from its source", arguments: [0, 3, 9])
    func truncationDuringMove(kept: Int) throws {
        let busy = try BusyLog()
        try busy.append(20)
        let move = try busy.beginMove()
        for _ in 0..<3 { try busy.copy(move) }
        let stale = try LogMove.bytes(of: try #require(try move.nextSlice(maximumByteCount: 1 << 20)))
        try busy.truncate(keeping: kept)
        try busy.append(25)
        try move.append(stale)
        #expect(try busy.manager.finishMove(of: BusyLog.partition, id: (1, 2)) != nil)
        #expect(try busy.foundValues() == busy.expected)
    }

    @Test("a log is not compacted while it is moved, and its copy knows what was purged")
    func compactionDuringMove() throws {
        let busy = try BusyLog()
        try busy.append(30)
        try busy.manager.checkpoint()
        try busy.log.compaction.setPurgedEndOffset(Offset(7))
        busy.compact()
        _ = try busy.beginMove()
        #expect(try !busy.log.compaction.isRunning && busy.log.compaction.cleanability() == nil)
        busy.manager.cancelMove(of: BusyLog.partition)
        #expect(try busy.log.compaction.cleanability() != nil)
        _ = try busy.beginMove()
        _ = try busy.manager.finishMove(of: BusyLog.partition, id: (1, 2))
        try busy.node.restart(power: true)
        #expect(try busy.log.compaction.purgedEndOffset == Offset(7))
    }

    @Test("a swap that has begun ends before a move reads the log")
    func swapBeforeMove() throws {
        let busy = try BusyLog()
        try busy.append(30)
        try busy.manager.checkpoint()
        let threads = SimulatedFileThreads()
        busy.manager.fileWorker.submit = { threads.add($1, then: $2) }
        busy.compact()
        busy.cleaner.runNext()
        busy.compact()
        let byteCount = try busy.log.byteCount
        let move = try busy.beginMove()
        // The read itself needs a load.
        _ = try? move.nextSlice(maximumByteCount: 1)
        #expect(try busy.log.byteCount < byteCount)
    }

    @Test("no overlap fails a healthy disk or changes the records", arguments: 1...6 as ClosedRange<UInt64>)
    func overlaps(seed: UInt64) throws {
        let busy = try BusyLog()
        let threads = OtherThreads(busy, seed: seed)
        defer { busy.node.disk.beforeOperation = nil }
        var random = SeededGenerator(seed: seed)
        for _ in 0..<150 {
            switch random.next() % 16 {
            case 0:
                busy.manager.delete(BusyLog.partition, id: busy.newID())
                try busy.create()
            case 1: try busy.truncate(keeping: Int.random(in: 0...busy.expected.count, using: &random))
            case 2:
                if let move = busy.manager.move(of: BusyLog.partition) {
                    try busy.copy(move)
                    _ = try busy.manager.finishMove(of: BusyLog.partition, id: busy.newID())
                } else {
                    try busy.copy(try busy.beginMove())
                }
            case 3: busy.manager.maintain { threads.jobs.append($1) }
            case 4...6: try busy.append(8)
            case 7...10: try threads.advanceCheckpoint()
            default: busy.compact()
            }
            try #require(busy.failures == [], "seed \(seed)")
            #expect(try busy.log.compaction.uncleanableReason == nil, "seed \(seed)")
        }
        #expect(try busy.foundValues() == busy.expected, "seed \(seed)")
    }
}

/// Runs the jobs of worker and cleaner threads between any two disk operations of the lane.
private final class OtherThreads {
    var jobs: [() -> Void] = []
    private unowned let busy: BusyLog
    private var random: SeededGenerator
    private var isRunning = false
    private var round: CheckpointRound?
    private var isRoundSynced = false

    init(_ busy: BusyLog, seed: UInt64) {
        self.busy = busy
        random = SeededGenerator(seed: ~seed)
        busy.node.disk.beforeOperation = { [self] operation, _ in
            if operation == .syncDirectory || operation == .rename || operation == .remove { interrupt() }
        }
    }

    private func interrupt() {
        guard !isRunning, random.chance(1, in: 4) else { return }
        isRunning = true
        defer { isRunning = false }
        busy.cleaner.runNext()
        if !jobs.isEmpty { jobs.removeFirst()() }
    }

    /// Begins a checkpoint, or ends the one whose syncs are done.
    func advanceCheckpoint() throws {
        guard let round else {
            let round = busy.manager.beginCheckpoint()
            (self.round, isRoundSynced) = (round, false)
            return jobs.append { [unowned self] in
                round.syncLogs()
                isRoundSynced = true
            }
        }
        guard isRoundSynced else { return interrupt() }
        self.round = nil
        busy.manager.applyRound(round)
        try round.writeFiles()
        try busy.manager.finish(round)
    }
}
