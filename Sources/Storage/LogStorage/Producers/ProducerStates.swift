public import Base
public import RecordFormat

/// The producer state of a partition. Used to append each batch once and in order (KIP-98), to fence replaced
/// producers (KIP-98, KIP-360), and to track open transactions for the last stable offset.
///
/// One partition log owns it; it does no I/O. The log passes every batch through it, in log order:
///
/// - For a data batch it calls `check`, appends the batch, and calls `update`.
/// - For a transaction marker it calls `checkMarker`, appends the marker, calls `complete`, updates the
///   transaction index, and calls `transactionIndexed`.
///
/// `check` accepts batches without a producer ID, and batches from replication or recovery. It applies these
/// rules, in this order, to the others. Rules about sequence numbers apply only to clients, not to
/// coordinators.
///
/// - A batch without a sequence number is rejected (`missingSequence`).
/// - A batch with the epoch and sequence numbers of one of the producer's last five batches is a duplicate,
///   and is answered with the original offsets. Batches of ended transactions are not matched.
/// - A batch that opens a transaction without the required verification is rejected
///   (`unverifiedTransaction`).
/// - A batch of an unknown producer may have any sequence number, because the producer's state may have
///   expired or been deleted with its records (KIP-360). With `mayFollowGap` false it must have 0
///   (`unknownPredecessor`).
/// - A batch with an older epoch is rejected (`fencedEpoch`).
/// - A batch with a newer epoch must have sequence number 0 (`outOfOrderSequence`).
/// - A batch with the same epoch must have the next sequence number (`outOfOrderSequence`, or
///   `repeatedSequence` if it opens a transaction with a number that was already used). A producer
///   counts as unknown if it is known only from markers and the log's first records were deleted, because
///   its batches may have been there.
/// - A non-transactional batch is rejected while its producer has an open transaction
///   (`invalidTransactionState`).
///
/// For a known producer, `check` and `update` take constant time and allocate nothing.
public struct ProducerStates: Sendable {
    /// Kafka's default of `producer.id.expiration.ms`: a day.
    public static let defaultExpirationMilliseconds: Int64 = 86_400_000
    /// The default limit on producers per partition. At the limit, the state takes 24 MB of memory (about 236
    /// bytes per producer), and each snapshot takes 4.6 MB to 23 MB (46 bytes per batch). In practice only
    /// clients that create a new producer for each batch exceed it, and they need no duplicate detection.
    public static let defaultMaximumCount = 100_000

    /// How long after its last batch a producer is forgotten.
    var expirationMilliseconds: Int64
    private var producers: ProducerTable
    private var ongoing = OngoingTransactions()
    private var unreplicated = UnreplicatedTransactions()
    private var verifications = TransactionVerifications()
    /// The arguments of `forget`, which apply again when the state is rebuilt.
    private var forgotten: (limit: Int64, offset: Offset)?

    /// The offset after the last batch applied to this state. A snapshot file is named after it.
    public private(set) var mapEndOffset: Offset = .zero

    /// - Parameters:
    ///   - expirationMilliseconds: how long after its last batch a producer is forgotten.
    ///   - maximumCount: the most producers to keep, at least 1. Beyond it, those idle for longest are
    ///     evicted. Producers with an open transaction are never evicted, or the last stable offset would be
    ///     wrong; the transaction time-out bounds their number.
    ///   - logger: receives a warning when producers are evicted.
    public init(
        expirationMilliseconds: Int64 = ProducerStates.defaultExpirationMilliseconds,
        maximumCount: Int = ProducerStates.defaultMaximumCount, logger: Logger = .silent
    ) {
        self.expirationMilliseconds = expirationMilliseconds
        producers = ProducerTable(maximumCount: maximumCount, logger: logger)
    }

    // MARK: Queries

