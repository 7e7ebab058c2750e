import Base
import SimulationKit
import Testing

@testable import DMQLog

@Suite("A durable log on a disk that fails", .timeLimit(.minutes(10)))
struct PowerCutTests {
    /// What the log has acknowledged.
    private struct Promises {
        var syncedEnd: Int64 = 0
        var writtenEnd: Int64 = 0
        var trimmedEnd: Int64 = 0
        /// A trim that was not acknowledged may have taken effect.
        var requestedTrim: Int64 = 0
    }

    /// Appends, rolls, trims, checkpoints and closes, up to the first error.
    private func work(on disk: SimulatedDisk, seed: UInt64, closes: Bool = true) async -> (
        Promises, DurableLog?
    ) {
        var promises = Promises()
        guard let log = try? await disk.openLog(.smallSegments, seed: seed) else { return (promises, nil) }
        do throws(DurableLogError) {
            for step in 0..<9 {
                let durability: AppendDurability = [2, 3, 5, 8].contains(step) ? .written : .synced
                let records = (promises.writtenEnd..<promises.writtenEnd + 2).map { numbered($0) }
                promises.writtenEnd = try await log.append(records, durability: durability).upperBound
                if durability == .synced { promises.syncedEnd = promises.writtenEnd }
                if step == 3 {
                    promises.requestedTrim = 7
                    try await log.trim(before: 7)
                    promises.trimmedEnd = 7
                }
                if step == 5 {
                    try await log.sync()
                    promises.syncedEnd = promises.writtenEnd
                    disk.clock.advance(milliseconds: 31_000)
                }
            }
            guard closes else { return (promises, log) }
            try await log.close()
            promises.syncedEnd = promises.writtenEnd
        } catch {}
        return (promises, log)
    }

    private func check(_ disk: SimulatedDisk, _ promises: Promises, end: Int64, _ note: Comment) async throws
    {
        let log = try await disk.openLog(.smallSegments)
        let (offsets, (records, failure)) = (log.offsets, await log.read().allUntilFailure())
        #expect(failure == nil && log.damage.isEmpty, note)
        #expect((promises.trimmedEnd...promises.requestedTrim).contains(offsets.lowerBound), note)
        // Each batch has two records, and is kept whole or not at all.
        #expect(offsets.upperBound >= end && offsets.upperBound % 2 == 0, note)
        #expect(records.map(\.value) == offsets.map { numbered($0).value }, note)
        #expect(try await log.append(numbered(0)) == offsets.upperBound, note)
    }

    private func changeCount() async -> Int {
        let disk = SimulatedDisk(seed: 0)
        let (promises, _) = await work(on: disk, seed: 0)
        #expect(promises.syncedEnd == 18)
        return disk.changeCount
    }

    @Test(
        "acknowledged appends and trims survive a power cut at every write",
        arguments: 1...3 as ClosedRange<UInt64>)
    func powerCuts(round: UInt64) async throws {
        for change in 1...(await changeCount()) {
            let seed = round * 1000 + UInt64(change)
            var generator = SeededGenerator(seed: seed)
            let disk = SimulatedDisk(seed: seed)
            disk.install(.losingPower(atChange: change))
            let (promises, log) = await work(on: disk, seed: seed)
            disk.losePower()
            try? await log?.close()
            let report = disk.crash(&generator, mode: round == 1 ? .loseAll : nil)
            disk.liftFaults()
            try await check(
                disk, promises, end: promises.syncedEnd, "seed \(seed), change \(change), \(report)")
        }
    }

    @Test(
        "a full disk or an I/O error at any write ends each call, and loses no synced append",
        arguments: [true, false])
    func failures(isFull: Bool) async throws {
        for change in 1...(await changeCount()) {
            let seed = UInt64(change)
            var generator = SeededGenerator(seed: seed)
            let disk = SimulatedDisk(seed: seed)
            disk.install(.failing(change: change, isFull ? .noSpace : .inputOutput))
            let (promises, log) = await work(on: disk, seed: seed)
            try? await log?.close()
            disk.crash(&generator)
            disk.liftFaults()
            try await check(disk, promises, end: promises.syncedEnd, "seed and change \(change)")
        }
    }

