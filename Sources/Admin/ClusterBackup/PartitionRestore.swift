import Base
internal import ClusterTools
import RecordFormat
import SystemIO

/// The batches of one partition of a backup, prepared for a producer, and the new offsets of committed ones.
///
/// The restored partition begins at offset 0 and has no gaps, so the new offset of a record is the number of
/// records before it in the backup. The end offset of the partition tells how far an interrupted restoration
/// has come. The same number is the sequence number: requests that were on their way at the interruption may
/// arrive after the end offset was read, and brokers then recognize the batches that are sent again.
final class PartitionRestore {
    /// A batch for `Producer.enqueue`.
    struct Batch {
        let bytes: BufferSlice
        let header: RecordBatchHeader
        /// The offset that its first record must get.
        let start: Offset
    }

    let partition: TopicPartition
    private let file: BatchFile?
    /// The end offset of the partition in the cluster.
    private let end: Int64
    /// The number of records before the next batch.
    private var recordCount: Int64 = 0
    /// Committed offsets that are not translated yet, in descending order.
    private var waiting: [Offset]
    /// The new offset of each committed one.
    private(set) var translated: [Offset: Offset] = [:]
    private let producerID: ProducerID
    private let decompressor: Decompressor
    private let compressor: Compressor

    /// - Parameters:
    ///   - commits: committed offsets of any group.
    ///   - producerID: the same in all runs of a restoration.
    init(
        _ partition: TopicPartition, _ file: BatchFile?, end: Offset, commits: Set<Offset>,
        _ producerID: ProducerID, _ decompressor: Decompressor, _ compressor: Compressor
    ) {
        self.producerID = producerID
        self.partition = partition
        self.file = file
        self.end = end.rawValue
        waiting = commits.sorted(by: >)
        self.decompressor = decompressor
        self.compressor = compressor
    }

    /// The producer ID for these records, which needs no file: it is the same in every run, and another one
    /// once the records have other sequence numbers. Clusters count the IDs that they assign from 0, and
    /// never get to 2^62.
    static func producerID(_ topic: BackupContent.Topic, _ partition: BackupContent.Partition) -> ProducerID {
        let pruned = partition.firstPosition > 0 ? " \(partition.firstPosition)" : ""
        let gaps = partition.gaps.map { " \($0.lowerBound)-\($0.upperBound)" }.joined()
        let name = Array(
            "\(topic.id) \(partition.generation) \(partition.start ?? .zero)\(pruned)\(gaps)".utf8)
        return ProducerID(1 << 62 | Int64(CRC32C.checksum(name.span.bytes)))
    }

    /// The next batch that the cluster does not have; nil at the end of the backup.
    func next() throws -> Batch? {
        do {
            return try nextBatch()
        } catch let error as RecordBatchError {
            // The checksum is right, so a broker has accepted such records.
            throw BackupDamage("a batch of \(partition) has records that cannot be read: \(error)")
        }
    }

    /// Whether the next batch is one that the cluster has. The checksum covers its sequence number, so as
    /// many records precede it.
    func sends(_ found: RecordBatchHeader) throws -> Bool {
        do {
            guard let batch = try next() else { return false }
            return try RecordBatchHeader(parsing: batch.bytes.bytes).crc == found.crc
        } catch is CommandFailure {
            return false
        }
    }

    private func nextBatch() throws -> Batch? {
        while let file, let header = try file.peek() {
            let start = recordCount
            if start + Int64(header.recordCount) <= end {
                if needsRecords(header) {
                    try translate(try file.readBatch(header), header)
                } else {
                    translate(header)
                    file.skip(header)
                }
                recordCount += Int64(header.recordCount)
                continue
            }
            guard start >= end else {
                throw CommandFailure(
                    "\(partition) has other records than the backup; " + RestoredTopic.conflictAdvice)
            }
            let bytes = try file.readBatch(header)
            if needsRecords(header) { try translate(bytes, header) } else { translate(header) }
            recordCount += Int64(header.recordCount)
            return try prepared(bytes, header, start: Offset(start))
        }
        // Offsets after the last record.
        while let offset = waiting.popLast() { translated[offset] = Offset(recordCount) }
        if recordCount < end {
            throw CommandFailure(
                "\(partition) has more records than the backup; " + RestoredTopic.conflictAdvice)
        }
        return nil
    }

