import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Open segments are a bounded cache")
struct FileCacheTests {
    private static let limit = 16
    /// Large enough for an index entry.
    private static let padding = String(repeating: "x", count: 4100)
    private let node: JournalFixture

    init() throws { node = try JournalFixture(logCount: 0, openSegmentLimit: Self.limit) }

    private var budget: FileBudget { node.manager.store.fileBudget }

    private func write(to logs: some Sequence<PartitionLog>, rolls: Bool = false) throws {
        for log in logs {
            try node.append(Self.padding, to: log)
            if rolls { try log.roll() }
            node.settle()
            log.advanceHighWatermark(to: log.logEndOffset)
        }
    }

    private func fill(logCount: Int = 32) throws {
        for number in 0..<logCount { try write(to: repeatElement(try node.create(number), count: 2)) }
    }

    private func restart(cleanly: Bool) throws {
        if cleanly {
            node.manager.close()
            node.manager.store.markCleanShutdown()
        }
        node.crash()
        try node.start()
    }

    /// The journal and one roll come on top.
    private func expectBounded(at location: SourceLocation = #_sourceLocation) {
        let (files, mappings) = node.disk.peakCounts
        #expect(files <= Self.limit + 12, sourceLocation: location)
        #expect(mappings <= 2 * Self.limit + 4, sourceLocation: location)
    }

    @Test("logs that roll together close their old segments")
    func rolls() throws {
        try fill(logCount: 8)
        for _ in 0..<4 { try write(to: node.logs, rolls: true) }
        expectBounded()
    }

    @Test("recovery, a search by time and retention pass many segments", arguments: [true, false])
    func manySegments(cleanly: Bool) throws {
        try fill(logCount: 1)
        for _ in 0..<40 { try write(to: node.logs, rolls: true) }
        node.disk.peakCounts = (0, 0)
        try restart(cleanly: cleanly)
        let log = node.logs[0]
        // As for segments of Kafka, which have no inventory.
        for segment in log.segments.all { segment.knownLargestTimestamp = nil }
        #expect(try log.search.offset(forTimestamp: Timestamp(.max), limit: .logEnd) == nil)
        node.manager.maintain()
        expectBounded()
    }

    @Test("more logs than the cache holds are written, restarted and read", arguments: [true, false])
    func manyLogs(cleanly: Bool) throws {
        try fill()
        try node.manager.checkpoint()
        try write(to: node.logs)
        expectBounded()
        try restart(cleanly: cleanly)
        #expect(budget.usedCount <= Self.limit)
        node.disk.peakCounts = (0, 0)
        try write(to: node.logs)
        for log in node.logs {
            #expect(try values(of: log).count == 4 && log.damage.isEmpty)
            #expect(try log.segments.active.offsetIndex().entryCount >= 2)
        }
        expectBounded()
        node.manager.close()
        #expect(budget.usedCount == 0)
    }

    @Test("a burst is refused in part, and gets through when it is repeated")
    func burst() throws {
        try fill()
        var left = node.logs
        for _ in 0..<16 {
            left.removeAll { (try? node.append(Self.padding, to: $0)) != nil }
            node.settle()
        }
        #expect(budget.refusalCount > 0 && node.logs.allSatisfy { $0.syncedEndOffset == Offset(3) })
        expectBounded()
    }

    @Test("a log is closed only when its records and index entries are durable")
    func syncsFirst() throws {
        let log = try node.create(0)
        try write(to: [log, log, log])
        #expect(!log.writer.durability.isSegmentSynced)
        while log.files.closeActiveSegment(startsSyncs: true) { node.settle() }
        #expect(budget.usedCount == 0 && node.disk.mappingCount == 0)
        let paths = [LogFileKind.log, .offsetIndex, .timeIndex].map { log.place.filePath($0, .zero) }
        let written = paths.map { node.disk.writtenBytes($0) }
        node.crash()
        #expect(paths.map { node.disk.writtenBytes($0) } == written)
    }

    @Test("a sync that fails before a log is closed takes the directory offline", arguments: 1...3)
    func failedSync(number: Int) throws {
        let log = try node.create(0)
        try write(to: [log, log, log])
        node.disk.install(
            DiskFaultPlan([DiskFault([.sync], trigger: .from(number), effect: .fail(.inputOutput))]))
        while log.files.closeActiveSegment(startsSyncs: true) { node.settle() }
        #expect(log.directory.failure != nil && log.segments.active.files.state != .suspended)
    }

    @Test("readers that hold their slices are refused before producers are")
    func slowReaders() throws {
        try fill()
        let access = DiskAccess.memoryOnly(now: 1)
        var slices: [LogSlice?] = []
        for log in node.logs {
            for _ in 0..<3 {
                do throws(LogError) {
                    slices.append(
                        try log.read(from: .zero, maximumByteCount: 1, limit: .logEnd, access: access).slice)
                } catch {
                    if case .notInMemory(let load) = error { load.finish(DiskRead.Outcome(), access) }
                }
            }
            node.settle()
        }
        #expect(budget.refusalCount > 0)
        try write(to: node.logs)
        #expect(slices.count > Self.limit)
        expectBounded()
    }

