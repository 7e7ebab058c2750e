internal import Base
internal import RecordFormat
internal import SystemIO

/// A checkpoint of a lane's logs that does not hold the lane up: what a recovery point relies on takes a sync
/// or some for each log that was written to, and the files of the directories take more.
///
/// | step | where | what |
/// | --- | --- | --- |
/// | `LogManager.beginCheckpoint` | the lane | notes recovery points, and what they rely on |
/// | `syncLogs` | any thread | brings that to stable storage |
/// | `LogManager.take` | the lane | hands the points on, but for logs that were cut or closed meanwhile |
/// | `writeFiles` | any thread | replaces the files |
/// | `LogManager.finish` | the lane | tells the logs what is written down of them |
///
/// `LogManager.checkpoint` does all of it at once. A round may be dropped after each step.
public final class CheckpointRound: @unchecked Sendable {
    // @unchecked: belongs to whoever does the next step; the logs are touched on their lane only.

    fileprivate var parts: [CheckpointPart]
    fileprivate var points: [(part: CheckpointPart, point: RecoveryPoint)] = []
    /// Of a log that could not be brought so far.
    fileprivate var refusal: LogError?
    private let directories: [OpenedDirectory]
    /// Without those that have failed since the round began.
    private var onlineDirectories: [OpenedDirectory] { directories.filter { $0.directory.failure == nil } }

    fileprivate init(_ parts: [CheckpointPart], _ directories: [OpenedDirectory]) {
        self.parts = parts
        self.directories = directories
    }

    /// Whether `syncLogs` has anything to do.
    public var needsSync: Bool { parts.contains(where: \.needsSync) }

    /// On return what the logs rely on is on stable storage, where it could be brought there.
    public func syncLogs() {
        for index in parts.indices where parts[index].needsSync { parts[index].sync() }
    }

    /// Whether `writeFiles` has anything to do.
    public var needsFiles: Bool { onlineDirectories.contains { $0.checkpoints.hasChanged } }

    /// Writes down what `LogManager.take` has handed on, and what other lanes have.
    public func writeFiles() throws(LogError) {
        for opened in onlineDirectories { try opened.checkpoints.write() }
    }
}

/// What a round has of one log.
struct CheckpointPart {
    let log: PartitionLog
    fileprivate let directory: LogDirectory
    /// Nil: nothing was changed since the log was opened.
    let recoveryPoint: Offset?
    /// `PartitionLog.cutCount` when the part was made.
    fileprivate let cutCount: Int
    /// The active one when the part was made.
    fileprivate let segment: LogSegment
    fileprivate let offsets: MappedIndex.Unsynced?
    fileprivate let times: MappedIndex.Unsynced?
    fileprivate let transactions: TransactionIndex.Unsynced?
    fileprivate let snapshot: SnapshotDraft?
    fileprivate var failure: IOError?

    /// Producers at the log's end, to be written under another name first: should the log be cut meanwhile,
    /// no start may find them.
    fileprivate struct SnapshotDraft {
        let offset: Offset
        let bytes: [UInt8]
        let path: String
        let fileSystem: any FileSystem

        /// Should that fail, a start removes it.
        func discard() { try? SegmentSwap.removeIfPresent(path, fileSystem) }
    }

    fileprivate var needsSync: Bool {
        offsets != nil || times != nil || transactions != nil || snapshot != nil
    }

    fileprivate mutating func sync() {
        do throws(IOError) {
            try offsets?.sync()
            try times?.sync()
            try transactions?.sync()
            guard let snapshot else { return }
            let file = try snapshot.fileSystem.open(snapshot.path, .createOrOpen)
            try file.truncate(to: 0)
            try file.write([BufferSlice(IOBuffer(copying: snapshot.bytes))], at: 0)
            try file.sync(.data)
        } catch {
            failure = error
            // The kernel reports a failed sync only once, so it counts even if the part is dropped later.
            // Whether a missing file is a failure is decided on the lane: the log may have been deleted.
            if error.errno != .noSuchFile { _ = directory.writeFailed(error) }
        }
    }

    /// Whether the log is as the part has it, but for what was appended.
    fileprivate var isCurrent: Bool { !log.isClosed && log.cutCount == cutCount }
}

