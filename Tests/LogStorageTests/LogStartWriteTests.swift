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
        #expect(node.manager.noteLogStart(of: log) == nil)
        try log.advanceLogStart(to: Offset(7))
        let write = try #require(node.manager.noteLogStart(of: log))
        if isWritten { try write.write() }
        try node.restart(power: true)
        let again = try #require(node.manager[TopicPartition(topic: "t", partition: 0)])
        #expect(again.logStartOffset == Offset(isWritten ? 7 : 0))
        #expect(try values(of: again).first?.offset == (isWritten ? 7 : 0))
    }

    @Test("those that wait for the disk at the same time share a write")
    func shared() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let logs = try (0..<5).map { try log(Int32($0), node) }
        var writes: [LogStartWrite] = []
        for log in logs {
            try log.advanceLogStart(to: Offset(3))
            writes.append(try #require(node.manager.noteLogStart(of: log)))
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
        let write = try #require(node.manager.noteLogStart(of: log))
        node.disk.install(DiskFaultPlan([DiskFault([.sync], trigger: .from(1), effect: .fail(.inputOutput))]))
        #expect(throws: LogError.self) { try write.write() }
        #expect(log.directory.failure != nil)
    }
}
