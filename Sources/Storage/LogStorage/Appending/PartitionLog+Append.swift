internal import Base
public import RecordFormat
public import SystemIO

/// The offsets and the timestamp that an append was assigned.
public struct LogAppendResult: Sendable {
    /// Offset of the first record.
    public let firstOffset: Offset
    /// Offset of the last record.
    public let lastOffset: Offset
    /// The timestamp that the broker gave the records; `none` if the topic uses CreateTime.
    public let logAppendTime: Timestamp
    /// True if the batch is a retry that is already in the log; the offsets are the original ones (KIP-98).
    public let isDuplicate: Bool
}

/// Options of an append: transaction verification, marker version and sync delay.
public struct AppendOptions: Sendable {
    /// Whether the transaction coordinator must have confirmed a batch that opens a transaction (KIP-890). If
    /// so, this also holds the token of that confirmation.
    public let verification: TransactionVerification.Requirement
    /// For a transaction marker, the transaction protocol version (KIP-890); see
    /// `ProducerStates.checkMarker`.
    public let markerVersion: Int16
    /// Whether the append's sync may be delayed to share it with later appends; see `LogLane.mayDelaySyncs`.
    public let mayDelaySync: Bool
    /// Whether a producer that the log does not know may begin with any sequence number.
    public var mayFollowGap = true

    @inlinable public init(
        verification: TransactionVerification.Requirement = .none, markerVersion: Int16 = 0,
        mayDelaySync: Bool = false
    ) {
        self.verification = verification
        self.markerVersion = markerVersion
        self.mayDelaySync = mayDelaySync
    }
}

extension PartitionLog {
    /// Appends record batches as the partition's leader: checks them, gives them offsets and the leader epoch
    /// in place, and queues them. See `LogLane.flush` for what happens next.
    ///
    /// - Parameters:
    ///   - batches: one whole batch from a client; one or more from a coordinator. Retained, and not to be
    ///     touched, until `writtenEndOffset` has passed them. Their offsets, leader epoch and, with
    ///     LogAppendTime, time are set.
    ///   - durably: requests a sync, shared with all other waiting appends.
    ///   - mayDeferWrite: lets the batches stay in the `MemoryTail`. They then survive the end of the process
    ///     only when they are synced.
    /// - Throws: if the batches are rejected; nothing has been appended then.
    public func appendAsLeader(
        _ batches: BufferSlice, leaderEpoch: LeaderEpoch, origin: AppendOrigin = .client,
        options: AppendOptions = AppendOptions(), durably: Bool, mayDeferWrite: Bool = false
    ) throws(LogError) -> LogAppendResult {
        try directory.checkAcceptsAppends(usingReserve: configuration.usesReserve)
        try checkDiskAnswers()
        try checkChangeable(isAppend: true)
        commit.disk.isAppending = true
        let context = lane.scanContext
        let now = context.now
        var batches = batches
        let summary = try AppendSummary(&batches, origin: origin, now: now, configuration, context)
        if summary.batchCount == 1, let header = summary.header {
            if let duplicate = try checkProducer(header, of: batches, origin, options) {
                if !mayDeferWrite { try writeTail() }
                return duplicate
            }
        }
        let logAppendTime =
            configuration.timestampType == .logAppendTime
            ? Timestamp(context.timeSource.clusterTime().forRecords) : .none
        let timestamp = logAppendTime == .none ? summary.maxTimestamp : logAppendTime
        let segment = try makeRoom(
            for: batches.byteCount, lastOffset: logEndOffset + (summary.recordCount - 1),
            timestamp: timestamp, now: now, isCopy: false)
        if leaderEpoch > leaderEpochs.latest?.epoch ?? .none {
            leaderEpochs.assign(leaderEpoch, logEndOffset)
        }

        let firstOffset = logEndOffset
        var nextOffset = firstOffset
        var position = batches.range.lowerBound
        while position < batches.range.upperBound {
            var header: RecordBatchHeader
            if summary.batchCount == 1, let known = summary.header {
                // Reuse the header that validation has parsed.
                header = known
            } else {
                header = try batches.batchHeader(at: position - batches.range.lowerBound)
            }
            var bytes = batches.buffer.mutableBytes(position..<position + header.byteCount)
            RecordBatch.assign(baseOffset: nextOffset, leaderEpoch: leaderEpoch, in: &bytes)
            if logAppendTime != .none {
                RecordBatch.stampLogAppendTime(logAppendTime, in: &bytes)
                header = try batches.batchHeader(at: position - batches.range.lowerBound)
            } else if origin == .client {
                RecordBatch.setMaxTimestamp(header.maxTimestamp, in: &bytes)
            }
            header.baseOffset = nextOffset
            try recordAppendedBatch(header, at: position, of: batches.buffer, in: segment)
            nextOffset = header.nextOffset
            position += header.byteCount
        }
        commit.append(
            batches, endOffset: nextOffset, durably: durably, mayDelay: options.mayDelaySync,
            mayDefer: mayDeferWrite)
        noteUnsynced()
        return LogAppendResult(
            firstOffset: firstOffset, lastOffset: nextOffset - 1, logAppendTime: logAppendTime,
            isDuplicate: false)
    }

