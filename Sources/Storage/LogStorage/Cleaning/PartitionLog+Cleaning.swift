internal import Base
public import RecordFormat
internal import SystemIO

// Compaction of a log. The lane (thread) that owns the log plans a round, and a background thread writes the
// compacted segments (`CleaningRound`). The lane then swaps them in, one at a time. A swap is rejected if the
// segments to replace have changed since the plan was made.
extension PartitionLog {
    /// The offset at which the next compaction begins; it is stored in `cleaner-offset-checkpoint`. A value
    /// that is too low only repeats work. A value that is too high would leave records uncompacted.
    public var firstDirtyOffset: Offset { max(cleaning.firstDirtyOffset, logStartOffset) }

    /// Sets the offset up to which the log is compacted, from its checkpoint, right after the log is opened.
    /// A value above the checkpointed recovery point is ignored. Compaction never passes the recovery point,
    /// so such a value dates from before a truncation.
    public func restoreFirstDirtyOffset(_ offset: Offset) {
        cleaning.restore(offset <= min(checkpointedRecoveryPoint, logEndOffset) ? offset : .zero)
    }

    /// The error that has stopped compaction of this log until the next restart; nil if there is none.
    public var uncleanableReason: String? { cleaning.uncleanableReason }

    /// Whether a compaction round is planned, running or waiting to be committed.
    public var isBeingCleaned: Bool { cleaning.cancellation != nil }

    // MARK: Planning

    /// Measures how much of the log can be compacted. Nil if `cleanup.policy` excludes compaction, a round is
    /// running, an earlier round failed, or the log is being moved or has file work.
    ///
    /// - Parameter afterCheckpoint: measures as if the current recovery point were already checkpointed.
    public func cleanability(afterCheckpoint: Bool = false) throws(LogError) -> Cleanability? {
        try checkUsable()
        // Finish an interrupted truncation first. Compaction uses the producer state to keep each producer's
        // last batch, so that state must not include batches that the truncation removes.
        if cutTarget != nil { try checkChangeable() }
        guard configuration.cleanupPolicy.contains(.compact), cleaning.cancellation == nil,
            cleaning.uncleanableReason == nil, copyInProgress == nil, !isLeavingLane, !hasFileWork,
            !integrity.isRepairing, owedRepairs == RepairLeftovers()
        else { return nil }
        let firstDirty = firstDirtyOffset
        let asksNewest = configuration.minimumCompactionLagMilliseconds > 0
        let asksOldest = configuration.maximumCompactionLagMilliseconds < Int64.max
        var known: [Cleanability.Segment] = []
        known.reserveCapacity(segments.count)
        for index in 0..<segments.count - 1 {
            let segment = segments[index]
            var facts = Cleanability.Segment(
                baseOffset: segment.baseOffset, nextBaseOffset: segments[index + 1].baseOffset,
                byteCount: segment.byteCount, isDamaged: segment.health.isDamaged || segment.health.isSuspect)
            if facts.nextBaseOffset > firstDirty {
                do {
                    if asksNewest { facts.newestMilliseconds = try segment.newestMilliseconds() }
                    if asksOldest { facts.oldestMilliseconds = try segment.oldestMilliseconds() }
                } catch {
                    throw LogError(reading: error)
                }
            }
            known.append(facts)
        }
        let recoveryPoint = afterCheckpoint ? nextRecoveryPoint : checkpointedRecoveryPoint
        return Cleanability(
            known, firstDirtyOffset: firstDirty, bound: min(lastStableOffset, recoveryPoint),
            now: lane.expiryTime,
            configuration: configuration)
    }

    /// Rolls the active segment if it has a record older than `max.compaction.lag.ms`, because only sealed
    /// segments are compacted. Does so at most once in that time: a producer with old timestamps would
    /// otherwise have the whole log compacted without a pause.
    /// - Returns: whether it has rolled.
    func rollIfOverdue() throws(LogError) -> Bool {
        let (lag, active) = (configuration.maximumCompactionLagMilliseconds, segments.active)
        let now = lane.monotonicMilliseconds
        guard lag < .max, configuration.cleanupPolicy.contains(.compact), active.byteCount > 0,
            cleaning.overdueRollMilliseconds.map({ now - $0 >= lag }) ?? true
        else { return false }
        try checkUsable()
        let oldest: Int64
        do { oldest = try active.oldestMilliseconds() } catch { throw LogError(reading: error) }
        guard lane.expiryTime.rawValue.subtractingSaturated(oldest) > lag else { return false }
        try rollUnlessBusy()
        guard segments.active !== active else { return false }
        cleaning.overdueRollMilliseconds = now
        return true
    }

