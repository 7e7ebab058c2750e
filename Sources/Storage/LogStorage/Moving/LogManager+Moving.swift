internal import Base
public import RecordFormat
internal import SystemIO

extension LogManager {
    /// The running move of a partition's log to another log directory, if any.
    public func move(of partition: TopicPartition) -> LogMove? { moves[partition] }

    /// Records on disk that a log is to move to the log directory `target`, by creating an empty `-future`
    /// directory there. If the move is unfinished at the next startup, it is restarted. The caller must sync
    /// `target` to make this durable.
    ///
    /// - Parameter id: 128 random bits, for the name of a directory.
    public func announceMove(
        of partition: TopicPartition, to target: OpenedDirectory, id: (UInt64, UInt64)
    ) throws(LogError) {
        cancelMove(of: partition)
        let directory = target.directory
        let path = LogLayout.path(directory.path, LogLayout.directoryName(partition, .future, id: id))
        try directory.writing { try directory.fileSystem.createDirectory(path) }
        announcedMoves[partition] = (path, directory)
    }

    /// The log directory to which `announceMove` said the partition's log will move. Nil once the move has
    /// ended or the log was deleted.
    public func announcedTarget(of partition: TopicPartition) -> LogDirectory? {
        announcedMoves[partition]?.directory
    }

    private func withdrawMove(of partition: TopicPartition) {
        guard let (path, directory) = announcedMoves.removeValue(forKey: partition) else { return }
        if directory.failure == nil { store.removeDirectory(path, of: directory, because: .otherCopy) }
    }

    /// Begins moving a log by creating an empty copy in `target`. Discards the copy of any earlier move.
    ///
    /// - Parameter id: 128 random bits, for the name of the copy's directory.
    public func beginMove(
        of partition: TopicPartition, to target: OpenedDirectory, id: (UInt64, UInt64)
    ) throws(LogError) -> LogMove {
        guard let source = logs[partition] else { throw .closed(path: "\(partition)") }
        invariant(source.directory !== target.directory, "\(partition) is moved to where it is")
        removeCopy(of: partition)
        try deletions.finish(partition)
        let directory = target.directory
        let path = LogLayout.path(directory.path, LogLayout.directoryName(partition, .future, id: id))
        do {
            let final = LogLayout.path(directory.path, LogLayout.directoryName(partition))
            if try directory.fileSystem.attributes(of: final) != nil {
                throw IOError(.rename, final, .alreadyExists)
            }
        } catch {
            throw LogError(reading: error)
        }
        var settings = source.configuration
        // The copy must accept every batch of the source, even those written under other settings.
        settings.maximumBatchByteCount = Int(Int32.max)
        settings.segmentMilliseconds = .max
        let future = try PartitionLog.open(
            LogOpening(partition: partition, path: path, configuration: settings), in: directory, lane: lane)
        let move = LogMove(of: source, to: target, future: future)
        moves[partition] = move
        // Pause compaction. It could remove a tombstone before it is copied, and the copy would keep the key.
        // A swap that has begun cannot be cancelled, so it has to end first.
        source.cancelCleaning()
        source.finishFileWork()
        source.copyInProgress = CopyInProgress()
        do {
            try copyMetadata(of: source, to: future)
            try move.begin()
        } catch {
            cancelMove(of: partition)
            throw LogError(reading: error)
        }
        logger.log(
            .info, "log is being moved",
            [LogField("partition", partition), LogField("from", source.path), LogField("to", directory.path)])
        return move
    }

    private func copyMetadata(of source: PartitionLog, to future: PartitionLog) throws {
        if let pendingCreation = source.pendingCreation {
            // The source has never held a record. As there, the copy's topic ID is synced with the first
            // append.
            future.pendingCreation?.topicID = pendingCreation.topicID
            if let topicID = pendingCreation.topicID { try future.place.note(topicID) }
            return
        }
        let found = try PartitionMetadata.read(
            LogLayout.path(source.path, LogLayout.partitionMetadata), source.directory.fileSystem)
        guard let found else { return }
        try future.directory.writing {
            try found.write(
                to: LogLayout.path(future.path, LogLayout.partitionMetadata), future.directory.fileSystem)
        }
    }

    /// Cancels a move and removes its copy; the log stays where it is.
    public func cancelMove(of partition: TopicPartition) {
        removeCopy(of: partition)
        withdrawMove(of: partition)
    }

    private func removeCopy(of partition: TopicPartition) {
        guard let move = moves.removeValue(forKey: partition) else { return }
        move.source.copyInProgress = nil
        move.future.abandon()
        let (path, directory) = (move.future.path, move.target.directory)
        // A move that has failed at its end leaves the copy's entry, which must not outlast the folder.
        let checkpoints = move.target.checkpoints
        checkpoints.remove(partition)
        let remove = { @Sendable [store] in
            if checkpoints.hasUnwrittenRemovals { try? checkpoints.write() }
            store.removeDirectory(path, of: directory, because: .otherCopy)
        }
        guard directory.failure == nil else { return }
        // `removeDirectory` logs its own errors.
        try? fileWorker.start("removal of \(path)", in: directory, for: self, remove) { _ in }
    }

    /// Completes a move whose copy has nearly caught up. Copies the remaining batches, makes the copy the
    /// partition's log, and schedules the old log for removal. Blocks the calling thread until this is
    /// durable.
    ///
    /// - Parameter id: 128 random bits, for the name of the old directory.
    /// - Returns: the new log; nil when there is more to copy first.
    public func finishMove(
        of partition: TopicPartition, id: (UInt64, UInt64)
    ) throws(LogError) -> PartitionLog? {
        guard let move = moves[partition] else { return nil }
        let (source, future, target) = (move.source, move.future, move.target)
        source.finishFileWork()
        guard try move.finishCopying() else { return nil }
        try awaitRevocation(of: partition, in: target.directory)
        try future.takeOver(source)
        // Checkpoint before the rename: otherwise a crash could lose the log start and expose deleted
        // records.
        note(try future.prepareCheckpoint(), of: future)
        try target.checkpoints.write()
        try future.directory.writing { try future.directory.fileSystem.syncDirectory(future.path) }
        try future.place.move(
            to: LogLayout.path(target.directory.path, LogLayout.directoryName(partition)))
        moves[partition] = nil
        withdrawMove(of: partition)
        register(future)
        retire(source, id: id)
        logger.log(
            .info, "log moved", [LogField("partition", partition), LogField("path", future.path)])
        return future
    }

    /// Closes the source log of a finished move and renames its directory to `-delete`, durably. On a full
    /// disk this is retried later. If the broker restarts before that, it finds both logs and keeps the one
    /// with the higher leader epoch and end offset.
    private func retire(_ source: PartitionLog, id: (UInt64, UInt64)) {
        checkpoints(of: source)?.remove(source.partition)
        deletions.add(source, id: id)
        // The job logs its failure.
        try? deletions.finish(source.partition)
    }
}
