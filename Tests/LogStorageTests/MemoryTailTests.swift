import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

extension JournalFixture {
    /// Appends each text to a log in a frame of its own, and lets it stay in memory.
    fileprivate func acknowledgeDeferred(_ texts: [String], log number: Int = 0) throws {
        for text in texts {
            _ = try logs[number].appendAsLeader(
                TestBatches.batch(value: Array(text.utf8)), leaderEpoch: LeaderEpoch(1), durably: true,
                mayDeferWrite: true)
            pass(milliseconds: 0)
            try #require(logs[number].syncedEndOffset == logs[number].logEndOffset)
        }
    }

    /// Lets time pass, and ends a turn as a broker does.
    fileprivate func pass(milliseconds: UInt64) {
        disk.clock.advance(nanoseconds: milliseconds * 1_000_000)
        lane.flush()
        _ = lane.writeDueTails(now: disk.clock.monotonicNanoseconds())
        settle()
    }

    fileprivate func segmentHas(_ text: String) -> Bool {
        disk.writtenBytes(Self.segmentPath())?.contains(Array(text.utf8)) == true
    }

    fileprivate func count(_ operation: IOOperation, during body: () throws -> Void) rethrows -> Int {
        try operations(during: body).count { $0.operation == operation && $0.subject.hasSuffix(".log") }
    }
}

@Suite("The tail of a log in memory")
struct MemoryTailTests {
    private let texts = (0..<20).map { "record \($0);" }

    @Test("Small appends are read from memory, and share one write when the load pauses")
    func pause() throws {
        let fixture = try JournalFixture()
        #expect(try fixture.count(.write) { try fixture.acknowledgeDeferred(texts) } == 0)
        #expect(try fixture.texts() == ["first"] + texts)
        let read = try fixture.logs[0].read(from: Offset(3), maximumByteCount: 1 << 20, limit: .logEnd)
        let slice = try #require(read.slice)
        var early: BufferSlice?
        #expect(try fixture.count(.read) { early = try LogMove.bytes(of: slice) } == 0)
        #expect(fixture.count(.write) { fixture.pass(milliseconds: 100) } == 1)
        #expect(texts.allSatisfy(fixture.segmentHas))
        // A reader keeps its view, whatever the log does afterwards.
        try fixture.acknowledgeDeferred(["later"])
        #expect(try LogMove.bytes(of: slice).buffer.holds(try #require(early), at: 0))
    }

    @Test("A read that begins before the tail is sent from the file and from memory")
    func split() throws {
        let fixture = try JournalFixture()
        let stored = fixture.logs[0].byteCount
        try fixture.acknowledgeDeferred(texts)
        let slice = try #require(
            try fixture.logs[0].read(from: .zero, maximumByteCount: 999, limit: .logEnd).slice)
        let parts = try #require(slice.file.splitAtTail(0..<Int64(slice.byteCount)))
        #expect(parts.inFile == 0..<stored && Int(stored) + parts.rest.byteCount == slice.byteCount)
        #expect(try LogMove.bytes(of: slice).buffer.holds(parts.rest, at: Int(stored)))
    }

    @Test("A tail is written when it is old, though other logs keep the lane busy")
    func age() throws {
        let fixture = try JournalFixture(logCount: 2, journalByteCount: 4 << 20)
        try fixture.acknowledgeDeferred(["quiet"])
        for round in 1...70 {
            try fixture.acknowledgeDeferred(["busy"], log: 1)
            fixture.pass(milliseconds: 80)
            if round == 50 { #expect(!fixture.segmentHas("quiet")) }
        }
        #expect(fixture.segmentHas("quiet"))
    }

    @Test("All tails together stay within their memory, and give it back", arguments: [0, 5000, 64 << 10])
    func bound(byteCount: Int) throws {
        let fixture = try JournalFixture(logCount: 8, journalByteCount: 4 << 20, tailByteCount: byteCount)
        let text = String(repeating: "x", count: 1000)
        for round in 0..<160 {
            try fixture.acknowledgeDeferred([text], log: round % 8)
            #expect(fixture.lane.tailByteCount <= byteCount)
        }
        fixture.pass(milliseconds: 100)
        #expect(fixture.lane.tailByteCount == 0)
        #expect(try (0..<8).allSatisfy { try fixture.texts(ofLog: $0).count == 21 })
    }

    @Test("Acknowledged records that no segment has survive a kill and a crash", arguments: [false, true])
    func restart(losesPower: Bool) throws {
        let fixture = try JournalFixture()
        try fixture.acknowledgeDeferred(texts)
        #expect(!fixture.segmentHas(texts[0]))
        if losesPower { fixture.crash() } else { fixture.kill() }
        try fixture.start()
        #expect(try fixture.texts() == ["first"] + texts)
    }

    enum Occasion: CaseIterable { case otherAppend, pageCache, roll, check, stop }

    @Test("Whatever relies on the file writes the tail first", arguments: Occasion.allCases)
    func writtenAtOnce(_ occasion: Occasion) throws {
        let fixture = try JournalFixture()
        let log = fixture.logs[0]
        try fixture.acknowledgeDeferred(texts)
        switch occasion {
        case .otherAppend:
            try fixture.append("acks=1", to: log)
            fixture.lane.flush()
        case .pageCache:
            var settings = log.configuration
            settings.durability = .pageCache
            log.updateConfiguration(settings)
        case .roll: try log.roll()
        case .check: #expect(SegmentCheck(of: log, at: .zero) != nil)
        case .stop: fixture.manager.close()
        }
        #expect(texts.allSatisfy(fixture.segmentHas))
    }

    @Test("Without preallocated blocks nothing stays in memory")
    func unallocated() throws {
        let fixture = try JournalFixture()
        var settings = fixture.logs[0].configuration
        settings.preallocatesSegments = false
        fixture.logs[0].updateConfiguration(settings)
        try fixture.logs[0].roll()
        #expect(try fixture.count(.write) { try fixture.acknowledgeDeferred(texts) } == texts.count)
    }

    @Test("A tail that a full disk refuses stays readable, and is written when there is room")
    func fullDisk() throws {
        let fixture = try JournalFixture()
        try fixture.acknowledgeDeferred(texts)
        let paths = PathPattern.exactly(JournalFixture.segmentPath())
        fixture.disk.install(
            DiskFaultPlan([DiskFault([.write], paths: paths, trigger: .from(1), effect: .fail(.noSpace))]))
        #expect(fixture.count(.write) { for _ in 0..<5 { fixture.pass(milliseconds: 100) } } == 1)
        #expect(try fixture.texts() == ["first"] + texts)
        #expect(fixture.logs[0].directory.lacksRoom && fixture.logs[0].directory.failure == nil)
        fixture.disk.liftFaults()
        fixture.pass(milliseconds: 1000)
        #expect(texts.allSatisfy(fixture.segmentHas) && fixture.lane.tailByteCount == 0)
    }
}
