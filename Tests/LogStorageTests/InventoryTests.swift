import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Logs that differ from their inventory")
struct InventoryTests {
    private typealias Node = LogManagerTests.Node
    private let partition = TopicPartition(topic: "t", partition: 0)
    private let first = "/one/t-0/00000000000000000000.log"
    private let size = TestBatches.batch().byteCount

    /// A node whose log has `count` checkpointed records. About 50 fill a segment.
    private func node(_ count: Int) throws -> Node {
        let node = try Node(directories: ["/one"])
        node.store.noteRegistration(brokerEpoch: 5)
        let log = try node.manager.create(partition, settings: LogFixture.smallSegments())
        try node.append(count, to: log)
        try node.manager.checkpoint()
        return node
    }

    private func log(_ node: Node) throws -> PartitionLog { try #require(node.manager[partition]) }

    private func stop(_ node: Node) {
        node.manager.close()
        node.store.markCleanShutdown(brokerEpoch: 5)
    }

    private func range(_ start: Int64, _ end: Int64) -> Range<Offset> { Offset(start)..<Offset(end) }

    @Test(
        "a lost first segment is damage, also if other files are lost with it",
        arguments: [
            [], [LogLayout.cleanShutdownMarker], [LogLayout.inventory],
            [LogLayout.recoveryPointCheckpoint, LogLayout.logStartOffsetCheckpoint],
        ])
    func lostStart(others: [String]) throws {
        let node = try node(150)
        let second = try log(node).segments[1].baseOffset
        stop(node)
        for path in [first] + others.map({ "/one/" + $0 }) { try node.fileSystem.remove(path) }
        // The second start must not take the empty file for an intact one.
        for _ in 0..<2 {
            try node.restart()
            #expect(try log(node).logStartOffset == .zero)
            #expect(try log(node).repairs.damagedRanges == [Offset.zero..<second])
            try node.manager.checkpoint()
        }
    }

    @Test("a segment that Kafka's retention has deleted in between is no damage")
    func deletedByKafka() throws {
        let node = try node(150)
        let second = try log(node).segments[1].baseOffset
        stop(node)
        try node.fileSystem.remove(first)
        // Kafka lists no log that starts with its first segment.
        try OffsetCheckpoint().write(to: "/one/" + LogLayout.logStartOffsetCheckpoint, node.fileSystem)
        try CleanShutdownMarker(brokerEpoch: 9).write(
            to: "/one/" + LogLayout.cleanShutdownMarker, node.fileSystem)
        try node.restart()
        #expect(try log(node).logStartOffset == second)
        #expect(node.store.directories[0].directory.ledger.totals.foundCount == 0)
    }

    @Test(
        "damage in the last checkpointed batch costs no other record after a crash",
        arguments: [6, 11, 65], [0, 10])
    func atRecoveryPoint(byte: Int, laterCount: Int) throws {
        let node = try node(20)
        try node.append(laterCount, to: try log(node))
        node.disk.flipBits(of: first, at: 19 * size + byte, mask: [0x80])
        try node.restart()
        #expect(try log(node).repairs.damagedRanges == [range(19, 20)])
        #expect(try log(node).logEndOffset == Offset(Int64(20 + laterCount)))
    }

    @Test("zeros that end inside a base offset do not hide the records before it")
    func zeroedBaseOffset() throws {
        let node = try node(40)
        var bytes = try #require(node.disk.writtenBytes(first))
        for index in 0..<7 * size + 8 { bytes[index] = 0 }
        node.disk.overwrite(first, with: bytes)
        try node.restart()
        #expect(try log(node).repairs.damagedRanges == [range(0, 8)])
    }

    @Test("a damaged base offset does not end the replay of the producer state unnoticed")
    func flippedBaseOffset() throws {
        let node = try node(40)
        node.disk.flipBits(of: first, at: 5 * size + 5, mask: [1])
        try node.restart()
        #expect(try log(node).repairs.damagedRanges == [range(5, 6)])
    }

    @Test("a commit marker that was missing during recovery does not leave its records aborted")
    func missingCommit() throws {
        let node = try node(0)
        for sequence: Int32 in 0..<2 {
            let batch = TestBatches.batch(
                producerID: 7, producerEpoch: 0, sequence: sequence, isTransactional: true)
            _ = try log(node).appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
            let marker = TestBatches.marker(isAbort: sequence == 1, producerID: 7, producerEpoch: 0)
            _ = try log(node).appendAsLeader(
                marker, leaderEpoch: LeaderEpoch(0), origin: .coordinator, durably: true)
            try log(node).roll()
            try log(node).syncNow()
        }
        stop(node)
        let whole = try #require(node.disk.writtenBytes(first))
        node.disk.overwrite(first, with: Array(whole.prefix(size)))
        for path in node.disk.allPaths where path.hasSuffix(".snapshot") || path.hasSuffix("2.index") {
            try node.fileSystem.remove(path)
        }
        try node.restart()
        #expect(try repair(node, range(1, 2), from: whole, byteCount: whole.count - size))
        try check(node, at: Offset(2))
        #expect(try repair(node, nil, from: whole, byteCount: 0))
        let aborted = try log(node).abortedTransactions(from: .zero, upTo: Offset(4))
        #expect(aborted.map(\.firstOffset) == [Offset(2)])
    }

    @Test("the records between two faults stay readable", arguments: [16, 65])
    func twoFaults(byte: Int) throws {
        let node = try node(40)
        for offset in [5, 30] { node.disk.flipBits(of: first, at: offset * size + byte, mask: [1]) }
        try node.restart()
        #expect(try log(node).repairs.damagedRanges == [range(5, 6), range(30, 31)])
        let slice = try log(node).read(from: Offset(6), maximumByteCount: 1 << 20, limit: .logEnd).slice
        #expect(slice?.nextOffset == Offset(30) && slice?.byteCount == 24 * size)
    }

    @Test("a power loss at any write of a repair leaves the damaged segment or the whole one")
    func powerFailsInRepair() throws {
        for change in 1...200 {
            let node = try node(150)
            let whole = try #require(try AtomicFile.read(first, maximumByteCount: 1 << 20, node.fileSystem))
            node.disk.flipBits(of: first, at: 7 * size + 65, mask: [1])
            try check(node)
            node.disk.install(.losingPower(atChange: change))
            let isRepaired = (try? repair(node, from: whole)) == true
            node.disk.liftFaults()
            try node.restart(power: true)
            try check(node)
            if try !isRepaired && log(node).repairs.lacksRecords { #expect(try repair(node, from: whole)) }
            #expect(try AtomicFile.read(first, maximumByteCount: 1 << 20, node.fileSystem) == whole)
            #expect(try log(node).repairs.damagedParts.isEmpty && log(node).logEndOffset == Offset(150))
            if isRepaired { return #expect(change > 10) }
        }
        Issue.record("the repair never ends")
    }

    private func check(_ node: Node, at offset: Offset = .zero) throws {
        let check = try #require(SegmentCheck(of: try log(node), at: offset))
        check.run { _, _ in true }
        #expect(try check.finish(in: log(node)))
    }

    private func repair(_ node: Node, from whole: [UInt8]) throws -> Bool {
        try repair(node, range(7, 8), from: whole, byteCount: size)
    }

    private func repair(_ node: Node, _ wanted: Range<Offset>?, from whole: [UInt8], byteCount: Int) throws
        -> Bool
    {
        let repair = LogRepair(try log(node), in: node.manager)
        guard case .rewrite(let rewrite) = try repair.nextStep(mayGiveUp: false) else { return false }
        try rewrite.begin { _, _ in true }
        #expect(rewrite.wanted == wanted)
        let start = Int(wanted?.lowerBound.rawValue ?? 0) * size
        try rewrite.take(.batches(BufferSlice(IOBuffer(copying: Array(whole[start...])))))
        #expect(rewrite.copiedByteCount == byteCount)
        var failure: String?
        repair.commit(rewrite) { failure = $0 }
        repair.end(obstacle: failure, hasNoCopy: false) {}
        while failure == nil, let offset = try log(node).repairs.firstSuspectOffset {
            try check(node, at: offset)
        }
        return failure == nil
    }
}
