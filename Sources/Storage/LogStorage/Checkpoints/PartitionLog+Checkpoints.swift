internal import Base
public import RecordFormat
internal import SystemIO

extension PartitionLog {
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

    func writeLeaderEpochs() throws(LogError) {
        try directory.writing {
            try leaderEpochs.write(
                to: LogLayout.path(place.path, LogLayout.leaderEpochCheckpoint), place.fileSystem)
        }
    }

    /// Starts replacing the leader epoch file with the present epochs.
    func startWritingLeaderEpochs(then: @escaping (LogError?) -> Void = { _ in }) throws(LogError) {
        let epochs = leaderEpochs
        try startFileWork("leader epochs", { try $0.write(epochs) }) { [self] error in
            if error == nil { leaderEpochs.noteWritten(epochs) }
            then(error)
        }
    }

    // MARK: Checkpoints

    /// The recovery point in the checkpoint file is at least this offset.
    public var checkpointedRecoveryPoint: Offset { checkpointed.recoveryPoint }

    /// Tells the log that `point` is durably checkpointed, so that it can drop older epochs and snapshots.
    public func noteCheckpointed(_ point: RecoveryPoint) throws(LogError) {
        checkpointed.noteWritten(point)
        // Drop the leader epochs below the log start offset now that this offset is on disk. Before that, a
        // crash would have restored the old log start offset, whose epochs are still needed.
        if leaderEpochs.truncateFromStart(point.logStartOffset) { try startWritingLeaderEpochs() }
        try removeSupersededSnapshots()
    }

    func writeLogStart(_ offset: Offset) throws(LogError) {
        guard let recoveryPointKeeper else { return }
        try recoveryPointKeeper.writeLogStart(of: self, at: offset)
        checkpointed.noteWritten(logStart: offset)
    }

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
        try directory.writing {
            let active = segments.active
            active.extendDigests()
            try active.transactionIndex.sync()
            try active.offsetIndex().sync()
            try active.timeIndex().sync()
            if recoveryPoint == logEndOffset, producers.count > 0 {
                try writeProducerSnapshot(at: recoveryPoint, sync: true)
            }
        }
        return RecoveryPoint(recoveryPoint: recoveryPoint, logStartOffset: logStartOffset)
    }

    /// Whether the leader epoch file must be written before `recoveryPoint` is checkpointed. Recovery does
    /// not scan the batches below that offset, so it would not find their epochs.
    func hasUnwrittenEpochs(below recoveryPoint: Offset) -> Bool {
        leaderEpochs.unwrittenFrom ?? recoveryPoint < recoveryPoint
    }
}
