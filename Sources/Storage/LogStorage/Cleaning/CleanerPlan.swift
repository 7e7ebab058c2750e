internal import Base
internal import RecordFormat
internal import SystemIO

/// A sealed segment that a compaction round reads as input.
struct CleanerSource: Sendable {
    let baseOffset: Offset
    /// The base offset of the segment after it.
    let nextBaseOffset: Offset
    let byteCount: Int64
    /// The time at which the segment file was last written. Used if its records have no timestamps.
    let createdMilliseconds: Int64
}

/// A producer that the log still tracks. Compaction keeps the producer's last data batches. If the producer
/// has none, compaction keeps a transaction marker with the producer's epoch.
struct ActiveProducer: Sendable {
    /// From the last offset of the oldest retained batch to that of the newest.
    let recentLastOffsets: ClosedRange<Offset>?
    let producerEpoch: ProducerEpoch
}

/// The inputs of a compaction round. They are copied on the lane (thread) that owns the log, so that
/// compaction can run on another thread while the log is appended to and read.
struct CleanerPlan: Sendable {
    let partition: TopicPartition
    let cleanability: Cleanability
    let directory: LogDirectory
    /// The path of the partition directory when the plan was made.
    let path: String
    let configuration: LogConfiguration
    /// The segments to compact, from the log's first segment to the last cleanable one.
    let sources: [CleanerSource]
    /// The log start offset that is stored on disk. Compaction drops the records below it, because it may no
    /// longer be known whether their transactions were aborted.
    let deletedEndOffset: Offset
    /// The aborted transactions that have records or a marker in the segments to compact.
    let abortedTransactions: [AbortedTransaction]
    let producers: [ProducerID: ActiveProducer]
    let now: ClusterTime
    /// Whether expired tombstones and markers may be removed; if false, they stay for a later round.
    let mayPurge: Bool
    /// The high watermark at planning time. The markers of all transactions in `sources` lie below it.
    let highWatermark: Offset
    let cancellation: CleaningCancellation

    func filePath(_ kind: LogFileKind, _ baseOffset: Offset, suffix: LogFileSuffix? = nil) -> String {
        LogLayout.path(path, LogLayout.fileName(kind, baseOffset, suffix: suffix))
    }

    /// Divides the source segments that begin before `endOffset` into groups of neighbours. Compaction merges
    /// each group into one segment. So a group must fit `segment.bytes` and `segment.index.bytes`, and its
    /// offsets must fit the 32-bit relative offsets of an index.
    ///
    /// - Parameter indexByteCount: returns the size of the larger of a source's two indexes.
    /// - Returns: ranges of indexes into `sources`.
    func groups(endOffset: Offset, indexByteCount: (CleanerSource) -> Int64) -> [Range<Int>] {
        var groups: [Range<Int>] = []
        var start = 0
        var byteCount: Int64 = 0
        var indexes: Int64 = 0
        for (position, source) in sources.enumerated() {
            guard source.baseOffset < endOffset else { break }
            let indexCount = indexByteCount(source)
            let fits =
                byteCount + source.byteCount <= Int64(configuration.segmentByteCount)
                && indexes + indexCount <= Int64(configuration.segmentIndexByteCount)
                && (source.nextBaseOffset - 1) - sources[start].baseOffset <= Int64(Int32.max)
            if position > start && !fits {
                groups.append(start..<position)
                start = position
                byteCount = 0
                indexes = 0
            }
            byteCount += source.byteCount
            indexes += indexCount
            if position == sources.count - 1 || sources[position + 1].baseOffset >= endOffset {
                groups.append(start..<position + 1)
            }
        }
        return groups
    }
}

