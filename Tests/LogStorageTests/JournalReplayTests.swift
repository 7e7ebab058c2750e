import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("The replay of a journal")
struct JournalReplayTests {
    private let node: JournalFixture

    init() throws { node = try JournalFixture() }

    @Test("damage in acknowledged records is reported and not cut, also after a second crash")
    func damagedRecords() throws {
        try node.acknowledge("second")
        node.crash()
        node.disk.flipBits(of: JournalFixture.segmentPath(), at: RecordBatchHeader.byteCount + 8, mask: [1])
        try node.start()
        #expect(node.logs[0].repairs.firstDamagedOffset == .zero && node.logs[0].logEndOffset == Offset(2))
        try node.acknowledge("third")
        node.crash()
        try node.start()
        #expect(node.logs[0].repairs.firstDamagedOffset == .zero)
        #expect(try values(of: node.logs[0], from: Offset(2)).map(\.value) == [Array("third".utf8)])
    }

    @Test("only a damaged frame before the last one removes the broker epoch", arguments: 0..<3)
    func damagedFrame(index: Int) throws {
        node.manager.store.noteRegistration(brokerEpoch: 7)
        try node.acknowledge("a", "b", "c")
        node.crash()
        let frame = try node.journalContents().frames[index]
        node.disk.flipBits(
            of: JournalFixture.journalPath, at: frame.position + frame.byteCount - 1, mask: [1])
        try node.start()
        let isTorn = index == 2
        #expect(node.manager.store.lastBrokerEpoch == (isTorn ? 7 : nil))
        #expect(node.sink.lines(containing: "journal is damaged").count == (isTorn ? 0 : 1))
        #expect(node.logs[0].damage.isEmpty == isTorn)
        #expect(node.logs[0].logEndOffset == Offset(isTorn ? 3 : 4))
    }

    @Test("the first frame stands in for a damaged header")
    func damagedHeader() throws {
        try node.acknowledge("a", "b")
        node.crash()
        node.disk.flipBits(of: JournalFixture.journalPath, at: 14, mask: [1])
        try node.start()
        #expect(try node.texts() == ["first", "a", "b"])
    }

    @Test("a record that looks like a frame is not taken for one")
    func forgedFrame() throws {
        try node.acknowledge("a")
        let block = JournalFormat.blockByteCount
        let forged = IOBuffer(byteCount: JournalFormat.frameHeaderByteCount)
        JournalFormat.storeFrameHeader(
            salt: 0, .init(sequence: 99, firstLiveSequence: 99), byteCount: forged.byteCount, in: forged)
        let bytes = forged.bytes.withUnsafeBytes { Array($0) }
        // The value ends one byte before its batch does, and the forged frame has to begin a block.
        let overhead =
            JournalFormat.frameHeaderByteCount + JournalFormat.entryHeaderByteCount + "events".utf8.count
            + TestBatches.batch(value: [UInt8](repeating: 1, count: block)).byteCount - block - 1
        try node.append([UInt8](repeating: 1, count: block - overhead) + bytes, to: node.logs[0])
        node.settle()
        node.crash()
        let outer = try node.journalContents().frames[1].position
        let file = try #require(node.disk.writtenBytes(JournalFixture.journalPath))
        try #require(file[(outer + block)...].starts(with: bytes))
        // The scan looks inside a frame only if that is torn or partly overwritten.
        node.disk.flipBits(of: JournalFixture.journalPath, at: outer, mask: [1])
        try node.start()
        #expect(try node.texts() == ["first", "a"])
    }

    @Test("a journal is discarded when another broker has stopped cleanly since")
    func staleAfterCleanStop() throws {
        try node.acknowledge("a")
        node.crash()
        node.disk.plant("/data/" + LogLayout.cleanShutdownMarker, CleanShutdownMarker().encoded())
        try node.start()
        #expect(try node.texts() == ["first"])
        #expect(node.sink.lines(containing: "journals discarded").count == 1)
        #expect(losses() == ["events-0 skipped-journal 1"])
        #expect(node.disk.writtenBytes(JournalFixture.journalPath) == nil)
    }

