import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Rolls and aborts on the threads of a disk")
struct OffloadedRollTests {
    private let fixture: JournalFixture
    private var log: PartitionLog { fixture.logs[0] }

    init() throws { fixture = try JournalFixture(threadUse: .forAllCalls) }

    /// Two of these fill a segment.
    private static func texts(_ count: Int) -> [String] {
        (0..<count).map { String(repeating: "\($0 % 10)", count: 100_000) }
    }

    /// Runs the lane and the disk's threads in turns until they are idle.
    /// - Returns: the operations of the lane's turns, which begin with `body`.
    private func operationsOfLane(_ body: () throws -> Void) rethrows -> [OperationTrace.Entry] {
        var operations = try fixture.operations(during: body)
        repeat {
            operations += fixture.operations { fixture.lane.flush() }
        } while fixture.lane.queue.poll(waitNanoseconds: nil) > 0
        fixture.settle()
        // Opening an existing file, as the upkeep of an index does, waits for no write.
        return operations.filter { $0.operation != .open || !$0.subject.hasSuffix("index") }
    }

    private func abort(producer: Int64) throws {
        let record = TestBatches.batch(
            producerID: producer, producerEpoch: 0, sequence: 0, isTransactional: true)
        _ = try log.appendAsLeader(record, leaderEpoch: LeaderEpoch(1), durably: true, mayDeferWrite: true)
        _ = try log.appendAsLeader(
            TestBatches.marker(isAbort: true, producerID: producer, producerEpoch: 0),
            leaderEpoch: LeaderEpoch(1), origin: .coordinator, durably: true, mayDeferWrite: true)
    }

    private func abortedProducers() throws -> [Int64] {
        try log.abortedTransactions(from: .zero, upTo: log.logEndOffset).map(\.producerID.rawValue)
    }

    private func fail(_ operation: IOOperation, of suffix: String, with errno: Errno) {
        let fault = DiskFault([operation], paths: .contains(suffix), trigger: .from(1), effect: .fail(errno))
        fixture.disk.install(DiskFaultPlan([fault]))
    }

