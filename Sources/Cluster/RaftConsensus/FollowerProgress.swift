/// A Fetch request that the leader holds until there are new records, the high watermark advances or the
/// deadline passes.
struct ParkedFetch: Hashable, Sendable {
    let request: RequestNumber
    let offset: RaftOffset
    /// The high watermark that the fetching replica reported.
    let highWatermark: RaftOffset
    let deadline: Duration
}

/// The replication progress of a voter or observer, as the leader tracks it.
struct FollowerProgress: Hashable, Sendable {
    /// The offset up to which the replica has synced its log and that log matches the leader's. Nil until a
    /// fetch has shown that the logs match. The value never decreases: a replica keeps the records that it
    /// has synced from this leader, so a fetch from a lower offset can only be a delayed request.
    private(set) var endOffset: RaftOffset?
    /// When the replica last fetched in this epoch.
    private(set) var lastFetch: Duration?
    /// When the replica was last caught up with the leader's log end offset.
    private(set) var lastCaughtUp: Duration?
    private var leaderEndAtLastFetch: RaftOffset?
    /// When `leaderEndAtLastFetch` was noted. A keep-alive moves only `lastFetch`.
    private var leaderEndTime = Duration.zero
    var parked: ParkedFetch?

    /// Records a request that shows that the replica is alive, but not how far its log matches.
    mutating func heard(at now: Duration) { lastFetch = now }

    /// Records a fetch from `offset`, up to which the replica's log matches the leader's.
    mutating func fetched(from offset: RaftOffset, leaderEnd: RaftOffset, at now: Duration) {
        if offset >= leaderEnd {
            lastCaughtUp = now
        } else if let before = leaderEndAtLastFetch, offset >= before {
            // The replica now has all records that the leader had at the replica's previous fetch. So it
            // counts as caught up at the time of that fetch.
            lastCaughtUp = max(lastCaughtUp ?? leaderEndTime, leaderEndTime)
        }
        leaderEndAtLastFetch = leaderEnd
        leaderEndTime = now
        lastFetch = now
        endOffset = max(endOffset ?? offset, offset)
    }
}

/// The state that a node keeps only while it is the leader.
struct Leadership: Hashable, Sendable {
    /// The offset of the leader change record that began the epoch.
    let epochStart: RaftOffset
    let since: Duration
    var progress: [ReplicaKey: FollowerProgress] = [:]
    /// When the leader next sends BeginQuorumEpoch to voters that have not fetched recently.
    var nextAnnouncement: Duration

    /// The progress of a voter, looked up by node ID and, if the voter set has one, by directory ID.
    func progress(of voter: Voter) -> FollowerProgress? {
        if voter.key.directoryID != nil { return progress[voter.key] }
        // The voter's directory ID is unknown. If its node has fetched with several directory IDs, use the
        // progress of the one that fetched last.
        return progress.filter { $0.key.id == voter.key.id }.values
            .max { ($0.lastFetch ?? .zero) < ($1.lastFetch ?? .zero) }
    }
}
