internal import Base
public import RecordFormat
internal import SystemIO

/// The logs of one lane: makes, finds and deletes them, and does what has to be done from time to time.
///
/// Owned by the lane; the directories and their checkpoints are shared with the other lanes through
/// `LogStore`.
public final class LogManager: RecoveryPointKeeper {
    public let store: LogStore
    public let lane: LogLane
    private(set) var logs = PartitionTable<PartitionLog>()
    /// Logs on their way into another directory; see LogManager+Moving.swift.
    var moves: [TopicPartition: LogMove] = [:]
    /// Empty directories by which the next start knows of moves that are not over, also of those that wait.
    var announcedMoves: [TopicPartition: (path: String, directory: LogDirectory)] = [:]
    /// Logs that have moved away and whose directories found no room for another name yet.
    var unnamedLeftovers: [(log: PartitionLog, id: (UInt64, UInt64))] = []
    let logger: Logger
    /// Log directories that take no new logs as long as another one works.
    public var cordonedPaths: Set<String> = []
    /// A log is due for compaction, which only the next checkpoint allows: the lane had better not wait for
    /// its time. Set by `compact`.
    public private(set) var wantsCheckpoint = false
    /// How many of `logs` are in each directory.
    private var logCounts: [String: Int] = [:]
    private var deletions: [Deletion] = []

    private struct Deletion: Sendable {
        let path: String
        let directory: LogDirectory
        let dueMilliseconds: UInt64
    }

    public init(store: LogStore, lane: LogLane) {
        self.store = store
        self.lane = lane
        logger = store.logger.named("logs")
    }

    public subscript(partition: TopicPartition) -> PartitionLog? { logs[partition] }

    /// All logs of the lane, in no order.
    public var all: some Collection<PartitionLog> { logs.values }

    /// Takes up a log that `LogStore.recoverLogs` has recovered.
    @discardableResult
    public func adopt(_ recovered: RecoveredPartition) throws(LogError) -> PartitionLog {
        let log = try PartitionLog(recovered, lane: lane)
        if let highWatermark = checkpoints(of: log)?[log.partition].highWatermark {
            log.advanceHighWatermark(to: highWatermark)
        }
        if let firstDirtyOffset = checkpoints(of: log)?[log.partition].firstDirtyOffset {
            log.restoreFirstDirtyOffset(firstDirtyOffset)
        }
        register(log)
        return log
    }

    /// Makes a log for a partition that has none, in the working directory with the fewest logs of this lane.
    /// Nothing of it is durable before its first record is (see PendingLogCreation.swift).
    ///
    /// A directory of the topic that is there, because it could not be opened at start or made whole, is
    /// taken up.
    public func create(
        _ partition: TopicPartition, topicID: TopicID? = nil, settings: LogConfiguration
    ) throws(LogError) -> PartitionLog {
        invariant(logs[partition] == nil, "\(partition) has a log already")
        try putAwayLeftover(of: partition)
        let present = store.directory(holding: partition)
        guard let opened = present ?? emptiestDirectory() else {
            throw .directoryOffline(path: "log.dirs", reason: "no log directory works")
        }
        let path = LogLayout.path(opened.directory.path, LogLayout.directoryName(partition))
        let found = FoundLog(partition: partition, path: path, opened: opened)
        do {
            let metadata = try present.map { _ in try store.takeUp(found, for: topicID) } ?? nil
            // What an earlier partition of that name left in the checkpoints must not be believed.
            if metadata == nil { try opened.checkpoints.removeDurably(partition) }
            var recovered = try store.recoverLog(found, settings, lane.scanContext)
            if metadata == nil, let topicID { try recovered.write(topicID) }
            return try adopt(recovered)
        } catch {
            throw opened.directory.writeFailed(error)
        }
    }