    /// Number of producers held.
    public var count: Int { producers.entries.count }
    /// All producers, in no order. For DescribeProducers, snapshots and dumps.
    public var entries: [ProducerEntry] { producers.entries }
    /// The state of one producer; nil if it is unknown.
    public func entry(of producerID: ProducerID) -> ProducerEntry? {
        producers.slot(of: producerID).map { producers.entries[$0] }
    }
    /// Number of transactions without a marker.
    public var ongoingTransactionCount: Int { ongoing.count }

    /// Whether this incarnation of the producer has a transaction open here (KIP-890).
    public func hasOngoingTransaction(producerID: ProducerID, producerEpoch: ProducerEpoch) -> Bool {
        guard let index = producers.slot(of: producerID) else { return false }
        return producers.entries[index].currentTransactionFirstOffset != nil
            && producers.entries[index].producerEpoch == producerEpoch
    }

    // MARK: Verification

    /// Creates the verification that the first batch of a transaction needs (KIP-890). The caller then asks
    /// the transaction coordinator, and appends once it has confirmed the transaction. A marker written
    /// meanwhile invalidates the verification, unless it ends an earlier transaction.
    ///
    /// - Parameters:
    ///   - sequence: the base sequence of the batch to append.
    ///   - supportsEpochBump: whether the client speaks transaction version 2.
    /// - Returns: nil when the transaction is open here and needs no verification.
    public mutating func beginVerification(
        producerID: ProducerID, producerEpoch: ProducerEpoch, sequence: SequenceNumber,
        supportsEpochBump: Bool,
        now: Timestamp
    ) -> TransactionVerification? {
        if hasOngoingTransaction(producerID: producerID, producerEpoch: producerEpoch) { return nil }
        return verifications.begin(
            producerID: producerID, producerEpoch: producerEpoch,
            sequence: awaited(sequence, producerID, producerEpoch),
            supportsEpochBump: supportsEpochBump, now: now)
    }

    /// The sequence number that the producer must append next while its transaction is being verified.
    /// Normally this is `sequence`. If `sequence` is a late retry of a batch that is already in the log, it
    /// is the number after the producer's last batch, so that the retry does not block newer batches.
    private func awaited(
        _ sequence: SequenceNumber, _ producerID: ProducerID, _ producerEpoch: ProducerEpoch
    ) -> SequenceNumber {
        guard let entry = entry(of: producerID), entry.producerEpoch == producerEpoch, entry.batchCount > 0
        else { return sequence }
        return sequence.isAtOrBefore(entry.lastSequence) ? entry.lastSequence.next : sequence
    }

    // MARK: Data batches

    /// Checks a data batch; call before offsets are assigned to it. Control batches pass: see `checkMarker`.
    ///
    /// Changes no producer's state. It is `mutating` because it caches its lookup for the following `update`,
    /// and because the compiler would otherwise copy the whole struct for the call.
    ///
    /// - Parameters:
    ///   - verification: whether the coordinator must have confirmed the transaction that the batch opens
    ///     (KIP-890).
    ///   - logStartOffset: if above 0, a producer's earlier batches may be unknown to this replica.
    ///   - mayFollowGap: whether an unknown producer may begin with any sequence number.
    /// - Returns: nil if the batch should be appended; for a duplicate, the original batch to respond with.
    public mutating func check(
        _ header: RecordBatchHeader, origin: AppendOrigin,
        verification: TransactionVerification.Requirement = .none, logStartOffset: Offset = .zero,
        mayFollowGap: Bool = true
    ) throws(ProducerStateError) -> AppendedBatch? {
        guard header.hasProducerID, origin.mayRefuse, !header.attributes.isControl else { return nil }
        let checksSequence = origin == .client
        if checksSequence && header.baseSequence.rawValue < 0 {
            throw .missingSequence(producerID: header.producerID, received: header.baseSequence)
        }
        guard let index = producers.find(header.producerID) else {
            try checkVerification(header, verification)
            if checksSequence {
                try checkVerifiedSequence(header, isKnown: false)
                if !mayFollowGap { try checkFirstSequence(header) }
            }
            return nil
        }
        // Use a span, so that the 216-byte entry is read without being copied.
        let entries = producers.entries.span
        let current = entries[index].producerEpoch
        let openFirstOffset = entries[index].currentTransactionFirstOffset
        if checksSequence {
            let firstOffset = header.attributes.isTransactional ? openFirstOffset ?? Offset(.max) : .zero
            if let duplicate = entries[index].duplicate(of: header, from: firstOffset) { return duplicate }
        }
        if openFirstOffset == nil || header.producerEpoch != current {
            try checkVerification(header, verification)
        }
        if header.producerEpoch < current {
            throw .fencedEpoch(
                producerID: header.producerID, current: current, received: header.producerEpoch)
        }
        if checksSequence {
            let hasBatches = entries[index].batchCount > 0
            try checkVerifiedSequence(header, isKnown: hasBatches)
            if hasBatches || header.producerEpoch != current || logStartOffset == .zero {
                try checkSequence(
                    header, current: current, last: entries[index].lastSequence,
                    isInTransaction: openFirstOffset != nil)
            } else if !mayFollowGap {
                try checkFirstSequence(header)
            }
        }
        if let openFirstOffset, !header.attributes.isTransactional {
            throw .invalidTransactionState(
                producerID: header.producerID, transactionFirstOffset: openFirstOffset)
        }
        return nil
    }

