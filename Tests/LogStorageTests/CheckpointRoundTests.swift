import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Checkpoints that other work comes between")
struct CheckpointRoundTests {
    private let partition = TopicPartition(topic: "t", partition: 0)

    private func snapshots(_ node: LogManagerTests.Node) throws -> [Offset] {
        try node.fileSystem.contents(ofDirectory: "/one/t-0").compactMap { entry in
            LogLayout.parse(fileName: entry.name).flatMap {
                $0.kind == .producerSnapshot ? $0.baseOffset : nil
            }
        }.sorted()
    }

    private func append(_ sequence: Int32, to log: PartitionLog, _ node: LogManagerTests.Node) throws {
        _ = try log.appendAsLeader(
            TestBatches.batch(producerID: 7, producerEpoch: 0, sequence: sequence),
            leaderEpoch: LeaderEpoch(0),
            durably: true)
        node.settle()
    }

    @Test("orderly restarts leave one producer snapshot")
    func snapshotsOfRestarts() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let partition = TopicPartition(topic: "t", partition: 0)
        _ = try node.manager.create(partition, settings: LogFixture.smallSegments())
        for _ in 0..<4 {
            try node.append(1, to: try #require(node.manager[partition]))
            node.manager.close()
            node.store.markCleanShutdown()
            try node.restart(power: true)
        }
        #expect(try node.manager[partition]?.place.snapshotOffsets() == [Offset(4)])
    }

    @Test("a start that finds a damaged segment keeps the earlier producer snapshot")
    func snapshotsBesideDamage() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let partition = TopicPartition(topic: "t", partition: 0)
        let first = try node.manager.create(partition, settings: LogFixture.smallSegments())
        try node.append(2, to: first)
        try first.roll()
        for isLast in [false, true] {
            try node.append(1, to: try #require(node.manager[partition]))
            node.manager.close()
            node.store.markCleanShutdown()
            if isLast { node.disk.erase("/one/t-0/" + LogLayout.fileName(.log, .zero)) }
            try node.restart(power: true)
        }
        let log = try #require(node.manager[partition])
        #expect(!log.repairs.damagedParts.isEmpty)
        #expect(try log.place.snapshotOffsets().contains(Offset(3)))
    }

    @Test("an idempotent producer leaves one snapshot at the log's end, however many checkpoints there are")
    func snapshotsDoNotPileUp() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        var settings = LogFixture.smallSegments()
        settings.segmentByteCount = 1 << 20
        let log = try node.manager.create(partition, settings: settings)
        for sequence in 0..<20 {
            try append(Int32(sequence), to: log, node)
            try node.manager.checkpoint()
        }
        #expect(try snapshots(node) == [Offset(20)])
        // The snapshot at a segment's base offset is kept, for a truncation to that offset.
        try log.roll()
        for sequence in 20..<25 {
            try append(Int32(sequence), to: log, node)
            try node.manager.checkpoint()
        }
        #expect(try snapshots(node) == [Offset(20), Offset(25)])
        try node.restart(power: true)
        let found = try #require(node.manager[partition])
        #expect(found.producerEntries.first?.lastSequence == SequenceNumber(24))
    }

    @Test("nothing is synced on the lane for a log whose round another thread has synced")
    func lane() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let log = try node.manager.create(partition, settings: LogFixture.smallSegments())
        for sequence in 0..<3 { try append(Int32(sequence), to: log, node) }
        try node.manager.checkpoint()
        for sequence in 3..<10 { try append(Int32(sequence), to: log, node) }
        let round = node.manager.beginCheckpoint()
        #expect(round.needsSync)
        round.syncLogs()
        // What comes meanwhile is the next round's.
        try append(10, to: log, node)
        let before = node.disk.count(.sync) + node.disk.count(.syncDirectory)
        node.manager.applyRound(round)
        #expect(node.disk.count(.sync) + node.disk.count(.syncDirectory) == before)
        #expect(round.needsFiles)
        try round.writeFiles()
        try node.manager.finish(round)
        #expect(log.checkpoints.recoveryPoint == Offset(10))
        #expect(!round.needsFiles)
    }

    @Test("a log that is cut while its round is under way is left out of it", arguments: 0...2)
    func cut(step: Int) throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        let log = try node.manager.create(partition, settings: LogFixture.smallSegments())
        for sequence in 0..<10 { try append(Int32(sequence), to: log, node) }
        let round = node.manager.beginCheckpoint()
        func cut(at moment: Int) throws {
            guard moment == step else { return }
            try log.truncate(to: Offset(4))
            for sequence in 4..<20 { try append(Int32(sequence), to: log, node) }
        }
        try cut(at: 0)
        round.syncLogs()
        try cut(at: 1)
        node.manager.applyRound(round)
        try cut(at: 2)
        try round.writeFiles()
        try node.manager.finish(round)
        #expect(log.checkpoints.recoveryPoint <= Offset(4))
        #expect(node.store.directories[0].checkpoints[partition].recoveryPoint ?? .zero <= Offset(4))
        #expect(try snapshots(node).allSatisfy { $0 != Offset(10) })
        let names = try node.fileSystem.contents(ofDirectory: "/one/t-0").map(\.name)
        #expect(!names.contains { $0.hasSuffix(LogLayout.temporarySuffix) })
        try node.restart(power: true)
        #expect(node.manager[partition]?.logEndOffset == Offset(20))
    }
}
