internal import Base
public import LogStorage
public import RecordFormat

// A follower that is empty, or behind the leader's local records, does not copy what is in tiered storage
// (KIP-1023). It loads the producer state of the last uploaded segment, and continues after that segment.

/// A follower's attempt to skip the uploaded records.
struct TierSkip {
    /// Without the bucket or current metadata for this long, the follower copies all that the leader has.
    static let longestWait = Duration.seconds(10)

    var deadline: Duration?
    /// The log is empty because of a skip, and does not skip again just because more was uploaded.
    var isDone = false
}

extension FollowerReplica {
    /// Where the log starts if the leader's starts at `start`. A tiered replica keeps to its own local
    /// retention, unless it is out of sync: the leader could not tell whether its earlier records are right.
    @inline(never)
    func ownStart(following start: Offset) -> Offset {
        guard let tier = log.configuration.remoteTier, let nodeID = fetcher?.context.nodeID,
            assignment.inSyncReplicas.contains(nodeID)
        else { return start }
        return min(start, tier.startOffset)
    }

    /// Whether the follower ignores an answer of its leader, because it is about to skip.
    @inline(never)
    func awaitsSkip(after fetched: FetchedPartition, _ context: ReplicaContext, _ now: Duration) -> Bool {
        guard let tier = log.configuration.remoteTier, let prepare = context.prepareSkip else { return false }
        switch fetched.result {
        case .failed(.offsetOutOfRange) where fetched.logStartOffset > log.logEndOffset: break
        case .records:
            let isNew = log.logStartOffset == log.logEndOffset && !skip.isDone
            if isNew && log.logEndOffset < tier.endOffset { break }
            if endsUnconfirmed(at: fetched.logStartOffset, nodeID: context.nodeID) { break }
            skip = TierSkip()
            return false
        default: return false
        }
        let deadline = skip.deadline ?? now + TierSkip.longestWait
        skip.deadline = deadline
        guard now < deadline else { return false }
        if tier.endOffset >= fetched.logStartOffset { prepare(self) }
        return true
    }
}

extension ReplicaManager {
    /// Sets the function that loads the producer state for a follower, and calls `skip` in a later turn.
    public func onUploadedRecords(_ prepare: ((FollowerReplica) -> Void)?) { context.prepareSkip = prepare }

    /// Has a follower continue at `offset`, a committed end of its uploaded records, if it still wants to.
    public func skip(
        _ follower: FollowerReplica, to offset: Offset, producers: [ProducerEntry], now: Duration
    ) {
        guard self.follower(of: follower.partition) === follower else { return }
        follower.fetcher?.pauseForFileWork(follower, now) { [context] in
            let log = follower.log
            guard follower.skip.deadline != nil, log.logEndOffset <= offset,
                offset <= log.configuration.remoteTier?.endOffset ?? .zero,
                log.directory.activity.pace != .hanging
            else { return }
            follower.leaderOffsets = nil
            do throws(LogError) {
                try log.tiering.restart(at: offset, producers: producers)
                follower.skip.isDone = true
            } catch {
                context.logger.log(
                    .error, "uploaded records not skipped",
                    [LogField("partition", log.partition), LogField("reason", error)])
            }
        }
    }
}
