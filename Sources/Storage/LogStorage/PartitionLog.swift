internal import Base
public import RecordFormat
internal import SystemIO

/// Updates the checkpoint files of a log directory when a truncation would make them wrong.
public protocol RecoveryPointKeeper: AnyObject {
    /// On return no checkpoint on disk names a recovery point of `log` above `offset`.
    func lowerRecoveryPoint(of log: PartitionLog, to offset: Offset) throws(LogError)
    /// On return the checkpoint on disk says that `log` starts at `offset`.
    func writeLogStart(of log: PartitionLog, at offset: Offset) throws(LogError)
    /// Prepares a write of the log's start offset, for another thread. Nil if there is nothing to write.
    func noteLogStart(of log: PartitionLog) -> LogStartWrite?
}

extension RecoveryPointKeeper {
    /// Nil by default, so the offset becomes durable with the keeper's next checkpoint.
    public func noteLogStart(of log: PartitionLog) -> LogStartWrite? { nil }
}

/// The durable, ordered log of one partition, and the main entry point of the storage engine.
///
/// Every call must come from the lane (event-loop thread) that owns the log. The log's offsets are ordered:
///
///     logStartOffset <= recovery point (syncedEndOffset) <= writtenEndOffset <= logEndOffset
///
/// The high watermark lies between the log start and the log end; the log's owner advances it.
///
/// An append is *queued* when the call returns. It is *written*, and visible to reads, after `LogLane.flush`.
/// It is *synced* when `syncedEndOffset` passes it; the observer is then notified.
///
/// Reads, truncations and deletions are allowed while appends are in flight. The result of a read
/// (`LogSlice`) keeps its file open, whatever happens to the log afterwards.
public final class PartitionLog {
    public let partition: TopicPartition
    /// The ID in `partition.metadata`; nil if the log has none, or was opened without a `LogStore`.
    public internal(set) var topicID: TopicID?
    public private(set) var configuration: LogConfiguration
    public let directory: LogDirectory
    /// A strong reference, because a weak one would cost each append two cache misses. An observer that holds
    /// the log clears it when it ends, or uses `WeakLogObserver`.
    public var observer: (any PartitionLogObserver)?

    /// Lowers the log's checkpointed offsets before a truncation.
    public weak var recoveryPointKeeper: (any RecoveryPointKeeper)?
    /// The manager that lists the log. It hears of new settings.
    weak var manager: LogManager?

    public private(set) var lane: LogLane
    let place: LogPlace
    let logger: Logger
    var segments: SegmentList
    var producers: ProducerStates
    var leaderEpochs: LeaderEpochCache
    /// Writes and syncs the log's appends.
    var commit: GroupCommit
    var snapshots: ProducerSnapshots
    /// Files of deleted segments that wait for `file.delete.delay.ms` before they are removed.
    var deletedFiles = DeletedFiles()
    /// The log's jobs on other threads; see PartitionLog+FileWork.swift.
    var fileWork = FileWorkState()
    /// The damage that recovery found in the log and left in place.
    public let damage: [LogDamage]
    var integrity = LogIntegrity()
    var startDoubts = StartDoubts()
    private(set) var isClosed = false
    /// Set while the log is new and its files are not yet synced. They are synced before the log's first
    /// change.
    var pendingCreation: PendingLogCreation?
    /// Whether the log's files are unchanged since a clean shutdown.
    var isUntouched: Bool
    var truncations = Truncations()
    /// The monotonic time of the oldest append that still waits for the sync that `flush.ms` requires. Nil if
    /// there is none or `flush.ms` is not set.
    private var unsyncedSinceMilliseconds: UInt64?
    /// Caches the file positions where recent reads ended, so that sequential reads need no index lookup.
    var readPositions = ReadPositions()

    var checkpointed: CheckpointedOffsets
    /// The log's compaction state: the first dirty offset and the running round.
    var cleaning = CleaningState()
    /// Set while the log is copied to another log directory. It is not compacted meanwhile.
    var copyInProgress: CopyInProgress?
    /// Set while the log prepares for another lane. No checkpoint, retention or compaction begins meanwhile.
    public internal(set) var isLeavingLane = false
    /// The offset below which compaction may have removed expired tombstones or transaction markers; see
    /// CleaningState.swift.
    public internal(set) var purgedEndOffset: Offset
    /// The number of times since the log was opened that compaction has removed expired tombstones or
    /// transaction markers from a segment.
    public internal(set) var purgeCount = 0

