internal import Base
public import LogStorage
public import RecordFormat
internal import SystemIO

/// A partition that this broker has a replica of and does not lead: its log follows the leader's. Owned by
/// the partition's lane. `ReplicaFetcher` asks the leader; this appends, truncates and takes over offsets,
/// and serves consumers that are closer to it than to the leader (KIP-392).
public final class FollowerReplica: PartitionLogObserver, ReadableReplica {
    public private(set) var log: PartitionLog
    public private(set) var assignment: PartitionAssignment
    /// Asks the leader; nil while there is none. Cleared by the fetcher's `deinit`, which is cheaper than a
    /// weak reference.
    unowned var fetcher: ReplicaFetcher?
    /// The stream on which the leader pushes the records; nil while they are fetched.
    var stream: ReplicaStream?
    var streamSlot = 0
    /// What was last reported on that stream.
    var reportedOffsets = StreamOffsets()
    /// What the fetcher remembers of this partition.
    var fetchState = FetchState()
    /// What the leader of this epoch has said last, to be followed once the records are written.
    var leaderOffsets: (highWatermark: Offset, logStart: Offset)?
    /// The in-sync replicas when this one began to follow its leader. It may join them before any answer.
    private(set) var inSyncAtElection: [Int32]
    /// Of consumers.
    private var fetchWaiters = FetchWaiters()
    /// Set when another role begins.
    private var hasEnded = false
    /// Whether the log was damaged when the replica began to follow its leader.
    private var beganDamaged = false
    /// The high watermark is still that of a checkpoint, which may be far behind the committed records.
    var hasStaleHighWatermark = false
    /// How many answers of leaders wait for file work of the log.
    var fileWaitCount = 0
    /// See FollowerReplica+Tiering.swift.
    var skip = TierSkip()
    public var meter = ReplicaMeter()

    init(log: PartitionLog, assignment: PartitionAssignment) {
        self.log = log
        self.assignment = assignment
        inSyncAtElection = assignment.inSyncReplicas
        log.observer = self
        // What recovery found above the recovery point may not be on the disk yet.
        if isSynced { log.requestSync() }
    }

    public var partition: TopicPartition { assignment.partition }
    public var topicID: TopicID { assignment.topicID }
    public var leaderEpoch: LeaderEpoch { assignment.leaderEpoch }
    public var topicNumber: Int { assignment.topicNumber }
    /// Node ID of the leader; nil while there is none.
    public var leader: Int32? { assignment.leader == PartitionAssignment.noLeader ? nil : assignment.leader }

    var isSynced: Bool { log.configuration.durability == .synced }

    /// What the leader is told as synced. Each replica keeps to its own `dmq.ack.durability`: a leader with
    /// `synced` would otherwise wait forever for a follower that never syncs.
    var durableEndOffset: Offset { isSynced ? log.syncedEndOffset : log.writtenEndOffset }

    /// Whether fetches wait for the throttles that apply to the replica. As in Kafka, a replica that is in
    /// sync, or has all committed records, does not.
    func obeysThrottles(nodeID: Int32) -> Bool {
        if assignment.inSyncReplicas.contains(nodeID) { return false }
        return leaderOffsets.map { log.logEndOffset < $0.highWatermark } ?? true
    }

    /// Whether a pause of fetches may end: the disk works, and no answer waits for it.
    var canFetch: Bool {
        log.directory.failure == nil && fileWaitCount == 0 && !waitsForRepair && isWritten
    }

    /// Whether the replica fetches nothing until the first attempt to repair its log has ended. It would
    /// otherwise join the in-sync replicas, and might be elected. It does not wait if producers need it.
    var waitsForRepair: Bool {
        guard beganDamaged, let nodeID = fetcher?.context.nodeID else { return false }
        let inSync = assignment.inSyncReplicas
        return !inSync.contains(nodeID) && inSync.count >= assignment.neededInSyncReplicas
            && log.repairs.awaitsRepair
    }

    /// Whether all of the log is in its file. Only then may the leader be told where it ends.
    var isWritten: Bool { log.isInFiles }

    // MARK: What metadata says

