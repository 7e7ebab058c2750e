// Compaction *purges* a tombstone or a transaction marker when it removes it because `delete.retention.ms`
// has passed. A replica that has the older records and misses the purged one would keep a deleted key, or an
// open transaction, for good. The log therefore remembers up to where it may lack such records, and a leader
// has followers that end below that offset copy the log again
// (docs/decisions/0032-a-follower-behind-a-purge-copies-the-log-again.md).
//
// `.dmq_purgedoffset` in the log's directory holds that offset: a decimal number and a line feed. It is
// durable before the log lacks anything. Without a valid file the cleaner offset counts, because Kafka and
// earlier releases may have purged anything below it.

internal import Base
internal import RecordFormat
internal import SystemIO

extension PartitionLog {
    /// Whether compaction may now remove expired tombstones and transaction markers.
    var mayPurge: Bool { observer?.defersPurging != true }

    /// Sets `purgedEndOffset` and writes it to its file. Durable on return.
    func setPurgedEndOffset(_ offset: Offset) throws(LogError) {
        guard offset != purgedEndOffset else { return }
        do {
            try AtomicFile.replace(
                LogLayout.path(place.path, LogLayout.purgedOffsetFile),
                with: NumberFile.encode(offset.rawValue),
                place.fileSystem)
        } catch {
            throw directory.writeFailed(error)
        }
        purgedEndOffset = offset
    }

    /// Lowers `purgedEndOffset` to the log end offset. Needed when the records that follow may come from
    /// another leader: after an unclean election, the higher offset would not be a committed one.
    public func limitPurgedEndOffset() throws(LogError) {
        try setPurgedEndOffset(min(purgedEndOffset, logEndOffset))
    }

    /// Called before a follower appends batches with missing offsets below `gapEnd`. It cannot tell what the
    /// leader's compaction removed there, so it assumes a purge. Raising the offset to the leader's high
    /// watermark saves a write for each further gap.
    func inheritPurge(gapEnd: Offset, leaderHighWatermark: Offset) throws(LogError) {
        guard gapEnd > purgedEndOffset, configuration.cleanupPolicy.contains(.compact) else { return }
        try setPurgedEndOffset(max(gapEnd, leaderHighWatermark))
    }
}

extension LogRecovery {
    /// Reads the log's purged end offset, or falls back to the cleaner offset. A missing file costs no
    /// syscall.
    func readPurgedEndOffset() throws(StateFileError) -> Offset {
        let assumed = min(opening.cleanerOffset ?? .zero, log.logEndOffset)
        guard entries.contains(where: { $0.name == LogLayout.purgedOffsetFile }) else { return assumed }
        let path = LogLayout.path(place.path, LogLayout.purgedOffsetFile)
        if let offset = try NumberFile.read(path, fileSystem) { return Offset(offset) }
        logger.log(.warn, "purged offset unreadable, the cleaner offset is used", [LogField("path", path)])
        return assumed
    }
}
