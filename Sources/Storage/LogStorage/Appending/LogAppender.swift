internal import Base
internal import RecordFormat
internal import SystemIO

/// The first stage of an append, on the lane: it validates the batches, gives them offsets, updates the
/// producers and leader epochs, and queues them in the `LogWriter`, which alone changes files. A refusal
/// comes before the offsets.
struct LogAppender {
    private let log: PartitionLog
    private let writer: LogWriter

    @inline(__always)
    init(log: PartitionLog) { (self.log, writer) = (log, log.writer) }

    @inline(__always)
    func appendAsLeader(
        _ batches: BufferSlice, leaderEpoch: LeaderEpoch, origin: AppendOrigin, options: AppendOptions,
        durably: Bool, mayDeferWrite: Bool
    ) throws(LogError) -> LogAppendResult {
        try admit()
        let context = log.lane.scanContext
        let now = log.lane.nowForAppend
        var batches = batches
        let summary = try AppendSummary(
            &batches, origin: origin, verdict: options.verdict, now: now, log.configuration, context)
        if summary.batchCount == 1, let header = summary.header {
            if let duplicate = try checkProducer(header, of: batches, origin, options) {
                if !mayDeferWrite { try log.writeTail() }
                return duplicate
            }
        }
        let logAppendTime =
            log.configuration.timestampType == .logAppendTime
            ? Timestamp(context.timeSource.clusterTime().forRecords) : .none
        let timestamp = logAppendTime == .none ? summary.maxTimestamp : logAppendTime
        try makeRoom(
            for: batches.byteCount, lastOffset: log.logEndOffset + (summary.recordCount - 1),
            timestamp: timestamp, now: now, isCopy: false)
        if leaderEpoch > log.leaderEpochs.latest?.epoch ?? .none {
            log.leaderEpochs.assign(leaderEpoch, log.logEndOffset)
        }

        let firstOffset = log.logEndOffset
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
            add(header, at: position, of: batches.buffer)
            nextOffset = header.nextOffset
            position += header.byteCount
        }
        if options.mayDelaySync { log.lane.noteBulkAppend() }
        queue(
            batches, endOffset: nextOffset, durably: durably, mayDelay: options.mayDelaySync,
            mayDefer: mayDeferWrite)
        return LogAppendResult(
            firstOffset: firstOffset, lastOffset: nextOffset - 1, logAppendTime: logAppendTime,
            isDuplicate: false)
    }

    @inline(__always)
    func appendAsFollower(
        _ batches: BufferSlice, leaderEpoch: LeaderEpoch?, leaderHighWatermark: Offset, durably: Bool,
        mayDeferWrite: Bool
    ) throws(LogError) -> Offset {
        try admit()
        let summary = try AppendSummary(
            fromLeader: batches, leaderEpoch: leaderEpoch, logEndOffset: log.logEndOffset)
        try log.compaction.inheritPurge(gapEnd: summary.gapEnd, leaderHighWatermark: leaderHighWatermark)
        if summary.batchCount == 1 || batches.byteCount <= log.configuration.segmentByteCount,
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
        return log.logEndOffset
    }

    /// Collects as many batches from `start` on as fit into one segment, but at least one.
    private func segmentful(
        of batches: BufferSlice, from start: Int
    ) throws(LogError) -> (end: Int, summary: AppendSummary) {
        var summary = AppendSummary()
        var end = start
        while end < batches.byteCount {
            let header = try batches.batchHeader(at: end, index: summary.batchCount)
            if end > start, end + header.byteCount - start > log.configuration.segmentByteCount { break }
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
        try makeRoom(
            for: batches.byteCount, lastOffset: summary.lastOffset, timestamp: summary.maxTimestamp,
            now: log.lane.nowForAppend, isCopy: true)
        var position = batches.range.lowerBound
        var nextOffset = log.logEndOffset
        while position < batches.range.upperBound {
            let header = try batches.batchHeader(at: position - batches.range.lowerBound)
            if header.partitionLeaderEpoch > (log.leaderEpochs.latest?.epoch ?? .none) {
                log.leaderEpochs.assign(header.partitionLeaderEpoch, header.baseOffset)
            }
            add(header, at: position, of: batches.buffer)
            nextOffset = header.nextOffset
            position += header.byteCount
        }
        queue(batches, endOffset: nextOffset, durably: durably, mayDelay: false, mayDefer: mayDeferWrite)
        return nextOffset
    }

    /// Checks the batch against the producer state. Returns the original result if the batch is a duplicate.
    private func checkProducer(
        _ header: RecordBatchHeader, of batches: BufferSlice, _ origin: AppendOrigin, _ options: AppendOptions
    ) throws(LogError) -> LogAppendResult? {
        guard header.hasProducerID else { return nil }
        try log.repairs.checkProducersAreKnown()
        do {
            if header.attributes.isControl {
                if let marker = TransactionMarker(inBatch: batches.bytes, header: header) {
                    try log.producers.checkMarker(
                        header, marker: marker, origin: origin, transactionVersion: options.markerVersion)
                }
                return nil
            }
            guard
                let duplicate = try log.producers.check(
                    header, origin: origin, verification: options.verification,
                    logStartOffset: log.logStartOffset,
                    mayFollowGap: options.mayFollowGap)
            else { return nil }
            return LogAppendResult(
                firstOffset: duplicate.firstOffset, lastOffset: duplicate.lastOffset,
                logAppendTime: log.configuration.timestampType == .logAppendTime
                    ? duplicate.timestamp : .none,
                isDuplicate: true)
        } catch {
            throw .producer(error)
        }
    }

    // MARK: Adding validated batches

    /// Throws unless the log and its disk take appends now.
    @inline(__always)
    private func admit() throws(LogError) {
        log.directory.scheduler.noteAppend()
        try log.directory.checkAcceptsAppends(usingReserve: log.configuration.usesReserve)
        try log.checkDiskAnswers()
        try log.checkChangeable(isAppend: true)
        log.truncationState.dropPlan()
        writer.disk.isAppending = true
    }

    /// Queues the steps that the append needs before it: a roll, the opening of the segment, an allocation.
    /// Those that end at once can still refuse it.
    /// - Parameter isCopy: whether the records come from another log, where they can be read again.
    @inline(__always)
    private func makeRoom(
        for byteCount: Int, lastOffset: Offset, timestamp: Timestamp, now: Timestamp, isCopy: Bool
    ) throws(LogError) {
        if writer.fill.mustRoll(
            before: byteCount, lastOffset: lastOffset, timestamp: timestamp, now: now, log.configuration)
        {
            try log.files.admitAppend()
            try log.beginRoll(now: now)
        }
        if !writer.isSegmentOpen, writer.isIdle { try log.files.openActiveSegment() }
        if writer.fill.mustAllocate(for: byteCount) { try allocate(for: byteCount, isCopy: isCopy) }
        log.lane.noteAppend(at: now)
    }

    private func allocate(for byteCount: Int, isCopy: Bool) throws(LogError) {
        let directory = log.directory
        guard log.configuration.preallocatesSegments,
            try directory.acceptsClaim(usingReserve: log.configuration.usesReserve)
        else { return }
        // The remaining space is for coordinators, whose clients give up sooner than a follower.
        if isCopy, directory.awaitsRoom, InternalTopic(name: log.partition.topic) == nil {
            throw .noSpace(path: directory.path)
        }
        try writer.allocate(for: byteCount, log.configuration)
        try directory.checkAcceptsAppends(usingReserve: log.configuration.usesReserve)
    }

    /// Plans the place of a batch that has its offsets, and updates the producer state.
    @inline(__always)
    private func add(_ header: RecordBatchHeader, at position: Int, of buffer: IOBuffer) {
        writer.addBatch(header, indexInterval: log.configuration.indexIntervalByteCount)
        // Only producers expire, so other batches need no time.
        let time = header.hasProducerID ? log.lane.appendTime(of: header) : .none
        guard header.hasProducerID, header.attributes.isControl,
            let marker = TransactionMarker(
                inBatch: buffer.bytes(position..<position + header.byteCount), header: header)
        else { return log.producers.update(header, at: time) }
        log.producers.takeMarker(marker, header, at: time) { writer.addAbort($0) }
    }

    /// Hands the batches to the writer, and asks for the sync that the caller or the topic wants.
    @inline(__always)
    private func queue(
        _ batches: BufferSlice, endOffset: Offset, durably: Bool, mayDelay: Bool, mayDefer: Bool
    ) {
        let durability = writer.durability
        if durably { durability.wantSync(through: endOffset, mayDelay: mayDelay) }
        writer.append(batches, endOffset: endOffset, mayStayInMemory: durably && mayDefer)
        if endOffset - durability.syncedEndOffset >= log.configuration.flushRecordCount { log.requestSync() }
        guard log.configuration.flushMilliseconds < Int64.max else { return }
        if log.configuration.flushMilliseconds <= 0 { log.requestSync() }
        if durability.unsyncedSinceMilliseconds == nil {
            durability.unsyncedSinceMilliseconds = log.lane.monotonicMilliseconds
        }
    }

    // MARK: Wide gaps

    // Compaction can leave a gap that is wider than the 2^31 offsets of a segment. A copy of such a log
    // cannot begin a segment behind the gap, because recovery would take the distance for lost records. It
    // crosses the gap with empty batches instead, which compaction leaves behind too.

    /// Each takes a segment. The checksum does not cover a base offset, so a wider gap counts as damage.
    private static let bridgeLimit: Int64 = 1_024
    private static let segmentSpan = Int64(Int32.max)

    /// Whether a segment that begins at the log end offset can hold this offset.
    private func isInReach(_ offset: Offset) -> Bool { offset - log.logEndOffset <= Self.segmentSpan }

    /// Appends empty batches until a batch is in reach.
    private func bridgeGap(before batch: RecordBatchHeader, durably: Bool) throws(LogError) {
        while !isInReach(batch.lastOffset) {
            let offset = min(log.logEndOffset + Self.segmentSpan, batch.baseOffset - 1)
            let builder = RecordBatchBuilder(
                baseOffset: offset, partitionLeaderEpoch: batch.partitionLeaderEpoch, lastOffset: offset,
                maxTimestamp: batch.maxTimestamp)
            guard (batch.baseOffset - log.logEndOffset) / Self.segmentSpan <= Self.bridgeLimit,
                let bytes = try? builder.finish(compressor: Compressor())
            else { throw .unexpectedOffset(found: batch.baseOffset, expected: log.logEndOffset) }
            _ = try log.appendAsFollower(BufferSlice(IOBuffer(copying: bytes)), durably: durably)
        }
    }
}