    func update(_ new: PartitionAssignment) {
        invariant(new.topicID == topicID, "\(partition) is of topic ID \(topicID) and stays so")
        // What another leader said may be about records that this one does not have.
        let isElected = new.leaderEpoch != leaderEpoch
        if isElected { (leaderOffsets, inSyncAtElection) = (nil, new.inSyncReplicas) }
        let changesInSync = new.inSyncReplicas != assignment.inSyncReplicas
        let ignoredStart = assignment.leaderStart == .late
        assignment = new
        if isElected || fetcher.map({ new.inSyncReplicas.contains($0.context.nodeID) }) != true {
            leaveStream()
        }
        // Consumers that name their leader epoch have to learn of the election, and all of them leave a
        // follower that is not in sync.
        if isElected || changesInSync { wakeConsumers() }
        if log.configuration != new.settings { log.updateConfiguration(new.settings) }
        if ignoredStart { logAdvanced(log) }
        if isSynced { log.requestSync() }
    }

    /// Prepares the log for the records of another leader.
    func beginFetching() throws(LogError) {
        try log.compaction.limitPurgedEndOffset()
        beganDamaged = log.repairs.awaitsRepair
    }

    /// The log has moved to another directory.
    func move(to log: PartitionLog) {
        self.log.observer = nil
        self.log = log
        log.observer = self
        leaveStream()
        fetcher?.note(self)
    }

    /// Another role begins, or the partition is deleted.
    func end() {
        log.observer = nil
        fetcher?.remove(self)
        hasEnded = true
        wakeConsumers()
    }

    /// Goes back to fetching. Only fetched records make the replica join a stream again.
    func leaveStream() {
        fetchState.hasFetchedRecords = false
        guard let stream = stream.take() else { return }
        stream.remove(slot: streamSlot)
        // The next fetch reports all records as written.
        if log.syncedEndOffset < log.writtenEndOffset { try? log.writeTail() }
        fetcher?.note(self)
    }

    // MARK: Consumers

    public func read(
        from offset: Offset, maximumByteCount: Int, limit: ReadLimit, access: DiskAccess = .blocking
    ) throws(ReplicaError) -> LogReadResult {
        if hasEnded { throw .notLeader(partition) }
        return try readLog(from: offset, maximumByteCount: maximumByteCount, limit: limit, access: access)
    }

    /// Another leader would not relieve a follower of its consumers, so they are not counted.
    public func noteConsumed(byteCount: Int) {}

    public func wait(_ waiter: any FetchWaiter, part: Int, limit: ReadLimit) {
        fetchWaiters.add(waiter, part: part)
    }

    /// Has the fetches that wait here read again.
    public func wakeConsumers() { fetchWaiters.reuse(FetchWaiters.wake(fetchWaiters.takeAll())) }

    /// Fetches that wait here.
    public var waitingFetchCount: Int { fetchWaiters.unansweredCount }

    // MARK: Progress

    public func logAdvanced(_ log: PartitionLog) {
        followLeaderOffsets()
        fetcher?.note(self)
    }

    /// What did not reach the disk is fetched again, from where the log ends now.
    public func logLostAppends(_ log: PartitionLog, from offset: Offset, because error: LogError) {
        leaveStream()
        fetcher?.note(self)
    }

    func takeHighWatermark(_ offset: Offset) {
        leaderOffsets?.highWatermark = offset
        followLeaderOffsets()
    }

    /// Moves high watermark and log start to where the leader has them, as far as this log goes.
    private func followLeaderOffsets() {
        guard let leaderOffsets else { return }
        let before = log.highWatermark
        log.advanceHighWatermark(to: leaderOffsets.highWatermark)
        if log.highWatermark != before {
            invariant(
                before < log.highWatermark
                    && log.highWatermark <= min(leaderOffsets.highWatermark, log.writtenEndOffset),
                "\(partition): a follower's high watermark grows, up to the leader's and its own records")
            wakeConsumers()
        }
        let start = min(leaderOffsets.logStart, log.highWatermark)
        guard start > log.logStartOffset, assignment.leaderStart != .late else { return }
        // After a failure the offset stays unconfirmed, and `ReplicaManager.retry` writes it again.
        try? log.checkpoints.advanceLogStartDurably(to: ownStart(following: start))
        stream?.note(self)
    }

    // MARK: Answers of the leader