    /// The first offset that `read` may be asked for.
    public internal(set) var logStartOffset: Offset { didSet { updateEarliestOffset() } }
    /// The log start offset that clients are told. With tiered storage it may be below `logStartOffset`.
    public internal(set) var earliestOffset: Offset
    /// Whether the configuration has a `remoteTier`.
    public internal(set) var isTiered = false
    /// The offset up to which all in-sync replicas have the log; moved by `advanceHighWatermark`.
    public internal(set) var highWatermark: Offset

    /// Opens a recovered log for use on `lane`, the thread that will own it.
    public init(_ recovered: RecoveredPartition, lane: LogLane) {
        let contents = recovered.contents
        partition = recovered.opening.partition
        topicID = contents.topicID
        configuration = recovered.opening.configuration
        self.lane = lane
        place = recovered.place
        directory = place.directory
        logger = place.directory.logger.named("log")
        segments = contents.segments
        for segment in contents.segments.all { segment.distrustOffsets() }
        producers = contents.producers
        leaderEpochs = contents.leaderEpochs
        snapshots = ProducerSnapshots(newestOffset: contents.snapshotOffset)
        damage = contents.damage
        deletedFiles = contents.deletedFiles
        integrity.leftovers = contents.leftovers
        startDoubts.lateStart = contents.startsLate ? contents.logStartOffset : nil
        pendingCreation = contents.pendingCreation
        purgedEndOffset = contents.purgedEndOffset
        isUntouched = contents.isUntouched
        logStartOffset = contents.logStartOffset
        earliestOffset = contents.logStartOffset
        highWatermark = contents.logStartOffset
        checkpointed = CheckpointedOffsets(
            recoveryPoint: contents.checkpointedRecoveryPoint,
            logStartOffset: contents.checkpointedLogStartOffset)
        commit = GroupCommit(
            segment: contents.segments.active, endOffset: contents.logEndOffset,
            syncedEndOffset: contents.recoveryPoint, queue: lane.queue, disk: lane.disk(of: directory))
        commit.log = self
        commit.disk.files.add(self)
        checkOffsets()
        followRemoteTier()
        // Add jitter, so that logs created or opened together do not all roll at the same time.
        segments.active.jitterMilliseconds = lane.nextJitter(below: configuration.segmentJitterMilliseconds)
    }

    /// Opens a log, with crash recovery if needed (see RecoveryTables.swift), or creates it.
    /// PendingLogCreation.swift explains when a new log becomes durable.
    public static func open(
        _ opening: LogOpening, in directory: LogDirectory, lane: LogLane
    ) throws(LogError) -> PartitionLog {
        PartitionLog(try recover(opening, in: directory, lane.scanContext), lane: lane)
    }

    /// Recovers a log's files: the first step of opening it. Runs on any thread, with that thread's
    /// `context`.
    public static func recover(
        _ opening: LogOpening, in directory: LogDirectory, _ context: ScanContext
    ) throws(LogError) -> RecoveredPartition {
        var recovered = try RecoveredPartition.recoverUnsynced(opening, in: directory, context)
        try recovered.sync()
        return recovered
    }

    /// Completes this log as the copy of `source` at the end of a move. Takes over the state that is not in
    /// the copied batches: settings, high watermark, log start offset, producers, leader epochs and
    /// `purgedEndOffset`.
    func takeOver(_ source: PartitionLog) throws(LogError) {
        topicID = source.topicID
        updateConfiguration(source.configuration)
        advanceHighWatermark(to: source.highWatermark)
        try advanceLogStart(to: source.logStartOffset)
        producers = source.producers
        leaderEpochs = source.leaderEpochs
        try writeLeaderEpochs()
        try setPurgedEndOffset(source.purgedEndOffset)
        purgeCount = source.purgeCount
    }

    /// Replaces the log's settings; they apply to later operations.
    public func updateConfiguration(_ configuration: LogConfiguration) {
        // Records in the tail would be acknowledged before the journal has them.
        if configuration.durability != self.configuration.durability { try? writeTail() }
        self.configuration = configuration
        producers.expirationMilliseconds = configuration.producerIDExpirationMilliseconds
        followRemoteTier()
        manager?.classify(self)
    }

    /// Continues on another lane after `LogManager.detach`.
    func enter(_ lane: LogLane) {
        self.lane = lane
        commit = GroupCommit(after: commit, queue: lane.queue, disk: lane.disk(of: directory))
        commit.log = self
        isLeavingLane = false
        commit.disk.files.add(self)
    }

