internal import Base
internal import LogStorage
public import RecordFormat

// The high watermark of a partition with several replicas.
//
// Raft's leader may only count replicas of records of its own epoch: an older record can be on a majority and
// still lose the next election (Raft, figure 8). Kafka's partitions need no such rule. A leader is elected
// from the in-sync replicas, a set that the controller keeps, and never because its log is longer than
// others. So a record that all of them have is in the log of every broker that can be elected next, whatever
// epoch it is of. What has to be of the leader's own epoch is the report of what a replica has: a follower
// counts only with what it has said in a fetch of this leader epoch, after its log was found to be a part of
// the leader's (`takeProgress`). What it said to this leader in the epoch before still holds if no other
// broker led in between.
//
// A replica joins the in-sync replicas only when it has everything up to the start of the current leader
// epoch. A new leader may know of a high watermark that is too low, while records above it are committed; all
// of them are below that start.

extension LeaderReplica {
    /// Node IDs of the in-sync replicas (ISR), as the controller has confirmed them.
    public var inSyncReplicas: [Int32] { inSync.committed }

    /// The smallest log start offset of the leader and its live followers: records before it are deleted
    /// everywhere (DeleteRecords).
    public var lowWatermark: Offset {
        var offset = log.earliestOffset
        for follower in followers where context.brokerEpochs[follower.nodeID] != nil {
            offset = min(offset, follower.logStartOffset)
        }
        return offset
    }

    /// Whether records for a follower wait for the leader's throttle. Replicas that are in sync stay so: they
    /// are not throttled.
    public func isThrottled(follower nodeID: Int32) -> Bool {
        assignment.isThrottledAsLeader && !inSync.committed.contains(nodeID)
    }

    /// Whether a follower is in sync and has said that it has all records, so that the leader needs no report
    /// of it.
    public func hasAllInSync(follower nodeID: Int32) -> Bool {
        inSync.committed.contains(nodeID)
            && followers.contains {
                $0.nodeID == nodeID && $0.hasAll(upTo: log.writtenEndOffset, isSynced: isSynced)
            }
    }

    /// Lets the session of a follower that is out of sync skip the partition, if the follower has all records
    /// and only waits for the controller. `tick` wakes the session when a report can bring it in sync.
    /// - Returns: false if the next report of the follower is needed.
    public func park(follower nodeID: Int32) -> Bool {
        guard let index = followerIndex(of: nodeID), !mayJoin(followers[index]) || inSync.pending != nil,
            followers[index].hasAll(upTo: log.writtenEndOffset, isSynced: isSynced)
        else { return false }
        followers[index].isParked = true
        return true
    }

    /// Whether `acks=all` can be promised.
    var hasEnoughInSync: Bool {
        inSync.count >= assignment.minimumInSyncReplicas || inSync.count >= assignment.neededInSyncReplicas
    }

    // MARK: High watermark

    /// Moves the high watermark to what all replicas that count have. With fewer in-sync replicas than
    /// `min.insync.replicas` it stays: replicas that left last may be elected then, and have to have
    /// everything below it (KIP-966).
    /// - Returns: what they all have.
    @discardableResult
    func advanceHighWatermark() -> Offset {
        let isSynced = isSynced
        var endOffset = isSynced ? log.syncedEndOffset : log.writtenEndOffset
        var index = 0
        while index < followers.count {
            if followers[index].counts {
                endOffset = min(endOffset, followers[index].durableEndOffset(isSynced: isSynced))
            } else {
                invariant(
                    !inSync.counts(followers[index].nodeID),
                    "\(partition): the high watermark waits for every replica that may be elected")
            }
            index += 1
        }
        if hasEnoughInSync { log.advanceHighWatermark(to: endOffset) }
        return endOffset
    }

    /// Notes whether the high watermark waits for a follower: for one that is in sync, or is about to be. It
    /// waits for all that have caught up, as a follower would never get to a high watermark that moves with
    /// the leader's log.
    private func updateCount(_ index: Int, now: Duration? = nil) {
        let follower = followers[index]
        if inSync.counts(follower.nodeID) {
            followers[index].counts = true
        } else if let now {
            followers[index].counts = mayJoin(follower) && isCaughtUp(follower, now)
        } else {
            followers[index].counts = follower.counts && mayJoin(follower)
        }
    }

    private func isCaughtUp(_ follower: RemoteReplica, _ now: Duration) -> Bool {
        follower.isCaughtUp(
            log.writtenEndOffset, isSynced: isSynced, maximumLag: context.settings.maximumLag, now: now)
    }

    /// Whether a follower's broker is the one that is registered, and may lead: one that was started anew has
    /// to fetch again first, for its disk may have lost something (KIP-841, KIP-966).
    func mayJoin(_ follower: RemoteReplica) -> Bool {
        guard let epoch = follower.brokerEpoch, !assignment.barredReplicas.contains(follower.nodeID) else {
            return false
        }
        return context.brokerEpochs[follower.nodeID] == epoch
    }

    // MARK: Followers

    func followerIndex(of nodeID: Int32) -> Int? {
        followers.indices.first { followers[$0].nodeID == nodeID }
    }