    /// Begins a compaction round over the segments that `cleanability` covers, and returns its inputs. The
    /// caller ends the round with `finishCleaning` or `endCleaning`. Truncating or closing the log cancels
    /// it.
    public func planCleaning(_ cleanability: Cleanability) throws(LogError) -> CleanerPlan {
        try checkUsable()
        invariant(cleaning.cancellation == nil, "a second round for \(partition)")
        let count = cleanability.segmentCount
        var sources: [CleanerSource] = []
        sources.reserveCapacity(count)
        for index in 0..<count {
            let segment = segments[index]
            sources.append(
                CleanerSource(
                    baseOffset: segment.baseOffset, nextBaseOffset: segments[index + 1].baseOffset,
                    byteCount: segment.byteCount, createdMilliseconds: segment.createdMilliseconds))
        }
        let aborted = try abortedTransactions(
            from: sources.first?.baseOffset ?? .zero, upTo: cleanability.endOffset)
        var active: [ProducerID: ActiveProducer] = [:]
        for entry in producers.entries {
            let offsets = entry.lastBatch.map { entry.batch(at: 0).lastOffset...$0.lastOffset }
            active[entry.producerID] = ActiveProducer(
                recentLastOffsets: offsets, producerEpoch: entry.producerEpoch)
        }
        let cancellation = cleaning.beginRound()
        return CleanerPlan(
            partition: partition, cleanability: cleanability, directory: directory, path: place.path,
            configuration: configuration, sources: sources,
            deletedEndOffset: min(checkpointed.logStartOffset, logStartOffset), abortedTransactions: aborted,
            producers: active,
            now: lane.timeSource.clusterTime(), mayPurge: mayPurge, highWatermark: highWatermark,
            cancellation: cancellation)
    }

    // MARK: Committing

    /// A swap in progress, with all descriptors that it needs: after its first job it must not fail for lack
    /// of one.
    private struct Swap {
        let group: CleanedGroup
        /// The old segments. All else that removes segments waits for the log's file work.
        let range: Range<Int>
        let segment: LogSegment
        let names: any OpenDirectory
    }

    /// Whether `commit` can go ahead without waiting for the disk. If not, requests the sync that it needs.
    func prepareCommit(of plan: CleanerPlan) -> Bool {
        guard worksInBackground, directory.failure == nil else { return true }
        if hasUnsyncedMarkers(for: plan) { requestSync() }
        return !hasFileWork && !hasUnsyncedMarkers(for: plan)
    }

    /// Compaction removes records because of transaction markers below the plan's high watermark. These
    /// markers must be synced before the swap, so that a crash cannot lose them.
    private func hasUnsyncedMarkers(for plan: CleanerPlan) -> Bool {
        syncedEndOffset < min(plan.highWatermark, logEndOffset)
    }

    /// Starts replacing old segments with the compacted segment made from them. Reads continue, and use the
    /// new segment as soon as a crash cannot bring the old ones back.
    ///
    /// - Parameter then: called when the file work has ended, with its error.
    /// - Returns: false if the old segments have changed since planning, or if the new segment lacks
    ///   tombstones or markers that must now be kept (`mayPurge`). The caller must then end the compaction
    ///   round.
    public func commit(
        _ group: CleanedGroup, of plan: CleanerPlan, then: @escaping (LogError?) -> Void = { _ in }
    ) throws(LogError) -> Bool {
        finishFileWork()
        try checkUsable()
        guard cleaning.cancellation === plan.cancellation, !plan.cancellation.isCancelled,
            place.path == plan.path, let range = group.range(in: segments),
            group.purgedEndOffset == nil || mayPurge, try group.isWhole(in: place)
        else {
            try discard(group, of: plan)
            return false
        }
        if hasUnsyncedMarkers(for: plan) { try syncNow() }
        let swap: Swap
        do {
            swap = Swap(
                group: group, range: range, segment: try group.open(in: place),
                names: try place.openDirectory())
        } catch {
            try discard(group, of: plan)
            throw LogError(reading: error)
        }
        var failure: LogError?
        try decide(swap) { error in
            failure = error
            then(error)
        }
        if let failure { throw failure }
        return true
    }

    /// Starts removing the files of a compacted segment that is not swapped in.
    private func discard(_ group: CleanedGroup, of plan: CleanerPlan) throws(LogError) {
        let baseOffset = group.baseOffset
        try startFileWork("compaction", { _ in CleanedSegmentWriter.discard(baseOffset, plan) }) { _ in }
    }

    /// Starts the first job of a swap, which leaves the old segments as they are.
    private func decide(_ swap: Swap, then: @escaping (LogError?) -> Void) throws(LogError) {
        let (group, names) = (swap.group, swap.names)
        // The job removes the producer snapshots below the segment's end.
        truncations.invalidateCheckpoints()
        if let newest = snapshots.newestOffset, newest < group.nextBaseOffset, !group.isRepair {
            snapshots.forgetNewest()
        }
        let purged = Locked(purgedEndOffset)
        let work = { @Sendable (place: LogPlace) in try SegmentSwap.commit(group, in: place, names, purged) }
        try startFileWork("compaction", work) { [self] error in
            purgedEndOffset = purged.withLock { $0 }
            // The directory of a deleted log is about to be renamed.
            guard error == nil, !isClosed else { return then(error) }
            if group.purgedEndOffset != nil { purgeCount += 1 }
            swap.segment.health.mayEndEarly = segments[swap.range.upperBound - 1].health.mayEndEarly
            for source in segments.replace(swap.range, with: swap.segment) { source.releaseFiles() }
            readPositions.removeAll()
            complete(swap, then: then)
        }
    }

