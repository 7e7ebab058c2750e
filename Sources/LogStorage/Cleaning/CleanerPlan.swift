internal import Base
public import RecordFormat
internal import SystemIO

/// A sealed segment that a compaction round reads as input.
struct CleanerSource: Sendable {
    let baseOffset: Offset
    /// The base offset of the segment after it.
    let nextBaseOffset: Offset
    let byteCount: Int64
    /// When the file was last written, for segments whose records carry no time.
    let createdMilliseconds: Int64
}

/// A producer that is still in the producer state. Compaction keeps its last batch or, if it has none, a
/// marker of its epoch.
struct ActiveProducer: Sendable {
    let lastDataOffset: Offset?
    let producerEpoch: ProducerEpoch
}

/// The inputs of a compaction round, captured on the log's lane. They are copies, so that the round can run
/// on any thread while the lane keeps appending, rolling and reading.
public struct CleanerPlan: Sendable {
    public let partition: TopicPartition
    public let cleanability: Cleanability
    let directory: LogDirectory
    /// The path of the partition directory when the plan was made.
    let path: String
    let configuration: LogConfiguration
    /// The segments to compact, from the log's first segment to the last cleanable one.
    let sources: [CleanerSource]
    /// The durable log start offset. Records below it are dropped, as their transaction state may be lost.
    let deletedEndOffset: Offset
    /// The aborted transactions with records or a marker in the sources.
    let abortedTransactions: [AbortedTransaction]
    let producers: [ProducerID: ActiveProducer]
    let now: Timestamp
    /// Whether expired tombstones and markers may be removed; if false, they stay for a later round.
    let mayPurge: Bool
    /// The high watermark at planning time. The markers of all transactions in `sources` lie below it.
    let highWatermark: Offset
    public let cancellation: CleaningCancellation

    func filePath(_ kind: LogFileKind, _ baseOffset: Offset, suffix: LogFileSuffix? = nil) -> String {
        LogLayout.path(path, LogLayout.fileName(kind, baseOffset, suffix: suffix))
    }

    /// Divides the sources that begin before `endOffset` into groups, each to become one segment: neighbours
    /// that fit `segment.bytes`, `segment.index.bytes` and the 32 bits that an index has for an offset.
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

/// A compacted segment, written and synced as `.cleaned` files, that waits to take the place of its sources.
public struct CleanedGroup: Sendable {
    let baseOffset: Offset
    /// The base offset of the segment after the last source. The last batch ends right before it, unless the
    /// sources already had a gap there.
    let nextBaseOffset: Offset
    /// The segments that this one replaces. The first has the same base offset.
    let sources: [CleanerSource]
    let byteCount: Int64
    let largestTimestamp: TimestampOffset?
    /// The offset after the last tombstone or marker that was purged; nil if none was.
    let purgedEndOffset: Offset?
}

/// The statistics of a finished compaction round.
public struct CleaningSummary: Sendable, Equatable {
    /// The offset up to which the log was compacted; the next round begins here.
    public internal(set) var endOffset = Offset.zero
    public internal(set) var keyCount = 0
    public internal(set) var readByteCount: Int64 = 0
    public internal(set) var keptByteCount: Int64 = 0
    public internal(set) var readRecordCount = 0
    public internal(set) var keptRecordCount = 0
    /// The number of records that were dropped because they have no key.
    public internal(set) var keylessRecordCount = 0
    /// The number of segments that compaction did not change and therefore did not replace.
    public internal(set) var unchangedSegmentCount = 0
}
