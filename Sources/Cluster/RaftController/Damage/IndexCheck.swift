internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// Compares an index of the metadata log with the batches of its segment, while they are read.
struct IndexCheck {
    let name: String
    private let isTime: Bool
    /// Nil if the file cannot be read.
    private let byteCount: Int?
    /// A key is a position or a timestamp.
    private var entries: [(key: Int64, offset: Offset)] = []
    /// The entries whose batches have been seen. Both come in the same order.
    private var confirmedCount = 0
    /// The offset in the first entry that does not follow the one before it. `entries` ends there.
    private var disorder: Offset?

    private var entryByteCount: Int { isTime ? TimeIndex.entryByteCount : OffsetIndex.entryByteCount }

    init(_ kind: LogFileKind, of segment: Offset, in folder: MetadataFolder) throws(IOError) {
        name = LogLayout.fileName(kind, segment)
        isTime = kind == .timeIndex
        let bytes = try folder.bytes(of: name)
        byteCount = bytes?.count
        guard let bytes else { return }
        for start in stride(from: 0, through: bytes.count - entryByteCount, by: entryByteCount) {
            let key = bytes.bigEndian(at: isTime ? start : start + 4, byteCount: entryByteCount - 4)
            let offset = segment + bytes.bigEndian(at: isTime ? start + 8 : start, byteCount: 4)
            if key == 0, offset == segment { break }
            guard offset >= entries.last?.offset ?? .zero, key > entries.last?.key ?? -1 else {
                disorder = offset
                break
            }
            entries.append((key, offset))
        }
    }

    /// Kafka may write one entry for several batches, so an entry's offset may lie in a later batch.
    mutating func see(_ header: RecordBatchHeader, at position: Int64) {
        guard confirmedCount < entries.count else { return }
        let (entry, key) = (entries[confirmedCount], isTime ? header.maxTimestamp.rawValue : position)
        if entry.key == key, entry.offset >= header.baseOffset { confirmedCount += 1 }
    }

    /// An index that is not sealed ends in zeros, and may be ahead of the batches that were read.
    func fitsBatches(upTo end: Offset, isSealed: Bool) -> Bool {
        guard let byteCount else { return false }
        let count = entries.count { $0.offset < end }
        if count == entries.count, let disorder, disorder < end { return false }
        return confirmedCount >= count && (!isSealed || count * entryByteCount == byteCount)
    }
}
