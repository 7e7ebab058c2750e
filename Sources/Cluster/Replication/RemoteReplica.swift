internal import RecordFormat

/// What a leader knows of one of its followers.
struct RemoteReplica {
    let nodeID: Int32
    /// With which its broker fetched last; nil: it has not fetched from this leader.
    private(set) var brokerEpoch: Int64?
    /// Of the latest request that said so.
    private var requestNumber: UInt64?
    /// Unknown: -1.
    private(set) var logEndOffset = RemoteReplica.unknownOffset
    private(set) var syncedEndOffset = RemoteReplica.unknownOffset
    private(set) var logStartOffset = RemoteReplica.unknownOffset
    /// When it had everything that the leader had at that time. Nil: never, or not known yet.
    private(set) var caughtUpTime: Duration?
    /// Where the leader's log ended at some earlier fetch. When the follower gets there it has caught up with
    /// the leader of that time. Stays until then: each fetch of a busy partition finds a longer log.
    private var mark: (endOffset: Offset, time: Duration)?
    /// `PartitionLog.compaction.purgeCount` when the follower began to fill an empty log; nil if it has not.
    private(set) var copyPurgeCount: Int?
    /// Whether the high watermark waits for it.
    var counts = false
    /// Whether its fetch session skips the partition although it is out of sync; see `LeaderReplica.park`.
    var isParked = false
    /// The stream on which it gets this partition; nil while it fetches.
    var feed: (ReplicaFeed, slot: Int)?

    static let unknownOffset = Offset(-1)
    /// A follower has so many times longer for its first fetch of a partition that never had records. Its
    /// broker may have thousands of logs to create, and no producer waits for it.
    private static let creationFactor = 12

    init(nodeID: Int32) { self.nodeID = nodeID }

    /// The offset up to which the follower has the log as durably as an acknowledgement promises.
    func durableEndOffset(isSynced: Bool) -> Offset { isSynced ? syncedEndOffset : logEndOffset }

    /// Whether the follower has all of the leader's records, as durably as an acknowledgement promises.
    func hasAll(upTo leaderEndOffset: Offset, isSynced: Bool) -> Bool {
        durableEndOffset(isSynced: isSynced) >= leaderEndOffset
    }

    /// Takes over what a request says, unless a later one has arrived before it: the report of a sync goes
    /// another way than the fetch that waits for records, and may overtake it.
    /// - Parameter leaderEndOffset: up to which the follower could have read.
    mutating func recordProgress(
        _ progress: FollowerProgress, leaderEndOffset: Offset, purgeCount: Int, isSynced: Bool, now: Duration
    ) {
        if isOvertaken(progress) { return }
        endFeed()
        if progress.brokerEpoch != brokerEpoch { copyPurgeCount = nil }
        // The oldest count stays: the follower may still append the response to an earlier request.
        if progress.isLogEmpty && copyPurgeCount == nil { copyPurgeCount = purgeCount }
        requestNumber = progress.requestNumber
        brokerEpoch = progress.brokerEpoch
        let offsets = StreamOffsets(
            logEnd: progress.fetchOffset, syncedEnd: progress.syncedEndOffset ?? progress.fetchOffset,
            logStart: progress.logStartOffset)
        recordOffsets(offsets, leaderEndOffset: leaderEndOffset, isSynced: isSynced, now: now)
    }

    mutating func recordOffsets(
        _ offsets: StreamOffsets, leaderEndOffset: Offset, isSynced: Bool, now: Duration
    ) {
        logEndOffset = offsets.logEnd
        syncedEndOffset = min(offsets.syncedEnd, offsets.logEnd)
        logStartOffset = offsets.logStart
        if hasAll(upTo: leaderEndOffset, isSynced: isSynced) {
            caughtUpTime = now
            mark = nil
        } else if let reached = mark {
            guard hasAll(upTo: reached.endOffset, isSynced: isSynced) else { return }
            caughtUpTime = max(caughtUpTime ?? reached.time, reached.time)
            mark = (leaderEndOffset, now)
        } else {
            mark = (leaderEndOffset, now)
        }
    }

    func isOvertaken(_ progress: FollowerProgress) -> Bool {
        guard progress.brokerEpoch == brokerEpoch, let latest = requestNumber,
            let number = progress.requestNumber
        else { return false }
        return number < latest
    }

    /// The follower is told to drop its log. Its next fetch with an empty log begins a new copy.
    mutating func abandonCopy(_ progress: FollowerProgress) {
        if isOvertaken(progress) { return }
        copyPurgeCount = nil
        if progress.brokerEpoch == brokerEpoch { requestNumber = progress.requestNumber }
    }

    /// Whether the follower has been without everything for no longer than `maximumLag`.
    func isCaughtUp(_ leaderEndOffset: Offset, isSynced: Bool, maximumLag: Duration, now: Duration) -> Bool {
        guard let lag = lag(behind: leaderEndOffset, isSynced: isSynced, now: now) else { return false }
        let isCreatingLog = leaderEndOffset == .zero && brokerEpoch == nil
        return lag <= (isCreatingLog ? maximumLag * Self.creationFactor : maximumLag)
    }

    /// The time since the follower had everything, zero if it has; nil if that never was, or is not known.
    func lag(behind leaderEndOffset: Offset, isSynced: Bool, now: Duration) -> Duration? {
        if hasAll(upTo: leaderEndOffset, isSynced: isSynced) { return .zero }
        return caughtUpTime.map { now - $0 }
    }

    /// A replica in sync, of which nothing is known, gets its time from now on.
    /// - Parameter last: when it had everything, although it has not said so since; nil: not known.
    mutating func beginLag(_ now: Duration, caughtUp last: Duration?) {
        let known = caughtUpTime ?? now
        caughtUpTime = max(known, last ?? known)
    }

    /// The leader has refused its fetches for a while, so its lag counts from the next tick.
    mutating func restartLag() {
        caughtUpTime = nil
        mark = nil
    }

    /// What was known does not hold any more: its broker was started anew.
    mutating func forget() {
        endFeed()
        self = RemoteReplica(nodeID: nodeID)
    }

    mutating func endFeed() { if let (feed, slot) = feed.take() { feed.end(slot) } }
}
