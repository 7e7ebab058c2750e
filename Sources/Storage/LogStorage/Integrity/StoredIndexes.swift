internal import RecordFormat
internal import SystemIO

/// The index files of a segment, read without a mapping, and their comparison with the segment's batches.
struct StoredIndexes {
    private let baseOffset: Offset
    private var contents: [LogFileKind: [UInt8]] = [:]
    private var offsets: [OffsetPosition] = []
    private var times: [TimestampOffset] = []
    /// How many entries have met their batches.
    private var matchedOffsetCount = 0
    private var matchedTimeCount = 0
    /// Whether each matched entry has the last offset of its batch, as those that dmq writes.
    private(set) var isExact = true
    /// How far the last batch begins behind the last one that has an entry in the offset index.
    private(set) var unindexedByteCount: Int64 = 0
    /// What is wrong with each damaged index.
    var defects: [LogFileKind: String] = [:]

    /// - Parameter sizes: for an active segment, the bytes of each file that hold entries.
    init(_ place: LogPlace, _ baseOffset: Offset, sizes: [LogFileKind: Int] = [:]) throws(IOError) {
        self.baseOffset = baseOffset
        for kind in LogFileKind.indexes {
            let file = try SmallFile(
                place.filePath(kind, baseOffset), maximumByteCount: TransactionIndex.maximumByteCount,
                place.fileSystem)
            // Only a segment with aborted transactions has a transaction index.
            if file == .unreadable || file == .missing && kind != .transactionIndex {
                defects[kind] = file.defect
            }
            contents[kind] = Array((file.bytes ?? []).prefix(sizes[kind] ?? .max))
        }
        offsets = entries(.offsetIndex, OffsetIndex.entryByteCount) { OffsetPosition($0, $1, baseOffset) }
        times = entries(.timeIndex, TimeIndex.entryByteCount) { TimestampOffset($0, $1, baseOffset) }
    }

    private func entries<Entry>(
        _ kind: LogFileKind, _ size: Int, _ parse: (borrowing RawSpan, Int) -> Entry
    ) -> [Entry] {
        let bytes = contents[kind] ?? []
        return (0..<bytes.count / size).map { parse(bytes.span.bytes, $0 * size) }
    }

    var transactions: [AbortedTransaction] {
        entries(.transactionIndex, TransactionIndex.entryByteCount) { TransactionIndex.entry($0, $1) }
    }

    var digests: IndexDigests {
        IndexDigests(
            offsets: IndexDigest(of: contents[.offsetIndex] ?? []),
            times: IndexDigest(of: contents[.timeIndex] ?? []),
            transactions: IndexDigest(of: contents[.transactionIndex] ?? []))
    }

    /// The position in the last entry of the offset index.
    var lastPosition: Int64 { max(offsets.last?.position ?? 0, 0) }

    /// Whether an entry describes a batch after the end of the segment. Both of its fields must say so,
    /// because one may be damaged. Zeros are unused space.
    func hasEntry(in missing: Range<Offset>, from position: Int64, laterThan largest: Timestamp) -> Bool {
        let (position, largest) = (max(position, 1), max(largest, Timestamp(0)))
        return offsets.contains { missing.contains($0.offset) && $0.position >= position }
            || times.contains { missing.contains($0.offset) && $0.timestamp > largest }
    }

    /// For `SegmentSurvey.isIndexed`. The set is made on demand, because intact segments do not need it.
    var isIndexed: (Int64) -> Bool {
        var positions: Set<Int64>?
        return { [offsets] position in
            if positions == nil { positions = Set(offsets.map(\.position)) }
            return positions?.contains(position) == true
        }
    }

    /// Ticks off the entries that describe the next batch of the segment.
    mutating func compare(_ header: RecordBatchHeader, at position: Int64) {
        if matchedOffsetCount < offsets.count, offsets[matchedOffsetCount].position == position,
            offsets[matchedOffsetCount].offset >= header.baseOffset,
            matchedOffsetCount == 0 || offsets[matchedOffsetCount - 1].offset < header.baseOffset
        {
            if offsets[matchedOffsetCount].offset != header.lastOffset { isExact = false }
            matchedOffsetCount += 1
        }
        unindexedByteCount = position - lastPosition
        if matchedTimeCount < times.count, times[matchedTimeCount].offset <= header.lastOffset,
            times[matchedTimeCount].timestamp == header.maxTimestamp
        {
            if times[matchedTimeCount].offset != header.lastOffset { isExact = false }
            matchedTimeCount += 1
        }
    }

    /// Notes the entries that no batch has matched.
    /// - Parameter largest: the largest timestamp of a sealed segment, which must be in the last entry.
    mutating func finishComparing(largest: Timestamp?) {
        if matchedOffsetCount * OffsetIndex.entryByteCount != contents[.offsetIndex]?.count {
            defects[.offsetIndex] = "entry \(matchedOffsetCount) matches no batch"
        }
        if matchedTimeCount * TimeIndex.entryByteCount != contents[.timeIndex]?.count {
            defects[.timeIndex] = "entry \(matchedTimeCount) matches no batch"
        } else if let largest, times.last?.timestamp != largest, defects[.timeIndex] == nil {
            defects[.timeIndex] = "the largest timestamp is missing"
        }
    }
}
