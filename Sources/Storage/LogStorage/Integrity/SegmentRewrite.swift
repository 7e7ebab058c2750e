internal import Base
public import RecordFormat
public import SystemIO

/// Writes the replacement of a damaged segment: its valid batches, those that other copies supply, and new
/// indexes. `LogRepair` creates it and swaps the result in as compaction does, so the old segment stays until
/// the new one is complete and durable. If only an index is damaged, it writes only the indexes.
///
/// Its methods wait for the disk, and may run on any one thread at a time.
public final class SegmentRewrite: @unchecked Sendable {
    // @unchecked: one thread at a time uses it, and it holds nothing of the log's state.

    /// What the caller has found for the offsets that are `wanted`.
    public enum Supply: Sendable {
        /// Batches of another copy from the first wanted offset on. A partial one at the end is ignored.
        case batches(BufferSlice)
        /// No copy has the batches below this offset, and an operator gives them up.
        case loss(upTo: Offset)
    }

    /// How the transactions with records in the segment have ended, as far as the log knows.
    struct Outcomes {
        /// Nil if a transaction index is damaged too.
        let aborted: [AbortedTransaction]?
        /// The first offsets of the transactions that are still open.
        let open: [ProducerID: Offset]
    }

    private final class Output {
        var writer: CleanedSegmentWriter

        init(_ writer: consuming CleanedSegmentWriter) { self.writer = writer }
    }

    let plan: CleanerPlan
    let health: SegmentHealth
    private let source: SegmentSource
    private let throttle: DiskThrottle
    private var space: RepairSpace
    private let mayGiveUp: Bool
    /// Whether the log file is intact, so that only its indexes are replaced.
    private(set) var keepsLogFile: Bool
    /// Nil if the producer state was derived without the damaged batches.
    private let outcomes: Outcomes?
    /// Whether the old transaction index is right for the new segment, provided that it matches its digest.
    private var mayKeepTransactions: Bool
    private var keptTransactions: [AbortedTransaction]?
    /// The offsets to take from other copies, and those of them that have not come yet.
    private let replaced: [Range<Offset>]
    private var missing: [Range<Offset>]
    private var output: Output?
    private var own: SegmentSurvey?
    /// An own batch that was read, and follows the wanted offsets.
    private var held: (header: RecordBatchHeader, position: Int64)?
    private var trace: TransactionTrace
    private var nextOffset: Offset
    private var pause: PacedReader.Pause = { _, _ in true }
    /// The new segment, once it is complete and synced.
    private(set) var result: CleanedGroup?

    /// The offsets that were given up.
    public private(set) var lostRanges: [Range<Offset>] = []
    /// Whether the old file has a batch with a correct checksum among them.
    private(set) var dropsIntactBatches = false
    /// The bytes that were taken from other copies.
    public private(set) var copiedByteCount = 0

    private static let bufferByteCount = 256 << 10
    /// The size of a batch with a commit or abort marker.
    private static let markerByteCount = 78

    /// - Parameter missing: the offsets to take from other copies, in ascending order.
    init(
        _ log: PartitionLog, _ index: Int, missing: [Range<Offset>], _ plan: CleanerPlan,
        mayGiveUp: Bool, _ outcomes: Outcomes?
    ) {
        // Journals and recovery rely on the positions in the files above the recovery point.
        invariant(
            index < log.segments.count - 1
                && log.endOffset(ofSegment: index) <= log.checkpoints.recoveryPoint,
            "a rewrite of \(log.segments[index].filePath) above the recovery point")
        self.mayGiveUp = mayGiveUp
        space = RepairSpace(log.directory, log.configuration)
        self.plan = plan
        self.missing = missing
        replaced = missing
        self.outcomes = outcomes
        health = log.segments[index].health
        source = SegmentSource(log, index)
        throttle = DiskThrottle(bytesPerSecond: nil, timeSource: log.lane.scanContext.timeSource) { _ in }
        let known = log.segments[index].health
        keepsLogFile =
            missing.isEmpty && known.faults.isEmpty && known.defect?.path != log.segments[index].filePath
        mayKeepTransactions =
            log.repairs.owedRepairs == RepairLeftovers() && known.defect == nil
            && !log.configuration.cleanupPolicy.contains(.compact)
        trace = TransactionTrace(logStartOffset: source.history.logStartOffset)
        nextOffset = source.offsets.lowerBound
    }

