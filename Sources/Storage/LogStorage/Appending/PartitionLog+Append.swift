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

    @inlinable public init(
        verification: TransactionVerification.Requirement = .none, markerVersion: Int16 = 0,
        mayDelaySync: Bool = false
    ) {
        self.verification = verification
        self.markerVersion = markerVersion
        self.mayDelaySync = mayDelaySync
    }
}

/// Totals over the batches of an append, collected while they are validated.
private struct AppendSummary {
    var batchCount = 0
    var recordCount: Int64 = 0
    var maxTimestamp = Timestamp.none
    var lastOffset = Offset(-1)
    /// The end of the last offset gap in the batches; from here on every offset has a record.
    var gapEnd = Offset.zero
    /// The header of the last validated batch, kept so that a single batch is parsed only once.
    var header: RecordBatchHeader?

    /// Adds a batch that a follower has received from its leader to the totals.
    mutating func note(_ header: RecordBatchHeader) {
        batchCount += 1
        lastOffset = header.lastOffset
        maxTimestamp = max(maxTimestamp, header.maxTimestamp)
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
    /// - Throws: if the batches are rejected; nothing has been appended then.
    public func appendAsLeader(
        _ batches: BufferSlice, leaderEpoch: LeaderEpoch, origin: AppendOrigin = .client,
        options: AppendOptions = AppendOptions(), durably: Bool
    ) throws(LogError) -> LogAppendResult {
        try directory.checkAcceptsAppends(usingReserve: configuration.usesReserve)
        try checkChangeable(isAppend: true)
        commit.wave.isAppending = true
        let now = lane.now
        var summary = try checkFromClient(batches, origin: origin, now: now)
        var batches = batches
        if origin == .client { try recompress(&batches, &summary) }
        if summary.batchCount == 1, let header = summary.header {
            if let duplicate = try checkProducer(header, of: batches, origin, options) { return duplicate }
        }
        let logAppendTime = configuration.timestampType == .logAppendTime ? now : .none
        let timestamp = logAppendTime == .none ? summary.maxTimestamp : logAppendTime
        try makeRoom(
            for: batches.byteCount, lastOffset: logEndOffset + (summary.recordCount - 1),
            timestamp: timestamp, now: now)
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
                header = try self.header(of: batches, at: position - batches.range.lowerBound, index: 0)
            }
            var bytes = batches.buffer.mutableBytes(position..<position + header.byteCount)
            RecordBatch.assign(baseOffset: nextOffset, leaderEpoch: leaderEpoch, in: &bytes)
            if logAppendTime != .none {
                RecordBatch.stampLogAppendTime(logAppendTime, in: &bytes)
                header.maxTimestamp = logAppendTime
            } else if origin == .client {
                RecordBatch.setMaxTimestamp(header.maxTimestamp, in: &bytes)
            }
            header.baseOffset = nextOffset
            try recordAppendedBatch(header, at: position, of: batches.buffer)
            nextOffset = header.nextOffset
            position += header.byteCount
        }
        commit.append(batches, endOffset: nextOffset, durably: durably, mayDelay: options.mayDelaySync)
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
    /// - Returns: the log end offset.
    public func appendAsFollower(
        _ batches: BufferSlice, leaderEpoch: LeaderEpoch? = nil, leaderHighWatermark: Offset = .zero,
        durably: Bool
    ) throws(LogError) -> Offset {
        try directory.checkAcceptsAppends(usingReserve: configuration.usesReserve)
        try checkChangeable(isAppend: true)
        commit.wave.isAppending = true
        let summary = try checkFromLeader(batches, leaderEpoch: leaderEpoch)
        try inheritPurge(gapEnd: summary.gapEnd, leaderHighWatermark: leaderHighWatermark)
        if summary.batchCount == 1 || batches.byteCount <= configuration.segmentByteCount,
            isInReach(summary.lastOffset)
        {
            return try append(batches, summary, durably: durably)
        }
        var start = 0
        while start < batches.byteCount {
            try bridgeGap(before: try header(of: batches, at: start, index: 0), durably: durably)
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
            let header = try header(of: batches, at: end, index: summary.batchCount)
            if end > start, end + header.byteCount - start > configuration.segmentByteCount { break }
            if end > start, !isInReach(header.lastOffset) { break }
            summary.note(header)
            end += header.byteCount
        }
        return (end, summary)
    }

    /// Appends batches that `checkFromLeader` has validated.
    private func append(
        _ batches: BufferSlice, _ summary: AppendSummary, durably: Bool
    ) throws(LogError) -> Offset {
        try makeRoom(
            for: batches.byteCount, lastOffset: summary.lastOffset, timestamp: summary.maxTimestamp,
            now: lane.now)
        var position = batches.range.lowerBound
        var nextOffset = logEndOffset
        while position < batches.range.upperBound {
            let header = try header(of: batches, at: position - batches.range.lowerBound, index: 0)
            if header.partitionLeaderEpoch > (leaderEpochs.latest?.epoch ?? .none) {
                leaderEpochs.assign(header.partitionLeaderEpoch, header.baseOffset)
            }
            try recordAppendedBatch(header, at: position, of: batches.buffer)
            nextOffset = header.nextOffset
            position += header.byteCount
        }
        commit.append(batches, endOffset: nextOffset, durably: durably)
        noteUnsynced()
        return nextOffset
    }

