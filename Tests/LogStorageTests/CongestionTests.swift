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

    @Test("a new log that waits for its name on a hanging disk refuses appends from 16 MiB on")
    func heldLog() throws {
        let node = try LogManagerTests.Node()
        try node.restart()
        let (manager, threads) = (node.manager, SimulatedFileThreads())
        (manager.lane.queue as? SimulatedAppendQueue)?.threadUse = .forAllCalls
        let partition = TopicPartition(topic: "t", partition: 0)
        let old = try manager.create(partition, settings: LogConfiguration())
        try node.append(1, to: old)
        manager.fileWorker.submit = { threads.add($1, then: $2) }
        manager.delete(partition, id: (1, 2))
        old.directory.activity.makeMeter().note(1)
        old.directory.activity.pace = .hanging
        for _ in 0..<2 { _ = old.directory.activity.sample() }

        let log = try manager.create(partition, settings: LogConfiguration())
        let value = [UInt8](repeating: 1, count: 1_000_000)
        func append() throws {
            _ = try log.appendAsLeader(
                TestBatches.batch(value: value), leaderEpoch: LeaderEpoch(0), durably: true)
        }
        for _ in 0..<17 { try append() }
        let error = #expect(throws: LogError.self) { try append() }
        if case .diskHangs = error {} else { Issue.record("\(String(describing: error))") }
        repeat {
            threads.runAll()
            node.settle()
        } while !threads.isIdle
        #expect(log.directory !== old.directory && log.syncedEndOffset == Offset(17))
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