    /// Appends record batches exactly as the leader sent them, with their offsets and epochs. If they do not
    /// fit into one segment, they are spread over several. If the disk fills up, only the first batches may
    /// be appended.
    ///
    /// - Parameters:
    ///   - leaderEpoch: the current leader epoch; batches of a later epoch are rejected.
    ///   - leaderHighWatermark: only used if the batches have offset gaps; see `inheritPurge`.
    ///   - mayDeferWrite: as for `appendAsLeader`.
    /// - Returns: the log end offset.
    public func appendAsFollower(
        _ batches: BufferSlice, leaderEpoch: LeaderEpoch? = nil, leaderHighWatermark: Offset = .zero,
        durably: Bool, mayDeferWrite: Bool = false
    ) throws(LogError) -> Offset {
        try directory.checkAcceptsAppends(usingReserve: configuration.usesReserve)
        try checkDiskAnswers()
        try checkChangeable(isAppend: true)
        commit.disk.isAppending = true
        let summary = try AppendSummary(
            fromLeader: batches, leaderEpoch: leaderEpoch, logEndOffset: logEndOffset)
        try inheritPurge(gapEnd: summary.gapEnd, leaderHighWatermark: leaderHighWatermark)
        if summary.batchCount == 1 || batches.byteCount <= configuration.segmentByteCount,
            isInReach(summary.lastOffset)
        {
            return try append(batches, summary, durably: durably, mayDeferWrite: mayDeferWrite)
        }
        var start = 0
        while start < batches.byteCount {
            try bridgeGap(before: try batches.batchHeader(at: start), durably: durably)
            let (end, summary) = try segmentful(of: batches, from: start)
            let lower = batches.range.lowerBound
            _ = try append(
                BufferSlice(batches.buffer, lower + start..<lower + end), summary, durably: durably)
            start = end
        }
        return logEndOffset
    }

    /// Collects as many batches from `start` on as fit into one segment, but at least one.
    private func segmentful(
        of batches: BufferSlice, from start: Int
    ) throws(LogError) -> (end: Int, summary: AppendSummary) {
        var summary = AppendSummary()
        var end = start
        while end < batches.byteCount {
            let header = try batches.batchHeader(at: end, index: summary.batchCount)
            if end > start, end + header.byteCount - start > configuration.segmentByteCount { break }
            if end > start, !isInReach(header.lastOffset) { break }
            summary.note(header)
            end += header.byteCount
        }
        return (end, summary)
    }

    /// Appends batches of the leader that are validated.
    private func append(
        _ batches: BufferSlice, _ summary: AppendSummary, durably: Bool, mayDeferWrite: Bool = false
    ) throws(LogError) -> Offset {
        let segment = try makeRoom(
            for: batches.byteCount, lastOffset: summary.lastOffset, timestamp: summary.maxTimestamp,
            now: lane.now, isCopy: true)
        var position = batches.range.lowerBound
        var nextOffset = logEndOffset
        while position < batches.range.upperBound {
            let header = try batches.batchHeader(at: position - batches.range.lowerBound)
            if header.partitionLeaderEpoch > (leaderEpochs.latest?.epoch ?? .none) {
                leaderEpochs.assign(header.partitionLeaderEpoch, header.baseOffset)
            }
            try recordAppendedBatch(header, at: position, of: batches.buffer, in: segment)
            nextOffset = header.nextOffset
            position += header.byteCount
        }
        commit.append(batches, endOffset: nextOffset, durably: durably, mayDefer: mayDeferWrite)
        noteUnsynced()
        return nextOffset
    }

    /// Checks the batch against the producer state. Returns the original result if the batch is a duplicate.
    private func checkProducer(
        _ header: RecordBatchHeader, of batches: BufferSlice, _ origin: AppendOrigin, _ options: AppendOptions
    ) throws(LogError) -> LogAppendResult? {
        guard header.hasProducerID else { return nil }
        try checkProducersAreKnown()
        do {
            if header.attributes.isControl {
                if let marker = TransactionMarker(inBatch: batches.bytes, header: header) {
                    try producers.checkMarker(
                        header, marker: marker, origin: origin, transactionVersion: options.markerVersion)
                }
                return nil
            }
            guard
                let duplicate = try producers.check(
                    header, origin: origin, verification: options.verification,
                    logStartOffset: logStartOffset,
                    mayFollowGap: options.mayFollowGap)
            else { return nil }
            return LogAppendResult(
                firstOffset: duplicate.firstOffset, lastOffset: duplicate.lastOffset,
                logAppendTime: configuration.timestampType == .logAppendTime ? duplicate.timestamp : .none,
                isDuplicate: true)
        } catch {
            throw .producer(error)
        }
    }

