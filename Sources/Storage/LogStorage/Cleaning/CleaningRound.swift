internal import Base
internal import RecordFormat
internal import SystemIO

/// One compaction pass over one log. It runs on a background thread, in steps. Each call of `next` is a step:
///
/// - The first step begins by reading the uncompacted records. It stores the latest offset of each key in the
///   offset map, until the map is full.
/// - Each step rewrites the next group of neighbouring segments as one segment without superseded records,
///   and returns `.group`. The thread that owns the log then swaps that segment in, or ends the round.
/// - When no segments are left, `next` returns `.finished`.
///
/// The new segments must be swapped in in order, because a tombstone may only be removed after the older
/// values of its key.
///
/// A round is used by one thread at a time; it may move to another thread between steps.
final class CleaningRound {
    /// The result of one step of a compaction round.
    enum Step: Sendable {
        /// A compacted segment is ready. The thread that owns the log must now swap it in.
        case group(CleanedGroup)
        /// The round is complete.
        case finished(CleaningSummary)
    }

    let plan: CleanerPlan
    private let configuration: CleanerConfiguration
    private let hasher: KeyHasher
    private let gate: CleaningGate
    private let decompressor: Decompressor
    private var filter: BatchFilter?
    private var groups: [Range<Int>] = []
    private var nextGroup = 0
    private var summary = CleaningSummary()

    /// - Parameter secret: 128 random bits for the hashes of keys.
    init(
        _ plan: CleanerPlan, configuration: CleanerConfiguration, throttle: DiskThrottle,
        secret: (UInt64, UInt64)
    ) {
        self.plan = plan
        self.configuration = configuration
        hasher = KeyHasher(secret: secret)
        gate = CleaningGate(
            cancellation: plan.cancellation, throttle: throttle, scheduler: plan.directory.scheduler)
        decompressor = Decompressor(maximumByteCount: configuration.maximumDecompressedByteCount)
    }

    /// Does the next step. After an error or `.finished` the round is over.
    func next() throws(CleaningError) -> Step {
        if plan.cancellation.isCancelled { throw .cancelled }
        if filter == nil { try prepare() }
        while nextGroup < groups.count {
            let group = groups[nextGroup]
            nextGroup += 1
            do throws(CleaningError) {
                if let cleaned = try clean(Array(plan.sources[group])) { return .group(cleaned) }
            } catch {
                CleanedSegmentWriter.discard(plan.sources[group.lowerBound].baseOffset, plan)
                throw error
            }
        }
        summary.keylessRecordCount = filter?.keylessRecordCount ?? 0
        filter = nil
        return .finished(summary)
    }

    // MARK: The latest offset of each key

    private func prepare() throws(CleaningError) {
        let dirty = plan.cleanability.endOffset - plan.cleanability.firstDirtyOffset
        var map = OffsetMap(
            byteCount: configuration.dedupeByteCount, loadFactor: configuration.loadFactor, neededCount: dirty
        )
        let endOffset = try fill(&map)
        summary.endOffset = endOffset
        summary.keyCount = map.count
        groups = plan.groups(endOffset: endOffset, indexByteCount: indexByteCount)
        filter = BatchFilter(
            map: map, hasher: hasher, endOffset: endOffset, decompressor: decompressor, plan: plan)
    }

    /// Fills the offset map from the dirty records until it is full.
    /// - Returns: the offset up to which the map has all keys.
    private func fill(_ map: inout OffsetMap) throws(CleaningError) -> Offset {
        let firstDirty = plan.cleanability.firstDirtyOffset
        var transactions = TransactionRetention(plan.abortedTransactions)
        for source in plan.sources where source.nextBaseOffset > firstDirty {
            var reader = try reader(source)
            while let header = try reader.next() {
                guard header.lastOffset >= firstDirty else { continue }
                if header.attributes.isControl {
                    try check(header, &transactions, reader)
                } else if !transactions.readData(header), header.recordCount > 0 {
                    if let end = try put(header, reader, from: firstDirty, &map) { return end }
                }
            }
        }
        return plan.cleanability.endOffset
    }

    /// Throws if the batch is an abort marker that the transaction index does not list. Compaction would
    /// otherwise keep the aborted records.
    private func check(
        _ header: RecordBatchHeader, _ transactions: inout TransactionRetention,
        _ reader: borrowing BatchReader
    ) throws(CleaningError) {
        guard let marker = TransactionMarker(inBatch: reader.batch, header: header) else { return }
        guard transactions.readMarker(marker, header) != .contradiction else {
            throw Self.failure(.unindexedAbort(header.baseOffset, header.producerID), reader)
        }
    }

