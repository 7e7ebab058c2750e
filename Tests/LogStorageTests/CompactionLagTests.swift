import RecordFormat
import SimulationKit
import Testing

@testable import LogStorage

@Suite("max.compaction.lag.ms")
struct CompactionLagTests {
    private let workload: CleanerWorkload
    private let cleaner: LogCleaner
    private var clock: SimulatedClock { workload.fixture.clock }

    init() throws {
        workload = try CleanerWorkload(seed: 1) {
            $0.maximumCompactionLagMilliseconds = 60_000
            $0.minimumCleanableDirtyRatio = 1
        }
        var configuration = CleanerWorkload.small()
        configuration.backoffMilliseconds = 1000
        let clock = workload.fixture.clock
        cleaner = LogCleaner(
            configuration: configuration,
            throttle: DiskThrottle(bytesPerSecond: nil, timeSource: clock) { _ in }, timeSource: clock,
            secret: { (5, 6) })
    }

    private func put(_ value: [UInt8]?, timestamp: Int64) throws {
        let batch = TestBatches.batch([(key: [1], value: value)], timestamp: timestamp)
        _ = try workload.log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
    }

    private func run(seconds: Int) throws {
        for _ in 0..<seconds {
            clock.advance(milliseconds: 1000)
            try workload.settle()
            repeat { cleaner.maintain([workload.log], lane: 0) } while cleaner.runNext()
        }
    }

    @Test(
        "a deleted value goes in time without further records, with current, future or no timestamps",
        arguments: [0, 600_000, nil] as [Int64?])
    func quietLog(lead: Int64?) throws {
        let timestamp = lead.map { clock.wallClockMilliseconds() + $0 } ?? -1
        try put([7], timestamp: timestamp)
        try put(nil, timestamp: timestamp)
        try run(seconds: 59)
        #expect(try values(of: workload.log).count == 1)
        try run(seconds: 4)
        #expect(try values(of: workload.log).isEmpty)
    }

    @Test("during the pause after a compaction, a segment with old timestamps does not make the log due")
    func pause() throws {
        var configuration = workload.log.configuration
        configuration.overduePauseMilliseconds = 30_000
        workload.log.updateConfiguration(configuration)
        try put([7], timestamp: 1000)
        try run(seconds: 4)
        try put([8], timestamp: 1000)
        try workload.log.rollUnlessBusy()
        try run(seconds: 10)
        #expect(workload.log.compaction.firstDirtyOffset == Offset(1))
        try run(seconds: 25)
        #expect(workload.log.compaction.firstDirtyOffset == Offset(2))
    }

    @Test("records with old timestamps do not make the log roll again and again")
    func oldTimestamps() throws {
        var activeSegments: Set<Offset> = []
        for _ in 0..<30 {
            try put([7], timestamp: 1000)
            try run(seconds: 1)
            activeSegments.insert(workload.log.segments.active.baseOffset)
        }
        #expect(activeSegments == [Offset(1)])
    }
}