    /// What the next fetch says of this log.
    var request: ReplicaFetchPartition {
        ReplicaFetchPartition(
            partition: partition, topicID: topicID, fetchOffset: log.logEndOffset,
            syncedEndOffset: durableEndOffset, logStartOffset: log.checkpoints.confirmedLogStartOffset,
            currentLeaderEpoch: leaderEpoch, lastFetchedEpoch: log.latestLeaderEpoch ?? .none,
            wantsRecords: true)
    }

    /// Whether the last records may be of a leader that was replaced before it committed them. The present
    /// leader cannot tell if its log starts where this one ends: it has deleted their offsets and epochs.
    func endsUnconfirmed(at leaderLogStart: Offset, nodeID: Int32) -> Bool {
        leaderLogStart == log.logEndOffset && log.highWatermark < log.logEndOffset
            && !assignment.inSyncReplicas.contains(nodeID)
    }

    /// Whether an answer of the leader may remove records from the log.
    func mayTruncate(for fetched: FetchedPartition, nodeID: Int32) -> Bool {
        switch fetched.result {
        case .records: endsUnconfirmed(at: fetched.logStartOffset, nodeID: nodeID)
        case .diverging, .failed(.offsetOutOfRange): true
        case .failed: false
        }
    }

    /// The log is a part of the leader's. Appends the records that follow in it, queued on return.
    func append(_ records: BufferSlice?, highWatermark: Offset, logStart: Offset) throws(LogError) {
        if let records, records.byteCount > 0 {
            invariant(!hasEnded && leader != nil, "\(partition): only a follower appends fetched records")
            try appendBatches(records, highWatermark: highWatermark, logStart: logStart)
        }
        if logStart > log.logStartOffset { examineLeaderStart(logStart) }
        leaderOffsets = (highWatermark, logStart)
        hasStaleHighWatermark = false
        followLeaderOffsets()
    }

    private func appendBatches(_ records: BufferSlice, highWatermark: Offset, logStart: Offset)
        throws(LogError)
    {
        func append() throws(LogError) {
            _ = try log.appendAsFollower(
                records, leaderEpoch: leaderEpoch, leaderHighWatermark: highWatermark, durably: isSynced,
                // Kafka's leaders take a fetch offset for written records, so only pushed ones may wait.
                mayDeferWrite: stream != nil)
        }
        do { try append() } catch {
            guard case .unexpectedOffset(let found, _) = error, found < log.logEndOffset,
                max(log.logStartOffset, logStart) >= log.logEndOffset
            else { throw error }
            // The leader's log starts inside of a batch, because records were deleted. A log with nothing
            // behind that start begins with the whole batch; its start follows the leader's afterwards.
            try log.truncation.beginRestart(at: found, because: reasonBelowLeaderStart)
            try append()
        }
    }

    /// Where this log parts from the leader's (KIP-279, KIP-595). Where this log does not know the
    /// epoch that the leader named, it goes back to the one before, and the next fetch finds out more.
    func commonEndOffset(with diverging: DivergingEpoch) -> Offset {
        let known = log.endOffset(forLeaderEpoch: diverging.epoch)
        let endOffset = min(known?.endOffset ?? diverging.endOffset, log.logEndOffset)
        return known == nil || known?.epoch == diverging.epoch
            ? min(endOffset, diverging.endOffset) : endOffset
    }

    /// Removes the records that the leader does not have.
    func truncate(to endOffset: Offset, because reason: RemovalReason) throws(LogError) {
        leaderOffsets = nil
        if endOffset < log.logStartOffset {
            // Nothing of this log stays.
            try log.truncation.beginRestart(at: endOffset, because: reason)
        } else {
            try log.truncation.begin(to: endOffset, because: reason)
        }
        try log.compaction.limitPurgedEndOffset()
    }

    /// Drops all records and goes on where the leader's log starts: they are older than all of the leader's,
    /// or the leader has purged tombstones that would have to follow them.
    func startAnew(at leaderLogStart: Offset) throws(LogError) {
        leaderOffsets = nil
        // The leader of a tiered partition starts where its local records do, so these are not expired.
        let hasExpired = log.logEndOffset <= leaderLogStart && !log.isTiered
        try log.truncation.beginRestart(
            at: leaderLogStart, because: hasExpired ? reasonBelowLeaderStart : .freshCopy)
        log.retention.startsLate = assignment.leaderStart == .late
        try log.compaction.limitPurgedEndOffset()
    }
}