    // MARK: Adding validated batches

    /// Rolls the segment if the append does not fit, and preallocates disk space for it.
    /// - Parameter isCopy: whether the records come from another log, where they can be read again.
    /// - Returns: the segment that takes the append.
    private func makeRoom(
        for byteCount: Int, lastOffset: Offset, timestamp: Timestamp, now: Timestamp, isCopy: Bool
    ) throws(LogError) -> LogSegment {
        var active = lastSegment
        // The active segment is already sealed if an earlier roll failed halfway on a full disk.
        if active.isSealed
            || active.mustRoll(
                before: byteCount, lastOffset: lastOffset, timestamp: timestamp, now: now, configuration)
        {
            try rollForAppend(now: now)
            active = lastSegment
        }
        active.wasUsed = true
        if !commit.hasFile { try reopenActiveSegment() }
        if commit.offloadsWrites, active.upkeep == nil { active.upkeep = SegmentUpkeep() }
        guard active.mustAllocate(for: byteCount, configuration) else { return active }
        try directory.checkReserve(usesReserve: configuration.usesReserve)
        // The remaining space is for coordinators, whose clients give up sooner than a follower.
        if isCopy, directory.awaitsRoom, InternalTopic(name: partition.topic) == nil {
            throw .noSpace(path: directory.path)
        }
        let allocatedBefore = active.allocatedByteCount
        do {
            try active.allocate(for: byteCount, configuration)
        } catch {
            throw directory.writeFailed(error)
        }
        directory.noteAllocation(active.allocatedByteCount - allocatedBefore)
        return active
    }

    /// Updates indexes, producer state and the transaction index for a batch. Does not write the batch.
    private func recordAppendedBatch(
        _ header: RecordBatchHeader, at position: Int, of buffer: IOBuffer, in segment: LogSegment
    ) throws(LogError) {
        segment.noteBatch(header, indexInterval: configuration.indexIntervalByteCount)
        guard header.hasProducerID, header.attributes.isControl,
            let marker = TransactionMarker(
                inBatch: buffer.bytes(position..<position + header.byteCount), header: header)
        else { return producers.update(header, at: lane.scanContext.appendTime(of: header)) }
        do {
            let (isDeferred, time) = (commit.offloadsWrites, lane.scanContext.appendTime(of: header))
            try producers.takeMarker(marker, header, at: time) { aborted throws(IOError) in
                if isDeferred { return segment.unwrittenAborts.append(aborted) }
                try segment.transactionIndex.append(aborted)
            }
        } catch {
            throw takeBack(because: error)
        }
    }

    /// Undoes an append that a full disk has interrupted, by truncating to the log end offset. If that fails
    /// for lack of space too, it is retried before the next change to the log.
    private func takeBack(because error: IOError) -> LogError {
        let reason = noteInterruption(by: error)
        if directory.failure == nil {
            truncations.requireCut(at: logEndOffset)
            try? checkChangeable()
        }
        return reason
    }

    // MARK: Wide gaps

    // Compaction can leave a gap that is wider than the 2^31 offsets of a segment. A copy of such a log
    // cannot begin a segment behind the gap, because recovery would take the distance for lost records. It
    // crosses the gap with empty batches instead, which compaction leaves behind too.

    /// Each takes a segment. The checksum does not cover a base offset, so a wider gap counts as damage.
    private static let bridgeLimit: Int64 = 1_024
    private static let segmentSpan = Int64(Int32.max)

    /// Whether a segment that begins at the log end offset can hold this offset.
    private func isInReach(_ offset: Offset) -> Bool { offset - logEndOffset <= Self.segmentSpan }

    /// Appends empty batches until a batch is in reach.
    private func bridgeGap(before batch: RecordBatchHeader, durably: Bool) throws(LogError) {
        while !isInReach(batch.lastOffset) {
            let offset = min(logEndOffset + Self.segmentSpan, batch.baseOffset - 1)
            let builder = RecordBatchBuilder(
                baseOffset: offset, partitionLeaderEpoch: batch.partitionLeaderEpoch, lastOffset: offset,
                maxTimestamp: batch.maxTimestamp)
            guard (batch.baseOffset - logEndOffset) / Self.segmentSpan <= Self.bridgeLimit,
                let bytes = try? builder.finish(compressor: Compressor())
            else { throw .unexpectedOffset(found: batch.baseOffset, expected: logEndOffset) }
            _ = try appendAsFollower(BufferSlice(IOBuffer(copying: bytes)), durably: durably)
        }
    }
}