    @Test("entries are discarded when another broker has put other batches in their place")
    func staleAfterOtherBatches() throws {
        try node.acknowledge("a", "b")
        node.crash()
        let bytes = ["first", "other"].enumerated().flatMap { (offset, text) -> [UInt8] in
            let batch = TestBatches.batch(value: Array(text.utf8), baseOffset: Int64(offset), leaderEpoch: 1)
            return batch.bytes.withUnsafeBytes { Array($0) }
        }
        node.disk.plant(JournalFixture.segmentPath(), bytes)
        try node.start()
        #expect(try node.texts() == ["first", "other"])
        #expect(node.logs[0].damage.isEmpty)
        #expect(node.sink.lines(containing: "journal entries discarded").count == 1)
        #expect(losses() == ["events-0 skipped-journal 2"])
    }

    @Test("a fence without a journal is a loss, unless a clean stop followed", arguments: [false, true])
    func missingJournal(wasStopped: Bool) throws {
        try node.acknowledge("a")
        node.crash()
        node.disk.erase(JournalFixture.journalPath)
        if wasStopped {
            node.disk.plant("/data/" + LogLayout.cleanShutdownMarker, CleanShutdownMarker().encoded())
        }
        try node.start()
        #expect(losses() == (wasStopped ? [] : ["dmq-journal-0 damaged-journal 0"]))
        #expect(JournalFence(in: node.logs[0].directory).isMissing)
    }

    @Test("a journal that is changed while it is in use costs no record", arguments: 0..<3)
    func changedInUse(kind: Int) throws {
        try node.acknowledge("a")
        switch kind {
        case 0: node.disk.erase(JournalFixture.journalPath)
        case 1: node.disk.plant(JournalFixture.journalPath, [1])
        default: node.disk.overwrite(JournalFixture.journalPath, with: [])
        }
        try node.acknowledge("b")
        node.manager.store.watchDirectories()
        node.settle()
        try node.acknowledge("c", "d")
        node.crash()
        try node.start()
        #expect(try node.texts() == ["first", "a", "b", "c", "d"])
        #expect(losses().isEmpty)
    }

    private func losses() -> [String] {
        let strays = node.logs[0].directory.strays
        strays.list()
        strays.summarize()
        return strays.known.filter(\.isLoss).map {
            "\($0.partition) \($0.reason?.name ?? "") \($0.summary?.recordCount ?? -1)"
        }
    }

    @Test("batches that a killed process has truncated without a sync are not taken for another broker's")
    func unsyncedTruncation() throws {
        node.kill()
        try node.disk.mount().open(JournalFixture.segmentPath(), .readWrite).truncate(to: 0)
        try node.start()
        try node.append("opens the journal", to: try node.create(1))
        node.settle()
        try node.acknowledge("new")
        #expect(node.statistics.entryCount == 1)
        node.crash()
        try node.start()
        #expect(try node.texts() == ["new"])
    }

    @Test("a journal of an unknown version keeps its directory from being opened")
    func unknownVersion() throws {
        try node.acknowledge("a")
        node.crash()
        var bytes = try #require(node.disk.writtenBytes(JournalFixture.journalPath))
        bytes[11] = 3
        let checked = IOBuffer(
            copying: Array(bytes[JournalFormat.checkedStart..<JournalFormat.fileHeaderByteCount]))
        withUnsafeBytes(of: CRC32C.checksum(checked.bytes).bigEndian) {
            bytes.replaceSubrange(4..<8, with: $0)
        }
        node.disk.plant(JournalFixture.journalPath, bytes)
        let error = #expect(throws: LogStoreError.self) { try node.start() }
        #expect(error?.description.contains("journal version 3 is not known") == true)
        #expect(node.disk.writtenBytes(JournalFixture.journalPath) == bytes)
    }
}