extension PartitionLog {
    /// Nil where nothing can be written down now: the log has no record yet, or a full disk has interrupted a
    /// cut.
    fileprivate func beginCheckpoint() -> CheckpointPart? {
        guard directory.failure == nil, birth == nil else { return nil }
        // What was interrupted is finished now, if there is room.
        if cutTarget != nil || startTarget != nil, (try? checkChangeable()) == nil { return nil }
        if isUntouched {
            return CheckpointPart(
                log: self, directory: directory, recoveryPoint: nil, cutCount: cutCount,
                segment: segments.active, offsets: nil,
                times: nil, transactions: nil, snapshot: nil)
        }
        let point = commit.recoveryPoint
        let isAtEnd = point == logEndOffset && producers.count > 0 && snapshotOffset != point
        let snapshot =
            isAtEnd
            ? CheckpointPart.SnapshotDraft(
                offset: point, bytes: ProducerSnapshotFile.encode(producers),
                path: place.filePath(.producerSnapshot, point) + LogLayout.temporarySuffix,
                fileSystem: place.fileSystem) : nil
        return CheckpointPart(
            log: self, directory: directory, recoveryPoint: point, cutCount: cutCount,
            segment: segments.active,
            offsets: segments.active.openedOffsetIndex?.unsynced,
            times: segments.active.openedTimeIndex?.unsynced,
            transactions: segments.active.openedTransactionIndex?.unsynced, snapshot: snapshot)
    }

    /// The part's syncs are done.
    fileprivate func take(_ part: CheckpointPart) throws(LogError) -> RecoveryPoint {
        if let failure = part.failure { throw directory.writeFailed(failure) }
        if let synced = part.offsets { part.segment.openedOffsetIndex?.noteSynced(synced) }
        if let synced = part.times { part.segment.openedTimeIndex?.noteSynced(synced) }
        if let synced = part.transactions { part.segment.openedTransactionIndex?.noteSynced(synced) }
        if let snapshot = part.snapshot {
            do { try take(snapshot) } catch { throw directory.writeFailed(error) }
        }
        return try prepareCheckpoint(syncedUpTo: part.recoveryPoint)
    }
}

extension PartitionLog {
    private func take(_ snapshot: CheckpointPart.SnapshotDraft) throws(IOError) {
        // A roll may have written a later one.
        guard snapshotOffset ?? Offset(-1) < snapshot.offset else { return snapshot.discard() }
        try place.fileSystem.rename(snapshot.path, to: place.filePath(.producerSnapshot, snapshot.offset))
        noteSnapshot(at: snapshot.offset)
    }
}

extension LogManager {
    /// Begins a checkpoint of the logs in one log directory, or in all. Waits for nothing.
    public func beginCheckpoint(of opened: OpenedDirectory? = nil) -> CheckpointRound {
        let chosen = logs.values.filter { opened == nil || $0.directory === opened?.directory }
        return CheckpointRound(
            chosen.compactMap { $0.beginCheckpoint() }, opened.map { [$0] } ?? store.directories)
    }

    /// Hands recovery points on whose syncs are done.
    /// - Returns: whether there are more. Now and then a log has a new leader epoch to write down, which the
    ///   lane waits for: it returns after each of these, so that others get their turn.
    public func take(_ round: CheckpointRound) -> Bool {
        while let part = round.parts.popLast() {
            guard part.directory.failure == nil else {
                if let failure = part.failure { round.refusal = part.directory.fail(failure) }
                continue
            }
            guard part.isCurrent else {
                part.snapshot?.discard()
                continue
            }
            // Nothing was synced for a log that was untouched and is not any more: the next round has it.
            if part.recoveryPoint == nil && !part.log.isUntouched { continue }
            let hasEpochs = part.log.leaderEpochs.unwrittenFrom != nil
            do {
                let point = try part.log.take(part)
                note(point, of: part.log)
                round.points.append((part, point))
            } catch {
                round.refusal = error
            }
            if hasEpochs && part.log.leaderEpochs.unwrittenFrom == nil { return !round.parts.isEmpty }
        }
        return false
    }

    /// The files are written. A log that has refused did not keep the others from it; the reason of one is
    /// thrown in the end.
    public func finish(_ round: CheckpointRound) throws(LogError) {
        for (part, point) in round.points where part.isCurrent {
            do { try part.log.noteCheckpointed(point) } catch { round.refusal = error }
        }
        if let refusal = round.refusal { throw refusal }
    }

    /// Writes down what a restart need not look at again: `log.flush.offset.checkpoint.interval.ms`. Logs of
    /// a directory that failed are left out; one that refuses does not keep the others from it, and its
    /// reason is thrown in the end.
    public func checkpoint() throws(LogError) {
        let round = beginCheckpoint()
        round.syncLogs()
        while take(round) {}
        try round.writeFiles()
        try finish(round)
    }
}
