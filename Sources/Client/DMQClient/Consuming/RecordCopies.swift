internal import RecordFormat
internal import SystemIO

/// The records of one fetch, for a reader that takes copies.
///
/// A record is copied when it is taken, so that it can have the memory of the previous one. Copying
/// a whole fetch makes the heap grow and shrink each time, which costs more than all other work.
struct RecordCopies {
    private struct Entry {
        let offset: Offset
        let timestamp: Timestamp
        let timestampType: TimestampType
        /// Positions in the buffer of the fetch.
        var key: Range<Int>?
        var value: Range<Int>?
        /// The index in `copied`, if the record is there.
        var copy: Int?
    }

    private var partition = TopicPartition(topic: "", partition: 0)
    private var buffer: IOBuffer?
    private var entries: [Entry] = []
    /// Records with headers, and decompressed ones, whose bytes do not stay.
    private var copied: [Record] = []
    private var takenCount = 0
    private var keys = ReusedBytes()
    private var values = ReusedBytes()
    /// The error after them.
    var failure: ClientError?
    /// The offset of the first record that a damaged batch has withheld, until it is fetched again.
    private var withheldOffset: Offset?

    /// Replaces the records.
    /// - Throws: if the first batch is damaged. If a later one is, `failure` is set.
    mutating func load(_ fetched: FetchedRecords, _ decompressor: Decompressor) throws(ClientError) {
        forget()
        (failure, withheldOffset) = (nil, nil)
        let source = fetched.bytes.buffer
        (partition, buffer) = (fetched.partition, source)
        do {
            try fetched.forEach(decompressor) { view, type in
                add(view, type, source)
                return true
            }
        } catch {
            withheldOffset = entries.last.map { $0.offset + 1 } ?? fetched.position
            if entries.isEmpty { throw error }
            failure = error
        }
    }

    private mutating func add(_ view: borrowing RecordView, _ type: TimestampType, _ source: IOBuffer) {
        var entry = Entry(offset: view.offset, timestamp: view.timestamp, timestampType: type)
        let all = source.bytes(0..<source.byteCount)
        if let key = view.key { entry.key = all.byteOffsets(of: key) }
        if let value = view.value { entry.value = all.byteOffsets(of: value) }
        let (hasKey, hasValue) = (view.hasKey, view.hasValue)
        if view.headerCount > 0 || hasKey != (entry.key != nil) || hasValue != (entry.value != nil) {
            entry.copy = copied.count
            copied.append(Record(view))
        }
        entries.append(entry)
    }

    mutating func takeNext() -> ConsumerRecord? {
        guard takenCount < entries.count, let buffer else { return nil }
        let entry = entries[takenCount]
        var record = Record(offset: entry.offset, timestamp: entry.timestamp)
        if let index = entry.copy {
            record = copied[index]
        } else {
            if let range = entry.key { record.key = keys.copy(buffer.bytes(range)) }
            if let range = entry.value { record.value = values.copy(buffer.bytes(range)) }
        }
        takenCount += 1
        if takenCount == entries.count { forget() }
        return ConsumerRecord(partition: partition, record: record, timestampType: entry.timestampType)
    }

    /// The place of the next record; nil if there is none.
    var next: (partition: TopicPartition, offset: Offset)? {
        takenCount == entries.count ? withheld : (partition, entries[takenCount].offset)
    }

    /// The place from which the partition must be fetched again.
    var withheld: (partition: TopicPartition, offset: Offset)? { withheldOffset.map { (partition, $0) } }

    mutating func noteFetchedAgain() { withheldOffset = nil }

    /// Forgets the records if they belong to one of the partitions.
    /// - Returns: the place of the first one that was not taken.
    mutating func drop(_ partitions: Set<TopicPartition>) -> (partition: TopicPartition, offset: Offset)? {
        guard let next, partitions.contains(next.partition) else { return nil }
        forget()
        (failure, withheldOffset) = (nil, nil)
        return next
    }

    mutating func takeAll() -> [ConsumerRecord] {
        var records: [ConsumerRecord] = []
        records.reserveCapacity(entries.count - takenCount)
        while let record = takeNext() { records.append(record) }
        return records
    }

    private mutating func forget() {
        buffer = nil
        entries.removeAll(keepingCapacity: true)
        copied = []
        takenCount = 0
    }
}

/// Makes arrays one after the other. Each has the memory of the one before if the reader has dropped that;
/// otherwise copy-on-write gives it memory of its own.
private struct ReusedBytes {
    private var writer = ByteWriter()
    /// The allocator rounds sizes up by less than this.
    private static let spareByteCount = 32

    mutating func copy(_ bytes: RawSpan) -> [UInt8] {
        // An array that the reader keeps is to hold at most twice the memory that it needs.
        let capacity = writer.bytes.capacity
        if bytes.byteCount > capacity || 2 * bytes.byteCount + Self.spareByteCount < capacity {
            writer = ByteWriter(capacity: bytes.byteCount)
        } else {
            writer.removeAll()
        }
        writer.write(bytes)
        return writer.bytes
    }
}
