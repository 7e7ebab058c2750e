internal import Base
public import RecordFormat
internal import SystemIO

/// One log's part in the checkpoint files of its log directory, and in the files that recovery relies on
/// below the recovery point: indexes, producer snapshots and leader epochs.
public struct LogCheckpoints {
    let log: PartitionLog

    // MARK: The recovery point

    /// The recovery point in the checkpoint file is at least this offset.
    public var recoveryPoint: Offset { log.checkpointed.recoveryPoint }

    /// The offset that may be checkpointed once the journal has retired the entries below it. It does not
    /// advance during the syncs of a roll, because a checkpoint syncs only the active segment's indexes.
    var nextRecoveryPoint: Offset {
        log.writer.durability.progress.hasUnsyncedFiles
            ? min(recoveryPoint, log.syncedEndOffset) : log.syncedEndOffset
    }

    /// Whether the leader epoch file must be written before `recoveryPoint` is checkpointed. Recovery does
    /// not scan the batches below that offset, so it would not find their epochs.
    func hasUnwrittenEpochs(below recoveryPoint: Offset) -> Bool {
        log.leaderEpochs.unwrittenFrom ?? recoveryPoint < recoveryPoint
    }

    /// Prepares a checkpoint of this log alone, and returns the offsets to write. Blocks, but not for
    /// unsynced appends: they stay above the recovery point.
    public func prepare() throws(LogError) -> RecoveryPoint {
        log.fileWork.finish()
        try log.checkUsable()
        // Nothing to sync: the log is either new and empty, or unchanged since a clean shutdown.
        if log.state == .new || log.state == .untouched {
            return RecoveryPoint(recoveryPoint: log.logEndOffset, logStartOffset: log.logStartOffset)
        }
        if log.writer.owesSteps { try log.complete { () throws(LogError) in try log.checkChangeable() } }
        let point = RecoveryPoint(recoveryPoint: nextRecoveryPoint, logStartOffset: log.logStartOffset)
        try awaitRetirement(through: journalSequence)
        var failure: LogError?
        syncFiles(below: point.recoveryPoint, withEpochs: hasUnwrittenEpochs(below: point.recoveryPoint)) {
            failure = $0
        }
        log.fileWork.finish()
        if let failure { throw failure }
        return point
    }

    /// Syncs the indexes and the producer snapshot as file work, because recovery does not rebuild them below
    /// the recovery point.
    func syncFiles(below recoveryPoint: Offset, withEpochs: Bool, then: @escaping (LogError?) -> Void) {
        log.segments.active.extendDigests()
        let hasSnapshot = recoveryPoint == log.logEndOffset && log.producers.count > 0
        nonisolated(unsafe) var indexes = UnsyncedIndexes(of: log.segments.active)
        let (epochs, failure) = (withEpochs ? log.leaderEpochs : nil, indexes.failure)
        let snapshot =
            hasSnapshot ? log.snapshots.draft(of: log.producers, at: recoveryPoint, in: log.place) : nil
        let work = { @Sendable (place: LogPlace) in
            if let epochs { try place.write(epochs) }
            if let failure { throw failure }
            try indexes.sync()
            try snapshot?.write(sync: true)
        }
        // `then` receives the error.
        try? log.fileWork.start("checkpoint", work) { error in
            if error == nil {
                indexes.noteSynced()
                if let epochs { log.leaderEpochs.noteWritten(epochs) }
                if snapshot != nil { log.snapshots.noteWritten(at: recoveryPoint, log.segments) }
            }
            then(error)
        }
    }

    /// Tells the log that `point` is durably checkpointed, so that it can drop older epochs and snapshots.
    func noteWritten(_ point: RecoveryPoint) throws(LogError) {
        log.checkpointed.noteWritten(point)
        // Drop the leader epochs below the log start offset now that this offset is on disk. Before that, a
        // crash would have restored the old log start offset, whose epochs are still needed.
        if log.leaderEpochs.truncateFromStart(point.logStartOffset) {
            let epochs = log.leaderEpochs
            try log.fileWork.start("leader epochs", { try $0.write(epochs) }) { error in
                if error == nil { log.leaderEpochs.noteWritten(epochs) }
            }
        }
        try removeSupersededSnapshots()
    }

    // MARK: The journal

    private var journal: LaneJournal? { log.writer.durability.journaled?.journal }

    /// The newest frame with an entry of the log; 0 if there is none.
    var journalSequence: UInt64 { log.writer.durability.journaled?.lastSequence ?? 0 }

    /// Whether the frames up to `sequence` are retired, so that a recovery point may pass their entries.
    func isRetired(_ sequence: UInt64) -> Bool { journal?.isRetired(sequence) ?? true }