    /// The offset that the next record will get (LEO).
    public var logEndOffset: Offset { commit.queuedEndOffset }
    /// The end offset of the written records, which are visible to reads.
    public var writtenEndOffset: Offset { commit.writtenEndOffset }
    /// The end offset of the records that are on stable storage.
    public var syncedEndOffset: Offset { commit.syncedEndOffset }
    /// The first offset that `read_committed` readers may not see yet (LSO).
    public var lastStableOffset: Offset {
        guard let unstable = producers.firstUnstableOffset else { return highWatermark }
        return max(min(unstable, highWatermark), logStartOffset)
    }
    public var segmentCount: Int { segments.count }
    /// Bytes of record batches in all segments.
    public var byteCount: Int64 { segments.byteCount }
    public var latestLeaderEpoch: LeaderEpoch? { leaderEpochs.latest?.epoch }
    public var path: String { place.path }

    /// The offset at which a segment's written batches should end.
    func endOffset(ofSegment index: Int) -> Offset {
        index == segments.count - 1 ? writtenEndOffset : segments[index + 1].baseOffset
    }

    /// Asserts the order of the log's offsets, after an operation that has moved several of them.
    func checkOffsets() {
        invariant(
            segments[0].baseOffset <= logStartOffset && logStartOffset <= highWatermark
                && highWatermark <= writtenEndOffset && syncedEndOffset <= writtenEndOffset
                && writtenEndOffset <= logEndOffset && segments.active.baseOffset <= writtenEndOffset,
            "\(path) has the segments \(segments[0].baseOffset) to \(segments.active.baseOffset), the start "
                + "\(logStartOffset) and the high watermark \(highWatermark), and is synced to "
                + "\(syncedEndOffset), written to \(writtenEndOffset) and queued to \(logEndOffset)")
    }

    /// Advances the high watermark to `offset`, but not beyond `writtenEndOffset`.
    public func advanceHighWatermark(to offset: Offset) {
        let target = min(offset, commit.writtenEndOffset)
        guard target > highWatermark else { return }
        highWatermark = target
        producers.onHighWatermarkUpdated(target)
    }

    /// Call before any change to the log. Throws if the log is closed or offline, makes a new log durable,
    /// and finishes a truncation that a full disk has interrupted.
    /// - Parameter isAppend: a new log is synced in the background, and the append waits for that.
    func checkChangeable(isAppend: Bool = false) throws(LogError) {
        if fileWork.holdsChanges { finishFileWork() }
        try checkOpen()
        isUntouched = false
        if pendingCreation != nil { try settle(inBackground: isAppend) }
        if truncations.isUnfinished { try finishInterrupted() }
    }

    /// Makes a new log's directory, file names and topic ID durable. Called before its first change.
    /// - Parameter inBackground: a log with a topic ID does not wait, but holds its appends back until then.
    private func settle(inBackground: Bool) throws(LogError) {
        guard let pendingCreation else { return }
        if inBackground { try admitAppend() }
        try directory.writing {
            let syncs = try pendingCreation.prepareSyncs(of: segments.active, in: place)
            if inBackground, pendingCreation.topicID != nil, commit.disk.mayHoldFiles {
                commit.sync(syncs, for: .creation)
            } else {
                try syncs.perform()
            }
        }
        self.pendingCreation = nil
    }

    func checkUsable() throws(LogError) {
        try checkOpen()
        if startTarget != nil { throw .noSpace(path: directory.path) }
    }

    private func checkOpen() throws(LogError) {
        if isClosed { throw .closed(path: place.path) }
        try directory.checkOnline()
    }

    // MARK: Writing and syncing appends

    /// Writes the appends since the last flush. Called by the lane.
    /// - Returns: whether a sync was held back; see `GroupCommit.flush`.
    func flush(holdsSync: Bool) -> Bool { commit.flush(holdsSync: holdsSync) }

    /// Requests a sync of all appends so far. The lane's next `flush` starts it, and the observer is notified
    /// when it completes.
    public func requestSync() { commit.requestSync() }

    /// Called after each append; requests a sync if `flush.messages` or `flush.ms` requires one.
    func noteUnsynced() {
        if commit.queuedEndOffset - commit.syncedEndOffset >= configuration.flushRecordCount {
            commit.requestSync()
        }
        guard configuration.flushMilliseconds < Int64.max else { return }
        if configuration.flushMilliseconds <= 0 { commit.requestSync() }
        if unsyncedSinceMilliseconds == nil { unsyncedSinceMilliseconds = lane.monotonicMilliseconds }
    }

