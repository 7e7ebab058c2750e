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

    public init() {}

    private static let fetchPauses = Backoff(first: 10)

    /// The pause after a fetch that has failed, after `failureCount` others in a row.
    func fetchBackoff(after failureCount: Int) -> Duration {
        min(fetchBackoff, .milliseconds(Self.fetchPauses.pause(after: failureCount)))
    }
}
