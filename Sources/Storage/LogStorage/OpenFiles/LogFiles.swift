internal import Base
internal import RecordFormat
internal import SystemIO

/// Closes the segments of one log for the `FileCache`, and notices files that were removed while open.
///
/// A file is closed only when all its changes are durable. The kernel keeps the error of a write-back with
/// the inode, which it may drop once the file is neither open nor mapped; a later sync would then succeed.
struct LogFiles {
    let log: PartitionLog

    /// Closes the sealed segments that were not read since the last call.
    func releaseUnused() {
        for segment in log.segments.all where !exchange(&segment.files.wasRead, with: false) {
            closeSealed(segment)
            segment.distrustOffsets()
        }
    }

    /// Closes the chosen ones of the open segments before the active one, unless they are needed.
    func closeSealedSegments(where isChosen: (LogSegment) -> Bool) {
        for base in Set(log.place.claims.withLock { $0 }).sorted(by: >) {
            guard let index = log.segments.floorIndex(base), index < log.segments.count - 1 else { continue }
            let segment = log.segments[index]
            guard segment.baseOffset == base, isChosen(segment), segment.files.claimCount > 0,
                !segment.files.isShared(), closeSealed(segment)
            else { continue }
            log.directory.fileBudget.noteEviction()
        }
    }

    /// - Returns: false if the segment has to stay open.
    @discardableResult
    func closeSealed(_ segment: LogSegment) -> Bool {
        guard segment.mayRelease, confirmFile(of: segment) else { return false }
        segment.files.release()
        return true
    }

    /// Whether appends go to a file that was removed or replaced, in a log directory that still exists.
    var isActiveFileDisplaced: Bool {
        guard (try? log.checkUsable()) != nil, !log.fileWork.hasJobs, !log.writer.owesSteps,
            let file = log.segments.active.files.openedFile, !file.isNamed(log.segments.active.filePath)
        else { return false }
        return !log.directory.removedFiles.isMissing(
            LogLayout.path(log.directory.path, LogLayout.metaProperties))
    }

    /// Asks for a repair of the open segments that were removed or replaced. Appends would not show that.
    /// - Returns: the number of files that it has looked at.
    func confirmOpenFiles() -> Int {
        guard log.place.onSuspicion != nil else { return 0 }
        var count = 0
        for segment in log.segments.all where segment.files.openedFile != nil && !segment.health.isDamaged {
            _ = confirmFile(of: segment)
            count += 1
        }
        return count
    }

    /// Returns false, and asks for a repair, if the descriptor may be all that is left of a file.
    private func confirmFile(of segment: LogSegment) -> Bool {
        if log.integrity.isRestoringFolder { return false }
        guard let file = segment.files.openedFile, log.place.onSuspicion != nil,
            log.directory.removedFiles.isDisplaced(
                file, from: segment.filePath, sealedByteCount: segment.isSealed ? segment.byteCount : nil)
        else { return true }
        // A job may be replacing the file.
        if log.fileWork.hasJobs { return false }
        log.directory.removedFiles.checkFolder(of: log.partition)
        segment.suspect()
        return false
    }

    /// Closes the active segment if it is durable and not needed.
    /// - Parameter startsSyncs: otherwise syncs first the segment and then its indexes, in the background.
    /// - Returns: whether to call it again after a sync.
    func closeActiveSegment(startsSyncs: Bool) -> Bool {
        let (active, writer) = (log.segments.active, log.writer)
        // The quorum must not depend on a free descriptor.
        guard active.files.claimCount > 0, log.topicID?.isReserved != true, !active.isSealed,
            !active.needsOpenFile, !writer.owesSteps, writer.state != .failed, !log.isLeavingLane,
            !log.integrity.isRestoringFolder, log.directory.failure == nil
        else { return false }
        guard writer.isAtRest else { return startsSyncs }
        guard writer.durability.isSegmentSynced else {
            return startsSyncs && writer.durability.syncInBackground()
        }
        let indexes = UnsyncedIndexes(of: active)
        guard indexes.isEmpty || log.state == .untouched else {
            return startsSyncs && confirmFile(of: active) && startSync(of: indexes)
        }
        guard confirmFile(of: active) else { return false }
        writer.durability.dropTail()
        if active.files.isShared() { return false }
        active.suspend()
        log.directory.fileBudget.noteEviction()
        return false
    }

    private func startSync(of indexes: UnsyncedIndexes) -> Bool {
        guard let syncs = try? log.directory.writing({ try indexes.prepareSyncs() }) else { return false }
        log.writer.durability.sync(syncs, for: .indexes)
        return true
    }

    /// Throws if an append may not open another file now.
    func admitAppend() throws(LogError) { try log.writer.disk.files.admit(log, upTo: .appends) }

    /// Queues the step that opens the active segment for an append, after `closeActiveSegment`.
    func openActiveSegment() throws(LogError) {
        if log.segments.active.files.openedFile == nil { try admitAppend() }
        try log.writer.enqueue(OpeningStep())
    }
}

extension PartitionLog {
    var files: LogFiles { LogFiles(log: self) }

    /// Whether appends go to a file that was removed or replaced, in a log directory that still exists.
    public var isActiveFileDisplaced: Bool { files.isActiveFileDisplaced }
}