    /// Queues appends and a close for one round of the log's thread, and then installs the faults.
    private func appendTogether(on disk: SimulatedDisk, _ faults: (_ changeCount: Int) -> DiskFaultPlan)
        async throws -> (results: [Result<Int64, any Error>], changeCount: Int)
    {
        let log = try await disk.openLog(.smallSegments)
        try await log.append(numbered(100))
        let pause = await log.holdThread()
        var tasks: [Task<Int64, any Error>] = []
        for number: Int64 in 0..<10 {
            let durability: AppendDurability = number % 3 == 1 ? .written : .synced
            tasks.append(Task { try await log.append(numbered(number), durability: durability) })
            await yield { log.requestCount == tasks.count }
        }
        // An append that has reached the log's thread ends as if it had not been cancelled.
        tasks[4].cancel()
        let before = disk.changeCount
        disk.install(faults(before))
        async let closed: Void? = try? log.close()
        pause.end()
        await closed
        var results: [Result<Int64, any Error>] = []
        for task in tasks { results.append(await task.result) }
        return (results, disk.changeCount)
    }

    @Test(
        "on a disk that fills while the log closes, appends are at their offsets or not in the log",
        arguments: [true, false])
    func concurrentFailures(staysFull: Bool) async throws {
        let healthy = try await appendTogether(on: SimulatedDisk(seed: 0)) { _ in .none }
        #expect(try healthy.results.map { try $0.get() } == Array(1...10))
        var refusedCount = 0
        for change in 1...healthy.changeCount {
            var generator = SeededGenerator(seed: UInt64(change))
            let disk = SimulatedDisk(seed: UInt64(change))
            let (results, _) = try await appendTogether(on: disk) { _ in
                staysFull ? .failing(fromChange: change, .noSpace) : .failing(change: change, .noSpace)
            }
            disk.killProcesses(&generator)
            disk.liftFaults()
            let values = try await disk.openLog(.smallSegments).read().all().map(\.value)
            for (number, result) in results.enumerated() {
                let found = values.firstIndex(of: numbered(Int64(number)).value)
                switch result {
                case .success(let offset): #expect(found == Int(offset), "change \(change), append \(number)")
                case .failure(DurableLogError.inputOutput): continue
                case .failure(let error):
                    refusedCount += 1
                    #expect(found == nil, "change \(change), append \(number), \(error)")
                }
            }
        }
        #expect(refusedCount > 0)
    }

    @Test("a trim that a full disk has refused is durable when it is repeated")
    func repeatedTrim() async throws {
        var generator = SeededGenerator(seed: 1)
        let disk = SimulatedDisk(seed: 1)
        let log = try await disk.openLog()
        try await log.appendNumbered(0..<3)
        disk.install(DiskFaultPlan([DiskFault([.write], trigger: .from(1), effect: .fail(.noSpace))]))
        await #expect(throws: DurableLogError.self) { try await log.trim(before: 2) }
        disk.liftFaults()
        try await log.trim(before: 2)
        disk.losePower()
        try? await log.close()
        disk.crash(&generator, mode: .loseAll)
        #expect(try await disk.openLog().offsets == 2..<3)
    }

    @Test("written appends survive the end of the process")
    func kill() async throws {
        var generator = SeededGenerator(seed: 1)
        let disk = SimulatedDisk(seed: 1)
        let (promises, log) = await work(on: disk, seed: 1, closes: false)
        #expect(promises.writtenEnd > promises.syncedEnd)
        disk.killProcesses(&generator)
        try? await log?.close()
        try await check(disk, promises, end: promises.writtenEnd, "seed 1")
    }
}