    // MARK: Offsets

    /// Whether a committed offset lies within the batch, and compaction has removed records from it.
    private func needsRecords(_ header: RecordBatchHeader) -> Bool {
        guard header.recordCount != header.lastOffsetDelta + 1 else { return false }
        return waiting.contains { $0 > header.baseOffset && $0 <= header.lastOffset }
    }

    /// Translates offsets up to the last one of a batch without gaps, or of one that no offset lies within.
    private func translate(_ header: RecordBatchHeader) {
        while let offset = waiting.last, offset <= header.lastOffset {
            waiting.removeLast()
            translated[offset] = Offset(recordCount + max(0, offset - header.baseOffset))
        }
    }

    private func translate(_ bytes: BufferSlice, _ header: RecordBatchHeader) throws {
        var count: Int64 = 0
        var cursor = try RecordCursor(bytes.bytes, header: header, decompressor: decompressor)
        while let record = try cursor.next() {
            while let offset = waiting.last, offset <= record.offset {
                waiting.removeLast()
                translated[offset] = Offset(recordCount + count)
            }
            count += 1
        }
        while let offset = waiting.last, offset <= header.lastOffset {
            waiting.removeLast()
            translated[offset] = Offset(recordCount + count)
        }
    }

    // MARK: Batches

    /// The batch as the restoring producer sends it: from offset 0, with its ID and numbers. The records stay
    /// as they are, unless brokers would refuse or change them.
    private func prepared(
        _ bytes: BufferSlice, _ original: RecordBatchHeader, start: Offset
    ) throws -> Batch {
        let attributes = original.attributes
        // Sequence numbers continue with 0 after the largest one.
        let sequence = SequenceNumber(Int32(start.rawValue % (Int64(Int32.max) + 1)))
        if attributes.timestampType == .logAppendTime || attributes.hasDeleteHorizon
            || original.recordCount != original.lastOffsetDelta + 1
            || (try? RecordBatch.validateFraming(bytes.bytes, header: original)) == nil
        {
            let bytes = try rebuilt(bytes, original, sequence)
            return Batch(bytes: bytes, header: try RecordBatchHeader(parsing: bytes.bytes), start: start)
        }
        var header = original
        header.baseOffset = .zero
        header.partitionLeaderEpoch = .none
        header.attributes = BatchAttributes(codec: attributes.codec ?? .none)
        header.producerID = producerID
        header.producerEpoch = ProducerEpoch(0)
        header.baseSequence = sequence
        var writer = ByteWriter(capacity: RecordBatchHeader.byteCount)
        header.write(to: &writer)
        bytes.buffer.copy(writer.bytes.span.bytes, to: bytes.range.lowerBound)
        var span = bytes.buffer.mutableBytes(bytes.range)
        RecordBatch.updateChecksum(of: &span)
        return Batch(bytes: bytes, header: header, start: start)
    }

    /// A batch with the same records and codec at consecutive offsets. The time at which a broker appended a
    /// record becomes the record's own.
    private func rebuilt(
        _ bytes: BufferSlice, _ header: RecordBatchHeader, _ sequence: SequenceNumber
    ) throws -> BufferSlice {
        var builder = RecordBatchBuilder(
            codec: header.attributes.codec ?? .none, producerID: producerID, producerEpoch: ProducerEpoch(0),
            baseSequence: sequence)
        var cursor = try RecordCursor(bytes.bytes, header: header, decompressor: decompressor)
        while let view = try cursor.next() {
            var record = Record(view)
            record.offset = Offset(Int64(builder.recordCount))
            builder.append(record)
        }
        let result = try builder.finish(compressor: compressor)
        return BufferSlice(IOBuffer(copying: result), 0..<result.count)
    }
}
