internal import Base
internal import SystemIO

// The operations that block until a log's appends have arrived.
extension GroupCommit {
    /// The file has all queued appends on return. Throws if a write or sync has failed.
    func drainWrites() throws(IOError) {
        // Not through the queue, because a thread that does not own it may be rolling the log.
        if let syncs = creationSyncs, !pending.isEmpty {
            do { try syncs.perform() } catch { fail(error) }
            creationSyncs = nil
        }
        while failure == nil, hasUnwritten { flush(waits: true) }
        endUpkeep()
        if let failure { throw failure }
        try writeTail()
    }

    /// Waits until all queued appends are written and no sync is in flight. Throws if a write or sync has
    /// failed.
    func drain() throws(IOError) {
        try drainWrites()
        if progress.awaitsJournal {
            try journaled?.journal.wait { failure != nil || !progress.awaitsJournal }
        }
        while failure == nil, !progress.tickets.isEmpty || tail.write != nil {
            queue?.poll(waitNanoseconds: nil)
        }
        if let failure { throw failure }
        // An observer may have appended meanwhile.
        try writeTail()
    }
}
