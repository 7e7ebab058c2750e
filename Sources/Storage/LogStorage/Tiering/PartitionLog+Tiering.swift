internal import Base
public import RecordFormat
internal import SystemIO

// A tiered log holds only the newest records of its partition:
//
//     earliestOffset <= logStartOffset <= RemoteTier.endOffset <= highWatermark
//
// It knows the bounds of the other tier from its configuration, and never reads that tier.
extension PartitionLog {
    /// Takes over the bounds of a new configuration.
    func followRemoteTier() {
        isTiered = configuration.remoteTier != nil
        // Fails only for a log that is out of use.
        if let tier = configuration.remoteTier {
            try? advanceLogStart(to: min(max(tier.startOffset, tier.restoredEndOffset), highWatermark))
        }
        updateEarliestOffset()
    }

    func updateEarliestOffset() {
        earliestOffset = logStartOffset
        if let tier = configuration.remoteTier, tier.startOffset < tier.endOffset {
            earliestOffset = tier.startOffset
        }
    }

    /// Prepares the log of a new leader. Uploaded records are final, so a log that lacks them or contradicts
    /// them begins again after them. That happens in a restore, and after an unclean election.
    public func continueRemoteTier() throws(LogError) {
        guard let tier = configuration.remoteTier else { return }
        let isComparable = tier.lastEpoch != .none && logStartOffset < tier.endOffset
        let epoch = isComparable ? leaderEpoch(at: tier.endOffset - 1) : nil
        if logEndOffset < tier.endOffset || (epoch ?? tier.lastEpoch) != tier.lastEpoch {
            try restart(at: tier.endOffset, producers: [])
        }
        advanceHighWatermark(to: tier.endOffset)
        followRemoteTier()
    }

    /// Drops all records, and continues after uploaded ones with their producers. Durable on return.
    public func restart(at offset: Offset, producers entries: [ProducerEntry]) throws(LogError) {
        logger.log(
            .info, "log continues after its uploaded records",
            [LogField("partition", partition), LogField("from", logEndOffset), LogField("to", offset)])
        try truncateFullyAndStart(at: offset, because: .freshCopy)
        if entries.isEmpty { return }
        producers.load(entries, endOffset: offset, now: lane.expiryTime)
        try directory.writing {
            let names = try place.openDirectory()
            try writeProducerSnapshot(at: offset, sync: true)
            try names.sync()
        }
    }

    /// The records that are not uploaded.
    public func tail(_ access: DiskAccess) -> LogTail {
        let start = min(max(configuration.remoteTier?.endOffset ?? .zero, logStartOffset), logEndOffset)
        let hasTimes = (try? checkUsable()) != nil && (try? requireTimestamps(access)) != nil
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
        let first = segments.floorIndex(start) ?? 0
        return LogTail(
            closed: (first..<segments.count - 1).map { part(segments[$0], end: segments[$0 + 1].baseOffset) },
            active: part(segments.active, end: logEndOffset), highWatermark: highWatermark,
            lastStableOffset: lastStableOffset)
    }

    /// The segment with `offset`, or the first one. Nil if it is active, or not all its records are stable.
    public func closedSegment(at offset: Offset, _ access: DiskAccess) throws(LogError) -> ClosedSegment? {
        try checkUsable()
        let start = max(offset, logStartOffset)
        guard let index = segments.floorIndex(start), index + 1 < segments.count else { return nil }
        let (segment, end) = (segments[index], segments[index + 1].baseOffset)
        guard end <= lastStableOffset else { return nil }
        if let fault = segment.health.faults.first { throw fault.error(path: segment.filePath) }
        try segment.beginRead(access)
        guard let aborted = try indexedAborts(from: start, upTo: end, access) else { throw unknownOutcomes }
        return ClosedSegment(
            file: try segment.fileForReading(), byteCount: segment.byteCount,
            offsets: segment.baseOffset..<end, lastEpoch: leaderEpoch(at: end - 1) ?? .none,
            createdMilliseconds: segment.createdMilliseconds,
            abortedTransactions: aborted,
            producers: producers.entries.compactMap { $0.state(before: end) },
            mayEndEarly: segment.health.mayEndEarly, scheduler: directory.scheduler)
    }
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
