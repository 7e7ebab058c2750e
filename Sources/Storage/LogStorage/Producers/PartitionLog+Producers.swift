internal import Base
public import RecordFormat
internal import SystemIO

extension PartitionLog {
    /// The number of transactions without a marker.
    public var openTransactionCount: Int { producers.ongoingTransactionCount }

    /// Forgets what the batches before `offset`, which another cluster has written, say about the producer
    /// IDs below `limit`. A local producer with such an ID would otherwise be fenced, or have its batch taken
    /// for a retry.
    public func forgetProducers(below limit: Int64, before offset: Offset) {
        producers.forget(below: limit, before: offset)
    }

    /// Writes a snapshot of the producer state at `offset`, which must be the log end offset. Pass `sync`
    /// only if a checkpoint will rely on the snapshot. Otherwise recovery detects a partly written one and
    /// replays the log.
    func writeProducerSnapshot(at offset: Offset, sync: Bool) throws(IOError) {
        guard let draft = draftProducerSnapshot(at: offset) else { return }
        try draft.write(sync: sync)
        snapshots.noteWritten(at: offset, segments)
    }

    /// Encodes the producer state at `offset`, which must be the log end offset. Nil if it has a snapshot.
    func draftProducerSnapshot(at offset: Offset) -> SnapshotDraft? {
        guard snapshots.newestOffset != offset else { return nil }
        invariant(
            producers.mapEndOffset <= offset,
            "the producer state ends at \(producers.mapEndOffset), the log at \(offset)")
        return SnapshotDraft(of: producers, at: offset, in: place, suffix: "")
    }

    /// Syncs the first producer snapshot from `offset` on, as file work. A roll does not sync its snapshot,
    /// so without the earlier segments a power loss would let a producer's retry append its batch again.
    /// - Parameter then: called on a full disk too, where the deletion is what frees space; not after other
    ///   failures.
    func syncProducerState(from offset: Offset, then: @escaping () -> Void) throws(LogError) {
        guard producers.count > 0 else { return then() }
        let work = { @Sendable (place: LogPlace) in
            let later = try place.snapshotOffsets().filter { $0 >= offset }.sorted(by: <)
            guard let first = try later.first(where: { try place.readSnapshot(at: $0) != nil }) else {
                return
            }
            try place.fileSystem.open(place.filePath(.producerSnapshot, first), .readWrite).sync(.data)
            try place.openDirectory().sync()
        }
        try startFileWork("producer snapshot", work) { error in
            switch error {
            case nil, .noSpace: then()
            default: break
            }
        }
    }

    /// Starts removing the producer snapshots that newer ones have superseded.
    func removeSupersededSnapshots() throws(LogError) {
        let offsets = snapshots.takeSuperseded()
        if offsets.isEmpty { return }
        let work = { @Sendable (place: LogPlace) in
            for offset in offsets {
                try SegmentSwap.removeIfPresent(place.filePath(.producerSnapshot, offset), place.fileSystem)
            }
        }
        try startFileWork("old producer snapshots", work) { [self] error in
            if error != nil { snapshots.keepSuperseded(offsets) }
        }
    }

    /// Derives the producer state at `endOffset` from the newest usable snapshot and the batches after it.
    func rebuildProducers(upTo endOffset: Offset) throws(LogError) {
        let builder = ProducerStateBuilder(
            place: place, context: lane.scanContext, configuration: configuration, logger: logger)
        // Replay from the log start offset on disk if that is lower than the one in memory. After a crash the
        // log starts there again, and a snapshot of the state built here must then cover those records too.
        let built = try builder.build(
            segments: segments, logStartOffset: min(logStartOffset, checkpointed.logStartOffset),
            endOffset: endOffset)
        restoreProducers(built.producers)
        integrity.leftovers.doubt(from: built.doubtfulOffset)
        snapshots.noteLoaded(built.snapshotOffset)
    }

    /// Goes back to an earlier producer state.
    func restoreProducers(_ state: ProducerStates) {
        producers.replace(with: state)
        producers.expirationMilliseconds = configuration.producerIDExpirationMilliseconds
        producers.onHighWatermarkUpdated(highWatermark)
    }

    /// Forgets producers that have been silent for longer than `producer.id.expiration.ms`.
    public func removeExpiredProducers() { producers.removeExpired(now: lane.expiryTime) }

    /// Starts verifying with the transaction coordinator that the producer may open a transaction in this log
    /// (KIP-890). Returns the token to append the batch with; nil if the transaction is already open.
    public func beginVerification(
        of producerID: ProducerID, epoch: ProducerEpoch, sequence: SequenceNumber, supportsEpochBump: Bool
    ) -> TransactionVerification? {
        producers.beginVerification(
            producerID: producerID, producerEpoch: epoch, sequence: sequence,
            supportsEpochBump: supportsEpochBump, now: lane.now)
    }

    /// The state of the log's producers, for DescribeProducers.
    public var producerEntries: [ProducerEntry] { producers.entries }
}
