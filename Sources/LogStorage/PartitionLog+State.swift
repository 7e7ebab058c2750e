internal import Base
public import RecordFormat
internal import SystemIO

/// The offsets of a log that a checkpoint stores. Recovery does not scan below `recoveryPoint`.
public struct RecoveryPoint: Sendable, Equatable {
    public let recoveryPoint: Offset
    public let logStartOffset: Offset
}

extension PartitionLog {
    // MARK: Producer state

    /// Writes a snapshot of the producer state at `offset`, which must be the log end offset. Pass `sync`
    /// only if a checkpoint will rely on the snapshot. Otherwise recovery detects a partly written one and
    /// replays the log.
    func writeProducerSnapshot(at offset: Offset, sync: Bool) throws(IOError) {
        guard snapshotOffset != offset else { return }
        invariant(
            producers.mapEndOffset <= offset,
            "the producer state ends at \(producers.mapEndOffset), the log at \(offset)")
        try place.writeSnapshot(of: producers, at: offset, sync: sync)
        noteSnapshot(at: offset)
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

    /// Records that a producer snapshot was written at `offset`. Marks the previous snapshot for removal, so
    /// that snapshots do not pile up. A snapshot at a segment's base offset is kept, because truncations need
    /// it.
    func noteSnapshot(at offset: Offset) {
        if let old = snapshotOffset, old < offset, let index = segments.floorIndex(old),
            segments[index].baseOffset != old
        {
            supersededSnapshots.append(old)
        }
        snapshotOffset = offset
    }

    /// Starts removing the producer snapshots that `noteSnapshot` has marked.
    func removeSupersededSnapshots() throws(LogError) {
        let offsets = supersededSnapshots
        if offsets.isEmpty { return }
        supersededSnapshots = []
        let work = { @Sendable (place: LogPlace) in
            for offset in offsets {
                try SegmentSwap.removeIfPresent(place.filePath(.producerSnapshot, offset), place.fileSystem)
            }
        }
        try startFileWork("old producer snapshots", work) { [self] error in
            if error != nil { supersededSnapshots += offsets }
        }
    }

    /// Stops relying on the producer snapshots above `offset`, which are about to be removed.
    func forgetSnapshots(above offset: Offset) {
        supersededSnapshots.removeAll { $0 > offset }
        if let newest = snapshotOffset, newest > offset { snapshotOffset = nil }
    }

    /// Derives the producer state at `endOffset` from the newest usable snapshot and the batches after it.
    func rebuildProducers(upTo endOffset: Offset) throws(LogError) {
        let builder = ProducerStateBuilder(
            place: place, context: lane.scanContext, configuration: configuration, logger: logger)
        // Replay from the log start offset on disk if that is lower than the one in memory. After a crash the
        // log starts there again, and a snapshot of the state built here must then cover those records too.
        let built = try builder.build(
            segments: segments, logStartOffset: min(logStartOffset, checkpointedLogStartOffset),
            endOffset: endOffset)
        producers = built.producers
        integrity.leftovers.doubt(from: built.doubtfulOffset)
        if let (limit, offset) = forgottenProducers { producers.forget(below: limit, before: offset) }
        snapshotOffset = built.snapshotOffset
        producers.onHighWatermarkUpdated(highWatermark)
    }

    /// Forgets producers that have been silent for longer than `producer.id.expiration.ms`.
    public func removeExpiredProducers() { producers.removeExpired(now: lane.now) }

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

    // MARK: Leader epochs

    /// Records that leader epoch `epoch` starts at `startOffset`, by default the log end offset. The epoch
    /// file is not written until a checkpoint's recovery point passes that offset. Before that, recovery can
    /// read the epoch from the batch headers.
    public func assignLeaderEpoch(_ epoch: LeaderEpoch, startOffset: Offset? = nil) throws(LogError) {
        try checkUsable()
        leaderEpochs.assign(epoch, startOffset ?? logEndOffset)
    }

    /// The leader epochs that the log has records of, and where they began; oldest first.
    public var knownLeaderEpochs: [EpochEntry] { leaderEpochs.entries }

    /// The leader epoch of the record at `offset`; nil where it is not known.
    public func leaderEpoch(at offset: Offset) -> LeaderEpoch? { leaderEpochs.epoch(for: offset) }

    /// The largest epoch at most `epoch` in this log, and the offset after its last record (KIP-101,
    /// KIP-279); nil when the log does not know.
    public func endOffset(forLeaderEpoch epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Offset)? {
        let (known, endOffset) = leaderEpochs.endOffset(for: epoch, logEndOffset: logEndOffset)
        return known == .none ? nil : (known, max(endOffset, logStartOffset))
    }

    // MARK: Checkpoints

    /// The offset that may be checkpointed once the journal has retired the entries below it. It does not
    /// advance during the syncs of a roll, because a checkpoint syncs only the active segment's indexes.
    var nextRecoveryPoint: Offset {
        commit.hasUnsyncedFiles ? min(checkpointedRecoveryPoint, syncedEndOffset) : syncedEndOffset
    }

    /// Prepares a checkpoint of this log and returns the offsets to write. Syncs the indexes, the producer
    /// snapshot and the leader epochs, because recovery does not rebuild them below the recovery point. Does
    /// not wait for unsynced appends: they stay above the recovery point.
    public func prepareCheckpoint() throws(LogError) -> RecoveryPoint {
        finishFileWork()
        // Nothing to sync: the log is either new and empty, or unchanged since a clean shutdown.
        if pendingCreation != nil || isUntouched {
            try checkUsable()
            return RecoveryPoint(recoveryPoint: logEndOffset, logStartOffset: logStartOffset)
        }
        try checkChangeable()
        let recoveryPoint = nextRecoveryPoint
        try awaitRetirement(through: journalSequence)
        if hasUnwrittenEpochs(below: recoveryPoint) { try writeLeaderEpochs() }
        do {
            let active = segments.active
            active.extendDigests()
            try active.transactionIndex.sync()
            try active.offsetIndex().sync()
            try active.timeIndex().sync()
            if recoveryPoint == logEndOffset, producers.count > 0 {
                try writeProducerSnapshot(at: recoveryPoint, sync: true)
            }
        } catch {
            throw directory.writeFailed(error)
        }
        return RecoveryPoint(recoveryPoint: recoveryPoint, logStartOffset: logStartOffset)
    }

    /// Whether the leader epoch file must be written before `recoveryPoint` is checkpointed. Recovery does
    /// not scan the batches below that offset, so it would not find their epochs.
    func hasUnwrittenEpochs(below recoveryPoint: Offset) -> Bool {
        leaderEpochs.unwrittenFrom ?? recoveryPoint < recoveryPoint
    }

    /// Ends the use of the log: everything appended is made durable, files are trimmed and closed. A log
    /// closed in this way opens without recovery.
    public func close() throws(LogError) -> RecoveryPoint {
        cancelCleaning()
        finishFileWork()
        if pendingCreation != nil || isUntouched && !leaderEpochs.isDirty {
            try checkUsable()
            let point = RecoveryPoint(recoveryPoint: logEndOffset, logStartOffset: logStartOffset)
            endUse()
            return point
        }
        try checkChangeable()
        try drainAndSync()
        if leaderEpochs.isDirty { try writeLeaderEpochs() }
        do {
            let active = segments.active
            let names = try place.openDirectory()
            try active.trim()
            try active.file().sync(.full)
            commit.noteSynced()
            try active.sealIndexes()
            try writeProducerSnapshot(at: logEndOffset, sync: true)
            try names.sync()
        } catch {
            throw directory.writeFailed(error)
        }
        let point = RecoveryPoint(recoveryPoint: logEndOffset, logStartOffset: logStartOffset)
        endUse()
        return point
    }

    /// Closes the log without writing anything, because its directory has failed or is about to be deleted.
    /// Pending appends are dropped without notifying the observer.
    public func abandon() {
        cancelCleaning()
        endUse()
    }

    private func endUse() {
        isClosed = true
        commit.abandon()
        lane.forget(self)
        for segment in segments.all { segment.releaseFiles() }
    }

    /// Closes the descriptors and mappings of segments that are not read any more.
    func releaseUnusedFiles() {
        // A compacted segment cannot be opened again by its name until its swap has ended.
        if hasFileWork { return }
        for segment in segments.all { segment.releaseUnused() }
    }

    /// Replaces the log's settings; they apply to later operations.
    public func updateConfiguration(_ configuration: LogConfiguration) {
        self.configuration = configuration
        producers.expirationMilliseconds = configuration.producerIDExpirationMilliseconds
        followRemoteTier()
    }
}

extension LogPlace {
    /// Durably removes the producer snapshots above `offset`.
    func removeSnapshots(above offset: Offset) throws(IOError) {
        let names = try openDirectory()
        var removed = false
        for entry in try fileSystem.contents(ofDirectory: path) {
            guard let name = LogLayout.parse(fileName: entry.name), name.kind == .producerSnapshot,
                name.baseOffset > offset
            else { continue }
            try SegmentSwap.removeIfPresent(LogLayout.path(path, entry.name), fileSystem)
            removed = true
        }
        // Sync the removal: these offsets will be reused, so a crash must not bring the old snapshots back.
        if removed { try names.sync() }
    }
}
