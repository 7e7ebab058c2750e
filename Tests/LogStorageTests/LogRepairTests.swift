import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Doubt about transactions, and the disk space of repairs")
struct LogRepairTests {
    private let node: LogManagerTests.Node
    private let partition = TopicPartition(topic: "t", partition: 0)
    private let size = TestBatches.batch().byteCount
    private var log: PartitionLog { get throws { try #require(node.manager[partition]) } }

    init() throws {
        node = try LogManagerTests.Node(directories: ["/one"])
        node.store.noteRegistration(brokerEpoch: 5)
        _ = try node.manager.create(partition, settings: LogFixture.smallSegments())
    }

    private func path(_ kind: LogFileKind, _ base: Int64 = 0) -> String {
        "/one/t-0/" + LogLayout.fileName(kind, Offset(base))
    }

    private func stop() {
        node.manager.close()
        node.store.markCleanShutdown(brokerEpoch: 5)
    }

    /// Writes a record and its marker.
    private func transact(_ sequence: Int32, isAbort: Bool, rollsBetween: Bool = false) throws {
        let batch = TestBatches.batch(
            producerID: 7, producerEpoch: 0, sequence: sequence, isTransactional: true)
        _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
        if rollsBetween { try roll() }
        let marker = TestBatches.marker(isAbort: isAbort, producerID: 7, producerEpoch: 0)
        _ = try log.appendAsLeader(marker, leaderEpoch: LeaderEpoch(0), origin: .coordinator, durably: true)
        try log.writer.flush()
    }

    private func roll() throws {
        try log.roll()
        try log.syncNow()
    }

    /// Writes two transactions with opposite outcomes and a plain record. Recovery misses the first marker.
    /// - Returns: that marker.
    private func loseMarker(isAbort: Bool) throws -> [UInt8] {
        for sequence: Int32 in 0..<2 {
            try transact(sequence, isAbort: isAbort == (sequence == 0))
            try roll()
        }
        try node.append(1, to: log)
        stop()
        let whole = try #require(node.disk.writtenBytes(path(.log)))
        node.disk.flipBits(of: path(.log), at: size + 30, mask: [1])
        for path in node.disk.allPaths where path.hasSuffix(".index") { node.disk.erase(path) }
        try node.restart()
        return Array(whole[size...])
    }

    private func check(at offset: Offset) throws {
        let check = try #require(SegmentCheck(of: try log, at: offset))
        check.run { _, _ in true }
        #expect(try check.finish(in: log))
    }

    @Test("an abort without an index entry is no damage if the transaction's records are deleted")
    func forgottenTransaction() throws {
        let batch = TestBatches.batch(producerID: 7, producerEpoch: 0, sequence: 0, isTransactional: true)
        _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
        try node.append(1, to: log)
        try roll()
        try log.advanceHighWatermark(to: Offset(2))
        try log.checkpoints.advanceLogStartDurably(to: Offset(1))
        try node.manager.checkpoint()
        // As after a recovery that has replayed the batches from the log start on.
        try log.producers.removeAll(endOffset: Offset(2))
        let marker = TestBatches.marker(isAbort: true, producerID: 7, producerEpoch: 0)
        _ = try log.appendAsLeader(marker, leaderEpoch: LeaderEpoch(0), origin: .coordinator, durably: true)
        try roll()
        try check(at: Offset(2))
        #expect(try log.segments.all.allSatisfy { !$0.health.isDamaged })
    }

    /// Makes one attempt, as the broker does.
    private func repair(
        from batches: [UInt8] = [], givesUp: Bool = false, beforeEnd: () -> Void = {},
        then: @escaping () -> Void = {}
    ) throws {
        while let offset = try log.repairs.firstSuspectOffset { try check(at: offset) }
        let repair = LogRepair(try log, in: node.manager)
        var failure: String?
        defer {
            beforeEnd()
            repair.end(obstacle: failure, hasNoCopy: false, then: then)
        }
        while case .rewrite(let rewrite) = try repair.nextStep(mayGiveUp: givesUp) {
            try rewrite.begin { _, _ in true }
            if !batches.isEmpty { try rewrite.take(.batches(BufferSlice(IOBuffer(copying: batches)))) }
            if givesUp { try rewrite.take(.loss(upTo: Offset(.max))) }
            repair.commit(rewrite) { failure = $0 }
        }
    }

    /// The first offsets of the transactions that a reader of one record leaves out; nil if it gets an error.
    private func aborted(at offset: Int64) -> [Int64]? {
        try? log.abortedTransactions(from: Offset(offset), upTo: Offset(offset + 1)).map(
            \.firstOffset.rawValue)
    }

    @Test(
        "without a copy of a marker, only records outside of transactions are served",
        arguments: [false, true])
    func noGuess(isAbort: Bool) throws {
        _ = try loseMarker(isAbort: isAbort)
        for _ in 0..<2 {
            LogRepair(try log, in: node.manager).end(obstacle: "no copy", hasNoCopy: true) {}
            #expect(aborted(at: 0) == nil && aborted(at: 4) == [])
            try node.restart(power: true)
        }
    }

    @Test("a repair reports its end only when the producer state is derived again")
    func lateEnd() throws {
        let threads = SimulatedFileThreads()
        let marker = try loseMarker(isAbort: false)
        let log = try log
        var wasRepairing: Bool?
        try repair(
            from: marker, beforeEnd: { node.manager.fileWorker.submit = { threads.add($1, then: $2) } },
            then: { wasRepairing = log.integrity.isRepairing })
        #expect(wasRepairing == nil)
        repeat {
            threads.runAll()
            node.settle()
        } while !threads.isIdle
        #expect(wasRepairing == false && log.integrity.leftovers.doubtfulOffset == nil)
    }

    @Test("doubt about later indexes survives a restart after the repair", arguments: [false, true])
    func storedDoubt(crashes: Bool) throws {
        try repair(from: loseMarker(isAbort: false))
        if crashes { try node.manager.checkpoint() } else { stop() }
        try node.restart(power: crashes)
        #expect(aborted(at: 0) == nil)
        for _ in 0..<2 { try repair() }
        #expect(try log.repairs.damagedParts.isEmpty)
        #expect(aborted(at: 0) == [] && aborted(at: 2) == [2])
    }

    @Test("a check that cannot read the earlier batches confirms no index")
    func unconfirmed() throws {
        let marker = try loseMarker(isAbort: false)
        try repair(from: marker)
        try check(at: .zero)
        node.disk.flipBits(of: path(.log), at: size + 30, mask: [1])
        try repair()
        #expect(aborted(at: 0) == nil)
        for _ in 0..<3 { try repair(from: marker) }
        #expect(aborted(at: 0) == [] && aborted(at: 2) == [2])
    }

    @Test("a transaction index that is removed before its segment is sealed does not count as empty")
    func removedIndex() throws {
        try transact(0, isAbort: true)
        #expect(aborted(at: 0) == [0])
        node.disk.erase(path(.transactionIndex))
        try roll()
        #expect(aborted(at: 0) == nil)
    }

    private func closeFiles() throws {
        repeat {
            node.manager.lane.flush()
            try log.syncNow()
        } while try log.files.closeActiveSegment(startsSyncs: true)
        #expect(node.store.fileBudget.usedCount == 0)
    }

    @Test("a transaction index that the cache has closed takes more entries, and its removal is noticed")
    func closedIndex() throws {
        for sequence: Int32 in 0..<2 {
            try transact(sequence, isAbort: true)
            try closeFiles()
        }
        #expect(aborted(at: 0) == [0] && aborted(at: 2) == [2])
        try closeFiles()
        node.disk.erase(path(.transactionIndex))
        #expect(aborted(at: 0) == nil)
    }

    @Test(
        "a file that is removed while the cache has closed it is repaired",
        arguments: [LogFileKind.log, .offsetIndex, .timeIndex])
    func removedWhileClosed(kind: LogFileKind) throws {
        try node.append(10, to: log)
        try closeFiles()
        let batches = Array(try #require(node.disk.writtenBytes(path(.log))).prefix(10 * size))
        node.disk.erase(path(kind))
        try check(at: .zero)
        for _ in 0..<2 {
            try repair(from: kind == .log ? batches : [])
            try log.syncNow()
            try node.manager.checkpoint()
        }
        try node.append(1, to: log)
        #expect(try log.repairs.damagedParts.isEmpty && values(of: log).count == 11)
    }

    @Test("so is a segment whose removal a thread finds when the log has already taken an append")
    func removedBeforeAppend() throws {
        try node.restart()
        (node.manager.lane.queue as? SimulatedAppendQueue)?.threadUse = .exceptForWrites
        node.store.directories[0].directory.removedFiles.observe { _ in }
        node.manager.delete(partition, id: (1, 2))
        _ = try node.manager.create(partition, settings: LogFixture.smallSegments())
        try node.append(10, to: log)
        try closeFiles()
        let batches = Array(try #require(node.disk.writtenBytes(path(.log))).prefix(10 * size))
        node.disk.erase(path(.log))
        try node.append(1, to: log)
        try #require(try log.writer.state == .stalled)
        try check(at: .zero)
        for _ in 0..<3 {
            try repair(from: batches)
            node.settle()
            try node.manager.checkpoint()
        }
        try node.append(1, to: log)
        #expect(try log.repairs.damagedParts.isEmpty && values(of: log).count == 11)
    }

    @Test("a lost segment of an adopted log may have had an abort marker")
    func adopted() throws {
        try transact(0, isAbort: true, rollsBetween: true)
        try roll()
        stop()
        node.disk.overwrite(path(.log, 1), with: [])
        for path in [path(.transactionIndex, 1), "/one/" + LogLayout.inventory] { node.disk.erase(path) }
        try node.restart()
        try check(at: Offset(1))
        #expect(aborted(at: 0) == nil)
    }

    @Test("a batch of data that is given up does not abort its transaction")
    func lostData() throws {
        for sequence: Int32 in 0..<2 {
            let batch = TestBatches.batch(
                producerID: 7, producerEpoch: 0, sequence: sequence, isTransactional: true)
            _ = try log.appendAsLeader(batch, leaderEpoch: LeaderEpoch(0), durably: true)
        }
        try transact(2, isAbort: false)
        try roll()
        stop()
        node.disk.flipBits(of: path(.log), at: size + 65, mask: [1])
        node.disk.erase(path(.offsetIndex))
        try node.restart()
        for _ in 0..<2 { try repair(givesUp: true) }
        #expect(aborted(at: 0) == [])
    }

    @Test("a marker that looks like data is replaced when it is given up")
    func lostControlBit() throws {
        _ = try loseMarker(isAbort: true)
        node.disk.flipBits(of: path(.log), at: size + 22, mask: [0x20])
        for _ in 0..<2 { try repair(givesUp: true) }
        #expect(aborted(at: 0) == [0] && aborted(at: 2) == [])
        #expect(node.sink.lines(containing: "transaction of unknown outcome is aborted").count == 1)
    }

    /// Leaves a sealed first segment with three indexes, on a disk with a reserve of 64 KiB.
    private func fill() throws {
        try transact(0, isAbort: true)
        try node.append(80, to: log)
        stop()
        node.configuration.reserveByteCount = 64 << 10
        try node.restart()
    }

    @Test("a repair waits for room above the reserve, and writes nothing until then")
    func reserve() throws {
        try fill()
        let whole = try #require(node.disk.writtenBytes(path(.log)))
        node.disk.flipBits(of: path(.log), at: 65, mask: [1])
        try check(at: .zero)
        node.disk.setCapacity(node.disk.usedByteCount + 64 << 10)
        let count = node.disk.changeCount
        #expect(throws: RepairSpace.Shortage.self) { try repair(from: whole) }
        #expect(node.disk.changeCount == count)
        node.disk.setCapacity(node.disk.usedByteCount + 128 << 10)
        try repair(from: whole)
        #expect(node.disk.writtenBytes(path(.log)) == whole)
    }

    @Test("an index is rebuilt alone, whenever the power fails", arguments: LogFileKind.indexes)
    func indexAlone(_ kind: LogFileKind) throws {
        try fill()
        let whole = try #require(node.disk.writtenBytes(path(kind)))
        node.disk.setCapacity(node.disk.usedByteCount + 64 << 10)
        for change in 1...100 {
            node.disk.flipBits(of: path(kind), at: 7, mask: [1])
            try check(at: .zero)
            node.disk.install(.losingPower(atChange: change))
            try? repair()
            let isDone = !node.disk.hasLostPower
            node.disk.liftFaults()
            try node.restart(power: true)
            try check(at: .zero)
            if !isDone { try repair() }
            #expect(node.disk.writtenBytes(path(kind)) == whole && aborted(at: 0) == [0])
            #expect(try log.repairs.damagedParts.isEmpty)
            if isDone { return #expect(change > 5) }
        }
        Issue.record("the repair never ends")
    }

    @Test("the source of a repair defers its purges for a limited time")
    func purgesAgain() throws {
        try log.repairs.deferPurging(forMilliseconds: 1000)
        #expect(try !log.compaction.mayPurge)
        node.clock.advance(milliseconds: 1000)
        #expect(try log.compaction.mayPurge)
    }

    private func giveUpUnasked() throws {
        _ = try loseMarker(isAbort: true)
        guard case .rewrite(let rewrite) = try LogRepair(log, in: node.manager).nextStep(mayGiveUp: false)
        else { return }
        try rewrite.begin { _, _ in true }
        try rewrite.take(.loss(upTo: Offset(2)))
    }

    @Test("a repair that gives records up without an order stops the process")
    func lossWithoutOrder() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            try LogRepairTests().giveUpUnasked()
        }
        let message = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(message.contains("without an order"))
    }
}
