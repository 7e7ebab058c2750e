public import RecordFormat

extension PartitionLog {
    /// The end by which replicas compare their logs. Holes count, because other copies can fill them. A hole
    /// at the end counts only up to the high watermark: no other replica need have the rest, and a leader
    /// with a hole that none can fill would stop its followers.
    public var comparableEnd: (epoch: LeaderEpoch, offset: Offset) {
        var end = logEndOffset
        for hole in damagedRanges.reversed() where hole.upperBound >= end {
            end = min(end, max(hole.lowerBound, highWatermark))
        }
        if end < logEndOffset { return (leaderEpochs.epoch(for: end - 1) ?? .none, end) }
        return (latestLeaderEpoch ?? .none, end)
    }
}
