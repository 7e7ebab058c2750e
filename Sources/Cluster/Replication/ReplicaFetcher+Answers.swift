internal import Base
internal import LogStorage
internal import RecordFormat
internal import SystemIO

// What a leader's answer about one partition does to the follower's log.
extension ReplicaFetcher {
    /// - Parameter asked: what `fetched` answers. The replica may have moved on since, by another answer or
    ///   an election: then the next request tells the leader.
    func handleFetchedPartition(
        _ fetched: FetchedPartition, _ asked: ReplicaFetchPartition, _ replica: FollowerReplica,
        _ now: Duration
    ) {
        let log = replica.log
        // Also records that are dropped below have crossed the network.
        if case .records(let records?) = fetched.result {
            context.countReceived?(records.byteCount, replica.topicNumber, leader, false)
        }
        // Half of the answers bring only a high watermark, which changes nothing that the leader has to know.
        if !fetched.isWithoutRecords || fetched.logStartOffset > log.logStartOffset { note(replica) }
        guard asked.currentLeaderEpoch == replica.leaderEpoch, asked.topicID == replica.topicID,
            asked.fetchOffset == log.logEndOffset, replica.stream == nil,
            replica.fetchState.retryTime == nil || replica.fetchState.isThrottled
        else { return }
        if log.isTiered, replica.awaitsSkip(after: fetched, context, now) { return delay(replica, now) }
        guard log.fileWork.isInBackground, replica.mayTruncate(for: fetched, nodeID: context.nodeID) else {
            return change(replica, now) { () throws(LogError) in try apply(fetched, asked, replica, now) }
        }
        applyWhenSettled(fetched, asked, replica, now, attemptsLeft: Self.truncationAttemptLimit)
    }

    /// The first attempt has the truncation planned, and the second uses the plan, unless the log has
    /// changed.
    private static let truncationAttemptLimit = 4

    /// After a failover hundreds of logs may diverge. Each is truncated in a turn of its own.
    private func applyWhenSettled(
        _ fetched: FetchedPartition, _ asked: ReplicaFetchPartition, _ replica: FollowerReplica,
        _ now: Duration, attemptsLeft: Int
    ) {
        pauseForFileWork(replica, now) { [self] in
            guard asked.currentLeaderEpoch == replica.leaderEpoch,
                asked.fetchOffset == replica.log.logEndOffset
            else { return }
            change(replica, now) { () throws(LogError) in
                do throws(LogError) {
                    try apply(fetched, asked, replica, now)
                } catch {
                    guard case .awaitsFileWork = error, attemptsLeft > 1 else { throw error }
                    applyWhenSettled(fetched, asked, replica, now, attemptsLeft: attemptsLeft - 1)
                }
            }
        }
    }

    /// Leaves a replica out of the requests until its log is settled.
    /// Then runs `step`, unless the replica has left or its log has moved, and waits for the file work of
    /// `step` too.
    func pauseForFileWork(
        _ replica: FollowerReplica, _ now: Duration, then step: @escaping () -> Void = {}
    ) {
        delay(replica, until: now)
        replica.fileWaitCount += 1
        let log = replica.log
        let resume = { [self] in
            if replica.fetcher === self, replica.log === log { step() }
            log.fileWork.after { [context] in
                replica.fileWaitCount -= 1
                context.hasEffects = true
            }
        }
        log.whenSettled { log.fileWork.after(resume) }
    }

    private func apply(
        _ fetched: FetchedPartition, _ asked: ReplicaFetchPartition, _ replica: FollowerReplica,
        _ now: Duration
    ) throws(LogError) {
        let log = replica.log
        switch fetched.result {
        case .records(let records):
            if replica.endsUnconfirmed(at: fetched.logStartOffset, nodeID: context.nodeID) {
                try replica.startAnew(at: fetched.logStartOffset)
            }
            countThrottled(records?.byteCount ?? 0, of: replica, now)
            try replica.append(
                records, highWatermark: fetched.highWatermark, logStart: fetched.logStartOffset)
            if records != nil { replica.fetchState.hasFetchedRecords = true }
            // Holds the next poll back until the records are written.
            if !replica.isWritten { note(replica) }
            replica.fetchState.failureCount = 0
            replica.fetchState.hasRefused = false
        case .diverging(let diverging) where diverging == .wholeLog:
            context.logger.log(
                .warn,
                log.latestLeaderEpoch == nil
                    ? "log is copied again: the leader has earlier records"
                    : "log is copied again: this replica may lack tombstones that compaction has removed",
                [LogField("partition", replica.partition), LogField("logEndOffset", log.logEndOffset)])
            try replica.startAnew(at: max(fetched.logStartOffset, .zero))
        case .diverging(let diverging):
            guard asked.lastFetchedEpoch == log.latestLeaderEpoch else { return }
            try context.truncate(replica, to: diverging, now: now)
        case .failed(.offsetOutOfRange):
            let start = fetched.logStartOffset
            guard start > log.logEndOffset || start >= .zero && log.logStartOffset == log.logEndOffset
            else { return delay(replica, now) }
            try replica.startAnew(at: start)
        case .failed: delay(replica, now)
        }
    }

    /// Appends records that the leader has pushed.
    /// - Parameter isRelayed: they came through the bucket.
    func append(
        _ records: BufferSlice, to replica: FollowerReplica, highWatermark: Offset, logStart: Offset,
        isRelayed: Bool = false, _ now: Duration
    ) {
        context.countReceived?(records.byteCount, replica.topicNumber, leader, isRelayed)
        change(replica, now) { () throws(LogError) in
            countThrottled(records.byteCount, of: replica, now)
            try replica.append(records, highWatermark: highWatermark, logStart: logStart)
        }
    }

    /// Counts the records of in-sync replicas too, so that all together keep to the rate.
    private func countThrottled(_ byteCount: Int, of replica: FollowerReplica, _ now: Duration) {
        if replica.assignment.isThrottledAsFollower { context.throttles.follower.record(byteCount, now: now) }
        if replica.assignment.isBalancerCopy, byteCount > 0 {
            context.throttles.copies.record(byteCount, now: now)
            context.copiedByteCount &+= byteCount
        }
    }

    /// Runs a change of the replica's log. If that fails, the replica fetches again after a pause.
    @inline(__always)
    private func change(_ replica: FollowerReplica, _ now: Duration, _ body: () throws(LogError) -> Void) {
        // Appends would pile up in memory, or block the lane when the page cache is full.
        if replica.log.directory.activity.pace == .hanging { return delay(replica, now) }
        do {
            try body()
        } catch .awaitsFileWork {
            pauseForFileWork(replica, now)
            // Back off, because the work may fail again and again.
            delay(replica, now)
        } catch {
            // Once is enough of what is tried again and again.
            if !replica.fetchState.hasRefused {
                context.logger.log(
                    .error, "records from the leader not appended",
                    [LogField("partition", replica.partition), LogField("reason", error)])
            }
            replica.fetchState.hasRefused = true
            delay(replica, now)
        }
    }
}
