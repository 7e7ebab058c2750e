internal import Base
public import RecordFormat
internal import SystemIO

/// Is notified when a log's appends are written, synced or lost. Called on the lane (thread) that owns the
/// log. One call may cover several appends.
public protocol PartitionLogObserver: AnyObject {
    /// `writtenEndOffset` or `syncedEndOffset` grew, or retention moved `logStartOffset`.
    func logAdvanced(_ log: PartitionLog)
    /// The accepted appends from `offset` on could not be written and are no longer in the log.
    func logLostAppends(_ log: PartitionLog, from offset: Offset, because error: LogError)

    /// Whether compaction has to keep expired tombstones and transaction markers for now.
    var defersPurging: Bool { get }
}

extension PartitionLogObserver {
    /// False by default. Only the leader of a replicated partition must keep expired tombstones, for its
    /// followers.
    public var defersPurging: Bool { false }
}

/// Updates the checkpoint files of a log directory when a truncation would make them wrong.
public protocol RecoveryPointKeeper: AnyObject {
    /// On return no checkpoint on disk names a recovery point of `log` above `offset`.
    func lowerRecoveryPoint(of log: PartitionLog, to offset: Offset) throws(LogError)
    /// On return the checkpoint on disk says that `log` starts at `offset`.
    func writeLogStart(of log: PartitionLog, at offset: Offset) throws(LogError)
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
    public internal(set) var configuration: LogConfiguration
    public let directory: LogDirectory
    public weak var observer: (any PartitionLogObserver)?

    /// Lowers the log's checkpointed offsets before a truncation.
    public weak var recoveryPointKeeper: (any RecoveryPointKeeper)?

    private(set) var lane: LogLane
    let place: LogPlace
    let logger: Logger
    var segments: SegmentList
    var producers: ProducerStates
    /// The number of write or sync failures that have lost appends.
    private var lossCount = 0
    var leaderEpochs: LeaderEpochCache
    /// Writes and syncs the log's appends, and reports back through `commitOwner`.
    var commit: GroupCommit
    /// Offset of the newest producer snapshot on disk, so that an unchanged state is not written twice.
    var snapshotOffset: Offset?
    /// The offsets of outdated producer snapshots, which are removed once a checkpoint relies on a newer one.
    var supersededSnapshots: [Offset] = []
    /// Counts truncations and removals of producer snapshots, which invalidate a checkpoint in progress.
    var cutCount = 0
    /// Files of deleted segments that wait for `file.delete.delay.ms` before they are removed.
    var deletedFiles = DeletedFiles()
    /// The log's jobs on other threads; see PartitionLog+FileWork.swift.
    var fileWork = FileWorkState()
    /// The damage that recovery found in the log and left in place.
    public internal(set) var damage: [LogDamage] = []
    var integrity = LogIntegrity()
    var isClosed = false
    /// Set while the log is new and its files are not yet synced. They are synced before the log's first
    /// change.
    var pendingCreation: PendingLogCreation?
    /// Whether the log's files are unchanged since a clean shutdown.
    var isUntouched: Bool
    /// The target offset of an unfinished truncation, for example one that a full disk has interrupted.
    var cutTarget: Offset?
    /// The offset at which the log restarts, while a truncation of the whole log is unfinished because the
    /// disk is full. Reads fail until that truncation is finished.
    var startTarget: Offset?
    /// The monotonic time of the oldest append that still waits for the sync that `flush.ms` requires. Nil if
    /// there is none or `flush.ms` is not set.
    private var unsyncedSinceMilliseconds: UInt64?
    /// Caches the file positions where recent reads ended, so that sequential reads need no index lookup.
    var readPositions = ReadPositions()

    /// The recovery point in the checkpoint file is at least this offset. Compaction stays below it. Above
    /// the recovery point, recovery would mistake the offset gaps that compaction leaves for lost records.
    public internal(set) var checkpointedRecoveryPoint: Offset
    /// The log start offset in the checkpoint file is at least this offset. So records below it stay deleted
    /// after a crash.
    var checkpointedLogStartOffset: Offset
    /// The next write of the checkpoint file will store a log start offset of at least this value.
    var notedLogStartOffset: Offset
    /// Where the log started before `advanceLogStartDurably`, while that call's write is in progress.
    var logStartBeforeWrite: Offset?
    /// The log's compaction state: the first dirty offset and the running round.
    var cleaning = CleaningState()
    /// Set while the log is copied to another log directory. It is not compacted meanwhile.
    var copyInProgress: CopyInProgress?
    /// Set while the log prepares for another lane. No checkpoint, retention or compaction begins meanwhile.
    public internal(set) var isLeavingLane = false
    /// The checkpoint rounds and the steps of `afterFileWork` that will use the log in a later turn.
    var pendingStepCount = 0
    /// The offset below which compaction may have removed expired tombstones or transaction markers; see
    /// PartitionLog+Purging.swift.
    public internal(set) var purgedEndOffset: Offset
    /// The number of times since the log was opened that compaction has removed expired tombstones or
    /// transaction markers from a segment.
    public internal(set) var purgeCount = 0
    /// The arguments of `forgetProducers`, which apply again when the producer state is rebuilt.
    var forgottenProducers: (limit: Int64, offset: Offset)?

