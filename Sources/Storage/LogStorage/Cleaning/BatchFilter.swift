internal import Base
internal import RecordFormat

/// Decides which records of a batch survive compaction, and rewrites the batch if it changes. The offset map
/// holds the latest offset of each key below `endOffset`.
///
/// Compaction removes:
///
/// - all records of a batch that ends below the log start offset;
/// - the records of aborted transactions;
/// - records below `endOffset` that have no key, or whose key has a later offset in the offset map;
/// - tombstones below `endOffset` whose batch's delete horizon (the time from which they may go) has passed.
///
/// A batch that keeps a tombstone and has no delete horizon gets one, `delete.retention.ms` from now
/// (KIP-534). This happens only if the whole batch lies below `endOffset`, because only then has compaction
/// removed the older values of the tombstone's key.
struct BatchFilter: ~Copyable {
    private let map: OffsetMap
    private let hasher: KeyHasher
    /// The offset map holds the keys of all records from the first uncompacted offset up to this offset.
    private let endOffset: Offset
    /// The durable log start offset. Batches that end below it were deleted and are dropped.
    private let deletedEndOffset: Offset
    private let now: Timestamp
    private let mayPurge: Bool
    private var purgedEndOffset: Offset?
    /// Nil while clocks differ: a wrong horizon would outlast their correction.
    private let deleteHorizon: Timestamp?
    private let decompressor: Decompressor
    private let compressor = Compressor()
    private var transactions: TransactionRetention
    private let producers: [ProducerID: ActiveProducer]
    /// For each record of the current batch, whether compaction keeps it.
    private var stays: [Bool] = []
    /// The number of records that were dropped because they have no key.
    private(set) var keylessRecordCount = 0

    init(
        map: consuming OffsetMap, hasher: KeyHasher, endOffset: Offset, decompressor: Decompressor,
        plan: CleanerPlan
    ) {
        self.map = map
        self.hasher = hasher
        self.endOffset = endOffset
        self.decompressor = decompressor
        deletedEndOffset = plan.deletedEndOffset
        now = Timestamp(plan.now.forExpiry)
        mayPurge = plan.mayPurge
        let retention = max(0, plan.configuration.deleteRetentionMilliseconds)
        deleteHorizon = plan.now.isAgreed ? Timestamp(plan.now.latest.addingSaturated(retention)) : nil
        transactions = TransactionRetention(plan.abortedTransactions)
        producers = plan.producers
    }

    enum Outcome {
        case dropped
        /// The batch is copied unchanged.
        case kept
        /// The batch was rewritten; the values are its new header and bytes.
        case replaced(RecordBatchHeader, [UInt8])
    }

    /// The result of filtering a batch. `aborted` is set if the batch is an abort marker whose transaction
    /// must be added to the new segment's transaction index.
    struct Result {
        var outcome: Outcome
        var aborted: AbortedTransaction?
        var keptRecordCount = 0
    }

    /// Decides whether a batch is dropped, kept or rewritten.
    /// - Parameter mustStay: keeps the batch, without records if need be, to preserve its last offset.
    mutating func filter(
        _ header: RecordBatchHeader, _ batch: RawSpan, mustStay: Bool
    ) throws(BatchFilterError) -> Result {
        if header.lastOffset < deletedEndOffset {
            guard mustStay else { return Result(outcome: .dropped) }
            return header.attributes.isControl || header.recordCount == 0
                ? Result(outcome: .kept) : try emptied(header, batch, mustStay: true)
        }
        let mustStay = mustStay || isRecentOfProducer(header)
        return header.attributes.isControl
            ? try filterControl(header, batch, mustStay: mustStay)
            : try filterData(header, batch, mustStay: mustStay)
    }

    /// Whether the batch is one that its producer may still retry, or the producer's last data batch. For a
    /// producer without data batches, a transaction marker of its current epoch counts instead. Compaction
    /// keeps such a batch, so that the producer's state can still be rebuilt from the log.
    private func isRecentOfProducer(_ header: RecordBatchHeader) -> Bool {
        guard header.hasProducerID, let producer = producers[header.producerID] else { return false }
        guard let recent = producer.recentLastOffsets else {
            return header.attributes.isControl && header.producerEpoch == producer.producerEpoch
        }
        // Only ended transactions are compacted, and their batches are not retried.
        return header.attributes.isTransactional
            ? header.lastOffset == recent.upperBound : recent.contains(header.lastOffset)
    }

    /// Whether the batch's delete horizon has passed, so that its tombstones or its transaction marker may be
    /// removed. The header stores the delete horizon in place of the base timestamp (KIP-534).
    private func horizonHasPassed(_ header: RecordBatchHeader) -> Bool {
        mayPurge && header.attributes.hasDeleteHorizon && header.baseTimestamp <= now
    }

    /// Returns the offset after the last tombstone or transaction marker that was removed since the previous
    /// call.
    mutating func takePurgedEndOffset() -> Offset? { purgedEndOffset.take() }

    // MARK: Control batches

