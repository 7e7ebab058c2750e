internal import Base
internal import RecordFormat
internal import SystemIO

// A roll does not wait for the disk. Its syncs run in the background, and until they have completed no record
// of the new segment counts as synced and the recovery point does not advance.
extension PartitionLog {
    /// Ends the active segment and begins the next at the log's end.
    public func roll() throws(LogError) {
        try checkChangeable()
        try roll(now: lane.now)
    }

    func roll(now: Timestamp) throws(LogError) {
        do {
            try commit.drainWrites()
            // A write has just failed, and the log is not yet truncated to remove the lost appends.
            if cutTarget != nil { throw LogError.noSpace(path: directory.path) }
            guard segments.active.byteCount > 0 else { return }
            isUntouched = false
            let oldFile = try segments.active.file()
            var syncs = FileSyncs()
            syncs.add(directory: try place.openDirectory())
            let outcome = Result { try replaceActiveSegment(now: now, syncs) }
            // The syncs follow also after an error, because the old segment may be sealed by then.
            if commit.wave.heldFileCount >= SyncWave.heldFileLimit {
                try syncs.perform()
                syncs = FileSyncs()
            }
            // Even if all its batches are synced: sealing has changed its size.
            syncs.add(oldFile)
            commit.sync(syncs, for: .roll)
            try outcome.get()
        } catch {
            throw directory.writeFailed(error)
        }
    }

    private func replaceActiveSegment(now: Timestamp, _ syncs: FileSyncs) throws(IOError) {
        try segments.active.seal(deferring: syncs)
        try writeProducerSnapshot(at: logEndOffset, sync: false)
        let new = try createSegment(now: now)
        // The journal acknowledges records without a sync of this file, and the sync of a directory need not
        // write the inodes of its files.
        syncs.add(try new.file())
        segments.append(new)
        try commit.switchSegment(to: new)
    }

    /// Creates an empty segment at the log end offset.
    private func createSegment(now: Timestamp) throws(IOError) -> LogSegment {
        let names = try place.openDirectory()
        do throws(IOError) {
            return try LogSegment.create(
                baseOffset: logEndOffset, place: place, configuration: configuration, now: now,
                jitter: lane.nextJitter(below: configuration.segmentJitterMilliseconds))
        } catch {
            guard error.errno.meansNoSpace || error.meansNoHandle else { throw error }
            // Remove the half-created files. After a truncation their base offset could lie inside another
            // segment, and recovery would take them for a segment of the log.
            for kind in LogFileKind.allCases where kind != .producerSnapshot {
                try SegmentSwap.removeIfPresent(place.filePath(kind, logEndOffset), place.fileSystem)
            }
            try names.sync()
            throw error
        }
    }
}
