internal import Base
public import RecordFormat
internal import SystemIO

/// A log's side of tiered storage. A tiered log holds only the newest records of its partition:
///
///     earliestOffset <= logStartOffset <= RemoteTier.endOffset <= highWatermark
///
/// It knows the bounds of the other tier from its configuration, and never reads that tier.
public struct LogTiering {
    let log: PartitionLog

    /// Takes over the bounds of a new configuration.
    func followConfiguration() {
        // Fails only for a log that is out of use, or whose copy is about to take over this configuration.
        if let tier = log.configuration.remoteTier {
            try? log.advanceLogStart(
                to: min(max(tier.startOffset, tier.restoredEndOffset), log.highWatermark))
        }
        log.bounds.start(at: log.logStartOffset, log.configuration)
    }

    /// Prepares the log of a new leader. Uploaded records are final, so a log that lacks them or contradicts
    /// them begins again after them. That happens in a restore, and after an unclean election.
    public func prepareToLead() throws(LogError) {
        guard let tier = log.configuration.remoteTier else { return }
        let isComparable = tier.lastEpoch != .none && log.logStartOffset < tier.endOffset
        let epoch = isComparable ? log.leaderEpoch(at: tier.endOffset - 1) : nil
        if log.logEndOffset < tier.endOffset || (epoch ?? tier.lastEpoch) != tier.lastEpoch {
            try restart(at: tier.endOffset, producers: [])
        }
        log.advanceHighWatermark(to: tier.endOffset)
        followConfiguration()
    }

    /// Drops all records, and continues after uploaded ones with their producers. See
    /// `LogTruncation.beginRestart`.
    public func restart(at offset: Offset, producers entries: [ProducerEntry]) throws(LogError) {
        let endOffset = log.logEndOffset
        try log.truncation.beginRestart(at: offset, producers: entries, because: .freshCopy)
        log.logger.log(
            .info, "log continues after its uploaded records",
            [LogField("partition", log.partition), LogField("from", endOffset), LogField("to", offset)])
    }

    /// The records that are not uploaded.
    public func tail(_ access: DiskAccess) -> LogTail {
        let start = min(
            max(log.configuration.remoteTier?.endOffset ?? .zero, log.logStartOffset), log.logEndOffset)
        let hasTimes = (try? log.checkUsable()) != nil && (try? log.search.requireTimestamps(access)) != nil
        func part(_ segment: LogSegment, end: Offset) -> LogTail.Segment {
            let newest = hasTimes ? try? segment.newestMilliseconds() : nil
            var part = LogTail.Segment(
                min(max(start, segment.baseOffset), end)..<end, byteCount: segment.byteCount,
                newestMilliseconds: newest ?? .max, createdMilliseconds: segment.createdMilliseconds)
            if start > segment.baseOffset {
                part.isPartial = true
                part.byteCount =
                    part.byteCount.multipliedSaturated(by: end - start) / (end - segment.baseOffset)
            }
            return part
        }
        let first = log.segments.floorIndex(start) ?? 0
        return LogTail(
            closed: (first..<log.segments.count - 1).map {
                part(log.segments[$0], end: log.segments[$0 + 1].baseOffset)
            },
            active: part(log.segments.active, end: log.logEndOffset), highWatermark: log.highWatermark,
            lastStableOffset: log.lastStableOffset)
    }

    /// Where the active segment begins.
    public var closedEndOffset: Offset { log.segments.active.baseOffset }

    /// The segment with `offset`, or the first one. Nil if it is active, or not all its records are stable.
    public func closedSegment(at offset: Offset, _ access: DiskAccess) throws(LogError) -> ClosedSegment? {
        try log.checkUsable()
        let start = max(offset, log.logStartOffset)
        guard let index = log.segments.floorIndex(start), index + 1 < log.segments.count else { return nil }
        let (segment, end) = (log.segments[index], log.segments[index + 1].baseOffset)
        guard end <= log.lastStableOffset else { return nil }
        if let fault = segment.health.faults.first { throw fault.error(path: segment.filePath) }
        try segment.beginRead(access)
        guard let aborted = try log.search.indexedAborts(from: start, upTo: end, access) else {
            throw log.repairs.unknownOutcomes
        }
        return ClosedSegment(
            file: try segment.fileForReading(), byteCount: segment.byteCount,
            offsets: segment.baseOffset..<end, lastEpoch: log.leaderEpoch(at: end - 1) ?? .none,
            createdMilliseconds: segment.createdMilliseconds,
            abortedTransactions: aborted,
            producers: log.producers.entries.compactMap { $0.state(before: end) },
            mayEndEarly: segment.health.mayEndEarly, scheduler: log.directory.scheduler)
    }
}

extension PartitionLog {
    public var tiering: LogTiering { LogTiering(log: self) }
}

extension ProducerEntry {
    /// The entry with its batches below `end`; nil if later batches tell all about the producer. It has no
    /// open transaction, because only stable records are uploaded.
    fileprivate func state(before end: Offset) -> ProducerEntry? {
        let batches = (0..<batchCount).map { batch(at: $0) }.filter { $0.lastOffset < end }
        if batches.isEmpty, batchCount > 0 { return nil }
        var entry = ProducerEntry(
            producerID: producerID, producerEpoch: producerEpoch, coordinatorEpoch: coordinatorEpoch,
            lastTimestamp: lastTimestamp)
        for batch in batches { entry.retain(batch) }
        return entry
    }
}