/// A compacted segment that is written and synced as `.cleaned` files. It has not yet replaced the segments
/// that it was made from (its sources).
struct CleanedGroup: Sendable {
    let baseOffset: Offset
    /// The base offset of the segment that follows the replaced segments. The compacted segment ends exactly
    /// there, unless the replaced segments already ended with an offset gap.
    let nextBaseOffset: Offset
    /// The segments that the compacted segment replaces. The first of them has the same base offset as it.
    let sources: [CleanerSource]
    let byteCount: Int64
    let largestTimestamp: TimestampOffset?
    /// The offset after the last tombstone or transaction marker that compaction removed; nil if it removed
    /// none.
    let purgedEndOffset: Offset?
    var digests: IndexDigests?
    /// Whether the segment restores batches, so that the producer snapshots stay valid.
    var isRepair = false
    /// Why the replaced segments go.
    var reason = RemovalReason.compaction

    /// Opens all `.cleaned` files of a compacted segment, so that it can be read while they are renamed.
    func open(in place: LogPlace) throws(IOError) -> LogSegment {
        let segment = LogSegment(
            SegmentFiles(place, baseOffset, .sealed), byteCount: byteCount,
            createdMilliseconds: sources.map(\.createdMilliseconds).max() ?? 0)
        segment.knownLargestTimestamp = largestTimestamp
        segment.health.digests = digests
        segment.files.openedFile = try place.fileSystem.open(
            place.filePath(.log, baseOffset, suffix: .cleaned), .read)
        try openIndexes(for: segment)
        return segment
    }

    /// Has `segment` use the `.cleaned` indexes. Nothing has changed if this throws.
    func openIndexes(for segment: LogSegment) throws(IOError) {
        let (base, fileSystem) = (baseOffset, segment.place.fileSystem)
        func path(_ kind: LogFileKind) -> String { segment.place.filePath(kind, base, suffix: .cleaned) }
        let offsets = try OffsetIndex.openSealed(at: path(.offsetIndex), baseOffset: base, fileSystem)
        let times = try TimeIndex.openSealed(at: path(.timeIndex), baseOffset: base, fileSystem)
        let transactions = TransactionIndex.openSealed(
            at: path(.transactionIndex), baseOffset: base, fileSystem)
        _ = try transactions.entryCount()
        segment.files.handle(.renameBegan)
        segment.files.openedTransactions = transactions
        segment.files.indexes = SegmentIndexes(offsets: offsets, times: times)
    }

    /// The range in `segments` of the segments that this one replaces. Nil if they have changed.
    func range(in segments: SegmentList) -> Range<Int>? {
        guard let first = segments.floorIndex(baseOffset), first + sources.count < segments.count
        else { return nil }
        for (index, source) in sources.enumerated() {
            let segment = segments[first + index]
            guard segment.baseOffset == source.baseOffset, segment.byteCount == source.byteCount,
                segment.isSealed,
                segments[first + index + 1].baseOffset == source.nextBaseOffset
            else { return nil }
        }
        return first..<first + sources.count
    }

    /// Whether all `.cleaned` files of the new segment exist. Checked before the first of them is renamed.
    func isWhole(in place: LogPlace) throws(LogError) -> Bool {
        do {
            for kind in [LogFileKind.log, .offsetIndex, .timeIndex, .transactionIndex] {
                let path = place.filePath(kind, baseOffset, suffix: .cleaned)
                guard try place.fileSystem.attributes(of: path) != nil else { return false }
            }
            return true
        } catch {
            throw LogError(reading: error)
        }
    }
}

/// The statistics of a finished compaction round.
struct CleaningSummary: Sendable, Equatable {
    /// The offset up to which the log was compacted; the next round begins here.
    var endOffset = Offset.zero
    var keyCount = 0
    var readByteCount: Int64 = 0
    var keptByteCount: Int64 = 0
    var readRecordCount = 0
    var keptRecordCount = 0
    /// The number of records that were dropped because they have no key.
    var keylessRecordCount = 0
    /// The number of segments that compaction did not change and therefore did not replace.
    var unchangedSegmentCount = 0
}
