internal import Base
public import RecordFormat

/// What a log had below its recovery point at the last checkpoint. A directory listing cannot show what is
/// gone, and Kafka's small files have no checksums, so recovery compares them with this.
struct LogInventory: Sendable, Equatable {
    /// A segment that begins below the recovery point.
    struct Segment: Sendable, Equatable {
        let baseOffset: Offset
        /// The base offset of the next segment, but at most the recovery point.
        var endOffset: Offset
        let byteCount: Int64
        /// Nil if the indexes were adopted and have not been compared with the batches yet.
        var digests: IndexDigests?
        /// Counts only together with `digests`.
        let largestTimestamp: TimestampOffset?
        let mayEndEarly: Bool
        let isDamaged: Bool
    }

    var topicID: TopicID?
    var segments: [Segment] = []
    var leaderEpochs: [EpochEntry] = []
    var purgedEndOffset = Offset.zero
    var leftovers = RepairLeftovers()

    /// Forgets what a truncation to `offset` is about to change.
    mutating func truncate(to offset: Offset) {
        segments.removeAll { $0.baseOffset >= offset }
        if let last = segments.indices.last, segments[last].endOffset > offset {
            segments[last].endOffset = offset
        }
        purgedEndOffset = min(purgedEndOffset, offset)
    }
}

extension LogInventory {
    /// Describes an open log below `recoveryPoint`.
    init(of log: PartitionLog, below recoveryPoint: Offset) {
        topicID = log.topicID
        leaderEpochs = log.leaderEpochs.entries
        purgedEndOffset = log.compaction.purgedEndOffset
        leftovers = log.repairs.owedRepairs
        for (index, segment) in log.segments.all.enumerated() where segment.baseOffset < recoveryPoint {
            let health = segment.health
            // The next start would take a gap or an overlap for damage.
            invariant(
                segments.last?.endOffset ?? segment.baseOffset == segment.baseOffset
                    && segment.baseOffset <= log.endOffset(ofSegment: index),
                "the segments of \(log.path) are out of order at \(segment.baseOffset)")
            segments.append(
                Segment(
                    baseOffset: segment.baseOffset,
                    endOffset: min(log.endOffset(ofSegment: index), recoveryPoint),
                    byteCount: segment.byteCount, digests: health.digests,
                    largestTimestamp: health.digests == nil ? nil : segment.knownLargestTimestamp,
                    mayEndEarly: health.mayEndEarly, isDamaged: !health.faults.isEmpty))
        }
    }
}

/// The work that a repair still owes although all segments may look intact. It must survive a restart.
struct RepairLeftovers: Sendable, Equatable {
    /// From this offset on, producer state and transaction indexes were derived without damaged batches.
    var doubtfulOffset: Offset?
    /// Whether the compacted part is partly this replica's and partly a copy of another's.
    var isPartlyCopied = false

    mutating func doubt(from offset: Offset?) {
        if let offset { doubtfulOffset = min(doubtfulOffset ?? offset, offset) }
    }
}

/// Where the scrubber is in its cycle. Times are milliseconds since the Unix epoch.
public struct ScrubPosition: Sendable, Equatable {
    /// When the current or the last pass began.
    public var startedMilliseconds: Int64?
    /// When the last complete pass ended.
    public var finishedMilliseconds: Int64?
    /// The partition and offset that the current pass has reached; no partition between passes.
    public var partition: TopicPartition?
    public var offset = Offset.zero

    /// The position before the first pass.
    public init() {}
}