    /// The offsets that the next `take` has to begin with; nil when the new segment is complete.
    public var wanted: Range<Offset>? { missing.first }

    /// Copies the segment's own batches up to the first offset that is wanted.
    /// - Parameter pause: as for `SegmentCheck.run`.
    public func begin(pause: @escaping (_ byteCount: Int, _ nanoseconds: UInt64) -> Bool) throws {
        invariant(output == nil && result == nil, "a rewrite in \(plan.path) begins twice")
        self.pause = pause
        let (file, lossOfName) = try source.open()
        if try lossOfName != nil || file?.byteCount() != source.byteCount { keepsLogFile = false }
        try admit(1)
        let gate = CleaningGate(
            cancellation: plan.cancellation, throttle: throttle, scheduler: plan.directory.scheduler)
        output = Output(
            try .create(
                plan, baseOffset: nextOffset, bufferByteCount: Self.bufferByteCount, gate: gate,
                keepsLogFile: keepsLogFile))
        let indexes = try StoredIndexes(source.place, nextOffset)
        if indexes.digests.transactions == health.digests?.transactions {
            keptTransactions = indexes.transactions
        }
        if let file {
            own = try SegmentSurvey(
                source.reader(file, pause), offsets: source.offsets, byteCount: source.byteCount)
            let resumptions = Set(health.faults.map(\.positions.upperBound))
            own?.isIndexed = { resumptions.contains($0) }
        }
        try copyOwnBatches()
    }

    /// Continues with what was found for the wanted offsets. Batches that are damaged, or that belong to a
    /// log that has diverged from this one, are left out: `wanted` then stays as it is.
    public func take(_ supply: Supply) throws {
        guard let wanted else { return }
        invariant(output != nil, "a rewrite in \(plan.path) is not running")
        let reached: Offset
        switch supply {
        case .batches(let batches): reached = try append(batches, for: wanted)
        case .loss(let end):
            try giveUp(wanted.lowerBound..<min(end, wanted.upperBound))
            reached = end
        }
        missing = missing.compactMap { range in
            let start = max(range.lowerBound, min(reached, wanted.upperBound), nextOffset)
            return start < range.upperBound ? start..<range.upperBound : nil
        }
        if reached >= wanted.upperBound { try copyOwnBatches() }
    }

    /// Removes the files of a segment that is not swapped in.
    public func discard() {
        output = nil
        CleanedSegmentWriter.discard(source.offsets.lowerBound, plan)
    }

    /// - Returns: the offset up to which the batches have shown what the other copy has.
    private func append(_ batches: BufferSlice, for wanted: Range<Offset>) throws -> Offset {
        var start = batches.range.lowerBound
        let end = batches.range.upperBound
        while let header = try? RecordBatchHeader(parsing: batches.buffer.bytes(start..<end)),
            header.byteCount <= end - start
        {
            let batch = BufferSlice(batches.buffer, start..<start + header.byteCount)
            start += header.byteCount
            guard (try? RecordBatch.validate(batch.bytes, header: header)) != nil, belongs(header) else {
                break
            }
            if header.baseOffset >= wanted.upperBound { return wanted.upperBound }
            guard header.baseOffset >= nextOffset, header.nextOffset <= source.offsets.upperBound else {
                break
            }
            try append(batch, header)
            copiedByteCount += header.byteCount
        }
        return nextOffset
    }

    /// Batches with the same offset and leader epoch are equal in all replicas. If the first batches of an
    /// epoch were lost, the log lists that epoch with too late a start.
    private func belongs(_ header: RecordBatchHeader) -> Bool {
        health.hasForeignEpochs || source.epochs.accepts(header)
            || header.partitionLeaderEpoch == source.epochs.epoch(after: header.baseOffset)
    }

    /// Throws unless the disk has room for more bytes. New indexes only take the place of the old ones.
    private func admit(_ byteCount: Int) throws {
        if keepsLogFile { return }
        let (size, written) = (output?.writer.byteCount ?? 0, output?.writer.writtenByteCount ?? 0)
        try space.admit(size + Int64(byteCount), expected: source.byteCount, written: written)
    }

    private func append(_ batch: BufferSlice, _ header: RecordBatchHeader) throws {
        invariant(
            header.baseOffset >= nextOffset && header.nextOffset <= source.offsets.upperBound
                && header.byteCount == batch.byteCount,
            "batch \(header.baseOffset) does not fit at \(nextOffset) of \(source.offsets) in \(plan.path)")
        try admit(header.byteCount)
        try output?.writer.append(batch.bytes, header)
        try trace.note(header) { batch }
        nextOffset = header.nextOffset
    }

