internal import LogStorage
internal import RecordFormat

// Followers whose logs end below a tombstone or transaction marker that compaction has purged from the
// leader's log (docs/decisions/0006-compaction.md).
//
// | the follower's log | the leader |
// | --- | --- |
// | ends at or above `purgedEndOffset` | serves it |
// | is empty | serves it, and notes `purgeCount`; but see `startsTooLate` |
// | was empty in this leadership and broker epoch, and nothing was purged since | serves it |
// | any other | answers `DivergingEpoch.wholeLog`: the follower drops its log |

extension DivergingEpoch {
    /// Tells a follower to drop its log and copy it again. No log knows this epoch, so followers of earlier
    /// releases truncate to the end offset, with the same result.
    static let wholeLog = DivergingEpoch(epoch: LeaderEpoch(.max), endOffset: .zero)
}

extension LeaderReplica {
    /// True while a follower on a live broker catches up: a purge would make it start over.
    public var defersPurging: Bool {
        followers.contains { mayJoin($0) && $0.logEndOffset < log.highWatermark }
    }

    /// What a follower has to remove before it gets records; nil if nothing. Unlike `takeProgress` this
    /// changes nothing, so it serves the later reads of a fetch that has waited.
    public func divergence(of progress: FollowerProgress) -> DivergingEpoch? {
        if let diverging = divergence(from: progress.fetchOffset, lastFetchedEpoch: progress.lastFetchedEpoch)
        {
            return diverging
        }
        if startsTooLate(progress) { return .wholeLog }
        guard progress.fetchOffset < log.compaction.purgedEndOffset, !progress.isLogEmpty else { return nil }
        let follower = followers.first { $0.nodeID == progress.nodeID }
        let isCopyCurrent =
            follower?.brokerEpoch == progress.brokerEpoch
            && follower?.copyPurgeCount == log.compaction.purgeCount
        return isCopyCurrent ? nil : .wholeLog
    }

    /// Whether a follower's log is empty, and starts after this one. An unclean election or a mirror may have
    /// replaced the records before its start, and it has no leader epoch that would show the divergence. The
    /// log of an in-sync replica stays, unless a mirror can copy the records again.
    private func startsTooLate(_ progress: FollowerProgress) -> Bool {
        progress.isLogEmpty && progress.logStartOffset == progress.fetchOffset
            && progress.fetchOffset > log.logStartOffset && !log.isTiered
            && (assignment.isMirrored || !inSync.counts(progress.nodeID))
    }
}
