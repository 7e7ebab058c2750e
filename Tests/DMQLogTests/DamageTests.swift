import Base
import LogStorage
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import DMQLog

@Suite("Damaged folders", .timeLimit(.minutes(5)))
struct DamageTests {
    private let disk = SimulatedDisk(seed: 3)
    private let middle = SimulatedDisk.segmentPath(3)
    private let last = SimulatedDisk.segmentPath(6)

    /// Leaves the segments 0, 3 and 6, of three batches each.
    private func fill() async throws {
        let log = try await disk.openLog(.smallSegments)
        try await log.appendNumbered(0..<9)
        try await log.close()
    }

    /// Reads the folder in both ways, and expects the first `count` records and then the damage.
    private func expectDamage(after count: Int64, at place: String) async throws {
        for isOpen in [false, true] {
            let records =
                isOpen ? try await disk.openLog(.smallSegments).read() : try await disk.openPartition().read()
            let (found, failure) = await records.allUntilFailure()
            #expect(found.map(\.offset) == Array(0..<count), "open: \(isOpen)")
            #expect(failure?.place == place, "open: \(isOpen), \(String(describing: failure))")
        }
    }

    @Test(
        "a flipped bit in the offset, length, magic, checksum or records is reported with file and position",
        arguments: [2, 7, 8, 11, 16, 18, 100])
    func flippedBit(byte: Int) async throws {
        try await fill()
        disk.flipBits(of: middle, at: numberedBatchByteCount + byte, mask: [1])
        try await expectDamage(after: 4, at: "\(middle)@\(numberedBatchByteCount)")
        #expect(try await disk.openPartition().read(from: .offset(6)).offsets() == [6, 7, 8])
        #expect(try await disk.openLog().read(from: .offset(6)).offsets() == [6, 7, 8])
    }

