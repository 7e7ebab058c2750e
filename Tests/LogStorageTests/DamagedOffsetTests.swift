import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Damaged base offsets, which no checksum covers")
struct DamagedOffsetTests {
    private static let recordCount: Int64 = 150
    /// The first, an inner and the last batch of sealed segments, batches at and around entries of the index,
    /// and batches of the active segment.
    private static let places: [Int64] = [0, 1, 3, 4, 5, 20, 54, 55, 56, 111, 112, 120]
    /// Each makes some offsets lower and others higher, or all higher, or all negative.
    private static let masks: [Int64] = [1, 4, 16, 1 << 16, .min]

    /// A record has its offset as its value.
    private func append(to log: PartitionLog, _ fixture: LogFixture) throws {
        for offset in 0..<Self.recordCount {
            let batch = TestBatches.batch([(key: nil, value: Self.value(offset))], timestamp: 1000)
            _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
        }
        fixture.settle()
    }

    private static func value(_ offset: Int64) -> [UInt8] { [UInt8(offset), 0, 0, 0, 0] }

    /// - Returns: the segment.
    @discardableResult
    private func flip(
        _ mask: Int64, at offset: Int64, of log: PartitionLog, _ fixture: LogFixture
    ) throws -> Offset {
        let segment = log.segments[try #require(log.segments.floorIndex(Offset(offset)))]
        let batch = try #require(
            try LogReader(log: log).locate(Offset(offset), in: segment, endPosition: segment.byteCount))
        var writer = ByteWriter()
        writer.write(mask)
        fixture.disk.flipBits(of: segment.filePath, at: Int(batch.position), mask: writer.bytes)
        return segment.baseOffset
    }

    private func restart(_ fixture: LogFixture, recoveryPoint: Int64 = recordCount) throws -> PartitionLog {
        var generator = SeededGenerator(seed: 1)
        fixture.disk.killProcesses(&generator)
        fixture.mountAgain()
        return try fixture.open(recoveryPoint: Offset(recoveryPoint))
    }

    /// Reads as a consumer does, and expects each record at its own offset and none to be left out.
    /// - Returns: the offset at which the log refuses to go on; nil if it does not.
    private func consume(_ log: PartitionLog, from start: Int64, byteCount: Int) throws -> Int64? {
        var next = start
        do {
            while let slice = try log.read(from: Offset(next), maximumByteCount: byteCount, limit: .logEnd)
                .slice
            {
                let buffer = IOBuffer(byteCount: slice.byteCount)
                _ = try slice.file.read(into: buffer, 0..<slice.byteCount, at: slice.position)
                var position = 0
                while position < slice.byteCount {
                    let header = try RecordBatchHeader(parsing: buffer.bytes(position..<slice.byteCount))
                    let record = try RecordBatch.records(
                        of: buffer.bytes(position..<position + header.byteCount), header: header,
                        decompressor: Decompressor())[0]
                    try #require(record.offset == Offset(next) && record.value == Self.value(next))
                    position += header.byteCount
                    next += 1
                }
            }
        } catch LogError.corrupt {
            return next
        }
        return nil
    }

    @Test("a read ends before the batch, and the next one fails", arguments: places, masks)
    func reading(place: Int64, mask: Int64) throws {
        let fixture = try LogFixture()
        let written = try fixture.open()
        try append(to: written, fixture)
        try flip(mask, at: place, of: written, fixture)
        let log = try restart(fixture)
        for byteCount in [1, 500, 1 << 20] {
            for start in Set([0, max(place - 1, 0), place]).sorted() {
                let end = try #require(try consume(log, from: start, byteCount: byteCount))
                // The batch at an index entry has no known predecessor, and may be taken for the cause.
                #expect(end == place || end == place - 1)
            }
        }
        #expect(try consume(log, from: place + 10, byteCount: 1 << 20) == nil)
    }

    @Test("a segment that nobody has read for a while is checked again")
    func whileRunning() throws {
        let fixture = try LogFixture()
        let log = try fixture.open()
        try append(to: log, fixture)
        #expect(try consume(log, from: 0, byteCount: 1 << 20) == nil)
        try flip(1 << 16, at: 20, of: log, fixture)
        for _ in 0..<2 { log.files.releaseUnused() }
        #expect(try consume(log, from: 0, byteCount: 1 << 20) == 20)
    }

    @Test("a segment that was read from its beginning is not checked twice")
    func once() throws {
        let fixture = try LogFixture()
        try append(to: try fixture.open(), fixture)
        let log = try restart(fixture)
        #expect(log.segments.all.allSatisfy { !$0.uncheckedBytes.isEmpty })
        #expect(try consume(log, from: 0, byteCount: 500) == nil)
        #expect(log.segments.all.allSatisfy { $0.uncheckedBytes.isEmpty })
    }

    @Test("recovery reports the batch and keeps the records behind it", arguments: places, masks)
    func recovery(place: Int64, mask: Int64) throws {
        let fixture = try LogFixture()
        let written = try fixture.open()
        try append(to: written, fixture)
        let segment = try flip(mask, at: place, of: written, fixture)
        // Recovery reads a segment without an index again.
        try fixture.fileSystem.remove(written.place.filePath(.offsetIndex, segment))
        let log = try restart(fixture)
        #expect(
            log.repairs.firstDamagedOffset == Offset(place) && log.logEndOffset == Offset(Self.recordCount))
    }

    @Test("the segment that ends at the recovery point is not trimmed behind the batch")
    func trimming() throws {
        let fixture = try LogFixture()
        let written = try fixture.open()
        try append(to: written, fixture)
        let (sealed, end) = (written.segments[1], written.segments[2].baseOffset.rawValue)
        try flip(1 << 16, at: end - 2, of: written, fixture)
        let log = try restart(fixture, recoveryPoint: end)
        #expect(try fixture.fileSystem.attributes(of: sealed.filePath)?.byteCount == sealed.byteCount)
        #expect(log.repairs.firstDamagedOffset == Offset(end - 2))
    }

    @Test("compaction does not take an old record for the newest with its key")
    func compaction() throws {
        let workload = try CleanerWorkload(seed: 1)
        for offset in 0..<20 as Range<Int64> {
            let now = Timestamp(workload.fixture.clock.wallClockMilliseconds())
            let record = Record(
                offset: Offset(offset), timestamp: now, key: workload.key(0), value: Self.value(offset))
            try workload.append([record], producer: nil, isTransactional: false)
        }
        workload.fixture.lane.flush()
        try workload.log.roll()
        try workload.settle()
        try flip(16, at: 2, of: workload.log, workload.fixture)
        #expect(throws: CleaningError.self) { try workload.clean() }
    }
}
