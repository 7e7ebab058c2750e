import Base
import RecordFormat
import SimulationKit
import SystemIO

@testable import LogStorage

/// What one partition of a `JournalSimulation` must hold and may hold. Each batch has one record with a
/// unique number, so a record that returns is never mistaken for the one that took its offset.
final class JournalModel: PartitionLogObserver {
    struct Record {
        let number: UInt32
        let key: UInt8
        /// A compaction that may have removed it has begun.
        var isOptional = false
    }

    let partition: TopicPartition
    let laneIndex: Int
    let settings: LogConfiguration
    var topicID: TopicID
    /// Nil between two processes, and between a deletion and the next creation.
    private(set) var log: PartitionLog?
    /// All records that may be found, by offset.
    var records: [Int64: Record] = [:]
    /// The highest offsets that the log has reported since its last truncation.
    private(set) var syncedOffset: Int64 = 0
    private(set) var writtenOffset: Int64 = 0
    /// The end of the last undeferred append that the log has reported as written.
    private var fileOffset: Int64 = 0
    /// The end of the last append that asked for a sync.
    var requestedOffset: Int64 = 0
    /// The end of the last append that was not allowed to stay in memory.
    var undeferredOffset: Int64 = 0
    /// Retention may have deleted the records below this offset.
    var keptOffset: Int64 = 0
    /// An unfinished truncation or deletion may have removed the records from this offset on.
    var cutOffset = Int64.max
    var isDeleted = false
    /// What an unfinished truncation has removed from a log that has gone on: its step is owed, or a start
    /// has taken the log for a new one. These records may return until the log's next write.
    private var formerRecords: [Int64: Record] = [:]

    init(_ partition: TopicPartition, laneIndex: Int, settings: LogConfiguration, topicID: TopicID) {
        self.partition = partition
        self.laneIndex = laneIndex
        self.settings = settings
        self.topicID = topicID
    }

    /// The records below this offset survive the end of the process.
    var offsetAfterKill: Int64 { max(syncedOffset, fileOffset) }

    func logAdvanced(_ log: PartitionLog) {
        syncedOffset = max(syncedOffset, log.syncedEndOffset.rawValue)
        writtenOffset = max(writtenOffset, log.writtenEndOffset.rawValue)
        if undeferredOffset <= writtenOffset { fileOffset = max(fileOffset, undeferredOffset) }
        if writtenOffset > 0 { formerRecords = [:] }
    }

    func logLostAppends(_ log: PartitionLog, from offset: Offset, because error: LogError) {
        // A directory that has failed may have the bytes nevertheless.
        if log.directory.failure == nil { removeRecords(from: max(offset.rawValue, syncedOffset)) }
    }

    func attach(_ log: PartitionLog) {
        self.log = log
        log.observer = WeakLogObserver(self)
        isDeleted = false
        noteEnd()
    }

    func detach() { log = nil }

    /// Accepts the log's present offsets, after an operation that may have lowered them.
    func noteEnd() {
        guard let log else { return }
        removeRecords(from: log.logEndOffset.rawValue)
        syncedOffset = log.syncedEndOffset.rawValue
        writtenOffset = log.writtenEndOffset.rawValue
        keptOffset = log.logStartOffset.rawValue
        cutOffset = .max
    }

    /// An append is about to take offsets of records that a refused truncation has left in the files.
    func noteOwedTruncation() {
        formerRecords.merge(records.filter { $0.key >= cutOffset }) { former, _ in former }
    }

    func removeRecords(from offset: Int64) {
        records = records.filter { $0.key < offset }
        requestedOffset = min(requestedOffset, offset)
        if undeferredOffset > offset { undeferredOffset = 0 }
        fileOffset = min(fileOffset, offset)
    }

    /// Lets compaction remove the records that a later one below `endOffset` supersedes.
    func allowCompaction(below endOffset: Int64) {
        var seen: Set<UInt8> = []
        for (offset, record) in records.sorted(by: { $0.key > $1.key }) where offset < endOffset {
            if !seen.insert(record.key).inserted { records[offset]?.isOptional = true }
        }
    }

    /// Compares the records of `log` (nil: it was not found) with the model, and forgets those that are gone.
    /// - Parameter promised: the records below this offset must be there.
    /// - Returns: the first difference.
    func compare(with log: PartitionLog?, promised: Int64) throws -> String? {
        let found = try log.map(Self.numbers) ?? [:]
        for (offset, record) in formerRecords where found[offset] == record.number {
            records[offset] = record
        }
        if log?.state != .new {
            formerRecords = [:]
        } else if cutOffset == 0 {
            formerRecords.merge(records) { former, _ in former }
        }
        if let offset = found.keys.filter({ records[$0]?.number != found[$0] }).min() {
            return "a removed record has returned to offset \(offset) of \(partition)"
        }
        let missing = records.filter { found[$0.key] == nil && $0.key >= keptOffset }
        let lost = missing.filter { $0.key < min(promised, cutOffset) && !$0.value.isOptional }
        if let offset = lost.keys.min() {
            return "an acknowledged record is lost at offset \(offset) of \(partition), below \(promised)"
        }
        let start = log?.logStartOffset.rawValue ?? 0
        for offset in missing.keys where offset >= start { records[offset] = nil }
        return nil
    }

    static func batch(_ record: Record, byteCount: Int, offset: Int64) -> BufferSlice {
        var value = [UInt8](repeating: UInt8(record.number % 255 + 1), count: byteCount)
        withUnsafeBytes(of: record.number) { value.replaceSubrange(0..<4, with: $0) }
        return TestBatches.batch(
            [(key: [record.key], value: value)], timestamp: 1000, baseOffset: offset, leaderEpoch: 1)
    }

    private static func numbers(in log: PartitionLog) throws -> [Int64: UInt32] {
        var numbers: [Int64: UInt32] = [:]
        var next = log.logStartOffset
        let decompressor = log.lane.scanContext.decompressor
        while let slice = try log.read(from: next, maximumByteCount: 1 << 20, limit: .logEnd).slice {
            let buffer = try LogMove.bytes(of: slice).buffer
            var position = 0
            while position < slice.byteCount {
                let header = try RecordBatchHeader(parsing: buffer.bytes(position..<slice.byteCount))
                let batch = buffer.bytes(position..<position + header.byteCount)
                try RecordBatch.validate(batch, header: header)
                var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
                while let record = try cursor.next() {
                    guard let value = record.value else { continue }
                    numbers[record.offset.rawValue] = value.withUnsafeBytes {
                        $0.loadUnaligned(as: UInt32.self)
                    }
                }
                position += header.byteCount
            }
            next = slice.nextOffset
        }
        return numbers
    }
}