    // MARK: Pass one: checks, nothing changes

    private func header(
        of batches: BufferSlice, at start: Int, index: Int
    ) throws(LogError) -> RecordBatchHeader {
        do {
            let bytes = batches.bytes
            return try RecordBatchHeader(parsing: bytes.extracting(start..<bytes.byteCount))
        } catch {
            throw .batch(error, index: index)
        }
    }

    private func checkFromClient(
        _ batches: BufferSlice, origin: AppendOrigin, now: Timestamp
    ) throws(LogError) -> AppendSummary {
        var summary = AppendSummary()
        var start = 0
        while start < batches.byteCount {
            var header = try header(of: batches, at: start, index: summary.batchCount)
            guard header.byteCount <= configuration.maximumBatchByteCount else {
                throw .batchTooLarge(byteCount: header.byteCount, limit: configuration.maximumBatchByteCount)
            }
            try check(header, at: start, of: batches, index: summary.batchCount)
            if origin == .client {
                do {
                    try RecordBatch.validateFromProducer(header)
                } catch {
                    throw .batch(error, index: summary.batchCount)
                }
                let times = try checkRecords(header, at: start, of: batches)
                try checkTimes(times, now: now)
                header.maxTimestamp = times.latest
            }
            summary.batchCount += 1
            summary.recordCount += Int64(header.recordCount)
            summary.maxTimestamp = max(summary.maxTimestamp, header.maxTimestamp)
            start += header.byteCount
            summary.header = header
        }
        if summary.batchCount == 0 { throw .emptyAppend }
        if summary.batchCount > 1, origin == .client { throw .moreThanOneBatch(summary.batchCount) }
        if batches.byteCount > configuration.segmentByteCount {
            throw .appendTooLarge(
                byteCount: batches.byteCount, segmentByteCount: configuration.segmentByteCount)
        }
        return summary
    }

    private func checkFromLeader(
        _ batches: BufferSlice, leaderEpoch: LeaderEpoch?
    ) throws(LogError) -> AppendSummary {
        var summary = AppendSummary()
        var expected = logEndOffset
        var start = 0
        while start < batches.byteCount {
            let header = try header(of: batches, at: start, index: summary.batchCount)
            try check(header, at: start, of: batches, index: summary.batchCount)
            // Compaction on the leader may leave gaps, but offsets never decrease.
            guard header.baseOffset >= expected else {
                throw .unexpectedOffset(found: header.baseOffset, expected: expected)
            }
            // The checksum does not cover the epoch. An epoch above the leader's own can only be corruption.
            if let leaderEpoch, header.partitionLeaderEpoch > leaderEpoch {
                throw .unexpectedLeaderEpoch(found: header.partitionLeaderEpoch, current: leaderEpoch)
            }
            if let end = header.gapEnd(after: expected) { summary.gapEnd = end }
            expected = header.nextOffset
            summary.note(header)
            start += header.byteCount
        }
        if summary.batchCount == 0 { throw .emptyAppend }
        return summary
    }

    private func check(
        _ header: RecordBatchHeader, at start: Int, of batches: BufferSlice, index: Int
    ) throws(LogError) {
        guard start + header.byteCount <= batches.byteCount else {
            throw .batch(.truncated(have: batches.byteCount - start, need: header.byteCount), index: index)
        }
        do {
            try RecordBatch.validate(
                batches.bytes.extracting(start..<start + header.byteCount), header: header)
        } catch {
            throw .batch(error, index: index)
        }
    }

    /// The earliest and the latest timestamp of the records in a client's batch.
    private struct RecordTimes {
        let earliest: Timestamp
        let latest: Timestamp
    }

    /// Validates the records of a client's batch as `dmq.record.validation` requires; returns their time
    /// range.
    ///
    /// Some clients put no largest timestamp, or a wrong one, into the batch header, but retention and
    /// timestamp lookups need it. So it is taken from the records whenever they are parsed. With CreateTime
    /// they are always parsed if the header's value is missing or below the base timestamp.
    private func checkRecords(
        _ header: RecordBatchHeader, at start: Int, of batches: BufferSlice
    ) throws(LogError) -> RecordTimes {
        let isCompacted = configuration.cleanupPolicy.contains(.compact)
        let isTimeless = header.maxTimestamp == .none || header.maxTimestamp < header.baseTimestamp
        let isWanted =
            switch configuration.recordValidation {
            case .none: isCompacted
            case .uncompressed: isCompacted || header.attributes.codec == CompressionCodec.none
            case .all: true
            }
        guard isWanted || isTimeless && configuration.timestampType == .createTime else {
            return RecordTimes(earliest: header.baseTimestamp, latest: header.maxTimestamp)
        }
        do {
            let summary = try RecordBatch.validateRecords(
                batches.bytes.extracting(start..<start + header.byteCount), header: header,
                decompressor: lane.scanContext.decompressor, requireKeys: isCompacted)
            return RecordTimes(earliest: summary.minTimestamp, latest: summary.maxTimestamp)
        } catch {
            throw .batch(error, index: 0)
        }
    }