    /// Has those frames retired, and calls `step` in a later turn; also if the journal fails.
    func afterRetirement(through sequence: UInt64, _ step: @escaping () -> Void) {
        guard let journal else { return step() }
        journal.shared.retire(through: sequence)
        journal.watch(until: { [unowned journal] in journal.isRetired(sequence) }) {
            log.fileWork.after(step)
        }
    }

    /// Blocks until the frames up to `sequence` are retired, which needs the other lanes too.
    func awaitRetirement(through sequence: UInt64) throws(LogError) {
        guard let journal else { return }
        journal.shared.retire(through: sequence)
        try log.directory.writing { try journal.wait { journal.isRetired(sequence) } }
    }

    // MARK: The log start offset

    /// Records the log start offset in memory, for `LogStartWrite.write` to make durable. Does not block.
    /// - Parameter offset: if given, the one to which the log start offset is about to advance.
    /// - Returns: nil if the offset is already durable.
    public func noteLogStart(at offset: Offset? = nil) -> LogStartWrite? {
        let offset = offset ?? log.logStartOffset
        guard offset > log.checkpointed.logStartOffset, let files = log.checkpointed.files else { return nil }
        let number = files.noteLogStart(of: log.partition, at: log.checkpointed.noteLogStart(offset))
        return LogStartWrite(files, number, in: log.directory.path)
    }

    /// Blocks until the checkpoint says that the log starts at `offset`.
    func writeLogStart(_ offset: Offset) throws(LogError) {
        guard let files = log.checkpointed.files else { return }
        try files.writeLogStart(of: log.partition, at: offset)
        log.checkpointed.noteWritten(logStart: offset)
    }

    /// The log start offset that a follower tells its leader, which then responds to DeleteRecords.
    public var confirmedLogStartOffset: Offset { log.checkpointed.confirmed(logStart: log.logStartOffset) }

    /// Advances the log start offset, and writes it as file work. It does nothing during an earlier write.
    /// The observer hears of the write's end.
    public func advanceLogStartDurably(to offset: Offset) throws(LogError) {
        let before = log.logStartOffset
        guard offset > before, !log.checkpointed.isWritingLogStart else { return }
        try log.advanceLogStart(to: offset)
        try beginLogStartWrite(after: before)
    }

    /// Repeats the write of `advanceLogStartDurably` if it has failed. On a full disk the trimmed segments
    /// are deleted without it, which makes room.
    public func retryLogStartWrite() throws(LogError) {
        guard log.checkpointed.hasFailedLogStartWrite, !log.isLeavingLane else { return }
        try log.checkUsable()
        try beginLogStartWrite(after: confirmedLogStartOffset)
        log.noteAdvanced()
    }

    private func beginLogStartWrite(after before: Offset) throws(LogError) {
        // The controller stores where a tiered partition starts.
        guard !log.isTiered, let write = noteLogStart() else {
            return log.checkpointed.endLogStartWrite(isStored: true)
        }
        log.checkpointed.beginLogStartWrite(from: before)
        try log.fileWork.start("log start offset", { _ in try write.write() }) { error in
            log.checkpointed.endLogStartWrite(isStored: error == nil)
            log.fileWork.after { if !log.isClosed { log.noteAdvanced() } }
        }
    }

    // MARK: Producer snapshots

    /// Syncs the first producer snapshot from `offset` on, as file work. A roll does not sync its snapshot,
    /// so without the earlier segments a power loss would let a producer's retry append its batch again.
    /// - Parameter then: called on a full disk too, where the deletion is what frees space; not after other
    ///   failures.
    func syncProducerState(from offset: Offset, then: @escaping () -> Void) throws(LogError) {
        guard log.producers.count > 0 else { return then() }
        let work = { @Sendable (place: LogPlace) in
            let later = try place.snapshotOffsets().filter { $0 >= offset }.sorted(by: <)
            guard let first = try later.first(where: { try place.readSnapshot(at: $0) != nil }) else {
                return
            }
            try place.fileSystem.open(place.filePath(.producerSnapshot, first), .readWrite).sync(.data)
            try place.openDirectory().sync()
        }
        try log.fileWork.start("producer snapshot", work) { error in
            switch error {
            case nil, .noSpace: then()
            default: break
            }
        }
    }

    /// Starts removing the producer snapshots that newer ones have superseded.
    private func removeSupersededSnapshots() throws(LogError) {
        let offsets = log.snapshots.takeSuperseded()
        if offsets.isEmpty { return }
        let work = { @Sendable (place: LogPlace) in
            for offset in offsets {
                try SegmentSwap.removeIfPresent(place.filePath(.producerSnapshot, offset), place.fileSystem)
            }
        }
        try log.fileWork.start("old producer snapshots", work) { error in
            if error != nil { log.snapshots.keepSuperseded(offsets) }
        }
    }
}

extension PartitionLog {
    public var checkpoints: LogCheckpoints { LogCheckpoints(log: self) }
}
