internal import Base
public import RecordFormat
internal import SystemIO

/// The unfinished truncation of a log, and the count of all that have begun.
struct Truncations {
    /// The target offset of an unfinished truncation, for example one that a full disk has interrupted.
    private(set) var cutTarget: Offset?
    /// The offset at which the log restarts, while a truncation of the whole log is unfinished because the
    /// disk is full. Reads fail until that truncation is finished.
    private(set) var startTarget: Offset?
    /// Counts truncations and removals of producer snapshots, which invalidate a checkpoint in progress.
    private(set) var count = 0
    /// Why the running or the unfinished truncation removes records.
    var reason = RemovalReason.divergence
    /// The last error that has lost appends, or has interrupted a truncation.
    fileprivate(set) var lastFailure: LogError?
    /// The producer state at a queued roll that has failed, until the log is cut there. The files could not
    /// give that state if the cause is a removed folder.
    var producersAtRoll: (offset: Offset, state: ProducerStates)?

    var isUnfinished: Bool { cutTarget != nil || startTarget != nil }

    mutating func invalidateCheckpoints() { count += 1 }
    /// Has the next change of the log truncate it first.
    mutating func requireCut(at offset: Offset) { cutTarget = offset }
    mutating func beginCut(at offset: Offset) { (cutTarget, count) = (offset, count + 1) }
    mutating func endCut() { cutTarget = nil }
    mutating func beginRestart(at offset: Offset) {
        (startTarget, cutTarget, producersAtRoll, count) = (offset, nil, nil, count + 1)
    }
    mutating func endRestart() { startTarget = nil }
}

extension PartitionLog {
    var cutTarget: Offset? { truncations.cutTarget }
    var startTarget: Offset? { truncations.startTarget }
    var cutCount: Int { truncations.count }
    /// The error for an operation that cannot go on because appends were lost or a truncation is unfinished.
    var interruption: LogError { truncations.lastFailure ?? .noSpace(path: directory.path) }

    /// Reports a failed write to the log directory, and keeps the result as the `interruption`.
    func noteInterruption(by error: any Error) -> LogError {
        truncations.lastFailure = directory.writeFailed(error)
        return interruption
    }

    /// Removes all records from `offset` on, as a follower does when its log diverges from the
    /// leader's. Leader epochs that start at or after `offset` are removed even if no record is.
    ///
    /// The log then ends right after its last remaining batch, which may be below `offset`. That happens if
    /// `offset` lies inside a batch, which is removed whole, or in an offset gap left by compaction or
    /// damage.
    ///
    /// - Parameter inBackground: leaves the syncs to file work, for which the next change of the log waits.
    ///   The call itself still waits if the log has file work, syncs in flight or entries in the journal, or
    ///   if whole segments or records below a checkpointed offset are removed. Otherwise the truncation is
    ///   durable on return.
    /// - Returns: the new log end offset.
    @discardableResult
    public func truncate(
        to offset: Offset, because reason: RemovalReason = .divergence, inBackground: Bool = false
    ) throws(LogError) -> Offset {
        try checkDiskAnswers()
        finishFileWork()
        try checkChangeable()
        guard offset >= logStartOffset else {
            throw .offsetOutOfRange(requested: offset, start: logStartOffset, end: logEndOffset)
        }
        try directory.writing { try commit.drain() }
        guard offset < logEndOffset else {
            // No record has to go, but remove an epoch that starts at the log end. Its leader was replaced
            // before it appended anything, so the new leader does not know that epoch.
            leaderEpochs.truncateFromEnd(logEndOffset)
            return logEndOffset
        }
        try leaveJournal()
        try beginRemoval(because: reason)
        let endOffset: Offset
        do { endOffset = try cut(at: offset).endOffset } catch { throw suspect(error) }
        // If the remaining batches end below the log start offset, no readable record is left.
        let leavesNothing = endOffset < logStartOffset
        try recoveryPointKeeper?.lowerRecoveryPoint(
            of: self, to: leavesNothing ? .zero : endOffset)
        try directory.writing {
            if leavesNothing {
                try startAnew(at: logStartOffset)
            } else if inBackground {
                try startCut(at: offset)
            } else {
                try cutBack(to: offset)
            }
        }
        logger.log(
            .info, "log truncated",
            [LogField("partition", partition), LogField("logEndOffset", logEndOffset)])
        return logEndOffset
    }