    @Test("a segment that has lost its last batch is damaged", arguments: [3, 6] as [Int64])
    func cutSegment(baseOffset: Int64) async throws {
        try await fill()
        let path = SimulatedDisk.segmentPath(baseOffset)
        disk.overwrite(
            path, with: Array(try #require(disk.writtenBytes(path)).prefix(2 * numberedBatchByteCount)))
        try await expectDamage(after: baseOffset + 2, at: "\(path)@\(2 * numberedBatchByteCount)")
    }

    @Test("the offsets of lost records are not used again, and a trim gets rid of the damage")
    func goingOn() async throws {
        try await fill()
        disk.overwrite(last, with: [])
        let log = try await disk.openLog(.smallSegments)
        #expect(log.damage.map(\.place) == ["\(last)@0"])
        #expect(try await log.append(numbered(9)) == 9)
        try await log.trim(before: 9)
        #expect(try await log.read().offsets() == [9])
    }

    @Test("a wrong offset in the last batch of a log is damage, not a gap")
    func lastOffset() async throws {
        try await fill()
        disk.flipBits(of: last, at: 2 * numberedBatchByteCount + 6, mask: [1])
        try await expectDamage(after: 8, at: "\(last)@\(2 * numberedBatchByteCount)")
    }

    @Test("a read from an offset does not pass a batch that only seems to end before it")
    func shortenedBatch() async throws {
        let log = try await disk.openLog()
        for first: Int64 in [0, 3] { try await log.append((first..<first + 3).map { numbered($0) }) }
        try await log.close()
        let path = SimulatedDisk.segmentPath(0)
        // The last offset delta of the first batch becomes 0.
        disk.flipBits(of: path, at: 26, mask: [2])
        let folder = try await disk.openPartition()
        #expect(await folder.read(from: .offset(2)).allUntilFailure().failure?.place == "\(path)@0")
        #expect(try await folder.read(from: .offset(3)).offsets() == [3, 4, 5])
        #expect(try await disk.openLog().read(from: .offset(2)).allUntilFailure().failure?.place != nil)
    }

    @Test("a folder is refused if its lock cannot be looked at")
    func unreadableLock() async throws {
        try await fill()
        let fault = DiskFault(
            [.open], paths: .hasSuffix("/.lock"), trigger: .from(1), effect: .fail(.accessDenied))
        disk.install(DiskFaultPlan([fault]))
        let failure = await #expect(throws: DurableLogError.self) { try await disk.openPartition() }
        #expect(failure?.description.contains("\(SimulatedDisk.logFolder)/.lock") == true)
    }

    @Test("a missing segment is damage, not a gap")
    func missingSegment() async throws {
        try await fill()
        disk.erase(middle)
        for records in [try await disk.openPartition().read(), try await disk.openLog().read()] {
            let (found, failure) = await records.allUntilFailure()
            #expect(found.count == 3 && failure?.place != nil)
        }
    }

    @Test("a log whose partition folder is missing does not begin again at zero")
    func missingFolder() async throws {
        try await fill()
        disk.erase(SimulatedDisk.partitionFolder)
        for _ in 0..<2 {
            let failure = await #expect(throws: DurableLogError.self) { try await disk.openLog() }
            #expect(failure?.place == "\(SimulatedDisk.partitionFolder)@0")
        }
    }

    @Test("zeros after the last batch are its end, unless other bytes follow them")
    func zeros() async throws {
        try await fill()
        let padded = try #require(disk.writtenBytes(last)) + Array(repeating: 0, count: 1_200_000)
        disk.overwrite(last, with: padded)
        #expect(try await disk.openPartition().read().offsets() == Array(0..<9))
        disk.overwrite(last, with: padded + [1])
        let (found, failure) = try await disk.openPartition().read().allUntilFailure()
        #expect(found.count == 9 && failure?.place == "\(last)@\(3 * numberedBatchByteCount)")
    }

    @Test("a folder with an unfinished compaction is refused")
    func swap() async throws {
        try await fill()
        disk.plant(middle + ".swap", [])
        let expected = DurableLogError.needsRecovery(
            path: middle + ".swap", reason: "is left from an unfinished compaction")
        await #expect(throws: expected) { try await disk.openPartition() }
    }

    /// Appends as a broker with a journal, and cuts the power.
    private func crashBroker(_ mode: CrashMode) throws {
        let process = disk.mount()
        let store = try LogStore(
            LogStoreConfiguration(directoryPaths: [SimulatedDisk.logFolder]), fileSystem: process,
            timeSource: disk.clock, logger: .silent, newID: { UniqueID(high: 1, low: 1) })
        var options = JournalOptions()
        (options.demandCount, options.growthByteCount) = (0, 256 << 10)
        let queue = SimulatedAppendQueue(process, seed: 1)
        let journals = Journals(options: options, makeRunner: SimulatedJobRunner.maker(queue))
        let lane = LogLane(queue: queue, timeSource: disk.clock, journals: journals)
        let manager = LogManager(store: store, lane: lane)
        let log = try manager.create(
            TopicPartition(topic: "log", partition: 0), topicID: TopicID(UniqueID(high: 7, low: 7)),
            settings: LogConfiguration())
        for number: Int64 in 0..<6 {
            var batch = LogBatch()
            try batch.append(numbered(number, timestamp: 0))
            let finished = try batch.finish(.none)
            _ = try log.appendAsLeader(try #require(finished), leaderEpoch: LeaderEpoch(0), durably: true)
            for _ in 0..<50 {
                lane.turn(.requestsHandled, now: disk.clock.monotonicNanoseconds())
                lane.turn(.completions(waitNanoseconds: nil), now: disk.clock.monotonicNanoseconds())
            }
        }
        #expect(log.syncedEndOffset == Offset(6))
        var generator = SeededGenerator(seed: 1)
        disk.crash(&generator, mode: mode)
    }

    @Test("a folder whose records are only in a journal is refused")
    func unreplayedJournal() async throws {
        try crashBroker(.loseAll)
        let expected = DurableLogError.needsRecovery(
            path: "\(SimulatedDisk.logFolder)/dmq-journal-0",
            reason: "has records of log-0 that their segment lacks")
        await #expect(throws: expected) { try await disk.openPartition() }
    }

    @Test("a folder is read beside a journal if its segments have all the records")
    func redundantJournal() async throws {
        try crashBroker(.keepAll)
        #expect(disk.allPaths.contains { $0.contains("dmq-journal-") })
        #expect(try await disk.openPartition().read().offsets() == Array(0..<6))
    }
}
