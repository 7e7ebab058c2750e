internal import Base
public import RecordFormat
internal import SystemIO

/// Compaction of a log. The lane (thread) that owns the log plans a round, and a background thread writes the
/// compacted segments (`CleaningRound`). The lane then swaps them in, one at a time. A swap is rejected if
/// the segments to replace have changed since the plan was made.
public struct LogCompaction {
    let log: PartitionLog

    /// The offset at which the next compaction begins; it is stored in `cleaner-offset-checkpoint`. A value
    /// that is too low only repeats work. A value that is too high would leave records uncompacted.
    var firstDirtyOffset: Offset { max(log.cleaning.firstDirtyOffset, log.logStartOffset) }

    /// Sets the offset up to which the log is compacted, from its checkpoint, right after the log is opened.
    /// A value above the checkpointed recovery point is ignored. Compaction never passes the recovery point,
    /// so such a value dates from before a truncation.
    func restoreFirstDirtyOffset(_ offset: Offset) {
        log.cleaning.restore(offset <= min(log.checkpointed.recoveryPoint, log.logEndOffset) ? offset : .zero)
    }

    /// The error that has stopped compaction of this log until the next restart; nil if there is none.
    var uncleanableReason: String? { log.cleaning.uncleanableReason }

    /// Whether a compaction round is planned, running or waiting to be committed.
    public var isRunning: Bool { log.cleaning.cancellation != nil }

    // MARK: Planning

    /// Measures how much of the log can be compacted. Nil if `cleanup.policy` excludes compaction, a round is
    /// running, an earlier round failed, or the log is being moved or has file work.
    ///
    /// - Parameter afterCheckpoint: measures as if the current recovery point were already checkpointed.
    /// - Throws: `notInMemory` if `access` forbids waiting.
    func cleanability(afterCheckpoint: Bool = false, _ access: DiskAccess = .blocking) throws(LogError)
        -> Cleanability?
    {
        try log.checkUsable()
        // Finish an interrupted truncation first. Compaction uses the producer state to keep each producer's
        // last batch, so that state must not include batches that the truncation removes.
        if log.writer.state == .stalled { try log.writer.retry() }
        guard log.configuration.cleanupPolicy.contains(.compact), log.cleaning.cancellation == nil,
            log.cleaning.uncleanableReason == nil, log.cleaning.copyInProgress == nil, !log.isLeavingLane,
            !log.fileWork.hasJobs, !log.writer.owesSteps,
            !log.integrity.isRepairing, log.repairs.owedRepairs == RepairLeftovers()
        else { return nil }
        let firstDirty = firstDirtyOffset
        let asksNewest = log.configuration.minimumCompactionLagMilliseconds > 0
        let asksOldest = log.configuration.maximumCompactionLagMilliseconds < Int64.max && !isInOverduePause
        var known: [Cleanability.Segment] = []
        known.reserveCapacity(log.segments.count)
        for index in 0..<log.segments.count - 1 {
            let segment = log.segments[index]
            var facts = Cleanability.Segment(
                baseOffset: segment.baseOffset, nextBaseOffset: log.segments[index + 1].baseOffset,
                byteCount: segment.byteCount, isDamaged: segment.health.isDamaged || segment.health.isSuspect)
            if facts.nextBaseOffset > firstDirty {
                do {
                    if asksNewest || asksOldest { try segment.requireTimestamps(access) }
                    if asksNewest { facts.newestMilliseconds = try segment.newestMilliseconds() }
                    if asksOldest { facts.oldestMilliseconds = try segment.oldestMilliseconds() }
                } catch {
                    throw LogError(reading: error)
                }
            }
            known.append(facts)
        }
        let recoveryPoint =
            afterCheckpoint ? log.checkpoints.nextRecoveryPoint : log.checkpointed.recoveryPoint
        return Cleanability(
            known, firstDirtyOffset: firstDirty, bound: min(log.lastStableOffset, recoveryPoint),
            now: log.lane.expiryTime,
            configuration: log.configuration)
    }

    /// See `LogConfiguration.overduePauseMilliseconds`.
    private var isInOverduePause: Bool {
        guard let completion = log.cleaning.completionMilliseconds else { return false }
        let elapsed: UInt64 = log.lane.monotonicMilliseconds.subtractingSaturated(completion)
        return elapsed < log.configuration.overduePauseMilliseconds
    }