    private func beginRemoval(because reason: RemovalReason) throws(LogError) {
        try directory.checkOnline()
        invariant(commit.journaled?.hasLiveEntries != true, "a replay would undo the truncation of \(path)")
        truncations.reason = reason
    }

    /// The place at which a truncation cuts the log. `endOffset` is the offset after the last remaining
    /// batch, or the segment's base offset if none remains in it.
    private typealias Cut = (segmentIndex: Int, position: Int64, endOffset: Offset)

    private func cut(at offset: Offset) throws(LogError) -> Cut {
        let index = segments.floorIndex(offset) ?? 0
        let segment = segments[index]
        // After a failed write, cut at the end of the written bytes. The lost batches are not in the file, so
        // a scan could not find them.
        if offset == writtenEndOffset, segment === segments.active {
            return (index, commit.pendingPosition, offset)
        }
        // A log must not end in damage, because the next append would hide it.
        let fault = segment.health.faults.first { $0.offsets.upperBound >= offset }
        let end = fault?.positions.lowerBound ?? segment.byteCount
        let position = try locate(offset, in: segment, endPosition: end)?.position ?? end
        return (index, position, try reader(of: segment).endOffset(before: position))
    }

    /// Truncates the files and the derived state to `offset`, durably. No write or sync may be in flight.
    func cutBack(to offset: Offset) throws(LogError) {
        var failure: LogError?
        try startCut(at: offset) { failure = $0 }
        finishFileWork()
        if let failure { throw failure }
    }

    /// Truncates the state to `offset`, and starts the file work that cuts the segment and makes all of it
    /// durable. After a failure the next change of the log repeats all steps.
    private func startCut(at offset: Offset, then: @escaping (LogError?) -> Void = { _ in }) throws(LogError)
    {
        finishFileWork()
        commit.awaitLostWrite()
        let isRepeated = cutTarget != nil
        truncations.beginCut(at: offset)
        do {
            try commit.writeTail()
            readPositions.removeAll()
            cancelCleaning()
            let cut = try cut(at: offset)
            copyInProgress?.noteTruncation(to: cut.endOffset)
            let segment = segments[cut.segmentIndex]
            let removal = RecordRemoval(truncations.reason, from: place)
            try removal.recordLoss()
            try removeSegments(from: cut.segmentIndex + 1, removal)
            // After a failed attempt the file still has batches that the segment no longer counts.
            let (base, end) = (segment.baseOffset, isRepeated ? nil : segment.byteCount)
            try segment.truncate(to: cut.endOffset, position: cut.position, configuration: configuration)
            let file = try segment.file()
            try segment.rescanTail(buffer: lane.scanBuffer)
            try finishCut(at: cut.endOffset, in: segment)
            let cutFile = { @Sendable in
                try removal.cut(file, of: base, at: cut.position, end: end)
                try file.sync(.data)
            }
            try syncCut(cutFile) { [self] error in
                if let error {
                    truncations.lastFailure = error
                    truncations.requireCut(at: offset)
                } else {
                    truncations.producersAtRoll = nil
                }
                then(error)
            }
        } catch {
            throw suspect(noteInterruption(by: error))
        }
    }

    /// Adjusts offsets, leader epochs and producer state to the truncated log.
    private func finishCut(at endOffset: Offset, in segment: LogSegment) throws {
        try commit.reset(to: segment, endOffset: endOffset)
        highWatermark = min(highWatermark, endOffset)
        checkpointed.noteTruncation(to: endOffset)
        cleaning.noteTruncation(to: endOffset)
        leaderEpochs.truncateFromEnd(endOffset)
        snapshots.forget(above: endOffset)
        if let known = truncations.producersAtRoll, known.offset == endOffset {
            restoreProducers(known.state)
        } else {
            try rebuildProducers(upTo: endOffset)
        }
        truncations.endCut()
        checkOffsets()
    }

    /// Starts the file work of a truncation. It must end before the removed offsets are reused: recovery
    /// could otherwise find old batches, producer snapshots or leader epochs for them.
    private func syncCut(
        _ cutFile: @escaping @Sendable () throws -> Void, then: @escaping (LogError?) -> Void
    ) throws(LogError) {
        let (endOffset, epochs) = (logEndOffset, leaderEpochs)
        let work = { @Sendable (place: LogPlace) in
            try cutFile()
            try place.removeSnapshots(above: endOffset)
            if epochs.isDirty { try place.write(epochs) }
        }
        try startFileWork("truncation", holdsChanges: true, work) { [self] error in
            if error == nil { leaderEpochs.noteWritten(epochs) }
            then(error)
        }
    }

