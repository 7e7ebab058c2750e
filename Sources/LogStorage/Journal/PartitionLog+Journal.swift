internal import RecordFormat
internal import SystemIO

// What a log has to do so that a replay of the journal never changes it wrongly; `Journal` has the rules.
extension PartitionLog {
    /// Lets the log's small appends use the journal of its lane and directory. Only for logs of a `LogStore`,
    /// which replays journals when it is opened. The metadata log stays out, so that the quorum never waits
    /// for other partitions.
    func joinJournal() {
        guard let topicID, !topicID.isReserved, lane.appendMethod == .direct, commit.journaled == nil else {
            return
        }
        commit.join(JournaledLog(lane.journal(of: directory), partition, topicID))
    }

    /// Blocks until the log's segments are synced and its entries are void. Call it before a truncation.
    func leaveJournal() throws(LogError) {
        guard let journaled = commit.journaled else { return }
        do {
            try journaled.journal.wait { journaled.leave() }
            try commit.drain()
        } catch {
            throw directory.writeFailed(error)
        }
    }

    /// Voids the entries of a log that was deleted or moved away, in the background.
    func discardJournalEntries() { commit.journaled?.discard() }

    /// The newest frame with an entry of the log; 0 if there is none.
    var journalSequence: UInt64 { commit.journaled?.lastSequence ?? 0 }

    /// Asks the journal to retire the frames up to `sequence`, so that a recovery point may pass them.
    /// - Returns: whether they are retired.
    func retireJournalEntries(through sequence: UInt64) -> Bool {
        commit.journaled?.journal.retire(through: sequence) ?? true
    }

    /// Blocks until the frames up to `sequence` are retired.
    func awaitRetirement(through sequence: UInt64) throws(LogError) {
        do {
            try commit.journaled?.journal.wait { retireJournalEntries(through: sequence) }
        } catch {
            throw directory.writeFailed(error)
        }
    }
}

extension LogManager {
    /// Blocks until no replay can write entries of an earlier log of `partition` into a new one in
    /// `directory`. That takes one write, and only if the earlier log has gone a moment ago.
    func awaitRevocation(of partition: TopicPartition, in directory: LogDirectory) throws(LogError) {
        for journal in lane.journals where journal.directory === directory {
            do {
                try journal.wait { !journal.isRevoking(partition) }
            } catch {
                throw directory.writeFailed(error)
            }
        }
    }

    /// Removes the lane's journals after its logs are closed. A journal that is still needed stays.
    func closeJournals() {
        for journal in lane.journals where journal.directory.failure == nil {
            do {
                try journal.close()
            } catch {
                store.opened(journal.directory)?.noteUnclean()
            }
        }
    }
}
