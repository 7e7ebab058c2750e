import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("A log start offset that is durable before a response is sent")
struct LogStartWriteTests {
    private func log(_ number: Int32, _ node: LogManagerTests.Node) throws -> PartitionLog {
        let log = try node.manager.create(
            TopicPartition(topic: "t", partition: number), settings: LogFixture.smallSegments())
        try node.append(10, to: log)
        log.advanceHighWatermark(to: Offset(10))
        return log
    }

    @Test("deleted records stay deleted when the power goes right after", arguments: [false, true])
    func survives(isWritten: Bool) throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let log = try log(0, node)
        try node.manager.checkpoint()
        #expect(log.checkpoints.noteLogStart() == nil)
        try log.advanceLogStart(to: Offset(7))
        let write = try #require(log.checkpoints.noteLogStart())
        if isWritten { try write.write() }
        try node.restart(power: true)
        let again = try #require(node.manager[TopicPartition(topic: "t", partition: 0)])
        #expect(again.logStartOffset == Offset(isWritten ? 7 : 0))
        #expect(try values(of: again).first?.offset == (isWritten ? 7 : 0))
    }

    @Test("a follower confirms its log start offset when that is on the disk")
    func follower() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let log = try log(0, node)
        var steps: [() -> Void] = []
        node.manager.fileWorker.submit = { _, work, then in steps += [work, then] }
        try log.checkpoints.advanceLogStartDurably(to: Offset(7))
        #expect(log.logStartOffset == Offset(7) && log.checkpoints.confirmedLogStartOffset == .zero)
        while !steps.isEmpty { steps.removeFirst()() }
        #expect(log.checkpoints.confirmedLogStartOffset == Offset(7))
        try node.restart(power: true)
        #expect(node.manager.all.map(\.logStartOffset) == [Offset(7)])
    }

    @Test("a follower does not confirm a log start offset whose write has failed, and writes it again")
    func followerOnFullDisk() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let log = try log(0, node)
        node.disk.install(DiskFaultPlan([DiskFault([.rename], trigger: .from(1), effect: .fail(.noSpace))]))
        for start in [Offset(5), Offset(7)] {
            #expect(throws: LogError.self) { try log.checkpoints.advanceLogStartDurably(to: start) }
            #expect(log.logStartOffset == start && log.checkpoints.confirmedLogStartOffset == .zero)
        }
        node.disk.liftFaults()
        try log.checkpoints.retryLogStartWrite()
        #expect(log.checkpoints.confirmedLogStartOffset == Offset(7))
        try node.restart(power: true)
        #expect(node.manager.all.map(\.logStartOffset) == [Offset(7)])
    }

    @Test("a producer of deleted segments is known after a power loss", arguments: [false, true])
    func producerState(hasLostSnapshots: Bool) throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        var log: PartitionLog { get throws { try #require(node.manager.all.first) } }
        func isDuplicate() throws -> Bool {
            let now = node.clock.wallClockMilliseconds()
            let batch = TestBatches.batch(timestamp: now, producerID: 7, producerEpoch: 0, sequence: 0)
            return try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true).isDuplicate
        }
        _ = try self.log(0, node)
        #expect(try !isDuplicate())
        try node.append(80, to: log)
        if hasLostSnapshots { try node.restart(power: true) }
        try log.advanceHighWatermark(to: Offset(90))
        try log.advanceLogStart(to: Offset(80))
        #expect(node.manager.deleteOldSegments() > 0)
        try log.truncate(to: Offset(90))
        try node.restart(power: true)
        #expect(try isDuplicate())
    }

    @Test("those that wait for the disk at the same time share a write")
    func shared() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let logs = try (0..<5).map { try log(Int32($0), node) }
        var writes: [LogStartWrite] = []
        for log in logs {
            try log.advanceLogStart(to: Offset(3))
            writes.append(try #require(log.checkpoints.noteLogStart()))
        }
        let before = node.disk.count(.rename)
        for write in writes { try write.write() }
        // One rename is the inventory's.
        #expect(node.disk.count(.rename) == before + 2)
        try node.restart(power: true)
        for log in node.manager.all { #expect(log.logStartOffset == Offset(3)) }
        #expect(node.manager.all.count == 5)
    }

    @Test("a disk that fails is told, and takes the directory offline")
    func failure() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let log = try log(0, node)
        try log.advanceLogStart(to: Offset(5))
        let write = try #require(log.checkpoints.noteLogStart())
        node.disk.install(DiskFaultPlan([DiskFault([.sync], trigger: .from(1), effect: .fail(.inputOutput))]))
        #expect(throws: LogError.self) { try write.write() }
        #expect(log.directory.failure != nil)
    }
}
