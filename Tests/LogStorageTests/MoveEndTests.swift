import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("What happens while a move between log directories ends")
final class MoveEndTests {
    private let node: LogManagerTests.Node
    private let threads = SimulatedFileThreads()
    private let partition = TopicPartition(topic: "t", partition: 0)
    private let source: PartitionLog
    private let move: LogMove
    private var moved: PartitionLog?

    /// Runs a move until only the job that renames its copy is left.
    init() throws {
        node = try LogManagerTests.Node()
        try node.restart()
        let manager = node.manager
        (manager.lane.queue as? SimulatedAppendQueue)?.threadUse = .exceptForWrites
        source = try manager.create(partition, settings: LogFixture.smallSegments())
        try node.append(3, to: source)
        try source.compaction.setPurgedEndOffset(Offset(9))
        let target = node.store.directories[source.directory === node.store.directories[0].directory ? 1 : 0]
        move = try manager.beginMove(of: partition, to: target, id: (1, 2))
        node.settle()
        manager.fileWorker.submit = { [threads] in threads.add($1, then: $2) }
        manager.finishMove(of: partition, id: (3, 4)) { [unowned self] in moved = try? $0.get() }
        for _ in 0..<100 where !move.isCheckpointed {
            threads.step()
            node.settle()
        }
        try #require(move.isCheckpointed && move.isHandingOver && moved == nil)
    }

    private func settle() {
        repeat {
            threads.runAll()
            node.settle()
        } while !threads.isIdle
    }

    @Test("a change that was refused is not repeated before the end")
    func waiting() {
        var isSettled = false
        source.whenSettled { isSettled = true }
        node.settle()
        #expect(!isSettled)
        settle()
        #expect(isSettled && moved != nil)
    }

    @Test("the copy takes over a purged end offset that an election has lowered")
    func election() throws {
        try source.compaction.limitPurgedEndOffset()
        settle()
        #expect(moved?.compaction.purgedEndOffset == Offset(3))
        try node.restart(power: true)
        #expect(node.manager[partition]?.compaction.purgedEndOffset == Offset(3))
    }

    @Test("the next log of that name waits until the copy of a deleted one is removed")
    func deletion() throws {
        node.manager.delete(partition, id: (5, 6))
        // The source's disk is quicker than the target's.
        try node.manager.deletions.finish(partition)
        node.manager.cordonedPaths = [source.directory.path]
        let next = try node.manager.create(partition, settings: LogFixture.smallSegments())
        try node.append(2, to: next)
        settle()
        #expect(next.directory === move.target.directory && next.directory.failure == nil)
        try node.restart(power: true)
        #expect(node.manager[partition]?.logEndOffset == Offset(2))
    }
}
