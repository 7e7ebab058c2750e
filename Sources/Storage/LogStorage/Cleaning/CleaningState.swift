// Compaction *purges* (removes) a tombstone or a transaction marker once `delete.retention.ms` has passed. A
// follower that has the older records but has not yet fetched the purged one would keep a deleted key, or an
// open transaction, forever. So the log stores the *purged end offset*, below which such records may be
// missing. The leader makes a follower whose log ends below that offset copy the whole log again
// (docs/decisions/0032-a-follower-behind-a-purge-copies-the-log-again.md).
//
// The file `.dmq_purgedoffset` in the log's directory holds that offset: a decimal number and a line feed.
// The file is synced before any record is purged. If it is missing or invalid, the offset up to which the log
// is compacted is used instead, because Kafka and earlier dmq releases may have purged anything below that.

internal import Base
internal import RecordFormat
internal import SystemIO

extension PartitionLog {
    /// Whether compaction may now remove expired tombstones and transaction markers.
    var mayPurge: Bool { observer?.defersPurging != true }

    /// Sets `purgedEndOffset` and starts writing it to its file. The next change of the log waits for that.
    func setPurgedEndOffset(_ offset: Offset, then: @escaping (LogError?) -> Void = { _ in }) throws(LogError)
    {
        guard offset != purgedEndOffset else { return }
        // A job that fails puts the earlier value back, so only one at a time may change it.
        finishFileWork()
        let previous = purgedEndOffset
        purgedEndOffset = offset
        let work = { @Sendable (place: LogPlace) in try place.write(purgedEndOffset: offset) }
        try startFileWork("purged end offset", holdsChanges: true, work) { [self] error in
            if error != nil { purgedEndOffset = previous }
            then(error)
        }
    }

    /// Lowers `purgedEndOffset` (below which compaction may have removed tombstones) to at most the log end
    /// offset. Needed when the next records may come from another leader: after an unclean election, the
    /// offsets above the log end can hold different records.
    public func limitPurgedEndOffset() throws(LogError) {
        guard purgedEndOffset > logEndOffset else { return }
        // Wait for the disk: the caller takes the partition offline, or retries, if the write fails.
        finishFileWork()
        var failure: LogError?
        try setPurgedEndOffset(min(purgedEndOffset, logEndOffset)) { failure = $0 }
        finishFileWork()
        if let failure { throw failure }
    }

    /// Raises `purgedEndOffset` before a follower appends batches that have offset gaps below `gapEnd`. The
    /// follower cannot tell what the leader's compaction removed in the gaps, so it assumes that tombstones
    /// were removed. The offset is raised at least to the leader's high watermark, so that later gaps need no
    /// further file write.
    /// - Throws: `awaitsFileWork` if the batches have to wait for the disk.
    func inheritPurge(gapEnd: Offset, leaderHighWatermark: Offset) throws(LogError) {
        guard gapEnd > purgedEndOffset, configuration.cleanupPolicy.contains(.compact) else { return }
        if !hasFileWork { try setPurgedEndOffset(max(gapEnd, leaderHighWatermark)) }
        if hasFileWork { throw .awaitsFileWork(path: path) }
    }
}

extension LogPlace {
    /// Replaces the file of the purged end offset, durably.
    func write(purgedEndOffset offset: Offset) throws(StateFileError) {
        try AtomicFile.replace(
            LogLayout.path(path, LogLayout.purgedOffsetFile), with: NumberFile.encode(offset.rawValue),
            fileSystem)
    }
}

extension LogRecovery {
    /// Reads the offset below which compaction may have removed tombstones and markers. If its file is
    /// missing or invalid, returns the offset up to which the log is compacted.
    func readPurgedEndOffset() throws -> Offset {
        let stored = try storedPurgedEndOffset()
        guard let inventory = audit.inventory, !inventory.segments.isEmpty else { return stored }
        // After a crash the file may be newer than the inventory.
        let recorded = inventory.purgedEndOffset
        let offset =
            opening.wasShutDownCleanly ? recorded : max(stored, min(recorded, opening.recoveryPoint ?? .zero))
        if offset != stored, entries.contains(where: { $0.name == LogLayout.purgedOffsetFile }) {
            // If this fails, the inventory still has the offset.
            try? place.write(purgedEndOffset: offset)
        }
        return offset
    }

    private func storedPurgedEndOffset() throws(StateFileError) -> Offset {
        let assumed = min(opening.cleanerOffset ?? .zero, log.logEndOffset)
        guard entries.contains(where: { $0.name == LogLayout.purgedOffsetFile }) else { return assumed }
        let path = LogLayout.path(place.path, LogLayout.purgedOffsetFile)
        if let offset = try NumberFile.read(path, fileSystem) { return Offset(offset) }
        logger.log(.warn, "purged offset unreadable, the cleaner offset is used", [LogField("path", path)])
        return assumed
    }
}