    /// Rolls the active segment if it has a record older than `max.compaction.lag.ms`, because only sealed
    /// segments are compacted. Does so at most once in that time: a producer with old timestamps would
    /// otherwise have the whole log compacted without a pause.
    /// - Returns: whether it has rolled.
    func rollIfOverdue(_ access: DiskAccess = .blocking) throws(LogError) -> Bool {
        let (lag, active) = (log.configuration.maximumCompactionLagMilliseconds, log.segments.active)
        let now = log.lane.monotonicMilliseconds
        guard lag < .max, log.configuration.cleanupPolicy.contains(.compact), active.byteCount > 0,
            log.cleaning.overdueRollMilliseconds.map({ now - $0 >= lag }) ?? true
        else { return false }
        try log.checkUsable()
        if active.firstTimestamp == nil { try active.requireTimestamps(access) }
        let oldest: Int64
        do { oldest = try active.oldestMilliseconds() } catch { throw LogError(reading: error) }
        guard log.lane.expiryTime.rawValue.subtractingSaturated(oldest) > lag else { return false }
        try log.rollUnlessBusy()
        guard log.writer.fill.baseOffset != active.baseOffset else { return false }
        log.cleaning.overdueRollMilliseconds = now
        return true
    }

    /// Begins a compaction round over the segments that `cleanability` covers, and returns its inputs. The
    /// caller ends the round with `finish` or `end`. Truncating or closing the log cancels
    /// it.
    func plan(_ cleanability: Cleanability, _ access: DiskAccess = .blocking) throws(LogError)
        -> CleanerPlan
    {
        try log.checkUsable()
        invariant(log.cleaning.cancellation == nil, "a second round for \(log.partition)")
        let count = cleanability.segmentCount
        var sources: [CleanerSource] = []
        sources.reserveCapacity(count)
        for index in 0..<count {
            let segment = log.segments[index]
            sources.append(
                CleanerSource(
                    baseOffset: segment.baseOffset, nextBaseOffset: log.segments[index + 1].baseOffset,
                    byteCount: segment.byteCount, createdMilliseconds: segment.createdMilliseconds))
        }
        let aborted = try log.abortedTransactions(
            from: sources.first?.baseOffset ?? .zero, upTo: cleanability.endOffset, access: access)
        var active: [ProducerID: ActiveProducer] = [:]
        for entry in log.producers.entries {
            let offsets = entry.lastBatch.map { entry.batch(at: 0).lastOffset...$0.lastOffset }
            active[entry.producerID] = ActiveProducer(
                recentLastOffsets: offsets, producerEpoch: entry.producerEpoch)
        }
        let cancellation = log.cleaning.beginRound()
        return CleanerPlan(
            partition: log.partition, cleanability: cleanability, directory: log.directory,
            path: log.place.path,
            configuration: log.configuration, sources: sources,
            deletedEndOffset: min(log.checkpointed.logStartOffset, log.logStartOffset),
            abortedTransactions: aborted,
            producers: active,
            now: log.lane.timeSource.clusterTime(), mayPurge: mayPurge, highWatermark: log.highWatermark,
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
        guard log.fileWork.isInBackground, log.directory.failure == nil else { return true }
        if hasUnsyncedMarkers(for: plan) { log.requestSync() }
        return !log.fileWork.hasJobs && !hasUnsyncedMarkers(for: plan)
    }

    /// Compaction removes records because of transaction markers below the plan's high watermark. These
    /// markers must be synced before the swap, so that a crash cannot lose them.
    private func hasUnsyncedMarkers(for plan: CleanerPlan) -> Bool {
        log.syncedEndOffset < min(plan.highWatermark, log.logEndOffset)
    }

    /// Starts replacing old segments with the compacted segment made from them. Reads continue, and use the
    /// new segment as soon as a crash cannot bring the old ones back.
    ///
    /// - Parameter then: called when the file work has ended, with its error.
    /// - Returns: false if the old segments have changed since planning, or if the new segment lacks
    ///   tombstones or markers that must now be kept (`mayPurge`). The caller must then end the compaction
    ///   round.
    func commit(
        _ group: CleanedGroup, of plan: CleanerPlan, then: @escaping (LogError?) -> Void = { _ in }
    ) throws(LogError) -> Bool {
        log.fileWork.finish()
        try log.checkUsable()
        guard log.cleaning.cancellation === plan.cancellation, !plan.cancellation.isCancelled,
            log.place.path == plan.path, let range = group.range(in: log.segments),
            group.purgedEndOffset == nil || mayPurge, try group.isWhole(in: log.place)
        else {
            try discard(group, of: plan)
            return false
        }
        if hasUnsyncedMarkers(for: plan) { try log.syncNow() }
        let swap: Swap
        do {
            swap = Swap(
                group: group, range: range, segment: try group.open(in: log.place),
                names: try log.place.openDirectory())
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
        try log.fileWork.start("compaction", { _ in CleanedSegmentWriter.discard(baseOffset, plan) }) { _ in }
    }

    /// Starts the first job of a swap, which leaves the old segments as they are.
    private func decide(_ swap: Swap, then: @escaping (LogError?) -> Void) throws(LogError) {
        let (group, names) = (swap.group, swap.names)
        // The job removes the producer snapshots below the segment's end.
        log.truncationState.invalidateCheckpoints()
        if let newest = log.snapshots.newestOffset, newest < group.nextBaseOffset, !group.isRepair {
            log.snapshots.forgetNewest()
        }
        let purged = log.cleaning.storedPurgedEnd()
        let work = { @Sendable (place: LogPlace) in try SegmentSwap.commit(group, in: place, names, purged) }
        try log.fileWork.start("compaction", work) { error in
            if let offset = group.purgedEndOffset, offset <= purged.withLock({ $0 }) {
                log.cleaning.purgedEndOffset = max(purgedEndOffset, offset)
            }
            // The directory of a deleted log is about to be renamed.
            guard error == nil, !log.isClosed else { return then(error) }
            if group.purgedEndOffset != nil { log.cleaning.purgeCount += 1 }
            swap.segment.health.mayEndEarly = log.segments[swap.range.upperBound - 1].health.mayEndEarly
            for source in log.segments.replace(swap.range, with: swap.segment) { source.files.release() }
            log.segments.readPositions.removeAll()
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
        try? log.fileWork.start("compaction", work) { error in
            // From now on the segment's files are opened by their final names.
            if error == nil { swap.segment.files.release() }
            then(error)
        }
    }

    /// Ends a compaction round after all its new segments were swapped in, and advances `firstDirtyOffset`.
    func finish(_ plan: CleanerPlan, _ summary: CleaningSummary) {
        guard log.cleaning.endRound(of: plan) else { return }
        log.cleaning.noteCleaned(upTo: summary.endOffset)
        if summary.endOffset >= plan.cleanability.endOffset {
            log.cleaning.completionMilliseconds = log.lane.monotonicMilliseconds
        }
        log.logger.log(
            .info, "log compacted",
            [
                LogField("partition", log.partition), LogField("firstDirtyOffset", summary.endOffset),
                LogField("keys", summary.keyCount), LogField("readBytes", summary.readByteCount),
                LogField("keptBytes", summary.keptByteCount),
                LogField("readRecords", summary.readRecordCount),
                LogField("keptRecords", summary.keptRecordCount),
                LogField("keylessRecords", summary.keylessRecordCount),
            ])
    }

    /// Ends a compaction round that failed or was cancelled. Segments that were already swapped in stay; a
    /// later round compacts the rest.
    func end(_ plan: CleanerPlan, because error: CleaningError) {
        guard log.cleaning.endRound(of: plan, because: error) else { return }
        if case .cancelled = error { return }
        if case .log(let cause) = error { log.repairs.suspect(cause) }
        log.logger.log(
            error.isPassing ? .warn : .error,
            error.isPassing
                ? "compaction postponed" : "log not compacted any more until the broker is restarted",
            [
                LogField("partition", log.partition), LogField("path", log.place.path),
                LogField("reason", error),
            ])
    }

    /// The log's records from `offset` on are gone.
    func noteTruncation(to offset: Offset) {
        log.cleaning.cancelRound()
        log.cleaning.noteTruncation(to: offset)
        log.cleaning.copyInProgress?.noteTruncation(to: offset)
    }

    // MARK: Purging; see CleaningState.swift

    /// The offset below which compaction may have removed expired tombstones or transaction markers.
    public var purgedEndOffset: Offset { log.cleaning.purgedEndOffset }

    /// How often it has removed some from a segment since the log was opened.
    public var purgeCount: Int { log.cleaning.purgeCount }

    /// Whether compaction may now remove expired tombstones and transaction markers.
    var mayPurge: Bool {
        log.observer?.defersPurging != true
            && log.lane.monotonicMilliseconds >= log.integrity.purgesFromMilliseconds
    }

    /// Sets `purgedEndOffset`, and queues the step that writes its file before the next append.
    func setPurgedEndOffset(_ offset: Offset) throws(LogError) {
        guard offset != purgedEndOffset else { return }
        let step = PurgedEndStep(
            offset, lowers: offset < purgedEndOffset, log.cleaning.storedPurgedEnd(), in: log.place)
        log.cleaning.purgedEndOffset = offset
        try log.writer.enqueue(step)
    }

    /// Lowers `purgedEndOffset` to at most the log end offset. Needed when the next records may come from
    /// another leader: after an unclean election, the offsets above the log end can hold different records.
    public func limitPurgedEndOffset() throws(LogError) {
        try setPurgedEndOffset(min(purgedEndOffset, log.logEndOffset))
    }

    /// Raises `purgedEndOffset` before a follower appends batches that have offset gaps below `gapEnd`. The
    /// follower cannot tell what the leader's compaction removed in the gaps, so it assumes that tombstones
    /// were removed. The offset is raised at least to the leader's high watermark, so that later gaps need no
    /// further file write.
    @inline(__always)
    func inheritPurge(gapEnd: Offset, leaderHighWatermark: Offset) throws(LogError) {
        guard gapEnd > .zero, gapEnd > purgedEndOffset, log.configuration.cleanupPolicy.contains(.compact)
        else { return }
        try setPurgedEndOffset(max(gapEnd, leaderHighWatermark))
    }
}

extension PartitionLog {
    public var compaction: LogCompaction { LogCompaction(log: self) }
}