    /// Adds the keys of a batch's records to the offset map.
    /// - Returns: the offset of the first record that did not fit; nil if all did.
    private func put(
        _ header: RecordBatchHeader, _ reader: borrowing BatchReader, from firstOffset: Offset,
        _ map: inout OffsetMap
    ) throws(CleaningError) -> Offset? {
        do throws(RecordBatchError) {
            var cursor = try RecordCursor(reader.batch, header: header, decompressor: decompressor)
            while let record = try cursor.next() {
                guard record.offset >= firstOffset, let key = record.key else { continue }
                if !map.put(hasher.hash(key), record.offset) { return record.offset }
            }
            return nil
        } catch {
            throw reader.corrupt(error)
        }
    }

    // MARK: Rewriting segments without superseded records

    private func reader(_ source: CleanerSource) throws(CleaningError) -> BatchReader {
        try BatchReader(
            plan.filePath(.log, source.baseOffset), source, bufferByteCount: configuration.bufferByteCount,
            gate: gate, plan.directory.fileSystem)
    }

    private func indexByteCount(_ source: CleanerSource) -> Int64 {
        // A missing index counts as size 0. An underestimate is harmless: a full index only skips further
        // entries.
        let sizes = [LogFileKind.offsetIndex, .timeIndex].map { kind in
            (try? plan.directory.fileSystem.attributes(of: plan.filePath(kind, source.baseOffset)))?.byteCount
                ?? 0
        }
        return sizes.max() ?? 0
    }

    /// Compacts the neighbouring segments `sources` into one `.cleaned` segment.
    /// - Returns: nil if nothing needs replacing: the sources are empty, or are one segment that did not
    ///   change.
    private func clean(_ sources: [CleanerSource]) throws(CleaningError) -> CleanedGroup? {
        guard let first = sources.first, let last = sources.last,
            let lastWithBatches = sources.lastIndex(where: { $0.byteCount > 0 })
        else { return nil }
        var writer = try CleanedSegmentWriter.create(
            plan, baseOffset: first.baseOffset, bufferByteCount: configuration.bufferByteCount, gate: gate)
        var isChanged = sources.count > 1
        for (index, source) in sources.enumerated() {
            if try clean(source, endsGroup: index == lastWithBatches, into: &writer) { isChanged = true }
        }
        guard isChanged else {
            CleanedSegmentWriter.discard(first.baseOffset, plan)
            summary.unchangedSegmentCount += 1
            return nil
        }
        try writer.finish()
        return CleanedGroup(
            baseOffset: first.baseOffset, nextBaseOffset: last.nextBaseOffset, sources: sources,
            byteCount: writer.byteCount, largestTimestamp: writer.largestTimestamp,
            purgedEndOffset: filter?.takePurgedEndOffset(), digests: writer.digests)
    }

    /// Filters the batches of one source segment into `writer`.
    /// - Returns: true if a batch was dropped or rewritten.
    private func clean(
        _ source: CleanerSource, endsGroup: Bool, into writer: inout CleanedSegmentWriter
    ) throws(CleaningError) -> Bool {
        var reader = try reader(source)
        var isChanged = false
        while let header = try reader.next() {
            // Always keep the new segment's last batch. Without it there would be an offset gap before the
            // next segment, and recovery would conclude that records were lost.
            let isLast = endsGroup && reader.position == source.byteCount
            let result: BatchFilter.Result
            do throws(BatchFilterError) {
                guard let filtered = try filter?.filter(header, reader.batch, mustStay: isLast) else {
                    invariantFailed("a round without its map")
                }
                result = filtered
            } catch {
                throw Self.failure(error, reader)
            }
            summary.readByteCount += Int64(header.byteCount)
            summary.readRecordCount += Int(header.recordCount)
            summary.keptRecordCount += result.keptRecordCount
            switch result.outcome {
            case .dropped: isChanged = true
            case .kept:
                try writer.append(reader.batch, header)
                summary.keptByteCount += Int64(header.byteCount)
            case .replaced(let newHeader, let bytes):
                isChanged = true
                try writer.append(bytes.span.bytes, newHeader)
                summary.keptByteCount += Int64(newHeader.byteCount)
            }
            if let aborted = result.aborted { try writer.append(aborted) }
        }
        return isChanged
    }

    private static func failure(_ error: BatchFilterError, _ reader: borrowing BatchReader) -> CleaningError {
        switch error {
        case .batch(let error): reader.corrupt(error)
        case .compression(let reason):
            .compression(path: reader.path, position: reader.batchPosition, reason: reason)
        case .unindexedAbort(let offset, let producerID):
            .log(
                .corrupt(
                    path: reader.path, position: reader.batchPosition,
                    reason:
                        "the abort marker at offset \(offset) of producer \(producerID) is in no "
                        + "transaction index; stop the broker and remove the log's indexes, "
                        + "then they are rebuilt"
                ))
        }
    }
}
