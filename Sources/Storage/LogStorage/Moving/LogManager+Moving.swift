internal import Base
public import RecordFormat
internal import SystemIO

extension LogManager {
    /// The running move of a partition's log to another log directory, if any.
    public func move(of partition: TopicPartition) -> LogMove? { moves[partition] }

    /// Records on disk that a log is to move to the log directory `target`, by creating an empty `-future`
    /// directory there as file work. If the move is unfinished at the next startup, it is restarted. The
    /// caller must call `awaitAnnouncement` and sync `target` to make this durable.
    ///
    /// - Parameter id: 128 random bits, for the name of a directory.
    public func announceMove(
        of partition: TopicPartition, to target: OpenedDirectory, id: (UInt64, UInt64)
    ) throws(LogError) {
        cancelMove(of: partition)
        let directory = target.directory
        let path = LogLayout.path(directory.path, LogLayout.directoryName(partition, .future, id: id))
        let job = OnceJob(in: directory) { try directory.fileSystem.createDirectory(path) }
        try fileWorker.start("move of \(partition)", in: directory, for: self) {
            if let failure = job.finish() { throw failure }
        } then: { _ in
        }
        announcedMoves[partition] = (path, directory, job)
    }

    /// Returns a function for another thread, which waits until the directory of `announceMove` exists, and
    /// returns false if that has failed.
    public func awaitAnnouncement(of partition: TopicPartition) -> @Sendable () -> Bool {
        { [job = announcedMoves[partition]?.job] in job?.finish() == nil }
    }

    /// The log directory to which `announceMove` said the partition's log will move. Nil once the move has
    /// ended or the log was deleted.
    public func announcedTarget(of partition: TopicPartition) -> LogDirectory? {
        announcedMoves[partition]?.directory
    }

    private func withdrawMove(of partition: TopicPartition) {
        guard let (path, directory, _) = announcedMoves.removeValue(forKey: partition) else { return }
        removeCopy(in: directory, then: {}) { path }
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
        let move = LogMove(of: source, to: target, id: id, worker: fileWorker)
        moves[partition] = move
        do throws(LogError) {
            try creations.begin(move.makeCreationStep(), of: move.future)
        } catch {
            cancelMove(of: partition)
            throw move.future.fileWorkState.creationFailure ?? error
        }
        logger.log(
            .info, "log is being moved",
            [
                LogField("partition", partition), LogField("from", source.path),
                LogField("to", target.directory.path),
            ])
        return move
    }

    /// Cancels a move and removes its copy; the log stays where it is.
    public func cancelMove(of partition: TopicPartition) {
        removeCopy(of: partition)
        withdrawMove(of: partition)
    }

    private func removeCopy(of partition: TopicPartition) {
        guard let move = moves.removeValue(forKey: partition) else { return }
        let (lastJob, folder, checkpoints) = (move.abandon(), move.folder, move.target.checkpoints)
        // A move that has failed at its end leaves the copy's entry, which must not outlast the folder.
        // That folder may have got the partition's name by the time of its removal.
        if move.isCheckpointed { checkpoints.remove(partition) }
        let free = move.isCheckpointed ? creations.reserveName(of: partition) : {}
        removeCopy(in: move.target.directory, then: free) {
            lastJob?.perform()
            if checkpoints.hasUnwrittenRemovals { try? checkpoints.write() }
            return folder.withLock { $0 }
        }
    }

    /// - Parameter prepare: runs in the job, and returns the folder to remove.
    private func removeCopy(
        in directory: LogDirectory, then: @escaping () -> Void, _ prepare: @escaping @Sendable () -> String
    ) {
        guard directory.failure == nil else { return then() }
        let remove = { @Sendable [store] in
            let path = prepare()
            guard try directory.fileSystem.attributes(of: path) != nil else { return }
            store.removeDirectory(path, of: directory, because: .otherCopy)
        }
        // `removeDirectory` logs its own errors.
        try? fileWorker.start("removal of a copy", in: directory, for: self, remove) { _ in then() }
    }

    /// Completes a move whose copy has nearly caught up; see `MoveCompletion`. The copy becomes the
    /// partition's log, and the old log is scheduled for removal.
    ///
    /// - Parameters:
    ///   - id: 128 random bits, for the name of the old directory.
    ///   - then: gets the new log; nil if there is more to copy first, or the move was cancelled. After an
    ///     error the log stays where it is.
    public func finishMove(
        of partition: TopicPartition, id: (UInt64, UInt64),
        then: @escaping (Result<PartitionLog?, LogError>) -> Void
    ) {
        guard let move = moves[partition] else { return then(.success(nil)) }
        MoveCompletion(move, in: self) { [weak self] result in
            if case .success(let log?) = result { self?.replace(move.source, by: log, id: id) }
            then(result)
        }.begin()
    }

    /// Closes the source of a finished move, and has its directory renamed to `-delete`. If the broker
    /// restarts before that, it finds both logs and keeps the one with the higher leader epoch and end
    /// offset.
    private func replace(_ source: PartitionLog, by log: PartitionLog, id: (UInt64, UInt64)) {
        moves[log.partition] = nil
        withdrawMove(of: log.partition)
        register(log)
        checkpoints(of: source)?.remove(source.partition)
        deletions.add(source, id: id)
        logger.log(.info, "log moved", [LogField("partition", log.partition), LogField("path", log.path)])
    }
}
