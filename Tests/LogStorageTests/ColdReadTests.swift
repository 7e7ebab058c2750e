import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Reads that do not wait for the disk")
struct ColdReadTests {
    /// A log whose page cache the test controls. The test's thread is both lane and worker.
    private final class Reader {
        let fixture: LogFixture
        var log: PartitionLog
        private(set) var cache: SimulatedPageCache
        private(set) var loadCount = 0
        private(set) var loadedByteCount = 0
        private(set) var pauses: [UInt64] = []
        private var isLoading = false

        init(segmentByteCount: Int = 16 << 10) throws {
            var configuration = LogFixture.smallSegments()
            configuration.segmentByteCount = segmentByteCount
            fixture = try LogFixture(configuration: configuration)
            log = try fixture.open()
            cache = fixture.disk.emptyPageCache()
        }

        var access: DiskAccess { .memoryOnly(now: fixture.clock.monotonicNanoseconds()) }

        func append(_ batch: BufferSlice, origin: AppendOrigin = .client) throws {
            _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), origin: origin, durably: true)
            fixture.settle()
            log.advanceHighWatermark(to: log.logEndOffset)
        }

        func append(count: Int, byteCount: Int) throws {
            let value = [UInt8](repeating: 7, count: byteCount)
            for _ in 0..<count {
                try append(TestBatches.batch(value: value, timestamp: 1000 + log.logEndOffset.rawValue))
            }
        }

        /// Closes sealed segments and empties the page cache. Afterwards only loads may read from the disk.
        func evictAll() {
            for _ in 0..<2 { log.files.releaseUnused() }
            fixture.clock.advance(milliseconds: 10_000)
            cache = fixture.disk.emptyPageCache()
            cache.onColdRead = { [unowned self] in #expect(isLoading, "the lane has read \($0) at \($1)") }
        }

        @discardableResult
        func run(_ read: DiskRead) -> DiskRead.Outcome {
            isLoading = true
            defer { isLoading = false }
            read.begin(access)
            let outcome = read.run(fixture.clock) {
                if $0 > 0 { pauses.append($0) }
                return true
            }
            read.finish(outcome, access)
            loadCount += 1
            loadedByteCount += outcome.byteCount
            return outcome
        }

        func complete<Value>(_ work: (DiskAccess) throws -> Value) throws -> Value {
            for _ in 0..<24 {
                do { return try work(access) } catch LogError.notInMemory(let read) { run(read) }
            }
            return try work(access)
        }

        /// Reads as a fetch does, and sends the slice.
        func fetch(from offset: Offset, byteCount: Int = 1 << 20) throws -> LogSlice {
            let result = try complete {
                try log.read(from: offset, maximumByteCount: byteCount, limit: .highWatermark, access: $0)
            }
            let slice = try #require(result.slice)
            _ = try LogMove.bytes(of: slice)
            if slice.isBackfill, let read = log.continueBackfill(with: slice, readsAhead: true, access) {
                run(read)
            }
            return slice
        }
    }

    @Test(
        "a read of closed, uncached segments ends with the result of a blocking read", arguments: [1, 6_000])
    func sameResult(_ byteCount: Int) throws {
        let reader = try Reader()
        try reader.append(count: 60, byteCount: 1_000)
        let offsets = stride(from: 0, to: 60, by: 7).map { (number: Int64) in Offset(number) }
        let slices = try offsets.map {
            try reader.log.read(from: $0, maximumByteCount: byteCount, limit: .logEnd).slice
        }
        for (offset, expected) in zip(offsets, slices) {
            reader.evictAll()
            let slice = try reader.fetch(from: offset, byteCount: byteCount)
            #expect(slice.position == expected?.position && slice.byteCount == expected?.byteCount)
        }
    }

    @Test("readers that replay a log leave few of its segments open")
    func replay() throws {
        let reader = try Reader(segmentByteCount: 4 << 10)
        try reader.append(count: 90, byteCount: 1_000)
        reader.evictAll()
        // The second reader is two segments behind, so the first closes the files that it is reading.
        for offset: Int64 in 7..<90 {
            for wanted in [Offset(offset), Offset(offset - 7)] {
                #expect(try reader.fetch(from: wanted, byteCount: 1).firstOffset == wanted)
            }
            #expect(reader.log.segments.all.count { $0.files.openedFile != nil } <= 6)
        }
    }

    @Test("the lane opens no file before a worker has, and a missing index is rebuilt from loaded records")
    func openingAndRebuilding() throws {
        let reader = try Reader()
        try reader.append(count: 40, byteCount: 1_000)
        reader.evictAll()
        let index = reader.log.place.filePath(.offsetIndex, .zero)
        try reader.fixture.fileSystem.remove(index)
        let openCount = reader.fixture.disk.count(.open)
        #expect(throws: LogError.self) {
            try reader.log.read(from: Offset(9), maximumByteCount: 1, limit: .logEnd, access: reader.access)
        }
        #expect(reader.fixture.disk.count(.open) == openCount)
        #expect(try reader.fetch(from: Offset(9), byteCount: 1).firstOffset == Offset(9))
        #expect(try reader.fixture.fileSystem.attributes(of: index) != nil)
    }

    @Test("searches by time, of aborted transactions and of unread records load what they touch")
    func otherSearches() throws {
        let reader = try Reader()
        try reader.append(
            TestBatches.batch(producerID: 7, producerEpoch: 0, sequence: 0, isTransactional: true))
        try reader.append(count: 60, byteCount: 1_000)
        try reader.append(
            TestBatches.marker(isAbort: true, producerID: 7, producerEpoch: 0), origin: .coordinator)
        try reader.append(count: 20, byteCount: 1_000)
        let log = reader.log
        for segment in log.segments.all.dropLast() { segment.knownLargestTimestamp = nil }
        reader.evictAll()
        let found = try reader.complete {
            try log.search.offset(forTimestamp: Timestamp(1040), limit: .logEnd, access: $0)
        }
        #expect(found?.offset == Offset(40))
        reader.evictAll()
        #expect(
            try reader.complete { try log.search.offsetOfMaximumTimestamp(limit: .logEnd, access: $0) }?
                .offset
                == Offset(81))
        reader.evictAll()
        let before = reader.loadCount
        let aborted = try reader.complete {
            try log.abortedTransactions(from: .zero, upTo: Offset(5), access: $0)
        }
        #expect(aborted.map(\.lastOffset) == [Offset(61)] && reader.loadCount == before + 1)
        reader.evictAll()
        #expect(try reader.complete { try log.search.unreadRecords(from: .zero, access: $0) }.count == 80)
    }

    @Test("a reader at the end of the log asks the kernel once, and again only after a pause")
    func tail() throws {
        let reader = try Reader(segmentByteCount: 1 << 20)
        for offset in 0..<100 as Range<Int64> {
            try reader.append(count: 1, byteCount: 1_000)
            for _ in 0..<2 { _ = try reader.fetch(from: Offset(offset)) }
            reader.fixture.clock.advance(milliseconds: 200)
        }
        #expect(reader.cache.probeCount <= 2 && reader.loadCount == 0)
        try reader.append(count: 1, byteCount: 1_000)
        reader.evictAll()
        _ = try reader.fetch(from: Offset(100))
        #expect(reader.loadCount > 0)
    }

    @Test(
        "a backfill is read ahead and dropped, but not the tail, nor in front of a second reader",
        arguments: [false, true])
    func backfill(_ hasSecond: Bool) throws {
        let reader = try Reader(segmentByteCount: 64 << 20)
        try reader.append(count: 80, byteCount: 250_000)
        reader.evictAll()
        var (first, second, largest) = (Offset.zero, Offset.zero, 0)
        if hasSecond { second = try reader.fetch(from: second, byteCount: 1).nextOffset }
        while first < Offset(80) {
            first = try reader.fetch(from: first).nextOffset
            if hasSecond && first - second > 32 { second = try reader.fetch(from: second).nextOffset }
            largest = max(largest, reader.cache.byteCount)
        }
        while hasSecond && second < Offset(80) { second = try reader.fetch(from: second).nextOffset }
        // Each byte was loaded about once.
        #expect(reader.loadedByteCount < 22_000_000)
        #expect(hasSecond || largest < 11 << 20)
        #expect(reader.cache.byteCount < 8 << 20)
        let end = reader.log.byteCount
        #expect(try reader.log.segments.active.files.file().isCached(end - ReadBudget.tailByteCount..<end))
    }

    @Test("loads pause and slices are small only while the directory takes appends")
    func budget() throws {
        let reader = try Reader(segmentByteCount: 64 << 20)
        try reader.append(count: 24, byteCount: 250_000)
        var plan = DiskFaultPlan()
        plan.latencies[.read] = 1_000...1_000
        reader.fixture.disk.install(plan)
        reader.evictAll()
        #expect(try reader.fetch(from: .zero, byteCount: 50 << 20).byteCount <= 1 << 20)
        #expect(reader.pauses.count >= 16)
        let pauseCount = reader.pauses.count
        reader.evictAll()
        #expect(try reader.fetch(from: .zero, byteCount: 50 << 20).byteCount > 3 << 20)
        #expect(reader.pauses.count == pauseCount)
    }
}
