internal import Base
internal import RecordFormat
internal import SystemIO

// What the journal tells a log, and asks of it.
extension GroupCommit {
    /// Whether the next sync should wait for the tick of the disk's scheduler.
    var isPaced: Bool {
        journaled?.bypassesJournal == true
            && uncoveredByteCount + pendingByteCount < DiskScheduler.unpacedByteCount
    }

    /// The journal has made its entries of this log durable below `offset`.
    func noteJournaled(through offset: Offset) {
        let before = syncedEndOffset
        progress.noteJournaled(through: offset)
        if syncedEndOffset > before { log?.commitAdvanced() }
    }

    /// The journal's staged entries will never be durable.
    func noteJournalFailure(_ error: IOError) {
        if progress.awaitsJournal { fail(error) }
    }

    /// Starts a sync of the active segment that no append waits for.
    /// - Returns: false if a write or sync is in flight already, or none is needed.
    func syncInBackground() -> Bool {
        guard let queue, !isFailureFinal, progress.tickets.isEmpty,
            progress.segmentEndOffset < writtenEndOffset, tail.isEmpty || canQueueTail
        else { return false }
        let token = addTicket(.journal, endOffset: writtenEndOffset)
        if tail.isEmpty { queue.sync(file, token, self) } else { queueTail(token, thenSync: true) }
        return true
    }
}
