internal import Base
internal import RecordFormat
internal import Synchronization
internal import SystemIO

// A file is closed only when all its changes are durable. The kernel keeps the error of a write-back with the
// inode, which it may drop once the file is neither open nor mapped; a later sync would then succeed.
extension PartitionLog {
    /// Closes the descriptors and mappings of segments that are not read any more.
    func releaseUnusedFiles() {
        // The open files may be all that is left of a removed folder.
        if integrity.isRestoringFolder { return }
        for segment in segments.all { segment.releaseUnused() }
    }

    /// Closes the chosen segments before the active one, unless they are needed.
    func closeSealedSegments(where isChosen: (LogSegment) -> Bool) {
        if integrity.isRestoringFolder { return }
        var left = place.claimCount.load(ordering: .relaxed) - segments.active.claimCount
        var index = segments.count - 1
        while left > 0, index > 0 {
            index -= 1
            let segment = segments[index]
            left -= segment.claimCount
            guard segment.claimCount > 0, isChosen(segment), segment.mayRelease, !segment.isFileShared()
            else { continue }
            segment.releaseFiles()
            directory.fileBudget.noteEviction()
        }
    }

    /// Closes the active segment if it is durable and not needed.
    /// - Parameter startsSyncs: otherwise syncs first the segment and then its indexes, in the background.
    /// - Returns: whether to call it again after a sync.
    func closeActiveSegment(startsSyncs: Bool) -> Bool {
        let active = segments.active
        // The quorum must not depend on a free descriptor.
        guard active.claimCount > 0, topicID?.isReserved != true, !active.isSealed, !active.needsOpenFile,
            !truncations.isUnfinished, !fileWork.holdsChanges, !isLeavingLane, !commit.hasFailed,
            !integrity.isRestoringFolder, directory.failure == nil
        else { return false }
        guard commit.isAtRest else { return startsSyncs }
        guard commit.isSegmentSynced else { return startsSyncs && commit.syncInBackground() }
        let indexes = UnsyncedIndexes(of: active)
        guard indexes.isEmpty || isUntouched else { return startsSyncs && startSync(of: indexes) }
        commit.closeFile()
        if active.isFileShared() { return false }
        active.suspend()
        directory.fileBudget.noteEviction()
        return false
    }

    private func startSync(of indexes: UnsyncedIndexes) -> Bool {
        guard let syncs = try? directory.writing({ try indexes.prepareSyncs() }) else { return false }
        commit.sync(syncs, for: .indexes)
        return true
    }

    /// Throws if an append may not open another file now.
    func admitAppend() throws(LogError) { try commit.disk.files.admit(self, upTo: .appends) }

    /// Opens the active segment for an append, after `closeActiveSegment`.
    func reopenActiveSegment() throws(LogError) {
        if segments.active.openedFile == nil { try admitAppend() }
        try directory.writing {
            try segments.active.resume()
            try commit.switchSegment(to: segments.active)
        }
        // Otherwise the journal would let producers open segments faster than the disk can sync them.
        commit.skipsJournalOnce = directory.fileBudget.exceeds(.closing)
    }
}
