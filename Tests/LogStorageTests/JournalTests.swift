import Base
import CAllocationCounter
import Foundation
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Appends through the journal")
struct JournalTests {
    @Test("small appends to many logs become durable with one write")
    func sharedWrite() throws {
        let node = try JournalFixture(logCount: 8)
        let operations = try node.operations {
            for log in node.logs { try node.append("second", to: log) }
            node.lane.flush()
            #expect(node.logs.allSatisfy { $0.syncedEndOffset == Offset(1) })
            node.settle()
        }
        #expect(node.logs.allSatisfy { $0.syncedEndOffset == Offset(2) })
        #expect(operations.filter { $0.operation == .sync }.map(\.subject) == [JournalFixture.journalPath])
        node.crash()
        try node.start()
        for number in 0..<8 { #expect(try node.texts(ofLog: number) == ["first", "second"]) }
    }

    @Test("a bulk append is written once, to its segment")
    func bulk() throws {
        let node = try JournalFixture()
        let operations = try node.operations { try node.acknowledge(String(repeating: "x", count: 20 << 10)) }
        #expect(node.logs[0].syncedEndOffset == Offset(2))
        #expect(!operations.contains { $0.subject == JournalFixture.journalPath })
    }

    @Test("appends that find the journal full sync their segments")
    func overflow() throws {
        let node = try JournalFixture(logCount: 8, journalByteCount: 32 << 10)
        for _ in 0..<3 {
            for log in node.logs { try node.append(String(repeating: "x", count: 3000), to: log) }
            node.settle()
        }
        #expect(node.logs.allSatisfy { $0.syncedEndOffset == Offset(4) })
        #expect(node.statistics.overflowCount > 0 && node.statistics.entryCount > 3)
    }

    @Test(
        "near the reserve, the journal and the preallocated space are given back before appends are refused")
    func givesBackSpace() throws {
        let node = try JournalFixture(logCount: 4)
        try node.acknowledge("a")
        let (directory, isTold) = (node.logs[0].directory, Locked(false))
        directory.onShortage { isTold.withLock { $0 = true } }
        node.disk.setCapacity(directory.reserveByteCount * 5 / 4)
        directory.watch()
        #expect(isTold.withLock { $0 } && !directory.lacksRoom)
        node.manager.giveBackSpace()
        node.settle()
        try node.acknowledge("b")
        #expect(!node.disk.allPaths.contains { $0.contains("dmq-journal") })
        #expect(
            node.disk.writtenBytes(JournalFixture.segmentPath(3))?.count
                == Int(node.logs[3].segments[0].byteCount))
        node.crash()
        try node.start()
        #expect(try node.texts() == ["first", "a", "b"])
    }

    @Test("a failed sync of a checkpoint takes the directory offline, and the journal restores the records")
    func failedCheckpoint() throws {
        let node = try JournalFixture(journalByteCount: 40 << 10)
        node.disk.install(
            DiskFaultPlan([
                DiskFault([.sync], paths: .hasSuffix(".log"), trigger: .nth(1), effect: .fail(.inputOutput))
            ]))
        try node.acknowledge("a", "b", "c", "d")
        #expect(node.logs[0].syncedEndOffset >= Offset(4))
        #expect(node.logs[0].directory.failure?.subject == JournalFixture.segmentPath())
        node.crash()
        try node.start()
        #expect(try Array(node.texts().prefix(4)) == ["first", "a", "b", "c"])
    }

    @Test("a sync that completes after its directory has failed acknowledges nothing")
    func syncAfterFailure() throws {
        let node = try JournalFixture()
        try node.append(String(repeating: "x", count: 20 << 10), to: node.logs[0])
        node.lane.flush()
        node.logs[0].directory.fail(IOError(.sync, JournalFixture.segmentPath(), .inputOutput))
        node.settle()
        #expect(node.logs[0].syncedEndOffset == Offset(1))
    }

