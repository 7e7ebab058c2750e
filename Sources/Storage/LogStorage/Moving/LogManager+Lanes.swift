internal import Base
public import RecordFormat

/// A log on its way from one lane to another. Nothing may use it meanwhile.
public struct DetachedLog {
    fileprivate let log: PartitionLog
    fileprivate let opened: OpenedDirectory?

    /// No lane will take the log and close it, so the next start has to recover it. On any thread.
    public func abandon() { opened?.noteUnclean() }
}

// Moving a log to another lane. No file changes; the old lane only has to finish all that it has begun for
// the partition. That includes earlier logs of the same name, because the new lane does not know of their
// deletions and revocations. `PartitionLog.isLeavingLane` keeps new background work from beginning.
extension LogManager {
    /// A write or sync in flight for longer suggests that the disk hangs, and appends would wait for it.
    private static let overdueNanoseconds: UInt64 = 100_000_000

    /// Stops the journal entries and the background work of a log. Appends and reads go on.
    public func beginLeavingLane(_ partition: TopicPartition) {
        guard let log = logs[partition] else { return }
        log.fileWorkState.isLeavingLane = true
        log.writer.durability.journaled?.isSuspended = true
        log.cleaning.cancelRound()
    }

    /// The log stays on this lane after all.
    public func cancelLeavingLane(_ partition: TopicPartition) {
        logs[partition]?.fileWorkState.isLeavingLane = false
        logs[partition]?.writer.durability.journaled?.isSuspended = false
    }

    /// Takes the next step to make a partition independent of this lane. Does not block.
    /// - Returns: true when only appends keep its log here; until then, call it again in a later turn.
    public func prepareToLeaveLane(_ partition: TopicPartition, cleaner: LogCleaner?) -> Bool {
        // The partition may have got a new log since the last call.
        beginLeavingLane(partition)
        if let log = logs[partition] {
            guard hasLeftJournal(log), log.fileWork.isIdle,
                log.writer.requestAge < Self.overdueNanoseconds
            else { return false }
        }
        return creations.isNameFree(of: partition) && !creations.isSearching(partition)
            && cleaner?.isBusy(with: partition) != true
    }

    /// - Returns: whether the journal has no live entries of the log, or nothing is written any more.
    private func hasLeftJournal(_ log: PartitionLog) -> Bool {
        guard let journaled = log.writer.durability.journaled else { return true }
        guard log.directory.failure != nil else { return journaled.leave() }
        // Has the journal fail the appends that wait for it. It keeps the entries for the next start.
        journaled.journal.advance()
        return true
    }

    /// Whether the partition's log, if it has one, has no write or sync in flight or due.
    public func isAtRest(_ partition: TopicPartition) -> Bool { logs[partition]?.writer.isAtRest ?? true }

    /// Takes a log out of this lane. `prepareToLeaveLane` and `isAtRest` must have returned true in this
    /// turn.
    public func detach(_ partition: TopicPartition) -> DetachedLog? {
        guard let log = logs[partition] else { return nil }
        invariant(log.isLeavingLane && log.writer.isAtRest, "\(partition) leaves its lane unprepared")
        unregister(partition)
        log.writer.close()
        lane.forget(log)
        log.fileWorkState.worker = nil
        return DetachedLog(log: log, opened: store.opened(log.directory))
    }

    /// Adds a log that another lane has detached.
    @discardableResult
    public func attach(_ detached: DetachedLog) -> PartitionLog {
        detached.log.enter(lane)
        register(detached.log)
        return detached.log
    }
}
