import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Writes on the threads of a disk")
struct OffloadedWriteTests {
    @Test("An append and a flush neither write nor allocate on the lane")
    func laneStaysOut() throws {
        let fixture = try JournalFixture(threadUse: .forAllCalls)
        let log = fixture.logs[0]
        for _ in 0..<20 {
            let operations = try fixture.operations {
                try fixture.append([UInt8](repeating: 1, count: 10_000), to: log)
                fixture.lane.flush()
            }
            #expect(!operations.contains { $0.operation == .write || $0.operation == .allocate })
            fixture.settle()
            #expect(log.syncedEndOffset == log.logEndOffset)
        }
        #expect(try log.segments.active.offsetIndex().entryCount >= 12)
        #expect(log.writer.active.allocatedByteCount >= log.byteCount)
    }

    @Test("Appends that arrive during a write become durable too", arguments: [10, 20_000], [false, true])
    func laterAppends(byteCount: Int, rolls: Bool) throws {
        let fixture = try JournalFixture(threadUse: .forAllCalls)
        let texts = ["a", "b", "c"].map { String(repeating: $0, count: byteCount) }
        for text in texts {
            try fixture.append(text, to: fixture.logs[0])
            fixture.lane.flush()
        }
        #expect(fixture.logs[0].writtenEndOffset == Offset(1))
        if rolls { try fixture.logs[0].roll() }
        fixture.settle()
        fixture.crash()
        try fixture.start()
        #expect(try fixture.texts() == ["first"] + texts)
    }

    @Test("A write that finds the disk full is cut off with the appends after it, and is not replayed")
    func fullDisk() throws {
        let fixture = try JournalFixture(threadUse: .forAllCalls)
        let paths = PathPattern.exactly(JournalFixture.segmentPath())
        fixture.disk.install(
            DiskFaultPlan([DiskFault([.write], paths: paths, trigger: .from(1), effect: .fail(.noSpace))]))
        for text in ["a", "b"] {
            try fixture.append(text, to: fixture.logs[0])
            fixture.lane.flush()
        }
        fixture.settle()
        #expect(fixture.logs[0].logEndOffset == Offset(1) && fixture.logs[0].writer.isAtRest)
        fixture.crash()
        try fixture.start()
        #expect(try fixture.texts() == ["first"])
    }

    @Test("A log stays on its lane while its write is overdue")
    func overdueWrite() throws {
        let fixture = try JournalFixture(threadUse: .forAllCalls)
        let log = fixture.logs[0]
        #expect(fixture.manager.prepareToLeaveLane(log.partition, cleaner: nil))
        try fixture.append("a", to: log)
        fixture.lane.flush()
        fixture.disk.clock.advance(nanoseconds: 1_000_000_000)
        #expect(!fixture.manager.prepareToLeaveLane(log.partition, cleaner: nil))
        fixture.settle()
        #expect(fixture.manager.prepareToLeaveLane(log.partition, cleaner: nil))
    }

    @Test("A hanging disk refuses changes only while its requests wait")
    func hangingDisk() throws {
        let fixture = try JournalFixture(threadUse: .forAllCalls)
        let (log, activity) = (fixture.logs[0], fixture.logs[0].directory.activity)
        try fixture.append("a", to: log)
        fixture.lane.flush()
        activity.pace = .hanging
        for _ in 0..<2 { _ = activity.sample() }
        #expect(throws: LogError.self) { try fixture.append("b", to: log) }
        #expect(throws: LogError.self) { try log.roll() }
        fixture.settle()
        _ = activity.sample()
        try fixture.acknowledge("c")
        #expect(try fixture.texts() == ["first", "a", "c"])
    }
}
