public import RecordFormat

// The leader epochs of a log, by which replicas compare their logs.
extension PartitionLog {
    public var latestLeaderEpoch: LeaderEpoch? { leaderEpochs.latest?.epoch }

    /// Records that leader epoch `epoch` starts at `startOffset`, by default the log end offset. The epoch
    /// file is not written until a checkpoint's recovery point passes that offset. Before that, recovery can
    /// read the epoch from the batch headers.
    public func assignLeaderEpoch(_ epoch: LeaderEpoch, startOffset: Offset? = nil) throws(LogError) {
        try checkUsable()
        leaderEpochs.assign(epoch, startOffset ?? logEndOffset)
    }

    /// The leader epochs that the log has records of, and where they began; oldest first.
    public var knownLeaderEpochs: [EpochEntry] { leaderEpochs.entries }

    /// The leader epoch of the record at `offset`; nil where it is not known.
    public func leaderEpoch(at offset: Offset) -> LeaderEpoch? { leaderEpochs.epoch(for: offset) }

    /// The largest epoch at most `epoch` in this log, and the offset after its last record (KIP-101,
    /// KIP-279); nil when the log does not know.
    public func endOffset(forLeaderEpoch epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Offset)? {
        let (known, endOffset) = leaderEpochs.endOffset(for: epoch, logEndOffset: logEndOffset)
        return known == .none ? nil : (known, max(endOffset, logStartOffset))
    }

    /// The end by which replicas compare their logs. Holes count, because other copies can fill them. A hole
    /// at the end counts only up to the high watermark: no other replica need have the rest, and a leader
    /// with a hole that none can fill would stop its followers.
    public var comparableEnd: (epoch: LeaderEpoch, offset: Offset) {
        var end = logEndOffset
        for hole in repairs.damagedRanges.reversed() where hole.upperBound >= end {
            end = min(end, max(hole.lowerBound, highWatermark))
        }
        if end < logEndOffset { return (leaderEpochs.epoch(for: end - 1) ?? .none, end) }
        return (latestLeaderEpoch ?? .none, end)
    }

    /// Another log that ends in `epoch`, at this offset or before, has no committed record that this one
    /// lacks: it is a beginning of this log, or ends below the high watermark.
    public func coveredOffset(in epoch: LeaderEpoch) -> Offset {
        let shared = endOffset(forLeaderEpoch: epoch).flatMap { $0.epoch == epoch ? $0.endOffset : nil }
        return max(shared ?? .zero, highWatermark - 1)
    }
}
