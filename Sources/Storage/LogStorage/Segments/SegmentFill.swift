internal import Base
internal import RecordFormat

/// The size and the timestamps of a segment's batches.
struct SegmentContents {
    var byteCount: Int64 = 0
    var largestTimestamp: TimestampOffset?
    /// The largest timestamp of the first batch.
    var firstTimestamp: Timestamp?
}

/// What the last segment of a log will hold when its queued appends are written. Decides when the log rolls,
/// which batches are indexed, and how far the file is allocated. It touches no file, and the segment need not
/// exist yet.
struct SegmentFill {
    let baseOffset: Offset
    private(set) var contents = SegmentContents()
    /// The size that the file has when the queued allocations have succeeded.
    var allocatedByteCount: Int64 = 0
    /// The random amount subtracted from `segment.ms`.
    var jitterMilliseconds: Int64 = 0
    private let createdMilliseconds: Int64
    /// The position and the timestamp in the last entries of the indexes.
    private var indexedPosition: Int64 = 0
    private var indexedTimestamp = Timestamp.none
    /// How many more entries the indexes take.
    private var offsetEntryRoom: Int
    private var timeEntryRoom: Int

    /// The smallest preallocation step, low so that small logs use little disk space.
    static let smallestAllocation: Int64 = 64 << 10
    /// The largest preallocation step. At this size, allocating costs less than 1 % of writing.
    static let largestAllocation: Int64 = 16 << 20
    /// A step takes at most this fraction of the spare space, so that thousands of logs can grow evenly.
    private static let spaceDivisor: Int64 = 2048
    static let pageByteCount: Int64 = 4096

    /// An empty segment.
    init(baseOffset: Offset, createdMilliseconds: Int64, _ configuration: LogConfiguration) {
        (self.baseOffset, self.createdMilliseconds) = (baseOffset, createdMilliseconds)
        offsetEntryRoom = configuration.segmentIndexByteCount / OffsetIndex.entryByteCount
        // The last entry of a time index is kept for the segment's largest timestamp.
        timeEntryRoom = configuration.segmentIndexByteCount / TimeIndex.entryByteCount - 1
    }

    /// Continues after the written batches of `segment`.
    init(of segment: LogSegment, _ configuration: LogConfiguration) {
        self.init(
            baseOffset: segment.baseOffset, createdMilliseconds: segment.createdMilliseconds, configuration)
        contents = SegmentContents(
            byteCount: segment.byteCount, largestTimestamp: segment.knownLargestTimestamp,
            firstTimestamp: segment.firstTimestamp)
        allocatedByteCount = segment.byteCount
        guard let indexes = segment.files.indexes else { return }
        indexedPosition = indexes.offsets.lastEntry?.position ?? 0
        indexedTimestamp = indexes.times.lastEntry?.timestamp ?? .none
        offsetEntryRoom = indexes.offsets.core.maximumEntryCount - indexes.offsets.entryCount
        timeEntryRoom = indexes.times.core.maximumEntryCount - indexes.times.entryCount - 1
    }

    /// Adds a batch at the end.
    /// - Returns: its entry for the indexes, once in `indexInterval` bytes.
    @inline(__always)
    mutating func add(_ header: RecordBatchHeader, indexInterval: Int) -> IndexEntry? {
        let position = contents.byteCount
        contents.byteCount += Int64(header.byteCount)
        if contents.firstTimestamp == nil { contents.firstTimestamp = header.maxTimestamp }
        if header.maxTimestamp > contents.largestTimestamp?.timestamp ?? .none {
            contents.largestTimestamp = .init(timestamp: header.maxTimestamp, offset: header.lastOffset)
        }
        guard position - indexedPosition > indexInterval else { return nil }
        (indexedPosition, offsetEntryRoom) = (position, offsetEntryRoom - 1)
        if let largest = contents.largestTimestamp, largest.timestamp > indexedTimestamp {
            (indexedTimestamp, timeEntryRoom) = (largest.timestamp, timeEntryRoom - 1)
        }
        return IndexEntry(offset: header.lastOffset, position: position, largest: contents.largestTimestamp)
    }

    // MARK: Rolling

    /// Whether the log has to roll before `byteCount` bytes, ending at `lastOffset`, can be appended.
    func mustRoll(
        before byteCount: Int, lastOffset: Offset, timestamp: Timestamp, now: Timestamp,
        _ configuration: LogConfiguration
    ) -> Bool {
        guard contents.byteCount > 0 else { return false }
        return contents.byteCount + Int64(byteCount) > Int64(configuration.segmentByteCount)
            || lastOffset - baseOffset > Int64(Int32.max) || offsetEntryRoom <= 0 || timeEntryRoom <= 0
            || age(at: timestamp, now: now) > configuration.effectiveSegmentMilliseconds - jitterMilliseconds
    }

    /// The segment's age in milliseconds: the time from its first batch's timestamp to `timestamp`. If either
    /// timestamp is missing, the time from the segment's creation to `now`.
    private func age(at timestamp: Timestamp, now: Timestamp) -> Int64 {
        if let first = contents.firstTimestamp, first.rawValue >= 0, timestamp.rawValue >= 0 {
            return timestamp.rawValue.subtractingSaturated(first.rawValue)
        }
        return now.rawValue.subtractingSaturated(createdMilliseconds)
    }

    // MARK: Allocating

    func mustAllocate(for byteCount: Int) -> Bool {
        contents.byteCount + Int64(byteCount) > allocatedByteCount
    }

    /// Plans the allocation for `byteCount` more bytes, in steps that grow with the file.
    /// - Returns: the size that the file needs, up to the size that it should get.
    mutating func planAllocation(
        for byteCount: Int, spareByteCount: Int64, _ configuration: LogConfiguration
    ) -> ClosedRange<Int64> {
        // XFS writes a block with data to the disk before an allocation that begins within it.
        func wholePages(_ count: Int64) -> Int64 {
            (count + Self.pageByteCount - 1) / Self.pageByteCount * Self.pageByteCount
        }
        let needed = contents.byteCount + Int64(byteCount)
        let largest = min(Self.largestAllocation, spareByteCount / Self.spaceDivisor)
        let step = min(max(allocatedByteCount, Self.smallestAllocation), max(largest, Self.pageByteCount))
        let limit = max(Int64(configuration.segmentByteCount), needed)
        allocatedByteCount = min(wholePages(max(allocatedByteCount + step, needed)), limit)
        return min(wholePages(needed), limit)...allocatedByteCount
    }
}