    private func append(_ builder: RecordBatchBuilder) throws {
        let batch = BufferSlice(IOBuffer(copying: try builder.finish(compressor: Compressor())))
        try append(batch, try RecordBatchHeader(parsing: batch.bytes))
    }

    private func copyOwnBatches() throws {
        let skipsUpTo = nextOffset
        while let (header, position) = try held.take() ?? own?.next() {
            if let wanted, header.nextOffset > wanted.lowerBound {
                held = (header, position)
                return
            }
            guard header.baseOffset >= skipsUpTo, !isReplaced(header),
                let batch = try own?.bytes(of: header, at: position)
            else { continue }
            guard header.baseOffset >= nextOffset else { throw newDamage }
            if !health.hasForeignEpochs, !source.epochs.accepts(header) {
                var bytes = batch.buffer.mutableBytes(batch.range)
                let epoch = source.epochs.epoch(at: header.baseOffset) ?? .none
                RecordBatch.assign(baseOffset: header.baseOffset, leaderEpoch: epoch, in: &bytes)
            }
            try append(batch, header)
        }
        if missing.isEmpty { try finish() }
    }

    private func isReplaced(_ header: RecordBatchHeader) -> Bool {
        replaced.contains { $0.overlaps(header.baseOffset..<header.nextOffset) }
    }

    private var newDamage: LogError {
        .corrupt(
            path: source.place.filePath(.log, source.offsets.lowerBound), position: -1,
            reason: "more damage has appeared")
    }

    private func finish() throws {
        invariant(
            missing.isEmpty && held == nil, "a segment of \(plan.path) would end early, at \(nextOffset)")
        try own?.finish { [health] _ in health.mayEndEarly }
        // Damage that is newer than the check would silently become a gap.
        let gaps = own?.faults.map(\.offsets) ?? [source.offsets]
        for gap in gaps where !gap.isEmpty {
            if health.faults.contains(where: { gap.clamped(to: $0.offsets) == gap }) { continue }
            throw newDamage
        }
        if keepsLogFile, output?.writer.byteCount != source.byteCount { throw newDamage }
        // A segment that ends before the next one would count as damaged.
        if !keepsLogFile, nextOffset < source.offsets.upperBound {
            try appendEmptyBatch(before: source.offsets.upperBound)
        }
        var aborted = mayKeepTransactions ? keptTransactions : nil
        if aborted == nil {
            var open = trace.hasAborts ? try openTransactions() : [:]
            aborted = trace.replay(&open)
        }
        guard let output else { return }
        for transaction in aborted ?? [] { try output.writer.append(transaction) }
        try output.writer.finish()
        result = CleanedGroup(
            baseOffset: source.offsets.lowerBound, nextBaseOffset: source.offsets.upperBound,
            sources: plan.sources, byteCount: output.writer.byteCount,
            largestTimestamp: output.writer.largestTimestamp, purgedEndOffset: nil,
            digests: output.writer.digests, isRepair: true)
        (self.output, own) = (nil, nil)
    }

    private func openTransactions() throws -> TransactionTrace.OpenTransactions {
        guard let open = try source.openTransactions(pause) else {
            throw LogError.awaitsRepair(reason: "its transactions begin in a damaged segment")
        }
        return open
    }

    private func appendEmptyBatch(before end: Offset) throws {
        let epoch = source.epochs.epoch(at: end - 1) ?? .none
        try append(
            RecordBatchBuilder(
                baseOffset: end - 1, partitionLeaderEpoch: epoch, lastOffset: end - 1,
                maxTimestamp: Timestamp.none))
    }

    // MARK: Giving up

    private func hasIntactBatch(in lost: Range<Offset>) throws -> Bool {
        guard let fault = health.faults.first(where: { $0.offsets.overlaps(lost) }),
            let file = try source.open().file
        else { return false }
        var survey = try SegmentSurvey(
            salvaging: source.reader(file, pause), of: source.offsets.lowerBound,
            from: fault.positions.lowerBound)
        while let (header, position) = try survey.next(), position < fault.positions.upperBound {
            if lost.contains(header.baseOffset) { return true }
        }
        return false
    }

