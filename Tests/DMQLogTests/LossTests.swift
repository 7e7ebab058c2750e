import Base
import SimulationKit
import SystemIO
import Testing

@testable import DMQLog

@Suite("Records that recovery takes out of a log", .timeLimit(.minutes(5)))
struct LossTests {
    private let segment = SimulatedDisk.segmentPath(0)

    /// Appends five records, cuts the power, and damages the second one.
    /// - Returns: the position of the damaged batch, and the bytes from there on.
    private func damage(_ disk: SimulatedDisk) async throws -> (position: Int, tail: [UInt8]) {
        var generator = SeededGenerator(seed: 1)
        let log = try await disk.openLog()
        let record = NewRecord(value: Array(repeating: 1, count: 5000))
        let byteCount = try BatchEncoder.byteCount(of: [record], defaultTimestamp: 0)
        let position = (log.offsets.count + 1) * byteCount
        for _ in 0..<5 { try await log.append(record) }
        disk.losePower()
        try? await log.close()
        disk.crash(&generator)
        disk.flipBits(of: segment, at: position + 100, mask: [1])
        return (position, Array(try #require(disk.writtenBytes(segment))[position...].prefix(4 * byteCount)))
    }

    /// The place of the loss that keeps the log from being opened.
    private func reportedLoss(_ disk: SimulatedDisk) async throws -> String? {
        do {
            try await disk.openLog().close()
            return nil
        } catch .recordsLost(let path, let position, _) {
            return "\(path)@\(position)"
        }
    }

    private func has(_ tail: [UInt8], in folders: [String], _ disk: SimulatedDisk) -> Bool {
        folders.contains {
            disk.writtenBytes("\($0)/00000000000000000000.log.aside")?.starts(with: tail) == true
        }
    }

    @Test("each opening throws a loss until it is accepted, and a later loss is thrown again")
    func accepting() async throws {
        let disk = SimulatedDisk(seed: 3)
        #expect(try await disk.acceptLoss().isEmpty && disk.allPaths.isEmpty)
        for end: Int64 in 1...2 {
            let (position, tail) = try await damage(disk)
            for _ in 0..<3 { #expect(try await reportedLoss(disk) == "\(segment)@\(position)") }
            let folders = try await disk.acceptLoss()
            #expect(folders.count == 1 && has(tail, in: folders, disk))
            #expect(try await disk.openLog().read().offsets() == Array(0..<end))
        }
    }

    @Test("a loss is not accepted while another process has the folder")
    func locked() async throws {
        let disk = SimulatedDisk(seed: 3)
        _ = try await damage(disk)
        #expect(try await reportedLoss(disk) != nil)
        let lock = try disk.mount().lock("\(SimulatedDisk.logFolder)/.lock")
        await #expect(throws: DurableLogError.inUse(path: SimulatedDisk.logFolder)) {
            try await disk.acceptLoss()
        }
        withExtendedLifetime(lock) {}
    }

    @Test("a full disk does not cost the records of a loss, before or after it is accepted")
    func fullDisk() async throws {
        let disk = SimulatedDisk(seed: 3)
        let (_, tail) = try await damage(disk)
        #expect(try await reportedLoss(disk) != nil)
        // The lost records would be enough to fill the reserve again.
        disk.setCapacity(disk.usedByteCount + (4 << 20) - 8192)
        #expect(try await reportedLoss(disk) != nil)
        let folders = try await disk.acceptLoss()
        #expect(try await reportedLoss(disk) == nil)
        #expect(has(tail, in: folders, disk))
    }

    @Test(
        "a quota does not cost the records of a loss, although the disk reports room",
        arguments: ["-stray", ".log.aside"])
    func quota(suffix: String) async throws {
        let disk = SimulatedDisk(seed: 3)
        let (_, tail) = try await damage(disk)
        disk.install(
            DiskFaultPlan([
                DiskFault(
                    paths: .hasSuffix(suffix), changesOnly: true, trigger: .from(1), effect: .fail(.noSpace))
            ]))
        await #expect(throws: DurableLogError.self) { try await disk.openLog() }
        disk.liftFaults()
        #expect(try await reportedLoss(disk) != nil)
        #expect(has(tail, in: try await disk.acceptLoss(), disk))
    }

    @Test(
        "a power cut at any write of the recovery neither hides the loss nor costs its records",
        arguments: [false, true])
    func interruptedRecovery(fillsDisk: Bool) async throws {
        for change in 1... {
            var generator = SeededGenerator(seed: UInt64(change))
            let disk = SimulatedDisk(seed: UInt64(change))
            let (_, tail) = try await damage(disk)
            disk.install(.losingPower(atChange: change))
            _ = try? await disk.openLog()
            let wasInterrupted = disk.hasLostPower
            disk.crash(&generator)
            disk.liftFaults()
            if fillsDisk { disk.setCapacity(disk.usedByteCount + (4 << 20) - 8192) }
            #expect(try await reportedLoss(disk) != nil, "change \(change)")
            #expect(has(tail, in: try await disk.acceptLoss(), disk), "change \(change)")
            #expect(try await disk.openLog().offsets == 0..<1, "change \(change)")
            if wasInterrupted { continue }
            #expect(change > 5)
            break
        }
    }
}