    private func checkFirstSequence(_ header: RecordBatchHeader) throws(ProducerStateError) {
        guard header.baseSequence != SequenceNumber(0) else { return }
        throw .unknownPredecessor(producerID: header.producerID, received: header.baseSequence)
    }

    private func checkSequence(
        _ header: RecordBatchHeader, current: ProducerEpoch, last: SequenceNumber, isInTransaction: Bool
    ) throws(ProducerStateError) {
        // A producer without an epoch has no previous sequence number to check against.
        guard current != .none else { return }
        let expected = header.producerEpoch == current ? last.next : SequenceNumber(0)
        if header.baseSequence != expected {
            if header.attributes.isTransactional, !isInTransaction, header.producerEpoch == current,
                header.baseSequence.isAtOrBefore(last)
            {
                throw .repeatedSequence(
                    producerID: header.producerID, producerEpoch: header.producerEpoch, expected: expected,
                    received: header.baseSequence)
            }
            throw .outOfOrderSequence(
                producerID: header.producerID, producerEpoch: header.producerEpoch, expected: expected,
                received: header.baseSequence)
        }
    }

    /// Throws if a batch that opens a transaction needs the coordinator's verification (KIP-890) but lacks
    /// the token of the producer's pending verification.
    private func checkVerification(
        _ header: RecordBatchHeader, _ requirement: TransactionVerification.Requirement
    ) throws(ProducerStateError) {
        guard header.attributes.isTransactional, case .verified(let verification) = requirement else {
            return
        }
        guard let verification, verifications.entry(of: header.producerID)?.verification == verification
        else {
            throw .unverifiedTransaction(producerID: header.producerID, producerEpoch: header.producerEpoch)
        }
    }

    /// Checks the sequence number of a batch whose transaction is being verified with the coordinator.
    /// Batches that wait for verification can be reordered, so the one with the lowest sequence number must
    /// be appended first. With transaction version 2, a producer without earlier batches here must begin at
    /// 0.
    private func checkVerifiedSequence(_ header: RecordBatchHeader, isKnown: Bool) throws(ProducerStateError)
    {
        // A delayed batch of an earlier epoch begins a verification too, which says nothing about this one.
        guard !verifications.isEmpty, let entry = verifications.entry(of: header.producerID),
            entry.producerEpoch >= header.producerEpoch
        else { return }
        let mustBeginAtZero = entry.supportsEpochBump && !isKnown && header.baseSequence != SequenceNumber(0)
        if mustBeginAtZero || !header.baseSequence.isAtOrBefore(entry.lowestSequence) {
            throw .outOfOrderSequence(
                producerID: header.producerID, producerEpoch: header.producerEpoch,
                expected: mustBeginAtZero ? SequenceNumber(0) : entry.lowestSequence,
                received: header.baseSequence)
        }
    }

