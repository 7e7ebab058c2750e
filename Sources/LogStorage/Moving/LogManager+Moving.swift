internal import Base
public import RecordFormat
internal import SystemIO

extension LogManager {
    /// The running move of a partition's log to another log directory, if any.
    public func move(of partition: TopicPartition) -> LogMove? { moves[partition] }

    /// Creates an empty `-future` directory, so that the next startup restarts the move if it is unfinished.
    /// Durable once `target` is synced.
    ///
    /// - Parameter id: 128 random bits, for the name of a directory.
    public func announceMove(
        of partition: TopicPartition, to target: OpenedDirectory, id: (UInt64, UInt64)
    ) throws(LogError) {
        cancelMove(of: partition)
        let directory = target.directory
        let path = LogLayout.path(directory.path, LogLayout.directoryName(partition, .future, id: id))
        do {
            try directory.fileSystem.createDirectory(path)
        } catch {
            throw directory.writeFailed(error)
        }
        announcedMoves[partition] = (path, directory)
    }

    /// The log directory that an announced move goes to; nil when the move is over, or the log was deleted.
    public func announcedTarget(of partition: TopicPartition) -> LogDirectory? {
        announcedMoves[partition]?.directory
    }

    private func withdrawMove(of partition: TopicPartition) {
        guard let (path, directory) = announcedMoves.removeValue(forKey: partition) else { return }
        if directory.failure == nil { store.removeDirectory(path, of: directory) }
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
        // Pause compaction: it could remove a tombstone whose value was already copied.
        source.cancelCleaning()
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
        if let birth = source.birth {
            // The source has no records yet, so the copy's topic ID also becomes durable with the first
            // record.
            future.birth?.topicID = birth.topicID
            if let topicID = birth.topicID { try future.place.note(topicID) }
            return
        }
        let found = try PartitionMetadata.read(
            LogLayout.path(source.path, LogLayout.partitionMetadata), source.directory.fileSystem)
        guard let found else { return }
        do {
            try found.write(
                to: LogLayout.path(future.path, LogLayout.partitionMetadata), future.directory.fileSystem)
        } catch {
            throw future.directory.writeFailed(error)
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
        if move.target.directory.failure == nil {
            store.removeDirectory(move.future.path, of: move.target.directory)
        }
    }

    /// Completes a move that is nearly caught up: copies the rest, makes the copy the partition's log, and
    /// schedules the old log for removal. Blocks the lane for these writes. Durable on return.
    ///
    /// - Parameter id: 128 random bits, for the name of the old directory.
    /// - Returns: the new log; nil when there is more to copy first.
    public func finishMove(
        of partition: TopicPartition, id: (UInt64, UInt64)
    ) throws(LogError) -> PartitionLog? {
        guard let move = moves[partition] else { return nil }
        let (source, future, target) = (move.source, move.future, move.target)
        guard try move.finishCopying() else { return nil }
        try future.takeOver(source)
        // Checkpoint before the rename: otherwise a crash could lose the log start and expose deleted
        // records.
        note(try future.prepareCheckpoint(), of: future)
        try target.checkpoints.write()
        do {
            try future.directory.fileSystem.syncDirectory(future.path)
        } catch {
            throw future.directory.writeFailed(error)
        }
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

    /// Closes the source log of a finished move and schedules its removal. If its disk has failed, the next
    /// startup deals with the files.
    private func retire(_ source: PartitionLog, id: (UInt64, UInt64)) {
        source.abandon()
        checkpoints(of: source)?.remove(source.partition)
        unnamedLeftovers.append((source, id))
        putLeftoversAway()
    }

    /// Renames the old directory of a moved partition, or throws if the disk is full. Otherwise a new log
    /// could get that path and be renamed to `-delete` later.
    func putAwayLeftover(of partition: TopicPartition) throws(LogError) {
        putLeftoversAway()
        guard let leftover = unnamedLeftovers.first(where: { $0.log.partition == partition }) else { return }
        throw .noSpace(path: leftover.log.directory.path)
    }

    /// Renames the source directories of finished moves to `-delete`. On a full disk this is retried later;
    /// until then a startup would find both logs and keep the more advanced one.
    func putLeftoversAway() {
        guard !unnamedLeftovers.isEmpty else { return }
        unnamedLeftovers.removeAll { leftover in
            guard leftover.log.directory.failure == nil else { return true }
            do throws(LogError) {
                try putAway(leftover.log, id: leftover.id)
                return true
            } catch {
                logger.log(
                    .error, "moved log not removed",
                    [LogField("path", leftover.log.path), LogField("reason", error)])
                return false
            }
        }
    }
}
