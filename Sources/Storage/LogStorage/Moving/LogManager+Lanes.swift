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
        log.isLeavingLane = true
        log.commit.journaled?.isSuspended = true
        log.cancelCleaning()
    }

    /// The log stays on this lane after all.
    public func cancelLeavingLane(_ partition: TopicPartition) {
        logs[partition]?.isLeavingLane = false
        logs[partition]?.commit.journaled?.isSuspended = false
    }

    /// Takes the next step to make a partition independent of this lane. Does not block.
    /// - Returns: true when only appends keep its log here; until then, call it again in a later turn.
    public func prepareToLeaveLane(_ partition: TopicPartition, cleaner: LogCleaner?) -> Bool {
        // The partition may have got a new log since the last call.
        beginLeavingLane(partition)
        if let log = logs[partition] {
            guard log.advanceLeavingJournal(), log.fileWork.isIdle,
                log.commit.requestAge < Self.overdueNanoseconds
            else { return false }
        }
        return !deletions.contains(partition) && cleaner?.isBusy(with: partition) != true
            && !lane.journals.contains { $0.directory.failure == nil && $0.isRevoking(partition) }
    }

    /// Whether the partition's log, if it has one, has no write or sync in flight or due.
    public func isAtRest(_ partition: TopicPartition) -> Bool { logs[partition]?.commit.isAtRest ?? true }

    /// Takes a log out of this lane. `prepareToLeaveLane` and `isAtRest` must have returned true in this
    /// turn.
    public func detach(_ partition: TopicPartition) -> DetachedLog? {
        guard let log = logs[partition] else { return nil }
        invariant(log.isLeavingLane && log.commit.isAtRest, "\(partition) leaves its lane unprepared")
        unregister(partition)
        log.commit.abandon()
        lane.forget(log)
        log.recoveryPointKeeper = nil
        log.fileWork.worker = nil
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
