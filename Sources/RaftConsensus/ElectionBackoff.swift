internal import Base

/// How much longer than configured a node waits for others.
///
/// Epochs that follow each other quickly and bring nothing but their leaders are no sign of leaders that
/// fail, but of machines, disks or a network that are slower than the time-outs, and each election adds to
/// their load. From the third such epoch in a row on the time-outs double with each, until one lasts.
struct ElectionBackoff: Hashable, Sendable {
    /// Epochs in a row that were short and idle.
    private var shortCount = 0
    /// Nil before the first that this process has seen.
    private var epochBegan: Duration?
    /// The log's end at the epoch's beginning.
    private var endOffset: RaftOffset = 0

    /// What a leader appends of its own accord: that it leads, and at first the voters and their version.
    private static let recordsOfLeaders: Int64 = 3
    /// An epoch lasts when it is as long as so many fetch time-outs.
    private static let lastingTimeouts = 10
    /// After so many of them a node tries what is configured again: things may have become better.
    private static let forgettingTimeouts = 200

    private var multiple: Int { min(1 << max(shortCount - 2, 0), RaftConfiguration.highestPatience) }

    /// An epoch has begun.
    mutating func noteEpoch(now: Duration, endOffset: RaftOffset, fetchTimeout: Duration) {
        let lasting = fetchTimeout * Self.lastingTimeouts * multiple
        let isShort = epochBegan.map { now < $0 + lasting } ?? false
        let isIdle = endOffset <= self.endOffset + Self.recordsOfLeaders
        // More would double nothing any more.
        shortCount = isShort && isIdle ? min(shortCount + 1, 10) : 0
        epochBegan = now
        self.endOffset = endOffset
    }

    /// By what time-outs are multiplied.
    func factor(now: Duration, fetchTimeout: Duration) -> Int {
        guard let epochBegan, now < epochBegan + fetchTimeout * Self.forgettingTimeouts else { return 1 }
        return multiple
    }
}
