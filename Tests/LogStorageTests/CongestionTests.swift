import RecordFormat
import SimulationKit
import Testing

@testable import LogStorage

@Suite("Appends that pile up behind an offloaded write")
struct CongestionTests {
    private let fixture: JournalFixture

    init() throws {
        fixture = try JournalFixture(logCount: 3, threadUse: .forAllCalls)
        var settings = fixture.logs[0].configuration
        (settings.segmentByteCount, settings.maximumBatchByteCount) = (20 << 20, 20 << 20)
        fixture.logs[0].updateConfiguration(settings)
    }

    /// No write ends before `settle`.
    private func append(byteCount: Int, toLog number: Int = 0) throws {
        try fixture.append([UInt8](repeating: 1, count: byteCount), to: fixture.logs[number])
        fixture.lane.flush()
    }

    private var congested: [Bool] { fixture.logs.map { $0.writer.executor.isCongested } }

    @Test("behind an overdue write, appends are refused from 16 MiB on until the disk has caught up")
    func refusal() throws {
        try append(byteCount: 20_000)
        fixture.disk.clock.advance(milliseconds: 510)
        try append(byteCount: 15 << 20)
        try append(byteCount: 1 << 20)
        let error = #expect(throws: LogError.self) { try append(byteCount: 1) }
        if case .diskHangs = error {} else { Issue.record("\(String(describing: error))") }
        fixture.settle()
        #expect(fixture.logs[0].syncedEndOffset == Offset(4))

        // The bytes that were written no longer count.
        try append(byteCount: 20_000)
        fixture.disk.clock.advance(milliseconds: 60_000)
        #expect(congested == [false, false, false])
        fixture.settle()
    }

    @Test("a write is overdue after 500 ms plus the time for the disk's queue at 10 MB a second")
    func allowance() throws {
        try append(byteCount: 17_000_000)
        try append(byteCount: 20_000, toLog: 1)
        fixture.disk.clock.advance(milliseconds: 2_190)
        #expect(congested == [false, false, false])
        fixture.disk.clock.advance(milliseconds: 20)
        #expect(congested == [true, true, false])
        fixture.settle()
    }
}
