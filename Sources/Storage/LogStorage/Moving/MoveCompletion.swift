internal import Base
internal import RecordFormat
internal import SystemIO

/// The end of a `LogMove`. Each stage waits for a disk in the background, and starts the next:
///
/// 1. The copy is synced while the source goes on, because that may take long.
/// 2. The source stops taking changes, and is synced.
/// 3. The rest is copied and synced.
/// 4. The copy takes over the state that is not in its batches, and is checkpointed.
/// 5. Its folder gets the partition's name.
///
/// After an error the source takes changes again.
final class MoveCompletion {
    private let move: LogMove
    private weak var manager: LogManager?
    private let then: (Result<PartitionLog?, LogError>) -> Void

    /// One job reads at most this much of the rest.
    private static let pieceByteCount = 1 << 20

    init(_ move: LogMove, in manager: LogManager, then: @escaping (Result<PartitionLog?, LogError>) -> Void) {
        (self.move, self.manager, self.then) = (move, manager, then)
    }

    private var source: PartitionLog { move.source }
    private var future: PartitionLog { move.future }

    /// Returns the continuation that runs `stage`, unless the previous one has failed or the move has ended.
    private func next(_ stage: @escaping () throws -> Void) -> (LogError?) -> Void {
        { [self] failure in
            guard manager?.move(of: move.partition) === move else { return then(.success(nil)) }
            do {
                if let failure { throw failure }
                try stage()
            } catch {
                let error = LogError(reading: error)
                if move.wait(after: error, then: { [self] in next(stage)(nil) }) { return }
                source.fileWorkState.isHandingOver = false
                then(.failure(error))
            }
        }
    }

    func begin() { next(syncCopy)(nil) }

    private func syncCopy() throws {
        // Creates what the copy lacks, even if the source is empty.
        _ = try move.nextSlice(maximumByteCount: 1)
        try future.checkChangeable()
        future.sync(then: next(stopSource))
    }

    private func stopSource() throws {
        // The first sync may have taken so long that much has been appended.
        let mustCatchUp = try !move.hasSyncedCopy && !move.isNearEnd(maximumByteCount: Self.pieceByteCount)
        move.hasSyncedCopy = true
        if mustCatchUp, !future.writer.executor.mayBlock { return then(.success(nil)) }
        try source.checkChangeable()
        source.fileWorkState.isHandingOver = true
        source.sync(then: next(copyRest))
    }

    private func copyRest() throws {
        guard let slice = try move.nextSlice(maximumByteCount: Self.pieceByteCount) else {
            guard future.logEndOffset == source.logEndOffset else { throw source.writer.interruption }
            takeOver()
            try future.compaction.setPurgedEndOffset(source.compaction.purgedEndOffset)
            return future.sync(then: next(checkpoint))
        }
        let bytes = Locked<BufferSlice?>(nil)
        let read = { @Sendable (_: LogPlace) in
            let batches = try LogMove.bytes(of: slice)
            bytes.withLock { $0 = batches }
        }
        let append = next { [self] in
            if let batches = bytes.withLock({ $0 }) { try move.append(batches) }
            future.sync(then: next(copyRest))
        }
        // The continuation receives the error.
        try? source.fileWork.start("move", read, then: append)
    }

    /// Gives the copy the source's state in memory.
    private func takeOver() {
        invariant(
            future.logEndOffset == source.logEndOffset, "\(future.path) would take over without all records")
        future.updateConfiguration(source.configuration)
        (future.producers, future.leaderEpochs) = (source.producers, source.leaderEpochs)
        future.cleaning.purgeCount = source.cleaning.purgeCount
    }

    private func checkpoint() throws {
        future.advanceHighWatermark(to: source.highWatermark)
        try future.advanceLogStart(to: source.logStartOffset)
        future.checkpoints.syncFiles(below: future.logEndOffset, withEpochs: true, then: next(rename))
    }

    private func rename() throws {
        // Before the rename: otherwise a crash could lose the log start and expose deleted records.
        let point = RecoveryPoint(recoveryPoint: future.logEndOffset, logStartOffset: future.logStartOffset)
        manager?.note(point, of: future)
        move.isCheckpointed = true
        let (checkpoints, folder) = (move.target.checkpoints, move.folder)
        let (final, written) = (FoundLog(move.partition, in: move.target).path, future.leaderEpochs)
        let work = { @Sendable (place: LogPlace) in
            defer { folder.withLock { [path = place.path] in $0 = path } }
            try checkpoints.write()
            try place.fileSystem.syncDirectory(place.path)
            try place.move(to: final)
        }
        let finish = next { [self] in
            future.place.noteMoved(to: final)
            // The source may have got a leader epoch or a high watermark meanwhile.
            takeOver()
            future.leaderEpochs.noteWritten(written)
            future.advanceHighWatermark(to: source.highWatermark)
            // An election may have lowered it. That step is owed, so a refusal does not lose it.
            try? future.compaction.setPurgedEndOffset(source.compaction.purgedEndOffset)
            then(.success(future))
        }
        // The continuation receives the error.
        try? future.fileWork.start("move", work, then: finish)
    }
}
