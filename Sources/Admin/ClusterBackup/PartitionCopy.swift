import Base
import DMQClient
import RecordFormat
import SystemIO

/// Copies the record batches of one partition into its file of a backup.
///
/// New records may be appended to an earlier copy only if the result is what the cluster has:
///
/// - The cluster still has the last batch of the copy, and no other one after it. So that batch is read
///   again.
/// - Compaction has removed none of the new records. One of them could have been a tombstone.
///
/// Otherwise the partition is copied again, into a new file that replaces the old one when it is complete.
final class PartitionCopy {
    enum Outcome {
        case done
        /// Compaction has removed records that the copy does not have.
        case compacted
        /// The cluster has lost records that the copy has.
        case truncated
        /// The log's start or end has passed the position.
        case moved
        case unavailable
    }

    /// The place of the topic in the content.
    let topicIndex: Int
    let partition: TopicPartition
    /// Whether the file replaces an earlier one.
    let isReplacement: Bool
    /// What the file has.
    private(set) var state: BackupContent.Partition
    /// The offset of the next fetch.
    private(set) var position: Offset
    private(set) var end: Offset
    /// Nil while the copy continues.
    var outcome: Outcome?

    private let topic: BackupContent.Topic
    private let folder: BackupFolder
    private let tombstoneMilliseconds: Int64
    /// Where the new records begin.
    private let newStart: Offset
    /// The last batch of the earlier copy, until it was read again.
    private var expected: RecordBatchHeader?
    /// Whether the earlier copy has records that are not before the log start offset.
    private let isContinued: Bool
    private var hasSeenGaps = false
    private var firstResponseTime: UInt64?
    /// Open while it has bytes that are not synced.
    private var file: (any RecordWriter)?

    /// - Parameters:
    ///   - stored: the earlier copy, which ends within `bounds`, or an empty one.
    ///   - bounds: from the log start offset to the last stable offset.
    ///   - tombstoneMilliseconds: the topic's `delete.retention.ms`.
    init(
        _ topic: BackupContent.Topic, at topicIndex: Int, _ stored: BackupContent.Partition,
        isReplacement: Bool,
        bounds: (start: Offset, end: Offset), tombstoneMilliseconds: Int64, _ folder: BackupFolder
    ) throws {
        self.topic = topic
        self.topicIndex = topicIndex
        self.isReplacement = isReplacement
        self.tombstoneMilliseconds = tombstoneMilliseconds
        self.folder = folder
        partition = TopicPartition(topic: topic.name, partition: stored.number)
        let last = try folder.batches(topic, stored)?.last(at: stored.lastPosition)
        let header = last.flatMap { $0.header.lastOffset >= bounds.start ? $0.header : nil }
        expected = header
        isContinued = header != nil
        position = max(header?.baseOffset ?? bounds.start, bounds.start)
        end = bounds.end
        newStart = max(stored.next ?? bounds.start, bounds.start)
        state = stored
        state.next = newStart
        state.lastPosition = last?.position
        if last != nil && bounds.start > .zero { state.start = bounds.start }
        if position >= end { outcome = .done }
    }

    /// The number of offsets that are left to copy.
    var remainingCount: Int64 { max(end - max(position, newStart), 0) }

    /// Appends the new batches of a fetch to the file.
    /// - Parameter now: nanoseconds of the monotonic clock.
    /// - Returns: the number of bytes.
    func append(_ records: FetchedRecords, now: UInt64) throws -> Int {
        var batches = try records.batches()[...]
        hasSeenGaps = hasSeenGaps || records.hasGaps(from: position)
        if position < newStart {
            // Compaction removes batches, but never puts another one in their place.
            guard skipKnown(&batches) else {
                outcome = .truncated
                return 0
            }
            if records.nextPosition >= newStart && expected != nil {
                outcome = hasSeenGaps ? .compacted : .truncated
                return 0
            }
        }
        let since = firstResponseTime ?? now
        firstResponseTime = since
        if records.hasGaps(from: newStart) {
            if isContinued {
                outcome = .compacted
                return 0
            }
            // The records that have superseded the missing ones may be newer than this run.
            end = max(end, records.lastStableOffset)
            // A tombstone outlasts the records with its key for this time only.
            if Int64(clamping: (now - since) / 1_000_000) > tombstoneMilliseconds { state.isDoubtful = true }
        }
        let byteCount = try write(batches)
        position = records.nextPosition
        state.next = max(position, newStart)
        if position >= end { outcome = .done }
        return byteCount
    }

    /// Removes the batches before the new ones.
    /// - Returns: whether they are what the earlier copy has.
    private func skipKnown(_ batches: inout ArraySlice<FetchedBatch>) -> Bool {
        while let found = batches.first?.header, found.baseOffset < newStart {
            guard let known = expected.take(), found.lastOffset == known.lastOffset,
                found.partitionLeaderEpoch == known.partitionLeaderEpoch,
                found.crc == known.crc || found.isRewritten || known.isRewritten
            else { return false }
            batches.removeFirst()
        }
        return true
    }

    private func write(_ batches: ArraySlice<FetchedBatch>) throws -> Int {
        let parts: [(bytes: BufferSlice, header: RecordBatchHeader)] = try batches.compactMap { batch in
            if batch.header.baseOffset >= position { return (batch.bytes, batch.header) }
            // The first records of the batch were deleted.
            return try BatchFile.records(from: position, of: batch.bytes, batch.header)
        }
        guard let last = parts.last else { return 0 }
        let file = try self.file ?? folder.openForAppending(topic, state)
        self.file = file
        try file.append(parts.map(\.bytes))
        let byteCount = parts.reduce(0) { $0 + $1.bytes.byteCount }
        state.byteCount += Int64(byteCount)
        state.recordCount += parts.reduce(0) { $0 + Int64($1.header.recordCount) }
        state.lastPosition = state.byteCount - Int64(last.bytes.byteCount)
        return byteCount
    }

    /// Makes the copied records durable, and enters them into the content, which can then be written.
    func checkpoint(_ content: inout BackupContent) throws {
        try file.take()?.sync()
        if isReplacement && outcome != .done { return }
        content.topics[topicIndex].partitions[Int(state.number)] = state
    }
}
