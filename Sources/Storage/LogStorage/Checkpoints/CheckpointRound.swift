internal import Base
internal import RecordFormat
internal import SystemIO

/// One checkpoint of all logs of a lane (the thread that owns them). A checkpoint needs many syncs, so it is
/// split into steps, and the slow steps can run on another thread:
///
/// - `LogManager.beginCheckpoint`, on the lane, collects each log's recovery point, unsynced indexes and
///   producer snapshot.
/// - `syncLogs`, on any thread, syncs those indexes and snapshots.
/// - `LogManager.applyRound`, on the lane, waits for the journal to retire the logs' entries, has the
///   snapshots renamed and new leader epochs written as file work, and then records the recovery points in
///   memory. It skips logs that were truncated or closed meanwhile.
/// - `writeFiles`, on any thread, replaces the checkpoint files.
/// - `LogManager.finish`, on the lane, tells each log which of its offsets are now checkpointed.
///
/// A `Slicer` spreads each step on the lane over several turns; the logs do not depend on each other.
/// `LogManager.checkpoint` runs all steps at once. It is safe to `abandon` a round after any step.
public final class CheckpointRound: @unchecked Sendable {
    // @unchecked: only the thread that runs the current step uses the round. The logs are accessed only on
    // the lane (thread) that owns them.

    fileprivate var parts: [CheckpointPart] = []
    fileprivate var points = Backlog<(log: PartitionLog, cutCount: Int, point: RecoveryPoint)>()
    /// The number of logs whose files are being written, plus one while `applyRound` runs.
    fileprivate var awaitedCount = 0
    /// The error of a log that could not be checkpointed; `LogManager.finish` throws it.
    fileprivate var refusal: LogError?
    private let directories: [OpenedDirectory]
    /// The logs that cannot move to another lane until the round has ended.
    private var usedLogs: [PartitionLog] = []
    /// The round's log directories, without those that have gone offline since it began.
    private var onlineDirectories: [OpenedDirectory] { directories.filter { $0.directory.failure == nil } }

    fileprivate init(_ directories: [OpenedDirectory]) { self.directories = directories }

    /// - Returns: the units of work.
    fileprivate func add(_ log: PartitionLog) -> Int {
        guard directories.contains(where: { $0.directory === log.directory }), let part = CheckpointPart(log)
        else { return 1 }
        parts.append(part)
        usedLogs.append(log)
        let fileCount = log.files.confirmOpenFiles()
        log.fileWork.beginUse()
        return fileCount + (part.snapshot == nil ? 1 : 2 + log.producers.count / 16)
    }

    /// Takes one step of `LogManager.finish`.
    /// - Returns: the units of work; nil at the end.
    fileprivate func finishNext() -> Int? {
        guard let (log, cutCount, point) = points.removeFirst() else {
            guard let log = usedLogs.popLast() else { return nil }
            log.fileWork.endUse()
            return 1
        }
        guard log.isUncut(since: cutCount) else { return 1 }
        do { try log.checkpoints.noteWritten(point) } catch { refusal = error }
        return 1
    }

    /// Ends the round without its remaining steps. On the lane.
    public func abandon() {
        while let log = usedLogs.popLast() { log.fileWork.endUse() }
    }

    /// Whether `syncLogs` has anything to do.
    public var needsSync: Bool { parts.contains(where: \.needsSync) }

    /// Syncs the logs' indexes and producer snapshots. `LogManager.applyRound` handles any failure later.
    public func syncLogs() {
        for index in parts.indices where parts[index].needsSync { parts[index].sync() }
    }

    /// Whether `writeFiles` has anything to do.
    public var needsFiles: Bool { onlineDirectories.contains { $0.checkpoints.hasChanged } }

    /// Writes the checkpoint files. All lanes (threads) share these files, so the offsets that other lanes
    /// have recorded are written too.
    public func writeFiles() throws(LogError) {
        for opened in onlineDirectories { try opened.checkpoints.write() }
    }
}