    /// Removes all records and restarts the log, empty, at `offset`. For a follower whose leader has no
    /// earlier records.
    public func truncateFullyAndStart(at offset: Offset, because reason: RemovalReason = .freshCopy)
        throws(LogError)
    {
        try checkDiskAnswers()
        try checkChangeable()
        try directory.writing {
            try commit.drain()
            try leaveJournal()
            try beginRemoval(because: reason)
            // Reset the checkpointed recovery point first. A crash may leave no segment; the log then
            // restarts at its checkpointed start offset, which may be below the old recovery point.
            try recoveryPointKeeper?.lowerRecoveryPoint(of: self, to: .zero)
            try startAnew(at: offset)
        }
    }

    /// Replaces all segments with an empty one at `offset`, or resumes that after a full disk interrupted it.
    /// No write or sync may be in flight.
    private func startAnew(at offset: Offset) throws {
        finishFileWork()
        try commit.writeTail()
        truncations.beginRestart(at: offset)
        readPositions.removeAll()
        cancelCleaning()
        copyInProgress?.noteTruncation(to: .zero)
        // If the log start offset rises, write its checkpoint first. A crash may leave no segment; the log
        // then restarts at the checkpointed offset, and must not assign old offsets again.
        if offset > checkpointed.logStartOffset { try writeLogStart(offset) }
        // Delete producer snapshots first: after a crash, none may describe batches that are gone.
        snapshots.forget(above: Offset(-1))
        try place.removeSnapshots(above: Offset(-1))
        // Only the files are removed here: `segments` must never be empty, so it is replaced below.
        let removal = RecordRemoval(truncations.reason, from: place)
        try removal.recordLoss()
        try removeFiles(of: segments.all, removal)
        leaderEpochs.removeAll()
        try writeLeaderEpochs()
        let names = try place.openDirectory()
        let segment = try LogSegment.create(
            baseOffset: offset, place: place, configuration: configuration, now: lane.now,
            jitter: lane.nextJitter(below: configuration.segmentJitterMilliseconds))
        let file = try segment.file()
        try file.sync(.data)
        try names.sync()
        _ = segments.replace(0..<segments.count, with: segment)
        logStartOffset = offset
        highWatermark = offset
        integrity.leftovers = RepairLeftovers()
        checkpointed.noteTruncation(to: offset)
        cleaning.noteTruncation(to: .zero)
        try commit.reset(to: segment, endOffset: offset, isSynced: true)
        producers.removeAll(endOffset: offset)
        // Lower the checkpointed log start: if it stayed above the log end, recovery would drop new appends.
        if offset < max(checkpointed.logStartOffset, checkpointed.notedLogStartOffset) {
            try writeLogStart(offset)
        }
        truncations.endRestart()
        checkOffsets()
    }

    /// Removes the segments from index `first` on with their files, the last one first, so that a retry can
    /// resume after a failure.
    private func removeSegments(from first: Int, _ removal: RecordRemoval) throws(IOError) {
        while segments.count > first {
            try removeFiles(of: [segments.active], removal)
            _ = segments.removeFrom(segments.count - 1)
        }
    }

    /// Removes segments' files without delay, because a truncation reuses their offsets. Removes the last
    /// segment first and syncs after each, so that a crash leaves no hole.
    private func removeFiles(of removed: [LogSegment], _ removal: RecordRemoval) throws(IOError) {
        let names = try place.openDirectory()
        for segment in removed.reversed() {
            segment.releaseFiles()
            try removal.removeSegment(segment.baseOffset)
            try names.sync()
        }
    }

    func finishInterrupted() throws(LogError) {
        // The truncation must wait for I/O in flight, but only the thread that owns the I/O queue may wait.
        // On another thread, fail for now; a later call tries again.
        if lane.isQueueAway && !commit.isIdle { throw interruption }
        try directory.writing {
            if !commit.hasFailed { try commit.drain() }
            if let startTarget {
                try startAnew(at: startTarget)
            } else if let cutTarget {
                try cutBack(to: cutTarget)
            }
        }
    }
}