    @Test("an observer may wait for another log whose entry is in the same frame")
    func waitingObserver() throws {
        final class Observer: PartitionLogObserver {
            var action: (() -> Void)?
            func logAdvanced(_ log: PartitionLog) { action.take()?() }
            func logLostAppends(_ log: PartitionLog, from offset: Offset, because error: LogError) {}
        }
        let node = try JournalFixture(logCount: 2)
        for log in node.logs { try node.append("second", to: log) }
        node.lane.flush()
        let observer = Observer()
        observer.action = { #expect(throws: Never.self) { try node.logs[1].syncNow() } }
        node.logs[0].observer = WeakLogObserver(observer)
        node.settle()
        let hasRun = observer.action == nil
        #expect(hasRun)
    }

    @Test("a first append and a roll leave their syncs to the queue")
    func noBlockingSync() throws {
        let node = try JournalFixture()
        let log = try node.create(1)
        let syncs = try node.operations {
            try node.append("before", to: log)
            node.settle()
            try log.roll()
            try node.append("after", to: log)
            node.lane.flush()
            #expect(log.syncedEndOffset == Offset(1))
            node.settle()
        }.filter { $0.operation == .sync || $0.operation == .syncDirectory }
            .filter { $0.subject != JournalFixture.journalPath }
        #expect(syncs.count > 5 && syncs.allSatisfy { $0.detail == "queued" }, "\(syncs)")
        node.crash()
        try node.start()
        #expect(try node.texts(ofLog: 1) == ["before", "after"])
    }

    @Test("the file of a new segment is synced before the journal acknowledges a record in it")
    func newSegmentInode() throws {
        let node = try JournalFixture()
        let log = try node.create(1)
        let synced = try node.operations {
            try node.append("before", to: log)
            node.settle()
        }.filter { $0.operation == .sync }.map(\.subject)
        #expect(synced.contains(JournalFixture.segmentPath(1)))
        let afterRoll = try node.operations {
            try log.roll()
            node.settle()
        }.filter { $0.operation == .sync }.map(\.subject)
        #expect(afterRoll.contains { $0.hasSuffix(LogLayout.fileName(.log, Offset(1))) })
    }

    @Test("the recovery point does not advance while the indexes of a rolled segment are unsynced")
    func checkpointDuringRoll() throws {
        let node = try JournalFixture()
        try node.acknowledge("a", "b", "c")
        try node.logs[0].roll()
        #expect(node.logs[0].checkpoints.nextRecoveryPoint == .zero)
        node.settle()
        #expect(node.logs[0].checkpoints.nextRecoveryPoint == Offset(4))
    }

    @Test("a start after a kill writes no segment, so it works on a full disk")
    func replayWithoutWrites() throws {
        let node = try JournalFixture()
        try node.acknowledge("a", "b")
        node.kill()
        let writes = try node.operations { try node.start() }.filter { $0.operation == .write }
        #expect(!writes.contains { $0.subject == JournalFixture.segmentPath() })
        node.crash()
        try node.start()
        #expect(try node.texts() == ["first", "a", "b"])
    }

    @Test("appends through the journal allocate nothing", arguments: [AppendQueueChoice.ioUring, .epoll])
    func allocations(_ choice: AppendQueueChoice) throws {
        let path = NSTemporaryDirectory() + "dmq-journal-test-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: path) }
        var configuration = LogStoreConfiguration(directoryPaths: [path])
        configuration.reserveByteCount = 0
        let store = try LogStore(
            configuration, fileSystem: PosixFileSystem(), timeSource: SystemClock(), logger: .silent,
            newID: { UniqueID(high: 5, low: 6) })
        var options = JournalOptions()
        options.demandCount = 0
        options.growthByteCount = 2 << 20
        let lane = LogLane(
            queue: try AppendQueues.make(choice, log: .silent), timeSource: SystemClock(),
            journals: Journals(options: options))
        let manager = LogManager(store: store, lane: lane)
        defer { manager.close() }
        let log = try manager.create(
            LogFixture.partition, topicID: JournalFixture.topicID, settings: LogConfiguration())
        let batches = (0..<40).map { _ in
            TestBatches.batch(value: [UInt8](repeating: 7, count: 1024), timestamp: lane.now.rawValue)
        }
        func turns(_ count: Int) throws {
            var left = count
            while left > 0 {
                let batch = batches[Int(log.logEndOffset.rawValue)]
                _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(1), durably: true)
                lane.flush()
                while log.syncedEndOffset < log.logEndOffset || lane.journals[0].progress.state != .open {
                    if lane.poll(waitNanoseconds: nil) == 0 {
                        _ = lane.journals[0].shared.runner.waitBriefly()
                    }
                }
                left -= 1
            }
        }
        try turns(20)
        let before = dmq_allocation_count()
        try turns(20)
        let allocated = dmq_allocation_count() - before
        #expect(allocated == 0)
        #expect(lane.journalStatistics[0].statistics.entryCount == 39 && log.syncedEndOffset == Offset(40))
    }

    @Test("the ring never gives out the space of a live frame, and always keeps a block", arguments: 1...5)
    func ring(seed: Int) throws {
        var generator = SeededGenerator(seed: UInt64(seed))
        let block = JournalFormat.blockByteCount
        var ring = JournalRing()
        ring.end = 8 * block
        var live: [Range<Int>] = []
        var wrapCount = 0
        for _ in 0..<500 {
            let byteCount = block * Int(1 + generator.next() % 4)
            if generator.chance(1, in: 100) { ring.end += 2 * block }
            if byteCount + block <= ring.room, generator.chance(3, in: 4) {
                let position = ring.allocate(byteCount)
                let frame = position..<position + byteCount
                try #require(position >= JournalRing.start && frame.upperBound <= ring.end)
                try #require(!live.contains { $0.overlaps(frame) })
                if position < live.last?.lowerBound ?? 0 { wrapCount += 1 }
                live.append(frame)
            } else if live.count > 1 {
                live.removeFirst(1 + Int(generator.next() % UInt64(live.count - 1)))
                ring.release(before: live[0].lowerBound)
            }
            let liveByteCount = live.reduce(0) { $0 + $1.count }
            try #require(ring.liveByteCount == liveByteCount)
            try #require(ring.room >= block && ring.room <= ring.freeByteCount)
            try #require(ring.freeByteCount + liveByteCount <= ring.end - JournalRing.start)
        }
        #expect(wrapCount > 10)
    }
}