    /// The replicas or the in-sync replicas may be others.
    func updateFollowers() {
        let wanted = assignment.replicas
        if wanted.count != followers.count + 1 || followers.contains(where: { !wanted.contains($0.nodeID) }) {
            for follower in followers where !wanted.contains(follower.nodeID) { endFeed(to: follower.nodeID) }
            followers = wanted.filter { $0 != nodeID }.map { id in
                followers.first { $0.nodeID == id } ?? RemoteReplica(nodeID: id)
            }
        }
        for index in followers.indices { updateCount(index) }
        lowWatermarkAdvanced()
    }

    /// Brokers have come, gone or been started anew.
    func brokersChanged() {
        for index in followers.indices {
            if let known = followers[index].brokerEpoch,
                let epoch = context.brokerEpochs[followers[index].nodeID],
                known < epoch
            {
                followers[index].forget()
            }
            updateCount(index)
        }
        beginWatch()
        replicasAdvanced()
        lowWatermarkAdvanced()
    }

    /// Takes over what a follower's fetch says about its log. Once for each fetch and partition, before the
    /// records are read.
    ///
    /// - Returns: nil, and the follower's log is a part of this one; or where the two part: the fetch is
    ///   answered with that and without records.
    /// - Throws: `offsetOutOfRange` where the follower's log ends before this one starts.
    public func takeProgress(
        _ progress: FollowerProgress, now: Duration
    ) throws(ReplicaError) -> DivergingEpoch? {
        if let endReason { throw endReason }
        guard let index = followerIndex(of: progress.nodeID) else {
            throw .unknownReplica(partition, nodeID: progress.nodeID)
        }
        try checkBrokerEpoch(progress, followers[index])
        guard progress.fetchOffset >= log.logStartOffset else { throw outOfRange(progress.fetchOffset) }
        guard progress.lastFetchedEpoch <= leaderEpoch else {
            throw .unknownLeaderEpoch(partition, asked: progress.lastFetchedEpoch, current: leaderEpoch)
        }
        // Such a follower would drop its log, which may have the only copy of what this one lacks. Or it
        // would copy a half-repaired compacted part, and pass for complete.
        if progress.fetchOffset < log.compaction.purgedEndOffset, log.repairs.lacksRecords {
            throw .log(partition, .awaitsRepair(reason: "a follower cannot copy a damaged log"))
        }
        if let diverging = divergence(of: progress) {
            if diverging == .wholeLog { followers[index].abandonCopy(progress) }
            return diverging
        }
        guard progress.fetchOffset <= log.writtenEndOffset else { throw outOfRange(progress.fetchOffset) }
        followers[index].recordProgress(
            progress, leaderEndOffset: log.writtenEndOffset, purgeCount: log.compaction.purgeCount,
            isSynced: isSynced,
            now: now)
        updateCount(index, now: now)
        proposeAddition(index, now)
        if watch == .none && needsTicks { beginWatch() }
        replicasAdvanced()
        lowWatermarkAdvanced()
        return nil
    }

    private func outOfRange(_ offset: Offset) -> ReplicaError {
        .log(
            partition, .offsetOutOfRange(requested: offset, start: log.logStartOffset, end: log.logEndOffset))
    }

    private func checkBrokerEpoch(
        _ progress: FollowerProgress, _ follower: RemoteReplica
    ) throws(ReplicaError) {
        let known = max(follower.brokerEpoch ?? -1, context.brokerEpochs[progress.nodeID] ?? -1)
        guard progress.brokerEpoch >= known else {
            throw .staleBrokerEpoch(
                partition, nodeID: progress.nodeID, asked: progress.brokerEpoch, current: known)
        }
    }

    // MARK: In-sync replicas

    /// | watch | time matters, as | left when |
    /// | --- | --- | --- |
    /// | none | the replicas of live brokers are in sync and have everything | something changes |
    /// | new | something has changed since the last tick | the next tick |
    /// | lasting | a follower or the controller is waited for | a tick finds nothing to wait for |
    enum Watch { case none, new, lasting }

    /// Something has changed, so that a follower may have fallen behind when the next tick comes.
    func beginWatch() {
        if watch != .none || followers.isEmpty || endReason != nil { return }
        watch = .new
        context.watched.append(self)
    }

    /// When all followers had everything, although they have not said so: what is watched only since the last
    /// tick was quiet until then. Nil: not known.
    var quietUntil: Duration? { watch == .new ? context.lastTick : nil }

    /// Looks for followers that have fallen behind, and sends proposals again that got no answer.
    /// - Parameter mayRemove: false after a pause of this broker, in which it heard of no follower.
    func tick(now: Duration, mayRemove: Bool) {
        let quietUntil = quietUntil
        watch = .none
        if followers.isEmpty || endReason != nil { return }
        if let proposal = inSync.takeDue(now) { context.propose(proposal) }
        for index in followers.indices {
            if inSync.committed.contains(followers[index].nodeID) {
                // A follower that has everything does not fetch again for longer than it may lag.
                let hasAll = followers[index].hasAll(upTo: log.writtenEndOffset, isSynced: isSynced)
                followers[index].beginLag(now, caughtUp: hasAll ? now : quietUntil)
            } else if followers[index].isParked, inSync.mayPropose(now), mayJoin(followers[index]) {
                followers[index].isParked = false
                wakeFollowers()
            }
            updateCount(index, now: now)
        }
        if mayRemove { proposeRemovals(now) }
        advanceSuccession(now: now)
        replicasAdvanced()
        if needsTicks { beginWatch() }
        if watch == .new { watch = .lasting }
    }

