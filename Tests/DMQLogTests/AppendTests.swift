import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import DMQLog

@Suite("Appending to a durable log", .timeLimit(.minutes(5)))
struct AppendTests {
    private let disk = SimulatedDisk(seed: 1)

    private static let varied = [
        NewRecord(key: [1], value: Array(repeating: 7, count: 20_000), timestamp: 5000),
        NewRecord(key: [], value: nil, headers: [LogHeader("ä", nil), LogHeader("ä", [])], timestamp: 0),
        NewRecord(value: [], headers: [LogHeader("", [1, 2])], timestamp: .max),
        NewRecord(value: nil, timestamp: 4999),
    ]

    @Test("records come back as they were appended, with each codec", arguments: LogCodec.allCases)
    func roundTrip(codec: LogCodec) async throws {
        let log = try await disk.openLog()
        #expect(try await log.append(Self.varied, codec: codec) == 0..<4)
        try await log.close()
        let stored = try #require(disk.writtenBytes(SimulatedDisk.segmentPath(0)))
        #expect(try RecordBatchHeader(parsing: stored.span.bytes).attributes.codec == codec.stored)
        let records = try await disk.openLog().read().all()
        #expect(records.map(\.offset) == [0, 1, 2, 3])
        let copies = records.map {
            NewRecord(key: $0.key, value: $0.value, headers: $0.headers, timestamp: $0.timestamp)
        }
        #expect(copies == Self.varied)
    }

    @Test("a batch that grows has the bytes of the broker's own builder, and the predicted size")
    func encoding() throws {
        let records = Self.varied + (0..<200).map { numbered($0, timestamp: $0 * 1000) }
        var batch = LogBatch(capacity: 0)
        var builder = RecordBatchBuilder()
        for (index, record) in records.enumerated() {
            try batch.append(record)
            builder.append(
                Record(
                    offset: Offset(Int64(index)), timestamp: Timestamp(record.timestamp ?? 0),
                    key: record.key,
                    value: record.value, headers: record.headers.map { RecordHeader($0.name, $0.value) }))
        }
        let finished = try batch.finish(.none)
        let stored = try #require(finished)
        let bytes = Array(copying: stored.bytes)
        #expect(bytes == builder.finishUncompressed())
        #expect(try BatchEncoder.byteCount(of: records, defaultTimestamp: 0) == bytes.count)
    }

    @Test("a record without a timestamp gets the current time, and an empty append adds nothing")
    func defaults() async throws {
        disk.clock.setWallClock(milliseconds: 1_000_000)
        let log = try await disk.openLog()
        #expect(try await log.append(numbered(0)) == 0)
        #expect(try await log.append([]) == 1..<1)
        let times = try await log.read().all().map(\.timestamp)
        #expect(times.count == 1 && (1_000_000..<1_001_000).contains(times[0]))
    }

