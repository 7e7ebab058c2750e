internal import Base
internal import RecordFormat
internal import SystemIO

/// Validates the batches of an append and collects their totals, before anything in the log changes.
struct AppendSummary {
    private(set) var batchCount = 0
    private(set) var recordCount: Int64 = 0
    private(set) var maxTimestamp = Timestamp.none
    private(set) var lastOffset = Offset(-1)
    /// The end of the last offset gap in the batches; from here on every offset has a record.
    private(set) var gapEnd = Offset.zero
    /// The header of the last validated batch, kept so that a single batch is parsed only once.
    private(set) var header: RecordBatchHeader?

    /// Adds a batch that a follower has received from its leader to the totals.
    mutating func note(_ header: RecordBatchHeader) {
        batchCount += 1
        lastOffset = header.lastOffset
        maxTimestamp = max(maxTimestamp, header.maxTimestamp)
    }

    init() {}

    /// Validates the batches for a leader, and replaces a batch that has to be recompressed.
    @inline(__always)
    init(
        _ batches: inout BufferSlice, origin: AppendOrigin, verdict: RecordsVerdict?, now: Timestamp,
        _ configuration: LogConfiguration, _ context: ScanContext
    ) throws(LogError) {
        var verdict = verdict
        // The topic may have become compacted since the records were validated.
        if case .valid(_, _, hasKeys: false) = verdict, configuration.cleanupPolicy.contains(.compact) {
            verdict = nil
        }
        if origin == .client, verdict == nil, configuration.mayNeedCodec(batches),
            let work = CodecWork(batches, configuration)
        {
            let prepared = work.run(context.decompressor, context.compressor)
            (batches, verdict) = (prepared.recompressed ?? batches, prepared.verdict)
        }
        var start = 0
        while start < batches.byteCount {
            var header = try batches.batchHeader(at: start, index: batchCount)
            guard header.byteCount <= configuration.maximumBatchByteCount else {
                throw .batchTooLarge(byteCount: header.byteCount, limit: configuration.maximumBatchByteCount)
            }
            try check(header, at: start, of: batches, index: batchCount)
            if origin == .client {
                do {
                    try RecordBatch.validateFromProducer(header)
                } catch {
                    throw .batch(error, index: batchCount)
                }
                // An append with more than this batch is refused below.
                if header.byteCount == batches.byteCount {
                    let times = try checkRecords(of: batches, header, verdict, configuration, context)
                    try checkTimes(times, now: now, configuration, context)
                    header.maxTimestamp = times.latest
                }
            }
            batchCount += 1
            recordCount += Int64(header.recordCount)
            maxTimestamp = max(maxTimestamp, header.maxTimestamp)
            start += header.byteCount
            self.header = header
        }
        if batchCount == 0 { throw .emptyAppend }
        if batchCount > 1, origin == .client { throw .moreThanOneBatch(batchCount) }
        if batches.byteCount > configuration.segmentByteCount {
            throw .appendTooLarge(
                byteCount: batches.byteCount, segmentByteCount: configuration.segmentByteCount)
        }
    }

    /// Validates the batches for a follower.
    init(fromLeader batches: BufferSlice, leaderEpoch: LeaderEpoch?, logEndOffset: Offset) throws(LogError) {
        var expected = logEndOffset
        var start = 0
        while start < batches.byteCount {
            let header = try batches.batchHeader(at: start, index: batchCount)
            try check(header, at: start, of: batches, index: batchCount)
            // Compaction on the leader may leave gaps, but offsets never decrease.
            guard header.baseOffset >= expected else {
                throw .unexpectedOffset(found: header.baseOffset, expected: expected)
            }
            // The checksum does not cover the epoch. An epoch above the leader's own can only be corruption.
            if let leaderEpoch, header.partitionLeaderEpoch > leaderEpoch {
                throw .unexpectedLeaderEpoch(found: header.partitionLeaderEpoch, current: leaderEpoch)
            }
            if let end = header.gapEnd(after: expected) { gapEnd = end }
            expected = header.nextOffset
            note(header)
            start += header.byteCount
        }
        if batchCount == 0 { throw .emptyAppend }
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
    private typealias RecordTimes = (earliest: Timestamp, latest: Timestamp)

    /// Validates the records of a client's batch as `dmq.record.validation` requires; returns their time
    /// range.
    private func checkRecords(
        of batch: BufferSlice, _ header: RecordBatchHeader, _ verdict: RecordsVerdict?,
        _ configuration: LogConfiguration, _ context: ScanContext
    ) throws(LogError) -> RecordTimes {
        if case .tooLarge(let byteCount) = verdict {
            throw .batchTooLarge(byteCount: byteCount, limit: configuration.maximumBatchByteCount)
        }
        do throws(RecordBatchError) {
            if header.attributes.codec != CompressionCodec.none {
                try RecordBatch.validateFraming(batch.bytes, header: header)
            }
            if case .invalid(let error) = verdict { throw error }
            if case .valid(let earliest, let latest, _) = verdict { return (earliest, latest) }
            guard configuration.parsesRecords(of: header) else {
                return (earliest: header.baseTimestamp, latest: header.maxTimestamp)
            }
            // Compressed batches that are parsed have a verdict.
            let summary = try RecordBatch.validateRecords(
                batch.bytes, header: header, decompressor: context.decompressor,
                requireKeys: configuration.cleanupPolicy.contains(.compact))
            return (earliest: summary.minTimestamp, latest: summary.maxTimestamp)
        } catch {
            throw .batch(error, index: 0)
        }
    }

    private func checkTimes(
        _ times: RecordTimes, now: Timestamp, _ configuration: LogConfiguration, _ context: ScanContext
    )
        throws(LogError)
    {
        guard configuration.timestampType == .createTime, times.latest != .none else { return }
        let before = configuration.timestampBeforeMaximumMilliseconds
        let after = configuration.timestampAfterMaximumMilliseconds
        let earliest = Timestamp(max(now.rawValue.subtractingSaturated(before), 0))
        let latest = Timestamp(now.rawValue.addingSaturated(after))
        let worst = times.latest > latest ? times.latest : times.earliest
        guard worst <= latest, worst >= earliest || worst == .none else {
            context.refusedTimestamp.withLock {
                $0 = (now.rawValue, worst.rawValue.subtractingSaturated(now.rawValue))
            }
            throw .timestampOutOfRange(timestamp: worst, now: now, earliest: earliest, latest: latest)
        }
    }
}

extension BufferSlice {
    /// Parses the header at byte `start`. An error names the batch by `index`.
    func batchHeader(at start: Int, index: Int = 0) throws(LogError) -> RecordBatchHeader {
        do {
            return try RecordBatchHeader(parsing: bytes.extracting(start..<bytes.byteCount))
        } catch {
            throw .batch(error, index: index)
        }
    }
}