    private var needsTicks: Bool {
        if inSync.pending != nil || succession != nil { return true }
        let endOffset = log.writtenEndOffset
        return followers.contains {
            // Time changes nothing about a follower whose broker is away.
            inSync.committed.contains($0.nodeID)
                ? !$0.hasAll(upTo: endOffset, isSynced: isSynced)
                : $0.counts || context.brokerEpochs[$0.nodeID] != nil
        }
    }

    /// A follower that has caught up, with everything that may be committed, is to be in sync. Only as it has
    /// just said so: what it said before may be of a log that was lost with its directory.
    private func proposeAddition(_ index: Int, _ now: Duration) {
        let joining = followers[index]
        guard !inSync.committed.contains(joining.nodeID), inSync.mayPropose(now), mayJoin(joining),
            joining.hasAll(upTo: max(log.highWatermark, leaderEpochStartOffset), isSynced: isSynced),
            isCaughtUp(joining, now)
        else { return }
        propose { $0.nodeID == joining.nodeID || inSync.committed.contains($0.nodeID) }
    }

    private func proposeRemovals(_ now: Duration) {
        if !inSync.mayPropose(now) { return }
        let isBehind = { [self] (follower: RemoteReplica) in
            inSync.committed.contains(follower.nodeID) && !isCaughtUp(follower, now)
        }
        guard followers.contains(where: isBehind) else { return }
        propose { inSync.committed.contains($0.nodeID) && !isBehind($0) }
    }

    /// Proposes this broker and the followers for which `isMember` holds.
    func propose(successor: Int32? = nil, _ isMember: (RemoteReplica) -> Bool) {
        let members = assignment.replicas.compactMap { id -> InSyncProposal.Member? in
            if id == nodeID { return InSyncProposal.Member(nodeID: id, brokerEpoch: nil) }
            guard let follower = followers.first(where: { $0.nodeID == id }), isMember(follower) else {
                return nil
            }
            return InSyncProposal.Member(nodeID: id, brokerEpoch: follower.brokerEpoch)
        }
        invariant(members.contains { $0.nodeID == nodeID }, "\(partition): the leader stays in sync")
        for follower in followers where isMember(follower) && !inSync.committed.contains(follower.nodeID) {
            invariant(
                follower.hasAll(upTo: log.highWatermark, isSynced: isSynced),
                "\(partition): replica \(follower.nodeID) joins with all committed records")
        }
        let proposal = InSyncProposal(
            partition: partition, topicID: topicID, leaderEpoch: leaderEpoch,
            partitionEpoch: inSync.partitionEpoch, inSyncReplicas: members, successor: successor)
        inSync.propose(proposal)
        beginWatch()
        for index in followers.indices { updateCount(index) }
        context.propose(proposal)
    }

    /// As `InSyncReplicas.applyCommitted`, and counts the change.
    func takeInSync(_ replicas: [Int32], partitionEpoch: Int32) -> Bool {
        let before = inSync.committed
        guard inSync.applyCommitted(replicas, partitionEpoch: partitionEpoch) else { return false }
        if before != replicas { context.inSyncChanges.note(before, replicas) }
        for nodeID in before where !replicas.contains(nodeID) { endFeed(to: nodeID) }
        for index in followers.indices { updateCount(index) }
        return true
    }

    /// The controller has answered, or has not.
    func finish(_ proposal: InSyncProposal, _ outcome: InSyncOutcome, now: Duration) {
        guard inSync.pending?.proposal == proposal else { return }
        switch outcome {
        case .accepted(let epoch, let partitionEpoch, let replicas):
            // A removal counts when the metadata have it: the controller may have decided it with a greater
            // `min.insync.replicas` than is known here, and takes the removed replica for complete then.
            guard epoch == leaderEpoch, inSync.committed.allSatisfy(replicas.contains),
                takeInSync(replicas, partitionEpoch: partitionEpoch)
            else {
                return inSync.retry(at: now + context.settings.maximumLag)
            }
            inSync.finish()
            assignment.inSyncReplicas = replicas
            assignment.partitionEpoch = partitionEpoch
            // The controller has kept this leader, so it does not follow the plan any longer.
            if proposal.successor != nil { assignment.plannedLeader = nil }
        case .refused:
            inSync.withdraw(pausingUntil: now + context.settings.proposalBackoff)
        case .superseded:
            // Should no metadata come, the controller is asked again, and says which partition epoch is
            // right.
            inSync.retry(at: now + context.settings.maximumLag)
        case .unknown:
            inSync.retry(at: now + context.settings.proposalBackoff)
        }
        for index in followers.indices { updateCount(index) }
        followPlan()
        replicasAdvanced()
    }
}