    @Test("an oversized record and a negative timestamp are refused, and the log goes on")
    func refusals() async throws {
        let log = try await disk.openLog(LogOptions(maximumBatchByteCount: numberedBatchByteCount))
        let tooLarge = DurableLogError.tooLarge(
            byteCount: numberedBatchByteCount + 1, limit: numberedBatchByteCount)
        let large = NewRecord(value: Array(repeating: 0, count: 201))
        await #expect(throws: tooLarge) { try await log.append(large, codec: .zstd) }
        await #expect(throws: tooLarge) {
            var batch = LogBatch()
            try batch.append(large)
            try await log.append(batch)
        }
        await #expect(throws: DurableLogError.invalidArgument("the timestamp -1 is negative")) {
            try await log.append(numbered(0, timestamp: -1))
        }
        // These bytes do not compress, and must not grow beyond the limit.
        #expect(try await log.append(numbered(0), codec: .gzip) == 0)
    }

    @Test("options out of their ranges are refused before a file is made")
    func options() async {
        for options in [
            LogOptions(segmentByteCount: 0), LogOptions(maximumBatchByteCount: .max),
            LogOptions(bufferByteCount: 0),
            LogOptions(retention: RetentionPolicy(byteCount: -1)),
        ] {
            await #expect(throws: DurableLogError.self) { try await disk.openLog(options) }
        }
        #expect(disk.allPaths.isEmpty)
    }

    @Test("appends that wait together share one sync, and written ones need none")
    func sharedSync() async throws {
        let log = try await disk.openLog()
        try await log.append(numbered(0))
        let before = disk.count(.sync)
        try await log.append(numbered(1), durability: .written)
        #expect(disk.count(.sync) == before)
        let pause = await log.holdThread()
        let tasks = (0..<50).map { number in Task { try await log.append(numbered(number)) } }
        await yield { log.requestCount == 50 }
        pause.end()
        var offsets: [Int64] = []
        for task in tasks { offsets.append(try await task.value) }
        #expect(disk.count(.sync) == before + 1)
        let records = try await log.read().all()
        #expect(offsets.map { records[Int($0)].value } == (0..<50).map { numbered($0).value })
    }

    @Test("appends beyond the buffer wait, and one that is cancelled then appends nothing")
    func backPressure() async throws {
        let log = try await disk.openLog(LogOptions(bufferByteCount: 3 * numberedBatchByteCount))
        let pause = await log.holdThread()
        let tasks = (0..<10).map { number in Task { try await log.append(numbered(number)) } }
        await yield { log.requestCount == 3 && log.freeBytes.count == 7 }
        let cancelled = Task { try await log.append(numbered(10)) }
        await yield { log.freeBytes.count == 8 }
        cancelled.cancel()
        await #expect(throws: DurableLogError.cancelled) { try await cancelled.value }
        pause.end()
        for task in tasks { _ = try await task.value }
        // A batch that is larger than the whole buffer goes alone.
        #expect(try await log.append((0..<5).map { numbered($0) }) == 10..<15)
        #expect(log.freeBytes.state == 3 * numberedBatchByteCount)
    }

    @Test("closing completes the appends that are under way, also across many rolls, and refuses later ones")
    func closing() async throws {
        let log = try await disk.openLog(.smallSegments)
        let pause = await log.holdThread()
        let tasks = (0..<100).map { number in Task { try await log.append(numbered(number)) } }
        await yield { log.requestCount == 100 }
        async let closed: Void = log.close()
        pause.end()
        try await closed
        for task in tasks { _ = try await task.value }
        await #expect(throws: DurableLogError.closed) { try await log.append(numbered(0)) }
        try await log.close()
        #expect(try await disk.openLog().read().offsets() == Array(0..<100))
    }

    @Test("releasing a log does not wait for its disk, and the next opening waits for the released log")
    func releasing() async throws {
        let (pause, isSlow) = (Pause(), Locked(false))
        disk.beforeOperation = { _, _ in if isSlow.withLock({ $0 }) { pause.wait(nanoseconds: .max) } }
        // The paused thread may hold the disk's lock, for which a later mount would wait.
        let next = disk.platform(seed: 1)
        let status: Waiters<LogStatus>
        do {
            let log = try await disk.openLog()
            try await log.append(numbered(0), durability: .written)
            status = log.status
            isSlow.withLock { $0 = true }
            withExtendedLifetime(log) {}
        }
        #expect(status.state.phase == .open)
        async let reopened = DurableLog(folder: SimulatedDisk.logFolder, options: LogOptions(), on: next)
        await yield { status.count > 0 }
        pause.end()
        #expect(try await reopened.offsets == 0..<1)
    }

    @Test("a log on a disk that something else has filled can be opened, read and trimmed")
    func openingFullDisk() async throws {
        let options = LogOptions(segmentByteCount: 1 << 20)
        let record = NewRecord(value: Array(repeating: 1, count: 900_000))
        let log = try await disk.openLog(options)
        for _ in 0..<9 { try await log.append(record) }
        try await log.close()
        disk.setCapacity(disk.usedByteCount)
        let reopened = try await disk.openLog(options)
        #expect(try await reopened.read().offsets() == Array(0..<9))
        // The first call frees the space that its checkpoint needs.
        try? await reopened.trim(before: 8)
        try await reopened.trim(before: 8)
        #expect(try await reopened.append(record) == 9)
    }

    @Test("a failed sync fails its append, the followers and all later calls")
    func failedSync() async throws {
        let log = try await disk.openLog()
        try await log.append(numbered(0))
        let follower = Task { await log.follow().allUntilFailure() }
        await yield { log.status.count == 1 }
        disk.install(DiskFaultPlan([DiskFault([.sync], trigger: .nth(1), effect: .fail(.inputOutput))]))
        await #expect(throws: DurableLogError.self) { try await log.append(numbered(1)) }
        await #expect(throws: DurableLogError.self) { try await log.append(numbered(1)) }
        await #expect(throws: DurableLogError.self) { try await log.sync() }
        let (records, failure) = await follower.value
        #expect(records.map(\.offset) == [0] && failure != nil)
        await #expect(throws: DurableLogError.self) { try await log.close() }
        #expect(try await disk.openLog().read().all().first?.value == numbered(0).value)
    }

    @Test("an append whose write finds no space is refused, and the next one gets its offset")
    func refusedWrite() async throws {
        let log = try await disk.openLog()
        try await log.append(numbered(0))
        disk.install(DiskFaultPlan([DiskFault([.write], trigger: .nth(1), effect: .fail(.noSpace))]))
        await #expect(throws: DurableLogError.noSpace(path: SimulatedDisk.logFolder)) {
            try await log.append(numbered(1))
        }
        #expect(try await log.append(numbered(2)) == 1)
    }

    @Test("a full disk refuses appends until a trim has freed space")
    func fullDisk() async throws {
        disk.setCapacity(12 << 20)
        let log = try await disk.openLog(LogOptions(segmentByteCount: 1 << 20))
        let record = NewRecord(value: Array(repeating: 1, count: 300_000))
        let failure = await #expect(throws: DurableLogError.self) {
            for _ in 0..<50 { try await log.append(record) }
        }
        #expect(failure == .noSpace(path: SimulatedDisk.logFolder))
        let end = log.offsets.upperBound
        try await log.trim(before: end)
        #expect(try await log.append(record) == end)
    }
}
