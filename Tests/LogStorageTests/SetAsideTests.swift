import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Records that are set aside")
struct SetAsideTests {
    private let size = ReplicaFixture.batchByteCount

    private func folders(in directory: LogDirectory) -> [StrayFolder] {
        directory.strays.list()
        directory.strays.summarize()
        return directory.strays.known
    }

    @Test("the reason decides whether a truncation keeps its records", arguments: RemovalReason.allCases)
    func reasons(_ reason: RemovalReason) throws {
        let node = try ReplicaFixture(count: 25)
        try node.log.truncate(to: Offset(7), because: reason)
        let summaries = folders(in: node.directory).map(\.summary)
        node.disk.crash(&node.generator, mode: .loseAll)
        try node.start()
        #expect(try node.served == Array(0..<7) && node.kept == (reason.setsAside ? Set(7..<25) : []))
        #expect(node.directory.strays.list().map(\.summary) == summaries)
        guard reason.setsAside else { return }
        let folder = try #require(node.directory.strays.known.first)
        #expect(
            folder.reason == reason && folder.isLoss == reason.isLoss
                && folder.topicID == ReplicaFixture.topicID)
        #expect(folder.summary?.offsets == Offset(7)..<Offset(25) && folder.summary?.recordCount == 18)
        try node.directory.strays.remove(folder, because: "the test discards it")
        node.disk.crash(&node.generator, mode: .loseAll)
        #expect(node.kept.isEmpty)
    }

    @Test(
        "a power loss at any write leaves each record in the log or set aside",
        arguments: ["cut", "restart", "recovery"])
    func powerLoss(during step: String) throws {
        for change in 1... {
            let node = try ReplicaFixture(count: 25)
            node.generator = SeededGenerator(seed: UInt64(change))
            if step == "recovery" { node.disk.flipBits(of: node.segment(0), at: 7 * size + 200, mask: [1]) }
            node.disk.install(.losingPower(atChange: change))
            switch step {
            case "cut": _ = try? node.log.truncate(to: Offset(7), because: .shorterLeader)
            case "restart": try? node.log.truncateFullyAndStart(at: .zero, because: .shorterLeader)
            default: try? node.start()
            }
            let wasInterrupted = node.disk.hasLostPower
            node.disk.liftFaults()
            node.disk.crash(&node.generator)
            try node.start()
            #expect(try node.kept.union(node.served) == Set(0..<25), "at change \(change)")
            #expect(try node.served.count == 25 || folders(in: node.directory).contains(where: \.isLoss))
            if !wasInterrupted { return #expect(change > 10) }
        }
    }

    @Test("a flipped bit above the recovery point is a loss", arguments: [7, 9, 11, 16, 20, 200], [3, 9])
    func flippedBit(byte: Int, batch: Int) throws {
        let node = try ReplicaFixture(count: 25)
        node.disk.flipBits(of: node.segment(10), at: batch * size + byte, mask: [0x10])
        try node.start()
        #expect(node.kept.isSuperset(of: 11 + batch..<25))
        // A length that points past the end of the file cannot be told from a torn write.
        let looksTorn = batch == 9 && (8..<12).contains(byte)
        #expect(folders(in: node.directory).map(\.isLoss) == [true] || looksTorn)
    }

    @Test("a power loss alone is no loss, whichever sectors it spares")
    func tornWrites() throws {
        var keptCount = 0
        for seed: UInt64 in 1...60 {
            let node = try ReplicaFixture(count: 2, isOnlyCopy: true)
            try node.manager.checkpoint()
            node.generator = SeededGenerator(seed: seed)
            for _ in 0..<20 {
                let value = [UInt8](repeating: 7, count: Int(node.generator.next() % 700))
                _ = try node.log.appendAsLeader(
                    TestBatches.batch(value: value), leaderEpoch: LeaderEpoch(0), durably: false)
            }
            node.manager.lane.flush()
            node.disk.crash(&node.generator)
            try node.start()
            let found = folders(in: node.directory)
            #expect(!found.contains { $0.isLoss }, "seed \(seed)")
            keptCount += found.count
        }
        #expect(keptCount > 0)
    }

    @Test("a recovery on a full disk waits for room, and deletes nothing")
    func recoveryWithoutRoom() throws {
        let node = try ReplicaFixture(count: 25)
        node.disk.flipBits(of: node.segment(0), at: 7 * size + 200, mask: [1])
        node.disk.setCapacity(0)
        for _ in 0..<3 { try node.start() }
        node.disk.setCapacity(nil)
        try node.start()
        #expect(try node.served == Array(0..<7) && node.kept == Set(7..<25))
        #expect(folders(in: node.directory).count == 1)
    }

    @Test("an end that is larger than the free space is set aside")
    func largeEnd() throws {
        let node = try ReplicaFixture(count: 0)
        node.settings.segmentByteCount = 16 << 20
        try node.start()
        #expect(try fill(node, limit: 100) == 100)
        node.disk.setCapacity(node.disk.usedByteCount + (2 << 20))
        try node.log.truncate(to: Offset(1), because: .shorterLeader)
        #expect(folders(in: node.directory).map { $0.summary?.recordCount } == [99])
    }

    @Test("a damaged last batch is kept although its value ends in zeros", arguments: [4, 2000])
    func ownZeros(count: Int) throws {
        let node = try ReplicaFixture(count: 1)
        let batch = TestBatches.batch(value: [UInt8](repeating: 0, count: count))
        _ = try node.log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
        try node.log.syncNow()
        node.disk.flipBits(of: node.segment(0), at: size + 30, mask: [1])
        try node.start()
        let folder = try #require(folders(in: node.directory).first)
        #expect(folder.byteCount >= batch.byteCount)
    }

    @Test(
        "intact entries of a damaged frame, and those of a removed segment, are kept",
        arguments: [false, true])
    func journalEntries(isSegmentRemoved: Bool) throws {
        let fixture = try JournalFixture(logCount: 2)
        for log in fixture.logs { try fixture.append("second", to: log) }
        fixture.settle()
        let frame = try #require(fixture.journalContents().frames.last)
        try fixture.acknowledge("third")
        fixture.crash()
        if isSegmentRemoved {
            fixture.disk.erase(JournalFixture.segmentPath(1))
        } else {
            fixture.disk.flipBits(of: JournalFixture.journalPath, at: frame.position + 5, mask: [1])
        }
        try fixture.start()
        let found = folders(in: fixture.manager.store.directories[0].directory)
        #expect(found.first { "\($0.partition)" == "events-1" }?.summary?.offsets == Offset(1)..<Offset(2))
        #expect(
            found.filter(\.isOfJournal).map { $0.summary?.topicIDs }
                == (isSegmentRemoved ? [] : [[JournalFixture.topicID]]))
    }

    /// A node with 8 MiB, on which a loss and a newer ordinary folder have 2 MB each.
    private func crowdedNode(reserve: Int64, setsAside: Bool = true) throws -> ReplicaFixture {
        let node = try ReplicaFixture(count: 0)
        (node.reserveByteCount, node.settings.segmentByteCount) = (reserve, 256 << 10)
        node.disk.setCapacity(8 << 20)
        try node.start()
        for reason in [RemovalReason.shorterLeader, .freshCopy] {
            #expect(try fill(node, limit: 40) == 40)
            try node.log.truncateFullyAndStart(at: .zero, because: setsAside ? reason : .retention)
        }
        return node
    }

    /// - Returns: the number of appends before the first one was refused.
    private func fill(_ node: ReplicaFixture, limit: Int = 1000) throws -> Int {
        let (log, value) = (try node.log, [UInt8](repeating: 7, count: 50_000))
        return (0..<limit).first { _ in
            (try? log.appendAsLeader(
                TestBatches.batch(value: value), leaderEpoch: LeaderEpoch(0), durably: true)) == nil
                || (try? log.syncNow()) == nil
        } ?? limit
    }

    @Test(
        "a disk takes as many appends with set-aside records as without", arguments: [0, 1 << 20] as [Int64])
    func appendsComeFirst(reserve: Int64) throws {
        let node = try crowdedNode(reserve: reserve)
        // The folder that reports the loss keeps a block.
        #expect(try fill(node) >= fill(crowdedNode(reserve: reserve, setsAside: false)) - 1)
        #expect(node.directory.strays.list().map(\.isLoss) == [true])
    }

    @Test("records that are not the cause of a full disk stay")
    func fullAnyway() throws {
        let node = try crowdedNode(reserve: 0)
        node.reserveByteCount = 9 << 20
        try node.start()
        #expect(
            node.directory.lacksRoom
                && folders(in: node.directory).map { $0.summary?.recordCount } == [40, 40])
    }

    @Test("a loss gives way last, and is still reported then")
    func boundOfSpace() throws {
        let node = try crowdedNode(reserve: 0)
        var sizes: [[Int64]] = []
        for percent in [50, 24, 10, 0] {
            _ = folders(in: node.directory)
            node.directory.strays.limitSpace(percent: percent)
            sizes.append(node.directory.strays.known.map { $0.byteCount / 50_000 })
        }
        #expect(sizes == [[40, 40], [40], [15], [0]] && node.directory.strays.known[0].isLoss)
    }

    @Test("a loss stays reported while its folder cannot be read", arguments: [false, true])
    func unreadableFolder(wasListed: Bool) throws {
        let node = try ReplicaFixture(count: 25)
        try node.log.truncate(to: Offset(7), because: .shorterLeader)
        let strays = node.directory.strays
        if wasListed { strays.list() }
        // The log directory itself can still be listed.
        node.disk.install(
            DiskFaultPlan([DiskFault([.list], trigger: .from(2), effect: .fail(.tooManyOpenFiles))]))
        strays.list()
        #expect(strays.known.count + strays.unlistedLosses.count == 1 && strays.isOutdated)
        node.disk.liftFaults()
        #expect(folders(in: node.directory).map(\.isLoss) == [true] && strays.unlistedLosses.isEmpty)
    }

    @Test("an adopted directory has no damage at the ends of its logs, and claims no clean shutdown")
    func adoption() throws {
        let node = try ReplicaFixture(count: 35)
        #expect(throws: LogStoreError.self) { try DirectoryAdoption.prepare("/one", node.disk.mount()) }
        node.stop()
        for base: Int64 in [0, 30] { try node.remove(node.segment(base)) }
        try DirectoryAdoption.prepare("/one", node.disk.mount())
        try node.start()
        #expect(try node.served == Array(10..<30) && node.log.repairs.damagedParts.isEmpty)
        #expect(node.manager.store.cleanShutdown == nil && node.manager.store.lastBrokerEpoch == nil)
    }
}