    /// Leaves a gap. Markers may be among the lost batches, and a transaction without one would stay open on
    /// each new replica. So transactions that have ended get new markers in the gap.
    private func giveUp(_ lost: Range<Offset>) throws {
        invariant(mayGiveUp, "\(lost) of \(plan.path) would be given up without an order")
        invariant(
            !lost.isEmpty && RangeSet(lost).isSubset(of: RangeSet(health.faults.map(\.offsets))),
            "\(lost) of \(plan.path) would be given up, but is not damaged")
        lostRanges.append(lost)
        if try hasIntactBatch(in: lost) { dropsIntactBatches = true }
        mayKeepTransactions = false
        // A guessed abort would hide the intact records of a transaction that is committed later.
        if try isOneDataBatch(lost) { return }
        var open = try openTransactions()
        trace.replay(&open)
        // A transaction that was still open after the segment has its marker in a later one.
        let later = outcomes == nil ? nil : try source.place.readSnapshot(at: source.offsets.upperBound)
        for entry in later ?? []
        where entry.currentTransactionFirstOffset ?? lost.lowerBound < lost.lowerBound {
            open[entry.producerID] = nil
        }
        let ended = open.compactMap { id, transaction in
            isAborted(id, lost).map { (id: id, transaction: transaction, isAbort: $0) }
        }
        // Aborts come first, in case the gap has no room for all markers.
        let sorted = ended.sorted { $0.transaction.firstOffset < $1.transaction.firstOffset }
        var offset = max(lost.lowerBound, nextOffset)
        for end in sorted.filter(\.isAbort) + sorted.filter({ !$0.isAbort }) where offset < lost.upperBound {
            var builder = RecordBatchBuilder(
                baseOffset: offset, partitionLeaderEpoch: source.epochs.epoch(at: offset) ?? .none,
                isTransactional: true, isControl: true, producerID: end.id,
                producerEpoch: end.transaction.producerEpoch)
            let type: ControlRecordType = end.isAbort ? .abort : .commit
            let (key, value): ([UInt8], [UInt8]) = ([0, 0, 0, UInt8(type.rawValue)], [0, 0, 0, 0, 0, 0])
            // With the present time, the marker would answer every search for a later record's time.
            let timestamp = output?.writer.largestTimestamp?.timestamp ?? Timestamp.none
            builder.append(timestamp: timestamp, key: key.span.bytes, value: value.span.bytes)
            try append(builder)
            offset = nextOffset
            guard outcomes?.aborted == nil else { continue }
            plan.directory.logger.log(
                .error, "transaction of unknown outcome is aborted; read_uncommitted still shows its records",
                [
                    LogField("partition", plan.partition), LogField("producerId", end.id.rawValue),
                    LogField("firstOffset", end.transaction.firstOffset),
                ])
        }
    }

    /// Whether the damaged bytes are one batch that is no marker. Its header has no valid checksum, so it
    /// counts only if it agrees with the valid batches on both sides.
    private func isOneDataBatch(_ lost: Range<Offset>) throws -> Bool {
        guard let fault = health.faults.first(where: { $0.offsets == lost }),
            let file = try source.open().file
        else { return false }
        let reader = source.reader(file, pause)
        let buffer = reader.buffer
        let count = try reader.read(
            into: buffer, 0..<RecordBatchHeader.byteCount, at: fault.positions.lowerBound)
        guard let header = try? RecordBatchHeader(parsing: buffer.bytes(0..<count)) else {
            return false
        }
        return header.baseOffset == lost.lowerBound
            && Int64(header.lastOffsetDelta) + 1 == lost.upperBound - lost.lowerBound
            && header.byteCount == fault.positions.count && !header.attributes.isControl
            && header.byteCount != Self.markerByteCount
    }

    /// The outcome of a transaction that is open where `lost` begins; nil if it needs no marker there. An
    /// unknown outcome counts as an abort.
    private func isAborted(_ id: ProducerID, _ lost: Range<Offset>) -> Bool? {
        guard let outcomes else { return true }
        if let first = outcomes.open[id], first < lost.lowerBound { return nil }
        guard let aborted = outcomes.aborted else { return true }
        let abort = aborted.first {
            $0.producerID == id && $0.firstOffset < lost.lowerBound && $0.lastOffset >= lost.lowerBound
        }
        guard let abort else { return false }
        return abort.lastOffset < lost.upperBound ? true : nil
    }
}
