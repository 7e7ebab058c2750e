import RecordFormat
import SimulationKit
import Testing

@testable import LogStorage

@Suite("What a log recognizes a retry by")
struct ProducerRetryTests {
    private static let day: Int64 = 86_400_000

    enum Event: CaseIterable { case expiryCheck, restart, crash, rollAndCrash, compactionAndCrash, upload }

    private func send(_ sequence: Int32, to log: PartitionLog, timestamp: Int64) throws -> LogAppendResult {
        let batch = TestBatches.batch(
            [(key: [1], value: [2])], timestamp: timestamp, producerID: 5, producerEpoch: 0,
            sequence: sequence)
        return try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
    }

    private func perform(_ event: Event, _ workload: CleanerWorkload) throws -> PartitionLog {
        let (fixture, log) = (workload.fixture, workload.log)
        fixture.settle()
        if ![.expiryCheck, .restart, .crash].contains(event) {
            try log.roll()
            try workload.settle()
        }
        switch event {
        case .expiryCheck:
            log.removeExpiredProducers()
            return log
        case .upload:
            let segment = try #require(try log.tiering.closedSegment(at: .zero, .blocking))
            let replica = try fixture.open(number: 1)
            let stored = ProducerSnapshotFile.encode(segment.producers)
            try replica.tiering.restart(
                at: Offset(5), producers: try ProducerSnapshotFile.decode(bytes: stored))
            return replica
        case .restart: _ = try log.close()
        case .crash, .rollAndCrash: log.abandon()
        case .compactionAndCrash:
            try #require(try workload.clean() != nil)
            log.abandon()
            try log.place.removeSnapshots { _ in true }
        }
        fixture.mountAgain()
        return try fixture.open(recoveryPoint: event == .crash ? nil : Offset(5), clean: event == .restart)
    }

    @Test(
        "five batches are recognized afterwards, with current, old or no timestamps",
        arguments: Event.allCases,
        [0, 2 * day, nil])
    func retries(after event: Event, age: Int64?) throws {
        let workload = try CleanerWorkload(seed: 1)
        let timestamp = age.map { workload.fixture.clock.wallClockMilliseconds() - $0 } ?? -1
        for sequence in 0..<5 as Range<Int32> {
            _ = try send(sequence, to: workload.log, timestamp: timestamp)
        }
        let log = try perform(event, workload)
        for sequence in 0..<5 as Range<Int32> {
            let result = try send(sequence, to: log, timestamp: timestamp)
            #expect(result.isDuplicate && result.firstOffset == Offset(Int64(sequence)))
        }
    }

    @Test("a retry after a restart gets the time of its append")
    func appendTimes() throws {
        let workload = try CleanerWorkload(seed: 1) { $0.timestampType = .logAppendTime }
        let times = try (0..<5).map { (sequence: Int32) in
            workload.fixture.clock.advance(milliseconds: 10)
            return try send(sequence, to: workload.log, timestamp: 0).logAppendTime
        }
        let log = try perform(.restart, workload)
        #expect(try (0..<5).map { try send($0, to: log, timestamp: 0).logAppendTime } == times)
    }

    @Test("a producer expires a day after its last append, also with timestamps in the future")
    func futureTimestamps() throws {
        let workload = try CleanerWorkload(seed: 1)
        let (clock, log) = (workload.fixture.clock, workload.log)
        _ = try send(0, to: log, timestamp: clock.wallClockMilliseconds() + 600_000)
        for (step, count) in [(Self.day - 1, 1), (1, 0)] {
            clock.advance(milliseconds: step)
            log.removeExpiredProducers()
            #expect(log.producerEntries.count == count)
        }
    }

    @Test("of two batches that wait for their verification, the one before the wrap is appended first")
    func verificationAtWrap() throws {
        var states = ProducerStates()
        for sequence in [0, Int32.max] {
            _ = states.beginVerification(
                producerID: ProducerID(5), producerEpoch: ProducerEpoch(0),
                sequence: SequenceNumber(sequence),
                supportsEpochBump: false, now: .none)
        }
        #expect(throws: ProducerStateError.self) {
            try states.append(producer: 5, sequence: 0, isTransactional: true)
        }
        try states.append(producer: 5, sequence: .max, isTransactional: true)
        try states.append(producer: 5, sequence: 0, isTransactional: true)
    }
}
