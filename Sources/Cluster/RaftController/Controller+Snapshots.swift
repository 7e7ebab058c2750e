internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RaftConsensus
internal import RecordFormat
internal import SystemIO

/// Periodic maintenance of the controller, mainly metadata snapshots.
extension Controller {
    /// Tracks the last snapshot and the log's growth since then, to decide when the next one is due.
    struct SnapshotState {
        var endOffset = Offset.zero
        var byteCountBefore: Int64 = 0
        /// When the oldest record that is in no snapshot was committed (monotonic clock); nil if there is
        /// none.
        var dirtySinceMilliseconds: UInt64?
        /// Whether a snapshot is being written.
        var isUnderWay = false
    }

    /// Expires the sessions of clients that hold leases or keys, and begins a snapshot if one is due. Call it
    /// about once a second.
    /// - Returns: the snapshot job, if any. Run its `write` on any thread, then pass the job to `finish`.
    public func beginMaintenance() -> SnapshotJob? {
        sessions.tick()
        // A node that runs alone has no other timer.
        repair.tick()
        if let job = beginPortableSnapshot() { return job }
        guard isRunning, let since = snapshotState.dirtySinceMilliseconds else { return nil }
        let age = Int64(timeSource.monotonicNanoseconds() / 1_000_000 - since)
        let byteCount = quorum.log.log.byteCount - snapshotState.byteCountBefore
        guard byteCount >= configuration.snapshotByteCount || age >= configuration.snapshotMilliseconds
        else { return nil }
        return beginSnapshot()
    }

    /// Begins a snapshot if that is needed to keep the metadata readable by Apache Kafka. Earlier dmq
    /// releases wrote some records that Kafka cannot read. Kafka loads the newest snapshot and skips the
    /// records before it, so a new snapshot hides them.
    public func beginPortableSnapshot() -> SnapshotJob? {
        committed.unportableEndOffset > snapshotState.endOffset ? beginSnapshot() : nil
    }

    /// Completes a snapshot job after `SnapshotJob.write`: tells Raft about the snapshot, and deletes the log
    /// that is no longer needed.
    /// - Returns: false if the write failed or the snapshot is obsolete.
    @discardableResult
    public func finish(_ job: SnapshotJob) -> Bool {
        snapshotState.isUnderWay = false
        guard isRunning, let result = job.result else { return false }
        if let damage = job.damage {
            quorum.noteDamage(damage)
            return false
        }
        let start: Offset
        do throws(IOError) {
            start = try result.get() ?? quorum.log.log.logStartOffset
        } catch {
            let reason = quorum.log.snapshotFailed(error)
            logger.log(.error, "metadata snapshot not written", [LogField("reason", reason)])
            return false
        }
        // Meanwhile a newer snapshot may have arrived from the leader, or the log may have been reset.
        guard job.id.endOffset > snapshotState.endOffset, quorum.hasCommitted(job.id.endOffset) else {
            return false
        }
        logger.log(.info, "metadata snapshot written", [LogField("snapshot", job.id)])
        let byteCountSince = max(quorum.log.log.byteCount - job.logByteCount, 0)
        quorum.snapshotTaken(job.id, mayStartAt: start)
        snapshotState.endOffset = job.id.endOffset
        snapshotState.byteCountBefore = quorum.log.log.byteCount - byteCountSince
        snapshotState.dirtySinceMilliseconds =
            committedOffset > job.id.endOffset ? timeSource.monotonicNanoseconds() / 1_000_000 : nil
        return true
    }

    /// Runs `beginMaintenance`, then writes and finishes a due snapshot on the calling thread.
    /// - Returns: whether a snapshot was written.
    @discardableResult
    public func maintain() -> Bool { write(beginMaintenance()) }

    /// Writes a snapshot of the committed metadata now, on the calling thread.
    /// - Returns: whether a snapshot was written; false also if nothing has changed since the last one.
    @discardableResult
    public func writeSnapshot() -> Bool { write(beginSnapshot()) }

    private func write(_ job: SnapshotJob?) -> Bool {
        guard let job else { return false }
        job.write()
        return finish(job)
    }

    private func beginSnapshot() -> SnapshotJob? {
        guard isRunning, !snapshotState.isUnderWay, committedOffset > snapshotState.endOffset,
            !quorum.log.log.directory.isFull,
            quorum.hasCommitted(committedOffset)
        else { return nil }
        let job = committedSnapshot()
        snapshotState.isUnderWay = job != nil
        return job
    }

    /// `offset` with the epoch of the record before it; nil if the log does not reach that far.
    func place(of offset: Offset) -> OffsetAndEpoch? {
        if let id = quorum.snapshot, id.endOffset == offset { return SnapshotID(id) }
        guard offset <= endOffset, let epoch = quorum.log.log.leaderEpoch(at: offset - 1) else { return nil }
        return OffsetAndEpoch(offset: RaftOffset(offset), epoch: RaftEpoch(epoch))
    }

    /// A job that writes the committed metadata; nil if no snapshot can end where they do.
    func committedSnapshot() -> SnapshotJob? {
        guard !committed.transaction.isOpen, let end = place(of: committedOffset) else { return nil }
        return quorum.log.snapshotJob(
            committed, voters: quorum.voters(before: committedOffset).records, MetadataSnapshotID(end))
    }
}
