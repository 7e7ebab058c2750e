import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Dropping records from the page cache")
struct CacheTrimmerTests {
    /// A lane that appends one batch of 16 KiB to each log in a tick of 100 ms. Each batch is a piece, and
    /// the window has ten of them.
    private final class Node {
        let fixture: JournalFixture
        let cache: SimulatedPageCache
        let log: PartitionLog
        var role = CacheTrimmer.Role.follower
        var isEnabled = true
        /// While true, drops collect in `held`.
        var holdsDrops = false
        var held: [PageDrop] = []
        private(set) var droppedByteCount = 0
        private(set) var askedCount = 0
        private(set) var trimmer: CacheTrimmer!

        init(cacheByteCount: Int = 0, logCount: Int = 1) throws {
            fixture = try JournalFixture(logCount: logCount)
            log = fixture.logs[0]
            cache = fixture.disk.emptyPageCache()
            var limits = CacheLimits()
            (limits.pieceByteCount, limits.leastBytesPerSecond, limits.leastLedBytesPerSecond) = (
                8 << 10, 1, 1
            )
            limits.visitCount = 4
            let demand = CacheDemand(limits: limits) { PageCacheSize(byteCount: cacheByteCount) }
            trimmer = CacheTrimmer(fixture.manager, demand) { [unowned self] _ in
                askedCount += 1
                return role
            }
        }

        var now: UInt64 { fixture.disk.clock.monotonicNanoseconds() }
        var access: DiskAccess { .memoryOnly(now: now) }

        func lead() { role = .leader(replicatedEndOffset: Offset(.max)) }

        /// - Parameter readers: fetch at the end of the log in each tick.
        func run(ticks: Int, readers: UInt64..., durably: Bool = true, commits: Bool = true) throws {
            for _ in 0..<ticks {
                let batch = TestBatches.batch(
                    [([1], [UInt8](repeating: 7, count: 16 << 10))], timestamp: 1000)
                _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(1), durably: durably)
                fixture.settle()
                if commits { log.advanceHighWatermark(to: log.logEndOffset) }
                for reader in readers { log.readers.noteFetch(by: reader, from: log.logEndOffset) }
                fixture.disk.clock.advance(milliseconds: 100)
                held += trimmer.step(now: now, isEnabled: isEnabled)
                if !holdsDrops { runDrops() }
            }
        }

        func runDrops() { for drop in exchange(&held, with: []) { droppedByteCount += drop.run() } }

        /// The batches of a range that a consumer would get without the disk.
        func cached(_ offsets: Range<Int64>) -> [Int64] {
            offsets.filter { offset in
                guard let slice = slice(at: Offset(offset)) else { return false }
                let positions = slice.position..<slice.position + Int64(slice.byteCount)
                #expect(slice.file.isCached(positions), "the lane would wait for offset \(offset)")
                return true
            }
        }

        /// Loads the indexes if the read needs them, but no records.
        private func slice(at offset: Offset) -> LogSlice? {
            do throws(LogError) {
                return try log.read(from: offset, maximumByteCount: 1, limit: .logEnd, access: access).slice
            } catch {
                guard case .notInMemory(let load) = error, load.byteCount == 0 else { return nil }
                load.finish(load.run(fixture.disk.clock) { _ in true }, access)
                return slice(at: offset)
            }
        }

