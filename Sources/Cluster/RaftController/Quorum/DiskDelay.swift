/// Estimates for how long slow disks may hold up the messages of voters. This node's disk stands for all, as
/// with shared storage. The time that a vote takes shows the disks of the others.
struct DiskDelay {
    /// What is timed. The raw value is the number of syncs that it makes.
    enum Wait: Int { case log = 1, electionState = 3 }

    private var starts: [Wait: Duration] = [:]
    private var lastSync: (time: Duration, end: Duration) = (.zero, .zero)
    private var lastVote: (time: Duration, end: Duration) = (.zero, .zero)
    private var voteStart: Duration?

    /// A voter may have to finish a sync, store its election state, and sync a record before it is heard
    /// again.
    private static let syncsPerMessage = 6
    /// The configured time-outs have room for faster syncs, and a slower disk counts as failed.
    private static let syncTimes: ClosedRange<Duration> = .milliseconds(30) ... .seconds(5)
    /// A slow sync is forgotten after this many times its duration.
    private static let memoryFactor = 30

    mutating func begin(_ wait: Wait, now: Duration) { starts[wait] = starts[wait] ?? now }

    mutating func end(_ wait: Wait, now: Duration) {
        if let start = starts.removeValue(forKey: wait) { lastSync = ((now - start) / wait.rawValue, now) }
    }

    mutating func noteVoteRequest(now: Duration) { voteStart = now }

    /// Only the first vote of an election counts, so that one slow voter among fast ones changes nothing.
    mutating func noteVote(now: Duration) {
        if let start = voteStart.take() { lastVote = ((now - start) / Wait.electionState.rawValue, now) }
    }

    func current(now: Duration) -> Duration {
        var longest = Duration.zero
        for (wait, start) in starts { longest = max(longest, (now - start) / wait.rawValue) }
        if now < lastSync.end + lastSync.time * Self.memoryFactor { longest = max(longest, lastSync.time) }
        if now < lastVote.end + lastVote.time * Self.memoryFactor { longest = max(longest, lastVote.time) }
        if longest < Self.syncTimes.lowerBound { return .zero }
        return min(longest, Self.syncTimes.upperBound) * Self.syncsPerMessage
    }
}