    /// Requests a sync if, at the given monotonic time, an unsynced append will be older than `flush.ms`.
    func flushOverdue(by milliseconds: UInt64) {
        guard let since = unsyncedSinceMilliseconds else { return }
        guard commit.syncedEndOffset < commit.queuedEndOffset else {
            unsyncedSinceMilliseconds = nil
            return
        }
        guard milliseconds - min(since, milliseconds) >= UInt64(max(0, configuration.flushMilliseconds))
        else { return }
        unsyncedSinceMilliseconds = nil
        commit.requestSync()
    }

    /// Blocks until all appends made before this call are durable. Throws if an append was lost, as on a
    /// full disk. Appends that the observer makes during this call may remain unsynced.
    public func syncNow() throws(LogError) {
        try checkChangeable()
        let lossesBefore = commit.failureCount
        try drainAndSync()
        guard commit.failureCount == lossesBefore else { throw interruption }
    }

    /// Blocks until all appends that remain in the log are durable. Throws if a failed write has lost appends
    /// and the log could not yet be truncated to remove them.
    func drainAndSync() throws(LogError) {
        try directory.writing {
            commit.requestSync()
            commit.flush()
            try commit.drain()
            if commit.syncedEndOffset < commit.queuedEndOffset {
                commit.requestSync()
                commit.flush()
                try commit.drain()
            }
        }
        if cutTarget != nil { throw interruption }
    }

    /// `writtenEndOffset` or `syncedEndOffset` has grown.
    func commitAdvanced() { observer?.logAdvanced(self) }

    /// A write or sync has failed. Appends from `writtenEndOffset` on are lost.
    func commitFailed(_ error: IOError) {
        let reason = noteInterruption(by: error)
        let lostFrom = commit.writtenEndOffset
        logger.log(
            .error, "appends lost",
            [
                LogField("partition", partition), LogField("fromOffset", lostFrom), LogField("reason", error),
            ])
        if directory.failure == nil, startTarget == nil {
            // The write was only refused, as by a full disk: truncate the unwritten appends and go on.
            truncations.reason = .neverAcknowledged
            try? cutBack(to: lostFrom)
        }
        observer?.logLostAppends(self, from: lostFrom, because: reason)
    }

    // MARK: Closing

    /// Ends the use of the log: everything appended is made durable, files are trimmed and closed. A log
    /// closed in this way opens without recovery.
    public func close() throws(LogError) -> RecoveryPoint { try close(leaving: nil) }

    /// Whether `close` has files to write.
    var needsClosing: Bool { pendingCreation == nil && (!isUntouched || leaderEpochs.isDirty) }

    /// - Parameter shared: takes over all syncs but that of the records.
    func close(leaving shared: SharedSync?) throws(LogError) -> RecoveryPoint {
        cancelCleaning()
        finishFileWork()
        if !needsClosing {
            try checkUsable()
            endUse()
            return RecoveryPoint(recoveryPoint: logEndOffset, logStartOffset: logStartOffset)
        }
        try checkChangeable()
        try drainAndSync()
        if leaderEpochs.isDirty, shared == nil { try writeLeaderEpochs() }
        try directory.writing {
            if leaderEpochs.isDirty {
                try shared?.replace(
                    LogLayout.path(path, LogLayout.leaderEpochCheckpoint), with: leaderEpochs.encoded())
            }
            let active = segments.active
            let names = shared == nil ? try place.openDirectory() : nil
            try active.trim()
            if shared == nil || !commit.isSegmentSynced { try active.file().sync(.full) }
            commit.noteSynced()
            try active.sealIndexes(deferring: shared.map { _ in FileSyncs() })
            try writeProducerSnapshot(at: logEndOffset, sync: shared == nil)
            try names?.sync()
        }
        endUse()
        return RecoveryPoint(recoveryPoint: logEndOffset, logStartOffset: logStartOffset)
    }

    /// Closes the log without writing anything, because its directory has failed or is about to be deleted.
    /// Pending appends are dropped without notifying the observer.
    public func abandon() {
        cancelCleaning()
        endUse()
    }

    private func endUse() {
        isClosed = true
        commit.abandon()
        lane.forget(self)
        for segment in segments.all { segment.releaseFiles() }
    }

    deinit {
        commit.abandon()
        commit.disk.files.remove(self)
    }
}
