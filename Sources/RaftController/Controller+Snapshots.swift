internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// What has to be done from time to time: snapshots of the metadata above all.
extension Controller {
    /// What the last snapshot has, and what came after it.
    struct SnapshotState {
        var endOffset = Offset.zero
        var byteCountBefore: Int64 = 0
        /// Since when something is in no snapshot, on the monotonic clock.
        var dirtySinceMilliseconds: UInt64?
        /// One is being written.
        var isUnderWay = false
    }

    /// What has to be done about once a second: ends users' sessions that are over, and begins a snapshot
    /// when it is time.
    /// - Returns: a snapshot to be written by whatever thread, and then handed to `finish`.
    public func beginMaintenance() -> SnapshotJob? {
        sessions.tick()
        if let job = beginPortableSnapshot() { return job }
        guard isRunning, let since = snapshotState.dirtySinceMilliseconds else { return nil }
        let age = Int64(timeSource.monotonicNanoseconds() / 1_000_000 - since)
        let byteCount = quorum.log.log.byteCount - snapshotState.byteCountBefore
        guard byteCount >= configuration.snapshotByteCount || age >= configuration.snapshotMilliseconds
        else { return nil }
        return beginSnapshot()
    }

    /// Begins a snapshot if the log has records after the last one that Kafka cannot read. Kafka starts from
    /// the newest snapshot, so it never gets to those before it.
    public func beginPortableSnapshot() -> SnapshotJob? {
        committed.unportableEndOffset > snapshotState.endOffset ? beginSnapshot() : nil
    }

    /// Takes over a snapshot that has been written.
    /// - Returns: whether it counts from now on.
    @discardableResult
    public func finish(_ job: SnapshotJob) -> Bool {
        snapshotState.isUnderWay = false
        guard isRunning, let result = job.result else { return false }
        let start: Offset
        do throws(IOError) {
            start = try result.get() ?? quorum.log.log.logStartOffset
        } catch {
            let reason = quorum.log.snapshotFailed(error)
            logger.log(.error, "metadata snapshot not written", [LogField("reason", reason)])
            return false
        }
        // One of the leader's may have come in between, or the log may have begun anew.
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

    /// `beginMaintenance` and what follows, in one go.
    /// - Returns: whether a snapshot was written.
    @discardableResult
    public func maintain() -> Bool { write(beginMaintenance()) }

    /// Writes a snapshot of what is committed, now.
    /// - Returns: whether there was something new to write, and it was written.
    @discardableResult
    public func writeSnapshot() -> Bool { write(beginSnapshot()) }

    private func write(_ job: SnapshotJob?) -> Bool {
        guard let job else { return false }
        job.write()
        return finish(job)
    }

    private func beginSnapshot() -> SnapshotJob? {
        guard isRunning, !snapshotState.isUnderWay, committedOffset > snapshotState.endOffset,
            !quorum.log.log.directory.isFull, !committed.transaction.isOpen,
            quorum.hasCommitted(committedOffset)
        else { return nil }
        snapshotState.isUnderWay = true
        let last = quorum.log.log.leaderEpoch(at: committedOffset - 1) ?? epoch
        return quorum.log.snapshotJob(
            image, voters: quorum.voters(before: committedOffset).records,
            MetadataSnapshotID(endOffset: committedOffset, epoch: last),
            lastTimestamp: committed.lastTimestamp)
    }
}
