import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Files of deleted segments that are used again")
struct RecycledFileTests {
    /// A log whose oldest segments may go.
    private func log(_ fixture: LogFixture) throws -> PartitionLog {
        fixture.configuration.retentionByteCount = 4096
        let log = try fixture.open()
        try fill(log, fixture)
        return log
    }

    /// Each value is a whole batch with an offset that is yet to come.
    private func fill(_ log: PartitionLog, _ fixture: LogFixture) throws {
        for _ in 0..<60 {
            let inner = TestBatches.batch(
                value: Array(repeating: 9, count: 100), baseOffset: log.logEndOffset.rawValue + 100)
            let bytes = inner.bytes.withUnsafeBytes { Array($0) }
            _ = try log.appendAsLeader(
                TestBatches.batch(value: bytes), leaderEpoch: LeaderEpoch(0), durably: true)
            fixture.settle()
        }
        log.advanceHighWatermark(to: log.logEndOffset)
    }

    @Test("hold nothing but zeros, whatever clients have put into them")
    func zeros() throws {
        let fixture = try LogFixture(recycleByteCount: 1 << 20)
        let log = try log(fixture)
        #expect(try log.retention.deleteOldSegments() > 2)
        try log.retention.removeDeletedFiles()
        #expect(fixture.directory.recycledFiles.byteCount > 0)
        let names = try fixture.fileSystem.contents(ofDirectory: "/data").map(\.name)
            .filter { $0.hasPrefix(RecycledFiles.namePrefix) }
        #expect(!names.isEmpty)
        for name in names {
            let file = try fixture.fileSystem.open("/data/" + name, .read)
            let buffer = IOBuffer(byteCount: Int(try file.byteCount()))
            _ = try file.read(into: buffer, 0..<buffer.byteCount, at: 0)
            #expect((0..<buffer.byteCount).allSatisfy { buffer.byte(at: $0) == 0 })
        }
    }

    @Test("do not go to a new log, whose unused first segment nothing would trim")
    func newLog() throws {
        let fixture = try LogFixture(recycleByteCount: 1 << 20)
        let log = try log(fixture)
        #expect(try log.retention.deleteOldSegments() > 2)
        try log.retention.removeDeletedFiles()
        let pooled = fixture.directory.recycledFiles.byteCount
        let segment = try fixture.open(number: 1).segments.active
        #expect(try fixture.fileSystem.attributes(of: segment.filePath)?.byteCount == 0)
        #expect(pooled > 0 && fixture.directory.recycledFiles.byteCount == pooled)
    }

    @Test("are none that a slow reader still reads, though the log has let go of them")
    func slowReader() throws {
        let fixture = try LogFixture(recycleByteCount: 1 << 20)
        let log = try log(fixture)
        let slice = try #require(try log.read(from: .zero, maximumByteCount: 500, limit: .logEnd).slice)
        // The first call marks the files as unused; the second closes them.
        log.files.releaseUnused()
        log.files.releaseUnused()
        #expect(try log.retention.deleteOldSegments() > 2)
        try log.retention.removeDeletedFiles()
        try fill(log, fixture)
        let buffer = IOBuffer(byteCount: slice.byteCount)
        #expect(try slice.file.read(into: buffer, 0..<slice.byteCount, at: slice.position) == slice.byteCount)
        #expect(try RecordBatchHeader(parsing: buffer.bytes).baseOffset == .zero)
    }
}
