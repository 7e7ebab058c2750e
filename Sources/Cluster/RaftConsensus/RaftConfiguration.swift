/// Time-outs and limits of a quorum's member. All members should have the same.
public struct RaftConfiguration: Hashable, Sendable {
    /// A follower without a response from its leader for this time, plus up to 25 % at random, starts an
    /// election. A leader resigns if no majority has fetched for 1.5 times this time.
    public var fetchTimeout: Duration
    /// The minimum time to wait for votes. Each wait is chosen at random between this time and twice as much.
    public var electionTimeout: Duration
    /// The longest time that a candidate waits after losing an election before it tries again.
    public var electionBackoff: Duration
    /// The time after which a request without a response is abandoned.
    public var requestTimeout: Duration
    /// The pause before the next fetch after an error or an unusable response.
    public var retryBackoff: Duration
    /// How long the leader may hold a fetch while it has nothing new. Must be well below `fetchTimeout`.
    public var fetchMaximumWait: Duration
    /// A replica can be added as a voter only if it was caught up with the leader within this time.
    public var caughtUpWithin: Duration
    /// The leader refuses proposals while at least this many records are uncommitted.
    public var maximumUncommittedRecords: Int64
    /// The maximum number of observers whose progress the leader tracks.
    public var maximumObservers: Int
    /// The leader stops tracking an observer that has not fetched for this time.
    public var observerTimeout: Duration
    /// Nodes to ask for the leader while no voters are known.
    public var bootstrapNodes: [Int32]

    public init(
        fetchTimeout: Duration = .milliseconds(500), electionTimeout: Duration = .milliseconds(250),
        electionBackoff: Duration = .milliseconds(100), requestTimeout: Duration = .milliseconds(500),
        retryBackoff: Duration = .milliseconds(20), fetchMaximumWait: Duration = .milliseconds(200),
        caughtUpWithin: Duration = .seconds(10), maximumUncommittedRecords: Int64 = 1 << 20,
        maximumObservers: Int = 10_000, observerTimeout: Duration = .seconds(300),
        bootstrapNodes: [Int32] = []
    ) {
        self.fetchTimeout = fetchTimeout
        self.electionTimeout = electionTimeout
        self.electionBackoff = electionBackoff
        self.requestTimeout = requestTimeout
        self.retryBackoff = retryBackoff
        self.fetchMaximumWait = fetchMaximumWait
        self.caughtUpWithin = caughtUpWithin
        self.maximumUncommittedRecords = maximumUncommittedRecords
        self.maximumObservers = maximumObservers
        self.observerTimeout = observerTimeout
        self.bootstrapNodes = bootstrapNodes
    }

    /// The largest factor by which time-outs grow when elections keep repeating (see `ElectionBackoff`).
    public static let maximumBackoffFactor = 8

    /// When the leader's process has ended, the voters start their pre-votes one after another, this far
    /// apart. On a local network, one voter's request reaches the others within that time.
    var turnAfterLoss: Duration { electionBackoff / 5 }

    /// A leader resigns if no majority of the voters has fetched for this time.
    var checkQuorumTimeout: Duration { fetchTimeout + fetchTimeout / 2 }
}
