import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("The reserve of a log directory")
struct ReserveTests {
    private static let reserve: Int64 = 8 << 20

    private func node() throws -> (LogManagerTests.Node, PartitionLog, metadata: PartitionLog) {
        let node = try LogManagerTests.Node(directories: ["/one"])
        node.configuration.reserveByteCount = Self.reserve
        try node.restart()
        var large = LogFixture.smallSegments()
        large.segmentByteCount = 1 << 20
        let log = try node.manager.create(TopicPartition(topic: "t", partition: 0), settings: large)
        var settings = LogFixture.smallSegments()
        settings.usesReserve = true
        let metadata = try node.manager.create(
            TopicPartition(topic: "__cluster_metadata", partition: 0), settings: settings)
        try node.append(1, to: log)
        try node.append(1, to: metadata)
        return (node, log, metadata)
    }

    /// The volume has so much left.
    private func leave(_ byteCount: Int64, _ node: LogManagerTests.Node) {
        node.disk.setCapacity(node.disk.usedByteCount + byteCount)
    }

    @Test("is left to the cluster's metadata, and appends go on when there is more room again")
    func reserve() throws {
        let (node, log, metadata) = try node()
        leave(Self.reserve / 2, node)
        node.store.watchDirectories()
        #expect(node.store.lacksRoom && !log.directory.isFull)
        #expect(throws: LogError.self) { try node.append(1, to: log) }
        try node.append(1, to: metadata)
        #expect(try values(of: log).count == 1)
        leave(Self.reserve * 2, node)
        node.store.watchDirectories()
        #expect(!node.store.lacksRoom)
        try node.append(1, to: log)
        #expect(log.syncedEndOffset == Offset(2) && metadata.syncedEndOffset == Offset(2))
    }

    @Test("is kept by a writer that is faster than the clock")
    func fastWriter() throws {
        let (node, log, _) = try node()
        leave(Self.reserve + (1 << 20), node)
        node.store.watchDirectories()
        #expect(!node.store.lacksRoom)
        // The directory check does not run again, so the log itself must notice the lack of space.
        #expect(throws: LogError.self) {
            for _ in 0..<100_000 {
                _ = try log.appendAsLeader(
                    TestBatches.batch(value: Array(repeating: 1, count: 3000)), leaderEpoch: LeaderEpoch(0),
                    durably: false)
                node.manager.lane.flush()
            }
        }
        #expect(try node.fileSystem.space(at: "/one").available > Self.reserve / 2)
    }

    /// Appends until one is refused or would have to wait, while no step can end.
    private func burst(into log: PartitionLog, on node: LogManagerTests.Node) throws -> Offset {
        let value = [UInt8](repeating: 1, count: 200_000)
        for _ in 0..<100 where !log.directory.awaitsRoom {
            _ = try? log.appendAsLeader(
                TestBatches.batch(value: value), leaderEpoch: LeaderEpoch(0), durably: true)
        }
        defer { node.settle() }
        return log.logEndOffset
    }

    private func logWithThreads(on node: LogManagerTests.Node) throws -> PartitionLog {
        (node.manager.lane.queue as? SimulatedAppendQueue)?.threadUse = .exceptForWrites
        let log = try node.manager.create(
            TopicPartition(topic: "burst", partition: 0), settings: LogConfiguration())
        try node.append(1, to: log)
        return log
    }

    @Test("is kept by a burst that is faster than the disk's threads")
    func queuedAllocations() throws {
        let (node, _, _) = try node()
        let log = try logWithThreads(on: node)
        leave(Self.reserve + (4 << 20), node)
        node.store.watchDirectories()
        let endOffset = try burst(into: log, on: node)
        #expect(log.syncedEndOffset == endOffset && endOffset > Offset(20))
        #expect(try node.fileSystem.space(at: "/one").available > Self.reserve - (1 << 20))

        // The claims have ended with their steps.
        leave(Self.reserve + (2 << 20), node)
        node.store.watchDirectories()
        #expect(!node.store.lacksRoom)
    }

    @Test("a burst waits for deleted topics before it fills the disk", arguments: [Int64(0), 8 << 20])
    func deletedTopics(reserve: Int64) throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        node.configuration.reserveByteCount = reserve
        try node.restart()
        let log = try logWithThreads(on: node)
        leave(12 << 20, node)
        node.store.watchDirectories()
        log.directory.expectFreed(1 << 30)
        let endOffset = try burst(into: log, on: node)
        #expect(log.directory.awaitsRoom && log.directory.rejectedAppendCount == 0)
        #expect(log.syncedEndOffset == endOffset && endOffset > Offset(20))
    }
}