/// One log's share of a checkpoint round: its recovery point, and the files to sync before writing it.
struct CheckpointPart {
    let log: PartitionLog
    fileprivate let directory: LogDirectory
    /// The recovery point to checkpoint; nil if the log has not changed since it was opened.
    private(set) var recoveryPoint: Offset?
    /// The log's truncation counter when the checkpoint began. A different value later reveals a truncation.
    fileprivate let cutCount: Int
    private var indexes: UnsyncedIndexes?
    /// The producer snapshot is first written under a temporary name, so that recovery never loads it if the
    /// log is truncated during the checkpoint.
    private(set) var snapshot: SnapshotDraft?
    /// The journal must have retired this frame before the recovery point is applied.
    private(set) var journalSequence: UInt64 = 0
    private(set) var failure: IOError?

    /// Fails if the log has never held a record, its directory is offline, a truncation is unfinished, or it
    /// is leaving its lane.
    fileprivate init?(_ log: PartitionLog) {
        // Finish an interrupted truncation first, if the disk has space again.
        if log.writer.state == .stalled, !log.isLeavingLane { try? log.writer.retry() }
        // The inventory must not list files that a crash may still lose.
        guard log.directory.failure == nil, !log.state.isUnsaved, !log.writer.owesSteps,
            !log.truncationState.awaitsReplay, !log.isLeavingLane
        else { return nil }
        (self.log, directory, cutCount) = (log, log.directory, log.truncationState.count)
        if log.state == .untouched { return }
        log.segments.active.extendDigests()
        let point = log.checkpoints.nextRecoveryPoint
        if point == log.logEndOffset, log.producers.count > 0 {
            snapshot = log.snapshots.draft(
                of: log.producers, at: point, in: log.place, suffix: LogLayout.temporarySuffix)
        }
        recoveryPoint = point
        indexes = UnsyncedIndexes(of: log.segments.active)
        journalSequence = log.checkpoints.journalSequence
    }

    fileprivate var needsSync: Bool { indexes?.isEmpty == false || snapshot != nil }

    fileprivate mutating func sync() {
        directory.removedFiles.checkFolder(of: log.partition)
        do throws(IOError) {
            try indexes?.sync()
            try snapshot?.write(sync: true)
        } catch {
            failure = error
            // Report the error now, even if this log is later left out of the checkpoint: the kernel reports
            // a failed sync only once. A missing file is judged later, because the log may just have been
            // deleted.
            if error.errno != .noSuchFile { _ = directory.writeFailed(error) }
        }
    }

    fileprivate var isCurrent: Bool { log.isUncut(since: cutCount) }

    /// Marks the indexes as synced. Returns the offsets to write to the checkpoint files.
    fileprivate func apply() throws(LogError) -> RecoveryPoint {
        if let failure { throw directory.writeFailed(failure) }
        indexes?.noteSynced()
        try log.checkUsable()
        return RecoveryPoint(
            recoveryPoint: recoveryPoint ?? log.logEndOffset, logStartOffset: log.logStartOffset)
    }

    /// Gives the producer snapshot its final name or removes it, and writes new leader epochs, as file work.
    /// - Parameter point: nil if the log is left out of the checkpoint.
    fileprivate func writeFiles(for point: RecoveryPoint?, then: @escaping (LogError?) -> Void) {
        let hasEpochs =
            recoveryPoint != nil
            && point.map { log.checkpoints.hasUnwrittenEpochs(below: $0.recoveryPoint) } == true
        guard hasEpochs || snapshot != nil else { return then(nil) }
        let (snapshot, epochs) = (snapshot, hasEpochs ? log.leaderEpochs : nil)
        // A roll may have written a newer one meanwhile.
        let installs =
            point != nil && log.snapshots.newestOffset ?? Offset(-1) < snapshot?.offset ?? Offset(-1)
        let work = { @Sendable (place: LogPlace) in
            if installs { try snapshot?.install(in: place) } else { snapshot?.discard() }
            if let epochs { try place.write(epochs) }
        }
        // `then` receives the error.
        try? log.fileWork.start("checkpoint", work) { error in
            if error == nil, let epochs { log.leaderEpochs.noteWritten(epochs) }
            if error == nil, installs, isCurrent, let snapshot {
                log.snapshots.noteInstalled(at: snapshot.offset, log.segments)
            }
            then(error)
        }
    }
}

extension PartitionLog {
    /// Whether the log is still open and has only been appended to since it had this `cutCount`.
    fileprivate func isUncut(since count: Int) -> Bool { !isClosed && truncationState.count == count }
}

