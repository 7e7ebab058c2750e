import Base
import Foundation
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("One journal for several lanes")
struct SharedJournalTests {
    private func create(_ number: Int, in manager: LogManager) throws -> PartitionLog {
        try manager.create(
            TopicPartition(topic: "events", partition: Int32(number)), topicID: JournalFixture.topicID,
            settings: LogConfiguration())
    }

    @Test("appends of two lanes become durable with one write")
    func sharedWrite() throws {
        let node = try JournalFixture()
        let logs = [node.logs[0], try create(1, in: try node.addLane())]
        defer { logs[1].abandon() }
        try node.append("first", to: logs[1])
        node.settle()
        let operations = try node.operations {
            for log in logs { try node.append("second", to: log) }
            node.settle()
        }
        #expect(logs.allSatisfy { $0.syncedEndOffset == Offset(2) })
        #expect(operations.filter { $0.operation == .sync }.map(\.subject) == [JournalFixture.journalPath])
    }

    @Test("a lane that stands still holds up neither the appends nor the truncations of another")
    func stalledLane() throws {
        let node = try JournalFixture(journalByteCount: 64 << 10)
        let stalled = try create(1, in: try node.addLane())
        defer { stalled.abandon() }
        try node.append("only in the journal", to: stalled)
        node.settle()
        for _ in 0..<30 {
            try node.append("later", to: node.logs[0])
            node.settle([node.manager])
        }
        #expect(node.logs[0].syncedEndOffset == Offset(31))
        #expect(node.statistics.overflowCount > 0 && node.statistics.checkpointCount == 0)
        try node.logs[0].truncate(to: Offset(2))
        node.crash()
        try node.start()
        #expect(try node.texts() == ["first", "later"] && node.texts(ofLog: 1) == ["only in the journal"])
    }

    @Test("the journal stays if another lane has ended without syncing a log")
    func uncleanLane() throws {
        let node = try JournalFixture()
        let second = try node.addLane()
        try node.append("only in the journal", to: try create(1, in: second))
        node.settle()
        for log in second.all { log.abandon() }
        second.close()
        node.manager.close()
        node.manager.store.markCleanShutdown()
        node.crash()
        try node.start()
        #expect(try node.texts(ofLog: 1) == ["only in the journal"])
    }

    @Test("lanes on threads append, truncate, checkpoint and end side by side")
    func threads() throws {
        let path = NSTemporaryDirectory() + "dmq-journal-test-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: path) }
        let store = try LogStore(
            LogStoreConfiguration(directoryPaths: [path]), fileSystem: PosixFileSystem(),
            timeSource: SystemClock(), logger: .silent, newID: { UniqueID(high: 5, low: 6) })
        var options = JournalOptions()
        (options.demandCount, options.overlapNanoseconds, options.zeroedByteCount) = (0, 0, 32 << 10)
        (options.growthByteCount, options.maximumByteCount) = (64 << 10, 256 << 10)
        let journals = Journals(options: options)
        let ends = Locked<[Offset?]>([])
        WorkerThreads.forEach(4, threads: 4, name: "lane") { number in
            let end = try? work(number, store, journals)
            ends.withLock { $0.append(end) }
        }
        #expect(ends.withLock { $0 } == Array(repeating: Offset(95), count: 4))
        let statistics = journals.journal(of: store.directories[0].directory).figures.statistics
        #expect(statistics.entryCount > 0 && statistics.checkpointCount > 0)
        #expect(
            try !FileManager.default.contentsOfDirectory(atPath: path).contains(where: LogLayout.isJournal))
    }

    private func work(_ number: Int, _ store: LogStore, _ journals: Journals) throws -> Offset {
        let lane = LogLane(queue: try EpollAppendQueue(), timeSource: SystemClock(), journals: journals)
        let manager = LogManager(store: store, lane: lane)
        defer { manager.close() }
        let log = try create(number, in: manager)
        for round in 1...100 {
            let batch = TestBatches.batch(value: [7], timestamp: lane.now.rawValue)
            _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(1), durably: true)
            lane.flush()
            try lane.journals[0].wait {
                lane.flush()
                return log.syncedEndOffset == log.logEndOffset
            }
            if round % 20 == 0 { try log.truncate(to: log.logEndOffset - 1) }
            if round % 30 == 0 { try manager.checkpoint() }
        }
        return log.syncedEndOffset
    }
}
