internal import Base

/// Lengthens a node's Raft time-outs when elections keep repeating.
///
/// If several epochs in a row end quickly and without new records, the leaders are probably not failing. More
/// likely the machines, disks or network are too slow for the time-outs, and each election adds to the load.
/// So from the third such epoch on, each one doubles the time-outs. They return to normal once an epoch lasts
/// long enough.
struct ElectionBackoff: Hashable, Sendable {
    /// The number of consecutive epochs that were short and had no proposed records.
    private var shortCount = 0
    /// When the current epoch began; nil until this process has seen an epoch change.
    private var epochBegan: Duration?
    /// The log end offset when the current epoch began.
    private var endOffset: RaftOffset = 0

    /// The maximum number of control records that a new leader appends by itself: a leader change record and,
    /// in the first epoch, records for kraft.version and the voter set. An epoch with no more records than
    /// this counts as idle.
    private static let recordsOfLeaders: Int64 = 3
    /// An epoch counts as short if it ends within this many fetch time-outs.
    private static let lastingTimeouts = 10
    /// Once an epoch has lasted this many fetch time-outs, the node returns to the configured time-outs.
    private static let forgettingTimeouts = 200

    private var multiple: Int { min(1 << max(shortCount - 2, 0), RaftConfiguration.maximumBackoffFactor) }

    /// Records the start of a new epoch, and counts the previous one if it was short and idle.
    mutating func noteEpoch(now: Duration, endOffset: RaftOffset, fetchTimeout: Duration) {
        let lasting = fetchTimeout * Self.lastingTimeouts * multiple
        let isShort = epochBegan.map { now < $0 + lasting } ?? false
        let isIdle = endOffset <= self.endOffset + Self.recordsOfLeaders
        // Stop counting at 10. By then the time-outs have already grown to their maximum.
        shortCount = isShort && isIdle ? min(shortCount + 1, 10) : 0
        epochBegan = now
        self.endOffset = endOffset
    }

    /// The factor by which the configured time-outs are currently multiplied.
    func factor(now: Duration, fetchTimeout: Duration) -> Int {
        guard let epochBegan, now < epochBegan + fetchTimeout * Self.forgettingTimeouts else { return 1 }
        return multiple
    }
}
