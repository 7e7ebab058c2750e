import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("An upload's share of the disk")
struct UploadPacingTests {
    private let fixture: JournalFixture
    /// Larger than what an upload loads ahead at once.
    private let segment: ClosedSegment

    init() throws {
        let fixture = try JournalFixture()
        let log = fixture.logs[0]
        var settings = log.configuration
        settings.segmentByteCount = 8 << 20
        log.updateConfiguration(settings)
        for _ in 0..<6 { try fixture.append([UInt8](repeating: 1, count: 1_000_000), to: log) }
        try log.roll()
        fixture.settle()
        log.advanceHighWatermark(to: log.logEndOffset)
        self.fixture = fixture
        segment = try #require(try log.tiering.closedSegment(at: .zero, .blocking))
    }

    /// Reads the segment as an upload does, and returns the number of its pauses.
    private func upload(hasAppends: Bool) throws -> Int {
        let (scheduler, clock) = (fixture.logs[0].directory.scheduler, fixture.disk.clock)
        // Earlier appends expire only after the scheduler has noticed them.
        _ = scheduler.isShared(now: clock.monotonicNanoseconds())
        clock.advance(milliseconds: 1_000)
        if hasAppends { try fixture.acknowledge("a") }
        // A pause is a multiple of the time that its read took.
        fixture.disk.install(
            DiskFaultPlan([DiskFault([.read], trigger: .from(1), effect: .delay(nanoseconds: 10_000))]))
        let pauseCount = Locked(0)
        scheduler.beginPacing(clock) { nanoseconds in
            if nanoseconds > 0 { pauseCount.withLock { $0 += 1 } }
            return true
        }
        var batchCount = 0
        try segment.forEachBatch { _, _ in batchCount += 1 }
        #expect(batchCount == 7)
        return pauseCount.withLock { $0 }
    }

    private var loadedByteCount: Int {
        fixture.logs[0].directory.scheduler.byteCounts[BackgroundWork.upload.rawValue]
    }

    @Test("it pauses after each piece from the disk, but only beside appends", arguments: [false, true])
    func cold(hasAppends: Bool) throws {
        fixture.disk.emptyPageCache()
        let pauseCount = try upload(hasAppends: hasAppends)
        #expect(loadedByteCount == Int(segment.byteCount))
        if hasAppends {
            #expect(pauseCount >= Int(segment.byteCount) / DiskScheduler.pieceByteCount)
        } else {
            #expect(pauseCount == 0)
        }
    }

    @Test("a segment in the page cache takes none of the share")
    func cached() throws {
        #expect(try upload(hasAppends: true) == 0)
        #expect(loadedByteCount == 0)
    }
}