    private mutating func filterControl(
        _ header: RecordBatchHeader, _ batch: RawSpan, mustStay: Bool
    ) throws(BatchFilterError) -> Result {
        // Kafka's compaction can leave a control batch without records. It is dropped unless its offset is
        // needed.
        if header.recordCount == 0 { return Result(outcome: mustStay ? .kept : .dropped) }
        guard let marker = TransactionMarker(inBatch: batch, header: header) else {
            return Result(outcome: .kept, keptRecordCount: Int(header.recordCount))
        }
        switch transactions.readMarker(marker, header) {
        case .contradiction: throw .unindexedAbort(header.baseOffset, header.producerID)
        case .needed(let aborted):
            return Result(outcome: .kept, aborted: aborted, keptRecordCount: Int(header.recordCount))
        case .obsolete: break
        }
        if header.attributes.hasDeleteHorizon {
            let isDue = horizonHasPassed(header) && !mustStay
            if isDue { purgedEndOffset = header.nextOffset }
            return Result(
                outcome: isDue ? .dropped : .kept, keptRecordCount: isDue ? 0 : Int(header.recordCount))
        }
        guard header.lastOffset < endOffset, deleteHorizon != nil else {
            return Result(outcome: .kept, keptRecordCount: Int(header.recordCount))
        }
        return try rewritten(header, batch, withHorizon: true, keptRecordCount: Int(header.recordCount))
    }

    // MARK: Data batches

    private mutating func filterData(
        _ header: RecordBatchHeader, _ batch: RawSpan, mustStay: Bool
    ) throws(BatchFilterError) -> Result {
        let isAborted = transactions.readData(header)
        if header.recordCount == 0 { return Result(outcome: mustStay ? .kept : .dropped) }
        if isAborted { return try emptied(header, batch, mustStay: mustStay) }
        let (keptCount, hasTombstone) = try choose(header, batch)
        if keptCount == 0 { return try emptied(header, batch, mustStay: mustStay) }
        let needsHorizon =
            hasTombstone && !header.attributes.hasDeleteHorizon && header.lastOffset < endOffset
            && deleteHorizon != nil
        if keptCount == Int(header.recordCount) && !needsHorizon {
            return Result(outcome: .kept, keptRecordCount: keptCount)
        }
        return try rewritten(header, batch, withHorizon: needsHorizon, keptRecordCount: keptCount)
    }

    /// Decides for each record of the batch whether compaction keeps it, and stores the results in `stays`.
    private mutating func choose(
        _ header: RecordBatchHeader, _ batch: RawSpan
    ) throws(BatchFilterError) -> (keptCount: Int, hasTombstone: Bool) {
        stays.removeAll(keepingCapacity: true)
        var keptCount = 0
        var hasTombstone = false
        let horizonHasPassed = horizonHasPassed(header)
        do throws(RecordBatchError) {
            var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
            while let record = try cursor.next() {
                var isKept = true
                if record.offset < endOffset {
                    if let key = record.key {
                        let latest = map.offset(of: hasher.hash(key)) ?? record.offset
                        isKept = latest <= record.offset
                        if isKept && !record.hasValue && horizonHasPassed {
                            isKept = false
                            purgedEndOffset = record.offset + 1
                        }
                    } else {
                        isKept = false
                        keylessRecordCount += 1
                    }
                }
                stays.append(isKept)
                guard isKept else { continue }
                keptCount += 1
                if !record.hasValue { hasTombstone = true }
            }
        } catch {
            throw .batch(error)
        }
        return (keptCount, hasTombstone)
    }

    // MARK: Writing

    private func emptied(
        _ header: RecordBatchHeader, _ batch: RawSpan, mustStay: Bool
    ) throws(BatchFilterError) -> Result {
        guard mustStay else { return Result(outcome: .dropped) }
        // Clear the delete horizon (the time from which tombstones may be removed): no records are left.
        var header = header
        let attributes = header.attributes
        header.attributes = BatchAttributes(
            timestampType: attributes.timestampType, isTransactional: attributes.isTransactional,
            isControl: attributes.isControl)
        return try finished(RecordBatchBuilder(rewriting: header), keptRecordCount: 0)
    }

    private func rewritten(
        _ header: RecordBatchHeader, _ batch: RawSpan, withHorizon: Bool, keptRecordCount: Int
    ) throws(BatchFilterError) -> Result {
        var builder = RecordBatchBuilder(rewriting: header, deleteHorizon: withHorizon ? deleteHorizon : nil)
        let isControl = header.attributes.isControl
        do throws(RecordBatchError) {
            var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
            var index = 0
            while let record = try cursor.next() {
                if isControl || stays[index] { builder.append(record) }
                index += 1
            }
        } catch {
            throw .batch(error)
        }
        return try finished(builder, keptRecordCount: keptRecordCount)
    }

    private func finished(
        _ builder: RecordBatchBuilder, keptRecordCount: Int
    ) throws(BatchFilterError) -> Result {
        let bytes: [UInt8]
        do throws(CompressionError) {
            bytes = try builder.finish(compressor: compressor)
        } catch {
            throw .compression(error)
        }
        do throws(RecordBatchError) {
            let header = try RecordBatchHeader(parsing: bytes.span.bytes)
            return Result(outcome: .replaced(header, bytes), keptRecordCount: keptRecordCount)
        } catch {
            invariantFailed("a batch just built cannot be parsed: \(error)")
        }
    }
}

/// The reason why compaction could not parse or rewrite a batch.
enum BatchFilterError: Error {
    case batch(RecordBatchError)
    case compression(CompressionError)
    /// The abort marker with this offset and producer ID has no entry in the transaction index.
    case unindexedAbort(Offset, ProducerID)
}