    private func emptiestDirectory() -> OpenedDirectory? {
        var online = store.onlineDirectories
        if online.count > 1, !cordonedPaths.isEmpty {
            let open = online.filter { !cordonedPaths.contains($0.directory.path) }
            if !open.isEmpty { online = open }
        }
        if online.count == 1 { return online[0] }
        func count(_ opened: OpenedDirectory) -> Int { logCounts[opened.directory.path, default: 0] }
        return online.min { count($0) < count($1) }
    }

    func register(_ log: PartitionLog) {
        unregister(log.partition)
        log.recoveryPointKeeper = self
        logs[log.partition] = log
        logCounts[log.directory.path, default: 0] += 1
    }

    private func unregister(_ partition: TopicPartition) {
        guard let log = logs.removeValue(forKey: partition) else { return }
        logCounts[log.directory.path, default: 0] -= 1
    }

    func checkpoints(of log: PartitionLog) -> DirectoryCheckpoints? {
        store.opened(log.directory)?.checkpoints
    }

    /// Deletes a partition's log: at once for everybody, its files after `file.delete.delay.ms`. Durable on
    /// return, but for a directory that has failed: there the log lies as it was until the next start, which
    /// is to know that nobody wants it.
    ///
    /// - Parameter id: 128 random bits, which keep the directory's name apart from others that wait to be
    ///   removed.
    public func delete(_ partition: TopicPartition, id: (UInt64, UInt64)) throws(LogError) {
        guard let log = logs[partition] else { return }
        cancelMove(of: partition)
        // Where the directory has no room for the other name, the log is there as before.
        if log.directory.failure == nil { try putAway(log, id: id) }
        unregister(partition)
        log.abandon()
        checkpoints(of: log)?.remove(partition)
        logger.log(.info, "log deleted", [LogField("partition", partition)])
    }

    /// Renames the directory of a log that nobody is to use any more, durably, and has it removed after a
    /// while.
    func putAway(_ log: PartitionLog, id: (UInt64, UInt64)) throws(LogError) {
        let delay = UInt64(max(0, log.configuration.fileDeleteDelayMilliseconds))
        let name = LogLayout.directoryName(log.partition, .delete, id: id)
        // Before the rename: a cleaner thread that misses its files must find its round cancelled.
        log.cancelCleaning()
        try log.place.move(to: LogLayout.path(log.directory.path, name))
        deletions.append(
            Deletion(
                path: log.path, directory: log.directory,
                dueMilliseconds: lane.monotonicMilliseconds.addingSaturated(delay))
        )
    }

    public func lowerRecoveryPoint(of log: PartitionLog, to offset: Offset) throws(LogError) {
        try checkpoints(of: log)?.lowerRecoveryPoint(of: log.partition, to: offset)
    }

    public func writeLogStart(of log: PartitionLog, at offset: Offset) throws(LogError) {
        try checkpoints(of: log)?.writeLogStart(of: log.partition, at: offset)
    }

    // MARK: From time to time

    func note(_ point: RecoveryPoint, of log: PartitionLog) {
        log.notedLogStartOffset = max(log.notedLogStartOffset, point.logStartOffset)
        checkpoints(of: log)?.update(log.partition) { offsets in
            offsets.recoveryPoint = point.recoveryPoint
            offsets.logStartOffset = point.logStartOffset
            offsets.highWatermark = log.highWatermark
            offsets.firstDirtyOffset =
                log.configuration.cleanupPolicy.contains(.compact) ? log.firstDirtyOffset : nil
        }
    }

    /// How many segments retention deletes in one go: each takes a sync that the lane waits for.
    public static let deletionLimit = 16

    /// Lets retention delete segments, `deletionLimit` at most. A log that fails says so and the others are
    /// looked after all the same.
    /// - Returns: how many were deleted; at the limit there may be more, and the lane calls again when others
    ///   have had their turn.
    public func deleteOldSegments() -> Int {
        var deleted = 0
        for log in logs.values where log.directory.failure == nil && deleted < Self.deletionLimit {
            do throws(LogError) {
                deleted += try log.deleteOldSegments(atMost: Self.deletionLimit - deleted)
            } catch {
                logger.log(
                    .error, "retention failed",
                    [LogField("partition", log.partition), LogField("reason", error)])
            }
        }
        return deleted
    }

