internal import Base
internal import RecordFormat

/// How much of a log is already compacted ("clean") and how much is not ("dirty"). These sizes decide when
/// the log is compacted. They are computed from segment metadata.
///
/// - The clean part runs from the log start offset to `firstDirtyOffset`. No key occurs twice in it.
/// - The dirty part runs from `firstDirtyOffset` to `endOffset`. The next compaction handles it.
/// - The records from `endOffset` on may not be compacted yet.
///
/// `endOffset` is always the base offset of a segment, because only whole segments are compacted.
struct Cleanability: Sendable, Equatable {
    let firstDirtyOffset: Offset
    let endOffset: Offset
    /// The number of leading segments that end at or before `endOffset`.
    let segmentCount: Int
    let cleanByteCount: Int64
    let dirtyByteCount: Int64
    /// Whether a dirty record is older than `max.compaction.lag.ms`.
    let isOverdue: Bool

    /// The share of bytes that are dirty: 0 ... 1.
    var dirtyRatio: Double {
        let total = cleanByteCount + dirtyByteCount
        return total == 0 ? 0 : Double(dirtyByteCount) / Double(total)
    }

    /// Whether the log needs compaction (`min.cleanable.dirty.ratio`, `max.compaction.lag.ms`).
    func isDue(_ configuration: LogConfiguration) -> Bool {
        dirtyByteCount > 0 && (isOverdue || dirtyRatio > configuration.minimumCleanableDirtyRatio)
    }

    /// Whether this log should be compacted before `other`: overdue logs first, then by dirty ratio.
    func isMoreUrgent(than other: Cleanability) -> Bool {
        if isOverdue != other.isOverdue { return isOverdue }
        return dirtyRatio > other.dirtyRatio
    }

    /// The metadata of a sealed segment from which cleanability is computed.
    struct Segment {
        let baseOffset: Offset
        /// The base offset of the next segment.
        let nextBaseOffset: Offset
        let byteCount: Int64
        /// The segment's largest timestamp. Only filled in if `min.compaction.lag.ms` is set.
        var newestMilliseconds: Int64?
        /// The time of the segment's first batch. Only filled in if `max.compaction.lag.ms` is set.
        var oldestMilliseconds: Int64?
        /// Whether the segment is damaged or suspect. Compaction stops before such a segment.
        var isDamaged = false
    }

    /// - Parameters:
    ///   - segments: the sealed segments, oldest first.
    ///   - bound: the offset from which on nothing may be compacted. It is the smaller of the last stable
    ///     offset and the checkpointed recovery point.
    init(
        _ segments: [Segment], firstDirtyOffset: Offset, bound: Offset, now: Timestamp,
        configuration: LogConfiguration
    ) {
        var endOffset = segments.first?.baseOffset ?? firstDirtyOffset
        var segmentCount = 0
        var clean: Int64 = 0
        var dirty: Int64 = 0
        var oldest = Int64.max
        for segment in segments {
            let isClean = segment.nextBaseOffset <= firstDirtyOffset
            guard segment.nextBaseOffset <= bound, !segment.isDamaged else { break }
            if !isClean {
                let lag = configuration.minimumCompactionLagMilliseconds
                if lag > 0, now.rawValue.subtractingSaturated(segment.newestMilliseconds ?? 0) < lag { break }
                dirty += segment.byteCount
                if let first = segment.oldestMilliseconds, first > 0 { oldest = min(oldest, first) }
            } else {
                clean += segment.byteCount
            }
            segmentCount += 1
            endOffset = segment.nextBaseOffset
        }
        let maximumLag = configuration.maximumCompactionLagMilliseconds
        self.firstDirtyOffset = firstDirtyOffset
        self.endOffset = endOffset
        self.segmentCount = segmentCount
        cleanByteCount = clean
        dirtyByteCount = dirty
        isOverdue =
            maximumLag < Int64.max && oldest < Int64.max
            && now.rawValue.subtractingSaturated(oldest) > maximumLag
    }
}
