internal import Base

/// Settings of all replicas of a lane. They may be exchanged at any time.
public struct ReplicationSettings: Sendable, Equatable {
    /// `replica.lag.time.max.ms`: a follower that has not caught up with the leader for so long leaves the
    /// in-sync replicas.
    public var maximumLag: Duration = .seconds(10)
    /// `replica.fetch.backoff.ms`: how long a follower waits after a failed fetch, of a partition or of all,
    /// at most. After an election the new leader may hear of it a moment later than its followers: so the
    /// first pauses are short.
    public var fetchBackoff: Duration = .seconds(1)
    /// How long a leader waits before it proposes a change of the in-sync replicas again.
    public var proposalBackoff: Duration = .milliseconds(500)
    /// `dmq.replica.stream.enable`.
    public var usesStreams = true
    /// The most bytes that a leader pushes on a stream before the follower has confirmed them.
    public var streamWindowByteCount = 10 << 20
    /// A stream on which nothing arrives for this long gets a ping.
    public var streamPingInterval: Duration = .seconds(10)
    /// `replica.socket.timeout.ms`: a stream is closed if nothing arrives for this long after a ping.
    public var streamTimeout: Duration = .seconds(30)
    /// The index of this lane. A leader with as many lanes has the same partitions on its lane of that index.
    public var lane = 0

    public init() {}

    private static let fetchPauses = Backoff(first: 10)

    /// The pause after a fetch that has failed, after `failureCount` others in a row.
    func fetchBackoff(after failureCount: Int) -> Duration {
        min(fetchBackoff, .milliseconds(Self.fetchPauses.pause(after: failureCount)))
    }
}