    /// Retention, removal of what was deleted, producers that fell silent: `log.retention.check.interval.ms`.
    /// - Parameter removing: gets the work that removes files from one log directory. It takes long, and
    ///   another thread may do it.
    /// - Returns: as `deleteOldSegments`.
    @discardableResult
    public func maintain(removing: (LogDirectory, @escaping @Sendable () -> Void) -> Void = { $1() }) -> Int {
        let deleted = deleteOldSegments()
        var removals: [FileRemoval] = []
        for log in logs.values where log.directory.failure == nil {
            removals += log.takeDeletedFiles()
            log.removeExpiredProducers()
            log.releaseUnusedFiles()
        }
        putLeftoversAway()
        let deletions = takeDueDeletions()
        for directory in store.directories.map(\.directory) {
            let removals = removals.filter { $0.directory === directory }
            let deletions = deletions.filter { $0.directory === directory }
            if removals.isEmpty && deletions.isEmpty { continue }
            removing(directory, work(for: removals, deletions))
        }
        return deleted
    }

    private func work(for removals: [FileRemoval], _ deletions: [Deletion]) -> @Sendable () -> Void {
        { [store, logger] in
            for removal in removals {
                do throws(LogError) {
                    try removal.run()
                } catch {
                    logger.log(
                        .error, "deleted segment not removed",
                        [LogField("path", removal.path), LogField("reason", error)])
                }
            }
            for deletion in deletions { store.removeDirectory(deletion.path, of: deletion.directory) }
        }
    }

    /// Asks for syncs of logs where an append would have waited for `flush.ms` when this is called again.
    ///
    /// - Parameter interval: in milliseconds, until the next call at the latest.
    /// - Returns: the shortest `flush.ms` of all logs; nil: none has one.
    @discardableResult
    public func flushOverdue(interval: Int64) -> Int64? {
        let next = lane.monotonicMilliseconds.addingSaturated(UInt64(clamping: interval))
        var shortest = Int64.max
        for log in logs.values where log.configuration.flushMilliseconds < Int64.max {
            shortest = min(shortest, log.configuration.flushMilliseconds)
            log.flushOverdue(by: next)
        }
        return shortest < Int64.max ? shortest : nil
    }

    /// The lane's part of compaction: about once a second, and when `cleaner` calls `hasOutcome` for the
    /// lane.
    ///
    /// - Parameter lane: names this lane among those that share the cleaner.
    public func compact(with cleaner: LogCleaner, lane: Int) {
        wantsCheckpoint = cleaner.maintain(Array(logs.values), lane: lane)
    }

    private func takeDueDeletions() -> [Deletion] {
        let now = lane.monotonicMilliseconds
        defer { deletions.removeAll { $0.dueMilliseconds <= now } }
        return deletions.filter { $0.dueMilliseconds <= now }
    }

    /// Closes all logs of the lane. When every lane has, `LogStore.markCleanShutdown` may be called.
    public func close() {
        // The next start begins them anew.
        for move in moves.values { move.future.abandon() }
        moves.removeAll()
        for log in logs.values {
            guard log.directory.failure == nil else {
                log.abandon()
                continue
            }
            do {
                let isNew = log.birth != nil
                let point = try log.close()
                if !isNew { note(point, of: log) }
                try log.removeDeletedFiles(all: true)
            } catch {
                log.abandon()
                store.opened(log.directory)?.noteUnclean()
                logger.log(
                    .error, "log not closed in order",
                    [LogField("partition", log.partition), LogField("reason", error)])
            }
        }
        logs.removeAll()
        logCounts.removeAll()
    }
}
