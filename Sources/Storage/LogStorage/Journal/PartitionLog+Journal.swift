public import RecordFormat
public import SystemIO

// What a log has to do so that a replay of the journal never changes it wrongly; `Journal` has the rules.
extension PartitionLog {
    /// Lets the log's small appends use the journal of its directory. Only for logs of a `LogStore`,
    /// which replays journals when it is opened. The metadata log stays out, so that the quorum never waits
    /// for other partitions.
    func joinJournal() {
        guard let topicID, !topicID.isReserved, commit.journaled == nil,
            let journal = lane.journal(of: directory)
        else { return }
        commit.join(JournaledLog(journal, partition, topicID))
    }

    /// The active segment's file has all written records on return.
    public func writeTail() throws(LogError) {
        try directory.checkOnline()
        try directory.writing { try commit.writeTail() }
    }

    /// The batches from `offset` to `writtenEndOffset`, if they are the latest write and are in the tail.
    public func latestBatches(from offset: Offset) -> BufferSlice? { commit.tail.latestBatches(from: offset) }

    /// Blocks until the log's segments are synced and its entries are void. Call it before a truncation.
    func leaveJournal() throws(LogError) {
        guard let journaled = commit.journaled else { return }
        try directory.writing {
            try journaled.journal.wait { journaled.leave() }
            try commit.drain()
        }
    }

    /// Does the same without blocking, and then calls `step`; earlier if the log changes or fails meanwhile.
    public func afterLeavingJournal(_ step: @escaping () -> Void) {
        guard let journaled = commit.journaled, journaled.hasLiveEntries else { return step() }
        let endOffset = logEndOffset
        journaled.journal.watch(
            until: { [self] in isClosed || logEndOffset != endOffset || journaled.leave() }, then: step)
    }

    /// Voids the entries of a log that was deleted or moved away, in the background.
    func discardJournalEntries() { commit.journaled?.discard() }

    /// The newest frame with an entry of the log; 0 if there is none.
    var journalSequence: UInt64 { commit.journaled?.lastSequence ?? 0 }

    /// Whether the frames up to `sequence` are retired, so that a recovery point may pass their entries.
    func isRetired(_ sequence: UInt64) -> Bool { commit.journaled?.journal.isRetired(sequence) ?? true }

    /// Has those frames retired, and calls `step` in a later turn; also if the journal fails.
    func afterRetirement(through sequence: UInt64, _ step: @escaping () -> Void) {
        guard let journal = commit.journaled?.journal else { return step() }
        journal.shared.retire(through: sequence)
        journal.watch(until: { [unowned journal] in journal.isRetired(sequence) }) { [self] in
            afterFileWork(step)
        }
    }

    /// Blocks until the frames up to `sequence` are retired, which needs the other lanes too.
    func awaitRetirement(through sequence: UInt64) throws(LogError) {
        guard let journal = commit.journaled?.journal else { return }
        journal.shared.retire(through: sequence)
        try directory.writing { try journal.wait { journal.isRetired(sequence) } }
    }

    /// - Returns: whether the journal has no live entries of the log, or nothing is written any more.
    func advanceLeavingJournal() -> Bool {
        guard let journaled = commit.journaled else { return true }
        guard directory.failure != nil else { return journaled.leave() }
        // Has the journal fail the appends that wait for it. It keeps the entries for the next start.
        journaled.journal.advance()
        return true
    }
}

extension LogManager {
    /// Blocks until no replay can write entries of an earlier log of `partition` into a new one in
    /// `directory`. That takes one write, and only if the earlier log has gone a moment ago.
    func awaitRevocation(of partition: TopicPartition, in directory: LogDirectory) throws(LogError) {
        for journal in lane.journals where journal.directory === directory {
            try directory.writing { try journal.wait { !journal.isRevoking(partition) } }
        }
    }

    /// Leaves the journals after the lane's logs are closed. A journal that is still needed stays.
    func closeJournals() {
        for journal in lane.journals { journal.watchers.removeAll() }
        for journal in lane.journals {
            let isSynced = logs.values.allSatisfy {
                $0.directory !== journal.directory || $0.commit.journaled?.isSegmentSynced != false
            }
            do {
                try journal.close(isSynced: isSynced)
            } catch {
                store.opened(journal.directory)?.noteUnclean()
            }
        }
    }
}