    @Test("the files that closing a log needs do not make the cache close more logs")
    func staysFull() throws {
        try fill()
        try write(to: node.logs.prefix(12))
        for log in node.logs.dropFirst(12) {
            try write(to: [log])
            let used = budget.usedCount
            #expect((10...12).contains(used))
        }
    }

    /// A log with four open segments, which something repairs.
    private func repairableLog() throws -> PartitionLog {
        node.manager.onSuspicion = { _ in }
        let log = try node.create(0)
        try write(to: [log, log, log], rolls: true)
        try write(to: [log])
        return log
    }

    @Test("a reader closes nothing while the folder is restored")
    func restoring() throws {
        let log = try repairableLog()
        log.integrity.isRestoringFolder = true
        #expect(try values(of: log).count == 4)
        #expect(budget.usedCount == 4)
    }

    @Test("the last descriptor of a removed file stays open for the repair", arguments: 0...3)
    func removedFile(occasion: Int) throws {
        let log = try repairableLog()
        let segment = log.segments[occasion == 3 ? 3 : 0]
        try log.place.fileSystem.remove(segment.filePath)
        switch occasion {
        case 0: log.files.closeSealedSegments { _ in true }
        case 1: log.files.releaseUnused()
        case 2: _ = try values(of: log)
        default: while log.files.closeActiveSegment(startsSyncs: true) { node.settle() }
        }
        #expect(log.repairs.firstSuspectOffset == segment.baseOffset)
        #expect(try values(of: log).count == 4)
    }

    @Test("closing looks only at open segments")
    func openOnly() throws {
        let log = try repairableLog()
        log.files.closeSealedSegments { $0.baseOffset > .zero }
        var seen: [Offset] = []
        log.files.closeSealedSegments {
            seen.append($0.baseOffset)
            return true
        }
        #expect(seen == [.zero])
    }

    @Test("a lane makes room among its own files while another disk holds the whole budget")
    func hangingNeighbor() throws {
        try fill(logCount: 4)
        budget.add(Self.limit)
        for _ in 0..<4 { node.settle() }
        try write(to: [try node.create(4)])
    }

    @Test("a search by time is refused if it may not open the indexes")
    func refusedTimestamps() throws {
        let log = try repairableLog()
        let access = DiskAccess.memoryOnly(now: 1)
        log.segments[0].files.release()
        log.segments[0].knownLargestTimestamp = nil
        log.segments[0].cache.trust(.files, access)
        budget.add(Self.limit)
        #expect(throws: LogError.self) { try log.search.requireTimestamps(access) }
        #expect(budget.refusalCount == 1)
    }

    @Test("connections shrink the budget as segments are closed, down to a floor")
    func connections() {
        let budget = FileBudget(limit: 15_000, descriptorLimit: 20_000)
        budget.add(11_250)
        budget.noteConnections(15_000)
        #expect(budget.excess(over: .closing) == 9_375 && !budget.exceeds(.reads))
        budget.add(-11_000)
        for (count, limit) in [(15_000, 2_500), (20_000, 1_250), (2_500, 15_000), (0, 15_000)] {
            budget.noteConnections(count)
            #expect(budget.limit == limit)
        }
    }

    @Test("logs that are closed at any time keep their records", arguments: 1...6)
    func anyOrder(seed: Int) throws {
        var generator = SeededGenerator(seed: UInt64(seed))
        try fill(logCount: 2)
        var counts = [2, 2]
        for _ in 0..<80 {
            let number = Int(generator.next() % 2)
            let log = node.logs[number]
            switch generator.next() % 12 {
            case 0: try log.roll()
            case 1: try node.manager.checkpoint()
            case 2:
                counts[number] = max(counts[number] - 1, 1)
                try log.truncate(to: Offset(Int64(counts[number])))
            case 3:
                node.settle()
                try restart(cleanly: generator.chance(1, in: 2))
            case 4, 5: _ = log.files.closeActiveSegment(startsSyncs: true)
            case 6, 7:
                while log.files.closeActiveSegment(startsSyncs: true) { node.settle() }
                log.files.closeSealedSegments { _ in true }
            case 8:
                node.settle()
                #expect(try values(of: log).count == counts[number] && log.repairs.firstSuspectOffset == nil)
            default:
                node.lane.poll(waitNanoseconds: 0)
                _ = try log.appendAsLeader(
                    TestBatches.batch(value: Array(Self.padding.utf8)), leaderEpoch: LeaderEpoch(1),
                    durably: true, mayDeferWrite: true)
                counts[number] += 1
            }
        }
        node.settle()
        try restart(cleanly: false)
        #expect(try node.logs.map { try values(of: $0).count } == counts)
    }
}