extension LogManager {
    /// Begins a checkpoint of all logs. Does not block.
    public func beginCheckpoint() -> CheckpointRound {
        let round = CheckpointRound(store.directories)
        visitLogs(.atOnce, round.add) {}
        return round
    }

    /// Begins a checkpoint of the logs in one log directory, over several turns.
    public func beginCheckpoint(
        of opened: OpenedDirectory, _ slicer: Slicer, then: @escaping (CheckpointRound) -> Void
    ) {
        let round = CheckpointRound([opened])
        round.parts.reserveCapacity(logs.count)
        visitLogs(slicer, round.add) { then(round) }
    }

    /// Records each log's recovery point in memory, for the next write of the checkpoint files. Call it after
    /// `syncLogs`.
    /// - Parameter then: called when all are recorded. Some logs first need file work.
    public func applyRound(
        _ round: CheckpointRound, _ slicer: Slicer = .atOnce, then: @escaping () -> Void = {}
    ) {
        // A journal retires its frames in order, so one wait usually serves all logs of the directory.
        let firstLive = lane.journals.map(\.progress.firstLiveSequence).min() ?? .max
        let unretired = round.parts.lazy.filter {
            $0.journalSequence >= firstLive && $0.directory.failure == nil
                && !$0.log.checkpoints.isRetired($0.journalSequence)
        }
        if let last = unretired.max(by: { $0.journalSequence < $1.journalSequence }) {
            return last.log.checkpoints.afterRetirement(through: last.journalSequence) { [weak self] in
                self?.applyRound(round, slicer, then: then)
            }
        }
        round.awaitedCount += 1
        let noteEnded = {
            round.awaitedCount -= 1
            if round.awaitedCount == 0 { then() }
        }
        let step = { [self] () -> Int? in
            guard let part = round.parts.popLast() else { return nil }
            apply(part, in: round, noteEnded)
            return 2 + part.log.segmentCount / 8 + (part.snapshot == nil ? 0 : 2)
        }
        slicer.run(step, then: noteEnded)
    }

    /// - Parameter noteEnded: called at the end of file work that this has added to `awaitedCount`.
    private func apply(_ part: CheckpointPart, in round: CheckpointRound, _ noteEnded: @escaping () -> Void) {
        guard part.directory.failure == nil else {
            if let failure = part.failure { round.refusal = part.directory.fail(failure) }
            return
        }
        // A log that was first changed after this checkpoint began has files that were not synced.
        var point: RecoveryPoint?
        if part.isCurrent, part.recoveryPoint != nil || part.log.state == .untouched {
            do { point = try part.apply() } catch {
                round.refusal = error
                return
            }
        }
        round.awaitedCount += 1
        part.writeFiles(for: point) { [weak self] error in
            if let error { round.refusal = error }
            if error == nil, let point, part.isCurrent { self?.record(point, of: part, in: round) }
            noteEnded()
        }
    }

    private func record(_ point: RecoveryPoint, of part: CheckpointPart, in round: CheckpointRound) {
        note(point, of: part.log)
        round.points.append((part.log, part.cutCount, point))
    }

    /// Tells the logs that the checkpoint files are written. An error of one log does not stop the others;
    /// one of the errors is thrown at the end.
    public func finish(_ round: CheckpointRound) throws(LogError) {
        while round.finishNext() != nil {}
        if let refusal = round.refusal { throw refusal }
    }

    /// The same over several turns.
    public func finish(_ round: CheckpointRound, _ slicer: Slicer, then: @escaping (LogError?) -> Void) {
        slicer.run(round.finishNext) { then(round.refusal) }
    }

    /// Checkpoints all logs, so that a restart has less to recover
    /// (`log.flush.offset.checkpoint.interval.ms`). Skips offline directories. An error of one log does not
    /// stop the others; it is thrown at the end.
    public func checkpoint() throws(LogError) {
        let round = beginCheckpoint()
        defer { round.abandon() }
        round.syncLogs()
        for part in round.parts where part.directory.failure == nil {
            try part.log.checkpoints.awaitRetirement(through: part.journalSequence)
        }
        applyRound(round)
        for log in logs.values { log.fileWork.finish() }
        try round.writeFiles()
        try finish(round)
    }
}