    /// The first offset that `read` may be asked for.
    public internal(set) var logStartOffset: Offset { didSet { updateEarliestOffset() } }
    /// The log start offset that clients are told. With tiered storage it may be below `logStartOffset`.
    public internal(set) var earliestOffset: Offset
    /// Whether the configuration has a `remoteTier`.
    public internal(set) var isTiered = false
    /// The offset up to which all in-sync replicas have the log; moved by `advanceHighWatermark`.
    public internal(set) var highWatermark: Offset

    /// Creates a log from the result of `LogRecovery`.
    init(
        partition: TopicPartition, configuration: LogConfiguration, lane: LogLane, place: LogPlace,
        contents: RecoveredLog
    ) throws(LogError) {
        self.partition = partition
        topicID = contents.topicID
        self.configuration = configuration
        self.lane = lane
        self.place = place
        directory = place.directory
        logger = place.directory.logger.named("log")
        segments = contents.segments
        for segment in contents.segments.all { segment.distrustOffsets() }
        producers = contents.producers
        leaderEpochs = contents.leaderEpochs
        snapshotOffset = contents.snapshotOffset
        damage = contents.damage
        integrity.leftovers = contents.leftovers
        pendingCreation = contents.pendingCreation
        purgedEndOffset = contents.purgedEndOffset
        isUntouched = contents.isUntouched
        logStartOffset = contents.logStartOffset
        earliestOffset = contents.logStartOffset
        highWatermark = contents.logStartOffset
        checkpointedRecoveryPoint = contents.checkpointedRecoveryPoint
        checkpointedLogStartOffset = contents.checkpointedLogStartOffset
        notedLogStartOffset = contents.checkpointedLogStartOffset
        let owner = CommitOwner()
        do {
            commit = try GroupCommit(
                segment: contents.segments.active,
                endOffset: contents.logEndOffset, syncedEndOffset: contents.recoveryPoint, queue: lane.queue,
                appendMethod: lane.appendMethod, wave: lane.wave(of: directory), owner: owner)
        } catch {
            throw LogError(reading: error)
        }
        commitOwner = owner
        owner.log = self
        followRemoteTier()
        // Add jitter, so that logs created or opened together do not all roll at the same time.
        segments.active.jitterMilliseconds = lane.nextJitter(below: configuration.segmentJitterMilliseconds)
    }

    /// Forwards callbacks from `GroupCommit` to the log, because `init` cannot pass `self` to it.
    private let commitOwner: CommitOwner