    @Test("the lane touches no file for several rolls in a row")
    func severalRolls() throws {
        let texts = Self.texts(7)
        let operations = try operationsOfLane { for text in texts { try fixture.append(text, to: log) } }
        #expect(operations.isEmpty, "\(operations)")
        #expect(log.segments.all.map(\.baseOffset.rawValue) == [0, 3, 5, 7])
        #expect(log.syncedEndOffset == Offset(8))
        for segment in log.segments.all.dropLast() {
            #expect(
                segment.isSealed
                    && fixture.disk.writtenBytes(segment.filePath)?.count == Int(segment.byteCount))
            #expect(try segment.offsetIndex().entryCount == 1)
        }
        fixture.crash()
        try fixture.start()
        #expect(try fixture.texts() == ["first"] + texts)
    }

    @Test("the lane touches no file for aborted transactions, before a roll or after it")
    func aborts() throws {
        let operations = try operationsOfLane {
            for (producer, text) in zip(1..., Self.texts(4)) {
                try abort(producer: Int64(producer))
                try fixture.append(text, to: log)
            }
        }
        #expect(operations.isEmpty, "\(operations)")
        #expect(try log.segmentCount == 2 && abortedProducers() == [1, 2, 3, 4])
        try fixture.manager.checkpoint()
        fixture.crash()
        try fixture.start()
        #expect(try abortedProducers() == [1, 2, 3, 4])
    }

    @Test("an abort marker is not readable before the index has its transaction")
    func abortBeforeMarker() throws {
        try abort(producer: 1)
        repeat {
            fixture.lane.flush()
            #expect(try abortedProducers() == (log.writtenEndOffset == log.logEndOffset ? [1] : []))
        } while fixture.lane.queue.poll(waitNanoseconds: nil) > 0
        #expect(try abortedProducers() == [1])
    }

    @Test("a full disk that refuses the transaction index takes the marker back")
    func refusedAbort() throws {
        fail(.write, of: ".txnindex", with: .noSpace)
        try abort(producer: 1)
        fixture.settle()
        #expect(log.logEndOffset == Offset(1))
        fixture.disk.liftFaults()
        log.directory.watch()
        try abort(producer: 2)
        fixture.settle()
        #expect(try abortedProducers() == [2])
    }

    @Test(
        "a refused roll loses only the later appends, and the log goes on",
        arguments: [Errno.noSpace, .tooManyOpenFiles], [".snapshot", "3.log", "3.timeindex"])
    func refusedRoll(errno: Errno, file: String) throws {
        let texts = Self.texts(5)
        fail(.open, of: file, with: errno)
        for text in texts { try fixture.append(text, to: log) }
        fixture.settle()
        #expect(log.directory.failure == nil)
        #expect(log.logEndOffset == Offset(3) && log.syncedEndOffset == Offset(3))
        fixture.disk.liftFaults()
        log.directory.watch()
        for text in texts[2...] { try fixture.acknowledge(text) }
        fixture.crash()
        try fixture.start()
        #expect(try fixture.texts() == ["first"] + texts)
    }

    @Test("a roll in a removed folder keeps the producers that only its snapshots knew")
    func removedFolder() throws {
        log.directory.removedFiles.observe { _ in }
        let retried = { TestBatches.batch(producerID: 7, producerEpoch: 0, sequence: 0) }
        _ = try log.appendAsLeader(retried(), leaderEpoch: LeaderEpoch(1), durably: true)
        try log.roll()
        for text in Self.texts(2) { try fixture.acknowledge(text) }
        let fileSystem = log.directory.fileSystem
        for path in fixture.disk.allPaths where path.hasPrefix(log.path + "/") { try fileSystem.remove(path) }
        try fileSystem.removeDirectory(log.path)
        _ = log.files.closeSealed(log.segments[0])

        try fixture.acknowledge(Self.texts(1)[0])
        #expect(log.directory.failure == nil && log.logEndOffset == Offset(4))
        FolderRestoration.start(of: log)
        #expect(try log.appendAsLeader(retried(), leaderEpoch: LeaderEpoch(1), durably: true).isDuplicate)
        try fixture.acknowledge(Self.texts(1)[0])
        #expect(log.syncedEndOffset == Offset(5))
    }

    @Test("a roll that is under way when its log is deleted leaves the next log of that name alone")
    func deletion() throws {
        for text in Self.texts(2) { try fixture.acknowledge(text) }
        try fixture.append(Self.texts(1)[0], to: log)
        fixture.lane.flush()
        fixture.manager.delete(log.partition, id: (1, 2))
        let next = try fixture.create(0)
        fixture.settle()
        let first = next.path + "/00000000000000000000"
        #expect(
            fixture.disk.allPaths.filter { $0.hasPrefix(next.path + "/") }
                == [
                    first + ".index", first + ".log", first + ".timeindex", next.path + "/partition.metadata",
                ])
    }

    @Test("the appends after a roll that hangs count towards the congestion of the disk")
    func congestion() throws {
        for text in Self.texts(2) { try fixture.acknowledge(text) }
        for text in Self.texts(170) { try fixture.append(text, to: log) }
        fixture.lane.flush()
        #expect(!log.writer.executor.isCongested)
        fixture.disk.clock.advance(milliseconds: 510)
        #expect(log.writer.executor.isCongested)
    }

    @Test("an append that needs one roll too many is refused until the disk has caught up")
    func tooManyRolls() throws {
        let texts = Self.texts(2 * RollStep.maximumCount + 3)
        for text in texts.dropLast() { try fixture.append(text, to: log) }
        let endOffset = log.logEndOffset
        let error = #expect(throws: LogError.self) { try fixture.append(texts[texts.count - 1], to: log) }
        if case .diskHangs = error {} else { Issue.record("\(String(describing: error))") }
        #expect(log.logEndOffset == endOffset && log.writer.rollCount == RollStep.maximumCount)
        fixture.settle()
        try fixture.acknowledge(texts[texts.count - 1])
        fixture.crash()
        try fixture.start()
        #expect(try fixture.texts() == ["first"] + texts)
    }
}
