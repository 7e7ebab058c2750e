import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Truncation of damaged logs")
struct DamageTruncationTests {
    private static let firstSegment = LogFixture.path + "/00000000000000000000.log"

    private func append(_ count: Int, to log: PartitionLog, _ fixture: LogFixture) throws {
        for _ in 0..<count {
            _ = try log.appendAsLeader(TestBatches.batch(), leaderEpoch: LeaderEpoch(0), durably: true)
        }
        fixture.settle()
    }

    /// A log of 200 synced records in several segments, with damage from offset 20 that recovery has found.
    /// - Parameter byte: of the batch, which is changed; nil: the segment ends before the batch.
    private func damagedLog(_ fixture: LogFixture, byte: Int?) throws -> PartitionLog {
        try append(200, to: try fixture.open(), fixture)
        var generator = SeededGenerator(seed: 1)
        fixture.disk.killProcesses(&generator)
        fixture.mountAgain()
        let position = 20 * TestBatches.batch().byteCount
        if let byte {
            fixture.disk.flipBits(of: Self.firstSegment, at: position + byte, mask: [0x40])
        } else {
            try fixture.fileSystem.open(Self.firstSegment, .readWrite).truncate(to: Int64(position))
        }
        // Recovery reads a segment without an index again.
        try fixture.fileSystem.remove(LogFixture.path + "/00000000000000000000.index")
        return try fixture.open(recoveryPoint: Offset(200))
    }

    @Test(
        "a truncation before, at or within a hole removes it, and the log goes on",
        arguments: [8, 16, 65, nil] as [Int?], [10, 20, 25] as [Int64])
    func truncation(byte: Int?, offset: Int64) throws {
        let fixture = try LogFixture()
        let log = try damagedLog(fixture, byte: byte)
        #expect(log.repairs.firstDamagedOffset == Offset(20) && log.logEndOffset == Offset(200))
        let end = min(offset, 20)
        #expect(try log.truncate(to: Offset(offset)) == Offset(end))
        #expect(log.repairs.firstDamagedOffset == nil)
        try append(100, to: log, fixture)
        #expect(try values(of: log).map(\.offset) == Array(0..<(end + 100)))
    }

    @Test("a truncation behind a hole leaves it")
    func behind() throws {
        let fixture = try LogFixture()
        let log = try damagedLog(fixture, byte: 65)
        #expect(try log.truncate(to: Offset(150)) == Offset(150))
        #expect(log.repairs.firstDamagedOffset == Offset(20))
    }
}