    /// Continues on another lane after `LogManager.detach`.
    func enter(_ lane: LogLane) {
        self.lane = lane
        commit = GroupCommit(after: commit, queue: lane.queue, wave: lane.wave(of: directory))
        isLeavingLane = false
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

    /// Advances the high watermark to `offset`, but not beyond `writtenEndOffset`.
    public func advanceHighWatermark(to offset: Offset) {
        let target = min(offset, commit.writtenEndOffset)
        guard target > highWatermark else { return }
        highWatermark = target
        producers.onHighWatermarkUpdated(target)
    }

    /// Tells the log that `point` is durably checkpointed, so that it can drop older epochs and snapshots.
    public func noteCheckpointed(_ point: RecoveryPoint) throws(LogError) {
        checkpointedRecoveryPoint = point.recoveryPoint
        checkpointedLogStartOffset = point.logStartOffset
        // Drop the leader epochs below the log start offset now that this offset is on disk. Before that, a
        // crash would have restored the old log start offset, whose epochs are still needed.
        if leaderEpochs.truncateFromStart(point.logStartOffset) { try startWritingLeaderEpochs() }
        try removeSupersededSnapshots()
    }

    /// Call before any change to the log. Throws if the log is closed or offline, makes a new log durable,
    /// and finishes a truncation that a full disk has interrupted.
    /// - Parameter isAppend: a new log is synced in the background, and the append waits for that.
    func checkChangeable(isAppend: Bool = false) throws(LogError) {
        if fileWork.holdCount > 0 { finishFileWork() }
        try checkOpen()
        isUntouched = false
        if pendingCreation != nil { try settle(inBackground: isAppend) }
        if cutTarget != nil || startTarget != nil { try finishInterrupted() }
    }

    private func finishInterrupted() throws(LogError) {
        // The truncation must wait for I/O in flight, but only the thread that owns the I/O queue may wait.
        // On another thread, fail for now; a later call tries again.
        if lane.isQueueAway && !commit.isIdle { throw .noSpace(path: directory.path) }
        do {
            if !commit.hasFailed { try commit.drain() }
            if let startTarget {
                try startAnew(at: startTarget)
            } else if let cutTarget {
                try cutBack(to: cutTarget)
            }
        } catch {
            throw directory.writeFailed(error)
        }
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

    /// Writes or submits the appends since the last flush. Called by the lane.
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

    /// Blocks until all appends made before this call are durable. Throws if an append was lost because the
    /// disk is full. Appends that the observer makes during this call may remain unsynced.
    public func syncNow() throws(LogError) {
        try checkChangeable()
        let lossesBefore = lossCount
        try drainAndSync()
        guard lossCount == lossesBefore else { throw .noSpace(path: directory.path) }
    }

    /// Blocks until all appends that remain in the log are durable. Throws if a failed write has lost appends
    /// and the log could not yet be truncated to remove them.
    func drainAndSync() throws(LogError) {
        do {
            commit.requestSync()
            commit.flush()
            try commit.drain()
            if commit.syncedEndOffset < commit.queuedEndOffset {
                commit.requestSync()
                commit.flush()
                try commit.drain()
            }
        } catch {
            throw directory.writeFailed(error)
        }
        if cutTarget != nil { throw .noSpace(path: directory.path) }
    }

    fileprivate func commitFailed(_ error: IOError) {
        let reason = directory.writeFailed(error)
        let lostFrom = commit.writtenEndOffset
        lossCount += 1
        logger.log(
            .error, "appends lost",
            [
                LogField("partition", partition), LogField("fromOffset", lostFrom), LogField("reason", error),
            ])
        if directory.failure == nil, startTarget == nil {
            // The disk is full: truncate the unwritten appends. The log continues once there is space.
            try? cutBack(to: lostFrom)
        }
        observer?.logLostAppends(self, from: lostFrom, because: reason)
    }

    deinit {
        commitOwner.log = nil
        commit.abandon()
    }

    /// Forwards callbacks from `GroupCommit` to the log. The append queue retains the group commit, so a
    /// completion may arrive after the log is deallocated; it is then ignored.
    private final class CommitOwner: GroupCommitOwner {
        /// The log, which clears this in its `deinit`. Not weak: a weak reference moves the log's reference
        /// counts to a slower side table, which would slow down every append.
        unowned(unsafe) var log: PartitionLog?

        func groupCommitAdvanced() {
            guard let log else { return }
            log.observer?.logAdvanced(log)
        }

        func groupCommitFailed(_ error: IOError) { log?.commitFailed(error) }

        func groupCommitNeedsFlush() {
            guard let log else { return }
            log.lane.noteDirty(log)
        }
    }
}

/// A place in a segment file where recovery expected a valid batch and found none. The bytes are kept.
public struct LogDamage: Sendable, Equatable {
    public let path: String
    public let position: Int64
    public let reason: String
}

/// A small cache of the offsets and file positions at which recent reads ended. A sequential reader finds the
/// start of its next read here without an index lookup.
struct ReadPositions {
    private var entries: InlineArray<4, Entry> = InlineArray(repeating: Entry())
    private var next = 0

    private struct Entry {
        var segmentBaseOffset = Offset(-1)
        var offset = Offset(-1)
        var position: Int64 = 0
    }

    /// The position of the batch that begins at exactly `offset` in the segment, if a read has just ended
    /// there.
    func position(of offset: Offset, inSegment baseOffset: Offset) -> Int64? {
        for index in entries.indices
        where entries[index].offset == offset && entries[index].segmentBaseOffset == baseOffset {
            return entries[index].position
        }
        return nil
    }

    /// Caches that a read from `offset` starts at the file position `position`. Overwrites the entry for the
    /// offset `previous`, where the same reader's last read began, or else the oldest entry.
    mutating func note(
        _ offset: Offset, position: Int64, inSegment baseOffset: Offset, after previous: Offset
    ) {
        var slot = next
        for index in entries.indices
        where entries[index].offset == previous && entries[index].segmentBaseOffset == baseOffset {
            slot = index
        }
        if slot == next { next = (next + 1) % entries.count }
        entries[slot] = Entry(segmentBaseOffset: baseOffset, offset: offset, position: position)
    }

    /// Clears the cache. Needed after truncation and compaction, which change file positions.
    mutating func removeAll() { entries = InlineArray(repeating: Entry()) }
}
