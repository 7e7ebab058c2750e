import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("A restart without a loss of power after a failed sync")
struct FailedSyncRecoveryTests {
    private static let partition = TopicPartition(topic: "t", partition: 0)
    private let node: LogManagerTests.Node
    private let log: PartitionLog

    /// Five records lie below the recovery point.
    init() throws {
        node = try LogManagerTests.Node(directories: ["/one"])
        log = try node.manager.create(Self.partition, settings: LogFixture.smallSegments())
        try node.append(5, to: log)
        try node.manager.checkpoint()
    }

    /// What the restarted process counts as synced is still there after a loss of power.
    private func expectRecoveredRecordsToBeDurable() throws {
        try node.restart()
        let recovered = try #require(node.manager[Self.partition])
        #expect(recovered.syncedEndOffset >= Offset(5))
        #expect(node.disk.allPaths.filter(node.disk.showsLostBytes) == [])
        let offsets = try values(of: recovered).map(\.offset)
        try node.manager.checkpoint()
        try node.restart(power: true)
        let found = try #require(node.manager[Self.partition])
        #expect(found.damage.isEmpty)
        #expect(try values(of: found).map(\.offset) == offsets)
    }

    @Test("records that only the page cache has do not count as durable")
    func failedSync() throws {
        node.disk.install(
            DiskFaultPlan([
                DiskFault([.sync], paths: .hasSuffix(".log"), trigger: .from(1), effect: .fail(.inputOutput))
            ]))
        try node.append(30, to: log)
        #expect(log.directory.failure != nil)
        node.disk.liftFaults()
        try expectRecoveredRecordsToBeDurable()
    }

    @Test("a failed write-back that no sync has reported does not fail the next start")
    func unreportedError() throws {
        for _ in 0..<30 {
            _ = try log.appendAsLeader(TestBatches.batch(), leaderEpoch: LeaderEpoch(0), durably: false)
        }
        node.settle()
        var generator = SeededGenerator(seed: 1)
        node.disk.killProcesses(&generator)
        for path in node.disk.allPaths { node.disk.failWriteBack(of: path) }
        try expectRecoveredRecordsToBeDurable()
        // The segment and its offset index.
        #expect(node.sink.lines(containing: "unsynced writes of the previous process were lost").count == 2)
    }

    @Test("a start after a clean shutdown keeps the page cache")
    func cleanStart() throws {
        node.manager.close()
        node.store.markCleanShutdown()
        try node.restart()
        #expect(node.manager[Self.partition]?.logEndOffset == Offset(5))
        #expect(node.disk.count(.advise) == 0)
    }
}
