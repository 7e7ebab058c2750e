import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("What a consumer has still to read")
struct UnreadRecordTests {
    private func append(_ batch: BufferSlice, to log: PartitionLog, _ fixture: LogFixture) throws {
        _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
        fixture.settle()
        log.advanceHighWatermark(to: log.logEndOffset)
    }

    private func unread(_ log: PartitionLog, _ offset: Int64) throws -> UnreadRecords {
        try log.search.unreadRecords(from: Offset(offset))
    }

    private func records(_ count: Int64, from offset: Int64, at timestamp: Int64 = 1_000) -> UnreadRecords {
        UnreadRecords(count: count, first: .init(offset: Offset(offset), timestamp: Timestamp(timestamp)))
    }

    @Test("records are counted from an offset on, also within a batch and before the start of the log")
    func plain() throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        #expect(try unread(log, 0) == .none)
        try append(TestBatches.batch(count: 5, timestamp: 1_000), to: log, fixture)
        try append(TestBatches.batch(count: 5, timestamp: 2_000), to: log, fixture)
        #expect(try unread(log, 0) == records(10, from: 0))
        #expect(try unread(log, 3) == records(7, from: 3))
        #expect(try unread(log, 5) == records(5, from: 5, at: 2_000))
        #expect(try unread(log, 10) == .none)
        let known = UnreadRecords.RecordPlace(offset: Offset(3), timestamp: Timestamp(1_234))
        #expect(try log.search.unreadRecords(from: Offset(3), known: known) == records(7, from: 3, at: 1_234))
        try log.advanceLogStart(to: Offset(7))
        #expect(try log.search.unreadRecords(from: Offset(3), known: known) == records(3, from: 7, at: 2_000))
    }

    @Test("only records below the high watermark count")
    func uncommitted() throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        _ = try log.appendAsLeader(TestBatches.batch(), leaderEpoch: LeaderEpoch(0), durably: true)
        fixture.settle()
        #expect(try unread(log, 0) == .none)
    }

    @Test("markers, aborted records and open transactions do not count")
    func transactions() throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        func end(isAbort: Bool) throws {
            let marker = TestBatches.marker(isAbort: isAbort, producerID: 7, producerEpoch: 0)
            _ = try log.appendAsLeader(
                marker, leaderEpoch: LeaderEpoch(0), origin: .coordinator, durably: true)
            fixture.settle()
            log.advanceHighWatermark(to: log.logEndOffset)
        }
        func write(_ sequence: Int32) throws {
            let batch = TestBatches.batch(
                count: 2, producerID: 7, producerEpoch: 0, sequence: sequence, isTransactional: true)
            try append(batch, to: log, fixture)
        }
        try write(0)
        #expect(try unread(log, 0) == .none, "the transaction is open")
        try end(isAbort: false)
        #expect(try unread(log, 0) == records(2, from: 0))
        #expect(try unread(log, 2) == .none, "only the marker is left")
        try write(2)
        try end(isAbort: true)
        #expect(try unread(log, 2) == .none, "only aborted records are left")
        try append(TestBatches.batch(timestamp: 3_000), to: log, fixture)
        #expect(try unread(log, 2) == records(1, from: 6, at: 3_000))
        #expect(try unread(log, 1) == records(2, from: 1), "one of each side of the aborted ones")
    }

    @Test("records that compaction has removed do not count")
    func compacted() throws {
        let workload = try CleanerWorkload(seed: 1) { _ in }
        for key in ["a", "b", "a", "c", "a", "d"] {
            let record = Record(
                offset: workload.log.logEndOffset, timestamp: Timestamp(1_000), key: Array(key.utf8),
                value: [1])
            try workload.append([record])
        }
        workload.fixture.lane.flush()
        try workload.log.roll()
        try workload.settle()
        #expect(try unread(workload.log, 0).count == 6)
        _ = try #require(try workload.clean())
        #expect(try unread(workload.log, 0) == records(4, from: 1))
        #expect(try unread(workload.log, 4) == records(2, from: 4))
    }

    @Test("a log with gaps is counted by its batches up to a limit, and by its offsets from there on")
    func limit() throws {
        var configuration = LogFixture.smallSegments()
        configuration.cleanupPolicy = [.compact]
        let fixture = try LogFixture(configuration: configuration)
        let log = try fixture.open()
        for number in 0..<150 {
            let key = Array("\(number)".utf8)
            try append(TestBatches.batch([(key: key, value: key)], timestamp: 1_000), to: log, fixture)
        }
        #expect(try unread(log, 20) == records(130, from: 20))
    }
}