    /// Applies an appended batch to the producer state. Call for every batch except markers, after its base
    /// offset is assigned.
    /// - Parameter time: of the append. The batch's own timestamps may be old, absent or in the future.
    public mutating func update(_ header: RecordBatchHeader, at time: @autoclosure () -> Timestamp) {
        mapEndOffset = header.nextOffset
        guard header.hasProducerID, !header.attributes.isControl else { return }
        if header.attributes.isTransactional { verifications.end(header.producerID) }
        let index = producers.findOrAdd(header.producerID)
        producers.entries[index].adopt(header.producerEpoch)
        producers.entries[index].retain(
            AppendedBatch(
                lastSequence: header.lastSequence, lastOffset: header.lastOffset,
                offsetDelta: header.lastOffsetDelta, timestamp: header.maxTimestamp))
        producers.entries[index].lastTimestamp = time()
        if header.attributes.isTransactional && producers.entries[index].currentTransactionFirstOffset == nil
        {
            producers.entries[index].currentTransactionFirstOffset = header.baseOffset
            ongoing.begin(producerID: header.producerID, firstOffset: header.baseOffset)
        }
    }

    // MARK: Markers

    /// Checks the control batch that ends a transaction; call before an offset is assigned to it.
    ///
    /// - Parameter transactionVersion: 2 if the coordinator bumps the producer epoch with each marker
    ///   (KIP-890); otherwise 0 or 1. With version 2, a marker that has the producer's current epoch belongs
    ///   to an earlier transaction. It is rejected if a transaction is open, and accepted as a retry if none
    ///   is.
    public func checkMarker(
        _ header: RecordBatchHeader, marker: TransactionMarker, origin: AppendOrigin = .coordinator,
        transactionVersion: Int16 = 0
    ) throws(ProducerStateError) {
        guard header.hasProducerID, origin.mayRefuse, let index = producers.slot(of: header.producerID) else {
            return
        }
        let current = producers.entries[index].producerEpoch
        let isLate =
            transactionVersion >= 2 && header.producerEpoch == current
            && producers.entries[index].currentTransactionFirstOffset != nil
        if header.producerEpoch < current || isLate {
            throw .fencedEpoch(
                producerID: header.producerID, current: current, received: header.producerEpoch)
        }
        if marker.coordinatorEpoch < producers.entries[index].coordinatorEpoch {
            throw .staleCoordinatorEpoch(
                producerID: header.producerID, current: producers.entries[index].coordinatorEpoch,
                received: marker.coordinatorEpoch)
        }
    }

    /// Applies an appended transaction marker to the producer state.
    ///
    /// - Returns: the transaction that the marker ends. The caller must pass it to `transactionIndexed`;
    ///   until then it still counts as open. Nil if no transaction was open, for example because the marker
    ///   is a retry.
    public mutating func complete(
        _ header: RecordBatchHeader, isAbort: Bool, coordinatorEpoch: Int32, at time: Timestamp
    ) -> CompletedTransaction? {
        mapEndOffset = header.nextOffset
        guard header.hasProducerID else { return nil }
        verifications.end(header.producerID, byMarkerOf: header.producerEpoch)
        let index = producers.findOrAdd(header.producerID)
        let firstOffset = producers.entries[index].currentTransactionFirstOffset
        producers.entries[index].adopt(header.producerEpoch)
        producers.entries[index].coordinatorEpoch = coordinatorEpoch
        producers.entries[index].lastTimestamp = time
        producers.entries[index].currentTransactionFirstOffset = nil
        guard let firstOffset else { return nil }
        return CompletedTransaction(
            producerID: header.producerID, firstOffset: firstOffset, lastOffset: header.baseOffset,
            isAborted: isAbort)
    }

    /// The last stable offset that the log will have once the high watermark passes the marker of
    /// `completed`. The transaction index stores this value. Call this after `complete` and before
    /// `transactionIndexed`.
    public func lastStableOffset(afterCompleting completed: CompletedTransaction) -> Offset {
        ongoing.first(notOf: completed.producerID)?.firstOffset ?? completed.lastOffset + 1
    }