    /// Recompresses a client's batch if its codec differs from `compression.type`.
    private func recompress(
        _ batches: inout BufferSlice, _ summary: inout AppendSummary
    ) throws(LogError) {
        guard let wanted = configuration.compression, let header = summary.header,
            header.attributes.codec != wanted.codec
        else { return }
        let context = lane.scanContext
        do throws(RecordBatchError) {
            let bytes = try RecordBatch.recompressed(
                batches.bytes, header: header, codec: wanted.codec, level: wanted.level,
                decompressor: context.decompressor, compressor: context.compressor)
            // A batch that cannot be recompressed with this codec is stored as it was sent.
            guard let bytes else { return }
            batches = BufferSlice(IOBuffer(copying: bytes))
            summary.header = try RecordBatchHeader(parsing: batches.bytes)
        } catch {
            throw .batch(error, index: 0)
        }
        guard batches.byteCount <= configuration.maximumBatchByteCount else {
            throw .batchTooLarge(byteCount: batches.byteCount, limit: configuration.maximumBatchByteCount)
        }
        guard batches.byteCount <= configuration.segmentByteCount else {
            throw .appendTooLarge(
                byteCount: batches.byteCount, segmentByteCount: configuration.segmentByteCount)
        }
    }

    private func checkTimes(_ times: RecordTimes, now: Timestamp) throws(LogError) {
        guard configuration.timestampType == .createTime, times.latest != .none else { return }
        let before = configuration.timestampBeforeMaximumMilliseconds
        let after = configuration.timestampAfterMaximumMilliseconds
        let earliest = Timestamp(max(now.rawValue.subtractingSaturated(before), 0))
        let latest = Timestamp(now.rawValue.addingSaturated(after))
        let worst = times.latest > latest ? times.latest : times.earliest
        guard worst <= latest, worst >= earliest || worst == .none else {
            throw .timestampOutOfRange(timestamp: worst, now: now, earliest: earliest, latest: latest)
        }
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
                    header, origin: origin, verification: options.verification, logStartOffset: logStartOffset
                )
            else { return nil }
            return LogAppendResult(
                firstOffset: duplicate.firstOffset, lastOffset: duplicate.lastOffset,
                logAppendTime: configuration.timestampType == .logAppendTime ? duplicate.timestamp : .none,
                isDuplicate: true)
        } catch {
            throw .producer(error)
        }
    }

    // MARK: Pass two: the batches are added to the log

    /// Rolls the segment if the append does not fit, and preallocates disk space for it. Also throws if
    /// earlier appends fail to be written during the roll, because the new append was validated as following
    /// them.
    private func makeRoom(
        for byteCount: Int, lastOffset: Offset, timestamp: Timestamp, now: Timestamp
    ) throws(LogError) {
        let endOffset = logEndOffset
        var active = segments.active
        // The active segment is already sealed if an earlier roll failed halfway on a full disk.
        if active.isSealed
            || active.mustRoll(
                before: byteCount, lastOffset: lastOffset, timestamp: timestamp, now: now, configuration)
        {
            try roll(now: now)
            guard logEndOffset == endOffset else { throw .noSpace(path: directory.path) }
            active = segments.active
        }
        guard active.mustAllocate(for: byteCount, configuration) else { return }
        try directory.checkReserve(usesReserve: configuration.usesReserve)
        let allocatedBefore = active.allocatedByteCount
        do {
            try active.allocate(for: byteCount, configuration)
        } catch {
            throw directory.writeFailed(error)
        }
        directory.noteAllocation(active.allocatedByteCount - allocatedBefore)
    }

    /// Updates indexes, producer state and the transaction index for a batch. Does not write the batch.
    private func recordAppendedBatch(_ header: RecordBatchHeader, at position: Int, of buffer: IOBuffer)
        throws(LogError)
    {
        let segment = segments.active
        segment.noteBatch(header, indexInterval: configuration.indexIntervalByteCount)
        guard header.hasProducerID, header.attributes.isControl,
            let marker = TransactionMarker(
                inBatch: buffer.bytes(position..<position + header.byteCount), header: header)
        else { return producers.update(header) }
        do {
            try producers.takeMarker(marker, header, transactionIndex: segment.transactionIndex)
        } catch {
            throw takeBack(because: error)
        }
    }

    /// Undoes an append that a full disk has interrupted, by truncating to the log end offset. If that fails
    /// for lack of space too, it is retried before the next change to the log.
    private func takeBack(because error: IOError) -> LogError {
        let reason = directory.writeFailed(error)
        if directory.failure == nil {
            cutTarget = logEndOffset
            try? checkChangeable()
        }
        return reason
    }

    func writeLeaderEpochs() throws(LogError) {
        do {
            try leaderEpochs.write(
                to: LogLayout.path(place.path, LogLayout.leaderEpochCheckpoint), place.fileSystem)
        } catch {
            throw directory.writeFailed(error)
        }
    }
}