    /// Starts the second job of a swap, which removes the old segments.
    private func complete(_ swap: Swap, then: @escaping (LogError?) -> Void) {
        let (group, names) = (swap.group, swap.names)
        let covered = group.sources.dropFirst().map(\.baseOffset)
        let work = { @Sendable (place: LogPlace) in
            do throws(IOError) {
                try SegmentSwap.complete(
                    group.baseOffset, covered: covered, in: place, names, because: group.reason)
            } catch {
                // Recovery would complete this swap, so it cannot be undone.
                throw place.directory.fail(error)
            }
        }
        // `then` receives the error.
        try? startFileWork("compaction", work) { error in
            // From now on the segment's files are opened by their final names.
            if error == nil { swap.segment.releaseFiles() }
            then(error)
        }
    }

    /// Ends a compaction round after all its new segments were swapped in, and advances `firstDirtyOffset`.
    public func finishCleaning(_ plan: CleanerPlan, _ summary: CleaningSummary) {
        guard cleaning.endRound(of: plan) else { return }
        cleaning.noteCleaned(upTo: summary.endOffset)
        logger.log(
            .info, "log compacted",
            [
                LogField("partition", partition), LogField("firstDirtyOffset", summary.endOffset),
                LogField("keys", summary.keyCount), LogField("readBytes", summary.readByteCount),
                LogField("keptBytes", summary.keptByteCount),
                LogField("readRecords", summary.readRecordCount),
                LogField("keptRecords", summary.keptRecordCount),
                LogField("keylessRecords", summary.keylessRecordCount),
            ])
    }

    /// Ends a compaction round that failed or was cancelled. Segments that were already swapped in stay; a
    /// later round compacts the rest.
    public func endCleaning(_ plan: CleanerPlan, because error: CleaningError) {
        guard cleaning.endRound(of: plan, because: error) else { return }
        if case .cancelled = error { return }
        if case .log(let cause) = error { suspect(cause) }
        logger.log(
            error.isPassing ? .warn : .error,
            error.isPassing
                ? "compaction postponed" : "log not compacted any more until the broker is restarted",
            [LogField("partition", partition), LogField("path", place.path), LogField("reason", error)])
    }

    /// Cancels the running compaction. Its thread stops soon, and its unfinished segments are never swapped
    /// in.
    func cancelCleaning() { cleaning.cancelRound() }

    // MARK: Purging; see CleaningState.swift

    /// Whether compaction may now remove expired tombstones and transaction markers.
    var mayPurge: Bool {
        observer?.defersPurging != true && lane.monotonicMilliseconds >= integrity.purgesFromMilliseconds
    }

    /// Sets `purgedEndOffset` and starts writing it to its file. The next change of the log waits for that.
    func setPurgedEndOffset(_ offset: Offset, then: @escaping (LogError?) -> Void = { _ in }) throws(LogError)
    {
        guard offset != purgedEndOffset else { return }
        // A job that fails puts the earlier value back, so only one at a time may change it.
        finishFileWork()
        let previous = purgedEndOffset
        purgedEndOffset = offset
        let work = { @Sendable (place: LogPlace) in try place.write(purgedEndOffset: offset) }
        try startFileWork("purged end offset", holdsChanges: true, work) { [self] error in
            if error != nil { purgedEndOffset = previous }
            then(error)
        }
    }

    /// Lowers `purgedEndOffset` (below which compaction may have removed tombstones) to at most the log end
    /// offset. Needed when the next records may come from another leader: after an unclean election, the
    /// offsets above the log end can hold different records.
    public func limitPurgedEndOffset() throws(LogError) {
        guard purgedEndOffset > logEndOffset else { return }
        // Wait for the disk: the caller takes the partition offline, or retries, if the write fails.
        finishFileWork()
        var failure: LogError?
        try setPurgedEndOffset(min(purgedEndOffset, logEndOffset)) { failure = $0 }
        finishFileWork()
        if let failure { throw failure }
    }

    /// Raises `purgedEndOffset` before a follower appends batches that have offset gaps below `gapEnd`. The
    /// follower cannot tell what the leader's compaction removed in the gaps, so it assumes that tombstones
    /// were removed. The offset is raised at least to the leader's high watermark, so that later gaps need no
    /// further file write.
    /// - Throws: `awaitsFileWork` if the batches have to wait for the disk.
    func inheritPurge(gapEnd: Offset, leaderHighWatermark: Offset) throws(LogError) {
        guard gapEnd > purgedEndOffset, configuration.cleanupPolicy.contains(.compact) else { return }
        if !hasFileWork { try setPurgedEndOffset(max(gapEnd, leaderHighWatermark)) }
        if hasFileWork { throw .awaitsFileWork(path: path) }
    }
}
