internal import Base
internal import RecordFormat
internal import TextFormats

/// Decides which of a log's oldest segments retention deletes at one moment.
struct RetentionPlan {
    private struct Segment {
        let stored: LogSegment
        /// The base offset of the next segment.
        let endOffset: Offset
        /// The segment's largest record timestamp. If its records have none, the time when its file was last
        /// written.
        var newestMilliseconds: Int64
    }

    private var sealed: [Segment]
    /// The size of the log. The active segment counts, but is never deleted here.
    private let byteCount: Int64
    private let logStartOffset: Offset
    private let highWatermark: Offset
    private let now: Timestamp
    private let configuration: LogConfiguration

    init(
        _ segments: SegmentList, logStartOffset: Offset, highWatermark: Offset, now: Timestamp,
        _ configuration: LogConfiguration
    ) throws {
        sealed = try zip(segments.all, segments.all.dropFirst()).map { segment, next in
            var newest = try segment.newestMilliseconds()
            if Self.lacksTimestamp(segment) {
                newest = max(newest, try Self.newest(after: segment, segments, now))
            }
            // The bucket keeps these records, so a timestamp in the future must not fill the disk
            // (KAFKA-20609).
            if configuration.remoteTier != nil, newest > now.rawValue { newest = next.createdMilliseconds }
            return Segment(stored: segment, endOffset: next.baseOffset, newestMilliseconds: newest)
        }
        byteCount = segments.byteCount
        (self.logStartOffset, self.highWatermark) = (logStartOffset, highWatermark)
        (self.now, self.configuration) = (now, configuration)
    }

    /// Whether the segment's newest record may be among its missing ones.
    private static func lacksTimestamp(_ segment: LogSegment) -> Bool {
        !segment.health.faults.isEmpty
            && (segment.health.digests == nil || segment.knownLargestTimestamp == nil)
    }

    /// The time of a file says nothing about the records that it lacks. They expire with the next verified
    /// segment, which was written after them, and not at all while there is none.
    private static func newest(after segment: LogSegment, _ segments: SegmentList, _ now: Timestamp) throws
        -> Int64
    {
        let later = segments.all[(segments.floorIndex(segment.baseOffset) ?? 0)...]
        let verified = later.first {
            $0.byteCount > 0 && $0.health.faults.isEmpty && $0.health.digests != nil
        }
        return try verified?.newestMilliseconds() ?? now.rawValue
    }

    /// How many of the first segments to delete.
    var deletableCount: Int {
        var later = byteCount
        // Never delete unreplicated records, and leave no hole: stop at the first segment that stays.
        return sealed.prefix { segment in
            later -= segment.stored.byteCount
            return segment.endOffset <= highWatermark
                && (segment.endOffset <= logStartOffset || isExpired(segment, laterByteCount: later))
        }.count
    }

    private func isExpired(_ segment: Segment, laterByteCount: Int64) -> Bool {
        if let tier = configuration.remoteTier, segment.endOffset > tier.endOffset { return false }
        if let tier = configuration.remoteTier, segment.endOffset > tier.verifiedEndOffset { return false }
        return configuration.localRetention.deletes(
            newestMilliseconds: segment.newestMilliseconds, laterByteCount: laterByteCount, now: now)
    }

    /// Keeps the segments that would go only because of an unverified timestamp. Asks for a check of them, so
    /// that a later retention check deletes them.
    mutating func keepUnverified() {
        let unverified = (0..<deletableCount).filter {
            sealed[$0].stored.health.digests == nil && sealed[$0].stored.health.faults.isEmpty
        }
        for index in unverified { sealed[index].newestMilliseconds = .max }
        let verified = deletableCount
        for index in unverified where index >= verified { sealed[index].stored.suspect() }
    }

    /// Logs a warning if the first segment that stays is older than `retention.ms` but has a record timestamp
    /// in the future. Retention then deletes neither this segment nor any later one.
    func warnOfFuture(_ partition: TopicPartition, _ logger: Logger) {
        guard let segment = sealed.dropFirst(deletableCount).first else { return }
        let time = configuration.retentionMilliseconds
        guard configuration.cleanupPolicy.contains(.delete), time >= 0,
            segment.newestMilliseconds > now.rawValue,
            now.rawValue.subtractingSaturated(segment.stored.createdMilliseconds) > time
        else { return }
        logger.log(
            .warn, "segments kept because of a record timestamp in the future",
            [
                LogField("partition", partition), LogField("segment", segment.stored.baseOffset),
                LogField(
                    "timestamp",
                    CalendarTime.text(ofMilliseconds: segment.newestMilliseconds)
                        ?? "\(segment.newestMilliseconds)"),
            ])
    }
}