    /// Marks a transaction as ended. Call this once for each result of `complete`, and for an aborted
    /// transaction only after adding it to the transaction index. The transaction still holds back the last
    /// stable offset until the high watermark passes its marker.
    public mutating func transactionIndexed(_ completed: CompletedTransaction) {
        let wasOngoing = ongoing.decide(producerID: completed.producerID, firstOffset: completed.firstOffset)
        invariant(wasOngoing, "\(completed) was not open")
        unreplicated.add(completed)
    }

    // MARK: Stable and unstable offsets

    /// First offset of the oldest transaction without a marker. Compaction must not go past it.
    public var firstUndecidedOffset: Offset? { ongoing.first?.firstOffset }

    /// First offset of the oldest transaction that has no marker, or whose marker the high watermark has not
    /// passed. The last stable offset is the smaller of this and the high watermark, and never below the log
    /// start offset.
    public var firstUnstableOffset: Offset? {
        guard let undecided = ongoing.first?.firstOffset else { return unreplicated.firstOffset }
        guard let replicating = unreplicated.firstOffset else { return undecided }
        return min(undecided, replicating)
    }

    /// Transactions whose markers lie below the high watermark become stable.
    public mutating func onHighWatermarkUpdated(_ highWatermark: Offset) {
        unreplicated.remove(endedBefore: highWatermark)
    }

    // MARK: Forgetting and loading

    /// Removes producers idle for longer than `expirationMilliseconds`, unless they have an open transaction.
    public mutating func removeExpired(now: Timestamp) {
        verifications.removeExpired(now: now, after: expirationMilliseconds)
        producers.removeExpired(now: now, after: expirationMilliseconds)
    }

    /// Takes over a state that was rebuilt from the log, without the producers that were forgotten.
    mutating func replace(with rebuilt: ProducerStates) {
        let forgotten = forgotten
        self = rebuilt
        verifications.removeAll()
        if let (limit, offset) = forgotten { forget(below: limit, before: offset) }
    }

    /// See `PartitionLog.forgetProducers`.
    mutating func forget(below limit: Int64, before offset: Offset) {
        forgotten = (limit, offset)
        for index in producers.entries.indices.reversed()
        where producers.entries[index].producerID.rawValue < limit {
            if let kept = producers.entries[index].keepingBatches(from: offset) {
                producers.entries[index] = kept
            } else {
                producers.remove(at: index)
            }
        }
    }

    /// Updates the state after the log start offset has advanced. Producers whose batches were all deleted
    /// are kept (KIP-360), so that their next batch is still checked.
    public mutating func truncateHead(to logStartOffset: Offset) {
        unreplicated.remove(endedBefore: logStartOffset)
        mapEndOffset = max(mapEndOffset, logStartOffset)
    }

    /// Clears all producer and transaction state. The next batch is expected at `endOffset`.
    public mutating func removeAll(endOffset: Offset = .zero) {
        producers.removeAll()
        ongoing.removeAll()
        unreplicated.removeAll()
        verifications.removeAll()
        mapEndOffset = endOffset
    }

    /// Replaces the state with the entries of a snapshot at `endOffset`, skipping expired producers. The
    /// caller then replays the batches from `endOffset` on.
    public mutating func load(_ entries: [ProducerEntry], endOffset: Offset, now: Timestamp) {
        removeAll(endOffset: endOffset)
        for entry in entries where !entry.isExpired(now: now, after: expirationMilliseconds) {
            invariant(
                producers.slot(of: entry.producerID) == nil, "producer \(entry.producerID) is loaded twice")
            let index = producers.findOrAdd(entry.producerID)
            producers.entries[index] = entry
            if let firstOffset = entry.currentTransactionFirstOffset {
                ongoing.begin(producerID: entry.producerID, firstOffset: firstOffset)
            }
        }
    }
}
