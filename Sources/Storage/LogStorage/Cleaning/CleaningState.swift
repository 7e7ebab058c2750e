// Compaction *purges* (removes) a tombstone or a transaction marker once `delete.retention.ms` has passed. A
// follower that has the older records but has not yet fetched the purged one would keep a deleted key, or an
// open transaction, forever. So the log stores the *purged end offset*, below which such records may be
// missing. The leader makes a follower whose log ends below that offset copy the whole log again
// (docs/decisions/0006-compaction.md).
//
// The file `.dmq_purgedoffset` in the log's directory holds that offset (see `PurgedOffsetFile`).
// The file is synced before any record is purged. If it is missing or invalid, the offset up to which the log
// is compacted is used instead, because Kafka and earlier dmq releases may have purged anything below that.

internal import Base
internal import RecordFormat
internal import SystemIO

/// The compaction state of one log.
struct CleaningState {
    /// The offset up to which the log is compacted: below it, no key occurs twice.
    private(set) var firstDirtyOffset = Offset.zero
    /// The cancellation flag of the running compaction round; nil if none is running.
    private(set) var cancellation: CleaningCancellation?
    /// The error that has stopped compaction of this log until the next restart.
    private(set) var uncleanableReason: String?
    /// When the log last rolled for `max.compaction.lag.ms`, on the monotonic clock.
    var overdueRollMilliseconds: UInt64?
    /// When a round last compacted all that it could, on the monotonic clock.
    var completionMilliseconds: UInt64?

    /// Set while the log is copied to another log directory. It is not compacted meanwhile.
    var copyInProgress: CopyInProgress?
    /// The loads from the disk that the plan of the next round has needed so far.
    var loadCount = 0
    var purgedEndOffset: Offset
    var purgeCount = 0
    /// The purged end offset in the file, for the jobs that replace that. Nil before the first of them.
    private var stored: Locked<Offset>?

    init(purgedEndOffset: Offset) { self.purgedEndOffset = purgedEndOffset }

    /// Call it before `purgedEndOffset` changes.
    mutating func storedPurgedEnd() -> Locked<Offset> {
        let known = stored ?? Locked(purgedEndOffset)
        stored = known
        return known
    }

    mutating func restore(_ offset: Offset) { firstDirtyOffset = offset }

    mutating func noteCleaned(upTo offset: Offset) { firstDirtyOffset = max(firstDirtyOffset, offset) }

    /// Lowers `firstDirtyOffset` after a truncation, because the offsets are reused for uncompacted records.
    mutating func noteTruncation(to offset: Offset) { firstDirtyOffset = min(firstDirtyOffset, offset) }

    mutating func beginRound() -> CleaningCancellation {
        let made = CleaningCancellation()
        (cancellation, loadCount) = (made, 0)
        return made
    }

    /// - Returns: false if the round of `plan` is not the running one.
    mutating func endRound(of plan: CleanerPlan, because error: CleaningError? = nil) -> Bool {
        guard cancellation === plan.cancellation else { return false }
        cancellation = nil
        if case .cancelled = error { return true }
        if let error, !error.isPassing { uncleanableReason = "\(error)" }
        return true
    }

    mutating func cancelRound() { cancellation.take()?.cancel() }
    mutating func noteRepaired() { uncleanableReason = nil }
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
        if let offset = try NumberFile.read(path, fileSystem, parse: PurgedOffsetFile.parse) {
            return Offset(offset)
        }
        logger.log(
            .warn, "purged offset unreadable, it is derived from other files", [LogField("path", path)])
        return assumed
    }
}