        func hasAll(_ offsets: Range<Int64>) -> Bool { cached(offsets) == Array(offsets) }
    }

    @Test("a follower keeps only its window, also across rolls")
    func follower() throws {
        let node = try Node()
        try node.run(ticks: 100)
        #expect(node.log.segmentCount > 5)
        #expect(node.cached(20..<88) == [] && node.hasAll(92..<101))
        #expect((70..<85).contains(node.droppedByteCount / (16 << 10)))
    }

    @Test("nothing is dropped, and no log is looked at, while the cache has room or the setting is off")
    func off() throws {
        let (roomy, disabled) = (try Node(cacheByteCount: 1 << 30), try Node())
        disabled.isEnabled = false
        for node in [roomy, disabled] {
            try node.run(ticks: 60)
            #expect(node.hasAll(2..<61) && node.askedCount == 0 && node.trimmer.pauseMilliseconds == 1_000)
        }
    }

    @Test("records that were written while nothing was dropped stay when dropping resumes")
    func resuming() throws {
        let node = try Node()
        try node.run(ticks: 40)
        node.isEnabled = false
        try node.run(ticks: 60)
        node.isEnabled = true
        try node.run(ticks: 60)
        #expect(node.hasAll(42..<90) && node.cached(105..<145) == [])
    }

    @Test("a leader keeps all records until it knows a consumer")
    func unread() throws {
        let node = try Node()
        node.lead()
        try node.run(ticks: 60)
        #expect(node.hasAll(2..<61))
        try node.run(ticks: 60, readers: 1)
        #expect(node.hasAll(2..<40) && node.cached(65..<105) == [])
    }

    @Test("a consumer that pauses finds its records and the window before them", arguments: [false, true])
    func pause(onLeader: Bool) throws {
        let node = try Node()
        if onLeader { node.lead() }
        try node.run(ticks: 70, readers: 1, 2)
        // More pieces than a log has marks.
        try node.run(ticks: 200, readers: 2)
        #expect(node.cached(35..<55) == [] && node.hasAll(63..<271))
        #expect(node.log.pieces.count == WrittenPieces.markLimit)
        node.log.readers.noteFetch(by: 1, from: Offset(200))
        try node.run(ticks: 1, readers: 2)
        #expect(node.cached(63..<175) == [] && node.hasAll(192..<272))
    }

    @Test("a consumer that has gone stops holding records")
    func goneConsumer() throws {
        let node = try Node()
        node.lead()
        try node.run(ticks: 40, readers: 1, 2)
        try node.run(ticks: 590, readers: 2)
        #expect(node.hasAll(41..<50))
        try node.run(ticks: 20, readers: 2)
        #expect(node.cached(41..<600) == [])
    }

    enum Need: CaseIterable { case follower, upload, commit, sync, compaction, election }

    @Test("records stay while anything else needs them", arguments: Need.allCases)
    func needs(_ need: Need) throws {
        let node = try Node()
        node.lead()
        var configuration = node.log.configuration
        configuration.segmentByteCount = 8 << 20
        node.log.updateConfiguration(configuration)
        try node.run(ticks: 60, readers: 1)
        #expect(node.droppedByteCount > 0)
        switch need {
        case .follower: node.role = .leader(replicatedEndOffset: node.log.logEndOffset)
        case .upload:
            configuration.remoteTier = RemoteTier(localRetention: RetentionLimits())
            configuration.remoteTier?.endOffset = node.log.logEndOffset
        case .commit: node.role = .follower
        case .sync: break
        case .compaction: configuration.cleanupPolicy = .compact
        case .election: node.role = .other
        }
        node.log.updateConfiguration(configuration)
        try node.run(
            ticks: 50, readers: 1, durably: need != .sync, commits: need != .commit)
        #expect(node.hasAll(61..<111))
    }

    @Test("a lane relies on no page that it has just seen and that a drop is about to take")
    func pendingDrop() throws {
        let node = try Node()
        try node.run(ticks: 30)
        node.holdsDrops = true
        try node.run(ticks: 30)
        #expect(node.held.count == 1)
        let before = node.cached(1..<61)
        node.runDrops()
        #expect(node.cached(1..<61) == before)
    }

    @Test("a read does not trust the end of a segment after its pages were dropped")
    func trustedMarks() throws {
        let node = try Node()
        var configuration = node.log.configuration
        configuration.segmentByteCount = 8 << 20
        node.log.updateConfiguration(configuration)
        try node.run(ticks: 40)
        #expect(node.hasAll(34..<41))
        try node.run(ticks: 25)
        #expect(node.cached(34..<50) == [])
    }

    @Test("a truncation cancels a drop, and the new records at the same positions get a whole window")
    func truncation() throws {
        let node = try Node()
        try node.run(ticks: 40)
        node.holdsDrops = true
        try node.run(ticks: 1)
        try node.log.truncate(to: Offset(20))
        let before = node.droppedByteCount
        node.holdsDrops = false
        try node.run(ticks: 9)
        #expect(node.droppedByteCount == before && node.hasAll(22..<29))
        try node.run(ticks: 30)
        #expect(node.cached(22..<45) == [])
    }

    @Test("closed segments are dropped without a call of the lane, also after a refused drop")
    func noCalls() throws {
        let node = try Node()
        try node.run(ticks: 30)
        node.holdsDrops = true
        try node.run(ticks: 60)
        for _ in 0..<2 { node.log.files.releaseUnused() }
        for drop in exchange(&node.held, with: []) { drop.abandon() }
        try node.fixture.append([UInt8](repeating: 7, count: 16 << 10), to: node.log)
        node.fixture.settle()
        #expect(node.fixture.operations { node.held = node.trimmer.step(now: node.now) }.isEmpty)
        node.runDrops()
        #expect(node.log.segments[2].files.openedFile == nil && node.cached(25..<75) == [])
    }

    @Test("a step visits a bounded number of logs, and all get their turn")
    func manyLogs() throws {
        let node = try Node(logCount: 8)
        try node.run(ticks: 60)
        #expect((20...30).contains(node.askedCount) && node.cached(20..<45) == [])
    }
}
