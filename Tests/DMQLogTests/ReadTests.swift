import SimulationKit
import Testing

@testable import DMQLog

@Suite("Reading, trimming and retaining a durable log", .timeLimit(.minutes(5)))
struct ReadTests {
    private let disk = SimulatedDisk(seed: 2)

    @Test("a read begins at an offset or a time, also within a batch")
    func starts() async throws {
        let log = try await disk.openLog(.smallSegments)
        for times in [[10, 20, 30], [40, 15, 50], [60, 70, 5]] as [[Int64]] {
            try await log.append(times.map { numbered(0, timestamp: $0) })
        }
        try await log.close()
        let folder = try await disk.openPartition()
        let reopened = try await disk.openLog(.smallSegments)
        let cases: [(ReadStart, Int64)] = [
            (.first, 0), (.offset(4), 4), (.offset(9), 9), (.end, 9), (.time(-5), 0), (.time(20), 1),
            (.time(35), 3), (.time(70), 7), (.time(71), 9),
        ]
        for (start, first) in cases {
            #expect(try await reopened.read(from: start).offsets() == Array(first..<9), "\(start)")
            #expect(try await folder.read(from: start).offsets() == Array(first..<9), "\(start)")
        }
        for offset: Int64 in [-1, 10, .min, .max] {
            let expected = DurableLogError.offsetOutOfRange(offset: offset, available: 0..<9)
            await #expect(throws: expected) { try await reopened.read(from: .offset(offset)).all() }
            await #expect(throws: expected) { try await reopened.follow(from: .offset(offset)).all() }
            await #expect(throws: expected) { try await folder.read(from: .offset(offset)).all() }
        }
    }

    @Test("a read ends where the log ended at its call, and passes batches larger than its buffer")
    func end() async throws {
        let log = try await disk.openLog(LogOptions(maximumBatchByteCount: 2 << 20))
        let sizes = [700_000, 1_500_000, 700_000, 10]
        for size in sizes { try await log.append(NewRecord(value: Array(repeating: 3, count: size))) }
        let records = log.read()
        try await log.append(numbered(4))
        #expect(try await records.all().map(\.value?.count) == sizes)
        #expect(try await disk.openPartition().read().all().map(\.value?.count) == sizes + [200])
    }

    @Test("a follower gets later records, and ends when the log is closed")
    func following() async throws {
        let log = try await disk.openLog(.smallSegments)
        try await log.append(numbered(0, timestamp: 0))
        let sequences = [log.follow(), log.follow(from: .end), log.follow(from: .time(5))]
        let followers = sequences.map { records in Task { try await records.offsets() } }
        await yield { log.status.count == 3 }
        for number: Int64 in 1..<10 { try await log.append(numbered(number, timestamp: number)) }
        _ = try await log.read().all()
        await yield { log.status.count == 3 }
        try await log.close()
        for (follower, first) in zip(followers, [0, 1, 5] as [Int64]) {
            #expect(try await follower.value == Array(first..<10))
        }
        await #expect(throws: DurableLogError.closed) { try await log.follow().all() }
    }

    @Test("cancellation ends a follower that waits")
    func cancelling() async throws {
        let log = try await disk.openLog()
        let follower = Task { try await log.follow().all() }
        await yield { log.status.count == 1 }
        follower.cancel()
        await #expect(throws: DurableLogError.cancelled) { try await follower.value }
        #expect(log.status.count == 0)
    }

    @Test("a trim hides records within a batch, removes whole segments, and cannot pass the end")
    func trimming() async throws {
        let log = try await disk.openLog(.smallSegments)
        for first: Int64 in [0, 3, 6] { try await log.append((first..<first + 3).map { numbered($0) }) }
        try await log.trim(before: 4)
        try await log.trim(before: 2)
        #expect(log.offsets == 4..<9)
        #expect(try await log.read().offsets() == Array(4..<9))
        #expect(!disk.allPaths.contains { $0.hasPrefix(SimulatedDisk.segmentPath(0)) })
        await #expect(throws: DurableLogError.offsetOutOfRange(offset: 3, available: 4..<9)) {
            try await log.read(from: .offset(3)).all()
        }
        await #expect(throws: DurableLogError.offsetOutOfRange(offset: 10, available: 4..<9)) {
            try await log.trim(before: 10)
        }
        try await log.close()
        #expect(try await disk.openPartition().read().offsets() == Array(4..<9))
    }

    @Test("retention by size and by age deletes the oldest segments, and offsets go on")
    func retaining() async throws {
        let log = try await disk.openLog(.smallSegments)
        try await log.appendNumbered(0..<12)
        try await log.retain(RetentionPolicy(byteCount: 5 * Int64(numberedBatchByteCount)))
        #expect(log.offsets == 6..<12)
        try await log.retain(RetentionPolicy(age: .seconds(60)))
        #expect(log.offsets == 6..<12)
        try await log.retain(RetentionPolicy())
        disk.clock.advance(milliseconds: 61_000)
        try await log.retain(RetentionPolicy(age: .seconds(60)))
        #expect(log.offsets == 12..<12)
        #expect(try await log.append(numbered(12)) == 12)
    }

    @Test("the retention of the options is applied as time passes")
    func periodicRetention() async throws {
        let log = try await disk.openLog(LogOptions(retention: RetentionPolicy(age: .seconds(60))))
        try await log.appendNumbered(0..<2)
        disk.clock.advance(milliseconds: 61_000)
        try await log.appendNumbered(2..<3)
        disk.clock.advance(milliseconds: 1000)
        try await log.sync()
        #expect(log.offsets == 2..<3)
    }
}
