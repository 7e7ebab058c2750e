import RecordFormat
import SimulationKit
import Testing

@testable import LogStorage

@Suite("retention by time")
struct LogRetentionTests {
    private static let year2100: Int64 = 4_102_444_800_000

    private func fill(_ log: PartitionLog, _ fixture: LogFixture, timestamp: Int64) throws {
        for _ in 0..<60 {
            _ = try log.appendAsLeader(
                TestBatches.batch(value: Array(repeating: 7, count: 100), timestamp: timestamp),
                leaderEpoch: LeaderEpoch(0), durably: false)
        }
        fixture.settle()
        log.advanceHighWatermark(to: log.logEndOffset)
    }

    @Test("a record from the future keeps its segment, and the log says so when the retention time is over")
    func future() throws {
        let fixture = try LogFixture()
        fixture.configuration.retentionMilliseconds = 1000
        fixture.configuration.timestampAfterMaximumMilliseconds = .max
        let log = try fixture.open()
        let now = fixture.clock.wallClockMilliseconds()
        try fill(log, fixture, timestamp: Self.year2100)
        try fill(log, fixture, timestamp: now)
        #expect(try log.retention.deleteOldSegments() == 0)
        #expect(fixture.sink.lines(containing: "future") == [])
        fixture.clock.advance(milliseconds: 2000)
        #expect(try log.retention.deleteOldSegments() == 0)
        let lines = fixture.sink.lines(containing: "future", "partition=events-0", "segment=0")
        #expect(lines.count == 1 && lines[0].contains("timestamp=2100-01-01T00:00:00.000Z"), "\(lines)")
    }

    @Test("expired segments go without a warning")
    func expired() throws {
        let fixture = try LogFixture()
        fixture.configuration.retentionMilliseconds = 1000
        let log = try fixture.open()
        try fill(log, fixture, timestamp: fixture.clock.wallClockMilliseconds())
        fixture.clock.advance(milliseconds: 2000)
        #expect(try log.retention.deleteOldSegments() > 0)
        #expect(fixture.sink.lines(containing: "future") == [])
    }

    @Test("the forecast names the segment and the moment of the next deletion")
    func forecastByTime() throws {
        let fixture = try LogFixture()
        fixture.configuration.retentionMilliseconds = 1000
        let log = try fixture.open()
        #expect(try log.retention.nextDeletion() == nil)
        try fill(log, fixture, timestamp: fixture.clock.wallClockMilliseconds())
        let next = try #require(try log.retention.nextDeletion())
        #expect(next.baseOffset == .zero && next.endOffset < log.logEndOffset)
        #expect(next.remainingByteCount == nil)
        let time = try #require(next.milliseconds)
        fixture.clock.advance(milliseconds: time - fixture.clock.wallClockMilliseconds())
        #expect(try log.retention.deleteOldSegments(atMost: 1) == 0)
        let before = log.byteCount
        fixture.clock.advance(milliseconds: 1)
        #expect(try log.retention.deleteOldSegments(atMost: 1) == 1)
        #expect(log.logStartOffset == next.endOffset && before - log.byteCount == next.byteCount)
    }

    @Test("the forecast tells how much can be written until retention by size deletes a segment")
    func forecastBySize() throws {
        let fixture = try LogFixture()
        fixture.configuration.retentionMilliseconds = -1
        fixture.configuration.retentionByteCount = 8192
        let log = try fixture.open()
        var deletions = 0
        for _ in 0..<10 {
            try fill(log, fixture, timestamp: fixture.clock.wallClockMilliseconds())
            while let next = try log.retention.nextDeletion() {
                #expect(next.milliseconds == nil)
                let isDue = next.remainingByteCount == 0
                #expect(try log.retention.deleteOldSegments(atMost: 1) == (isDue ? 1 : 0))
                if !isDue { break }
                deletions += 1
            }
        }
        #expect(deletions > 0)
    }

    @Test("without retention there is no forecast")
    func withoutRetention() throws {
        let fixture = try LogFixture()
        fixture.configuration.retentionMilliseconds = -1
        let log = try fixture.open()
        try fill(log, fixture, timestamp: fixture.clock.wallClockMilliseconds())
        #expect(try log.retention.nextDeletion() == nil)
    }
}
