internal import Base
public import RecordFormat
public import SystemIO

/// Moves a log to another log directory while the log stays in use (KIP-113). Used only on the lane (thread)
/// that owns the log.
///
/// The copy is a separate log in a `-future` directory, and appends batches as a follower does. It replaces
/// the source once it has all records durably, with no append in between. After a crash, startup finds one of
/// these:
///
/// - The source and the `-future` copy. Startup removes the copy and restarts the move.
/// - Two logs with the partition's normal name. Startup keeps the one with the higher leader epoch and end
///   offset, which has every acknowledged record, and renames the other to `-stray`.
/// - The new log, and the source renamed to `-delete`. The move is complete.
public final class LogMove: @unchecked Sendable {
    // @unchecked: other threads only pass the reference along. Only the thread that owns the logs uses it.

    public let source: PartitionLog
    /// The copy of the log in the target directory.
    public let future: PartitionLog
    let target: OpenedDirectory

    /// The path of the copy, which a job changes at the end.
    let folder: Locked<String>
    /// Whether the copy was synced once, and whether the target's checkpoints list it.
    var (hasSyncedCopy, isCheckpointed) = (false, false)
    private var hasBegun = false
    /// The loads from the disk since the last slice.
    private var loadCount = 0

    init(of source: PartitionLog, to target: OpenedDirectory, id: (UInt64, UInt64), worker: FileWorker) {
        let name = LogLayout.directoryName(source.partition, .future, id: id)
        let path = LogLayout.path(target.directory.path, name)
        var settings = source.configuration
        // The copy must accept every batch of the source, even those written under other settings.
        settings.maximumBatchByteCount = Int(Int32.max)
        settings.segmentMilliseconds = .max
        (self.source, self.target, folder) = (source, target, Locked(path))
        future = PartitionLog(
            .planned(at: path, source.partition, source.topicID, settings, in: target, source.lane),
            lane: source.lane)
        future.fileWorkState.worker = worker
        // Pause compaction. It could remove a tombstone before it is copied, and the copy would keep the key.
        source.cleaning.cancelRound()
        source.cleaning.copyInProgress = CopyInProgress()
    }

    func makeCreationStep() -> CreationStep {
        let (directory, sourcePlace, topicID) = (target.directory, source.place.copy(), source.topicID)
        let opening = LogOpening(partition: partition, path: future.path, configuration: future.configuration)
        let final = FoundLog(partition, in: target).path
        return CreationStep { context in
            // Not an `IOError`, which would take the directory offline.
            if try directory.fileSystem.attributes(of: final) != nil {
                throw LogError.io(IOError(.rename, final, .alreadyExists))
            }
            // A log that was opened without the cluster's metadata does not know its ID.
            let topicID =
                try topicID
                ?? PartitionMetadata.read(ofLog: sourcePlace.path, sourcePlace.fileSystem)?.topicID
            var recovered = try PartitionLog.recover(opening, in: directory, context)
            try recovered.identify(nil, orWrite: topicID)
            return recovered
        } onUnused: { log, _ in
            log.abandon()
        }
    }

    /// Closes the copy, and lets the source go on as before.
    /// - Returns: the job that may still change the copy's files.
    func abandon() -> OnceJob? {
        (source.cleaning.copyInProgress, source.fileWorkState.isHandingOver) = (nil, false)
        future.abandon()
        return future.writer.abandonedJob
    }

    /// Whether the source takes no changes, because the move is about to end.
    public var isHandingOver: Bool { source.fileWorkState.isHandingOver }

    public var partition: TopicPartition { source.partition }
    public var targetPath: String { target.directory.path }
    /// The number of offsets that are not copied yet.
    public var lag: Int64 { max(source.logEndOffset.rawValue - future.logEndOffset.rawValue, 0) }

    /// The file range of the next batches to copy; nil if all written batches are copied.
    /// - Parameter maximumByteCount: limits the size of the range, but it always has at least one batch.
    /// - Throws: an error for `wait`, if the lane would have to wait for a disk.
    public func nextSlice(maximumByteCount: Int) throws(LogError) -> LogSlice? {
        try future.checkUsable()
        if future.writer.executor.mayBlock { source.fileWork.finish() }
        // A swap of compacted segments cannot be cancelled, so it has to end first. And batches are read no
        // faster than the copy writes them.
        guard hasBegun || !source.fileWork.hasJobs, future.writer.executor.mayBlock || isCopyReady else {
            throw .awaitsFileWork(path: future.path)
        }
        try followTruncation()
        // Retention may have deleted records that were not copied yet.
        if !hasBegun || future.logEndOffset < source.logStartOffset { try begin() }
        // The log start offset may lie inside the first batch; that batch is copied whole.
        let slice = try read(from: max(future.logEndOffset, source.logStartOffset), maximumByteCount)
        loadCount = 0
        return slice
    }

    private var isCopyReady: Bool { future.writer.isIdle || future.writer.state == .stalled }

    private func read(from offset: Offset, _ byteCount: Int) throws(LogError) -> LogSlice? {
        try source.read(
            from: offset, maximumByteCount: byteCount, limit: .logEnd,
            access: source.fileWork.access(afterLoads: loadCount)
        ).slice
    }

    /// Calls `then` when the call that has thrown `error` can be repeated.
    /// - Returns: false if that is of no use.
    public func wait(after error: LogError, then: @escaping () -> Void) -> Bool {
        switch error {
        case .notInMemory(let read):
            loadCount += 1
            source.fileWork.load(read, then: then)
        case .awaitsFileWork: future.whenSettled { [source] in source.fileWork.after(then) }
        default: return false
        }
        return true
    }

    /// Whether the source log was truncated since the last call of `nextSlice`. If so, the batches that call
    /// returned must be discarded, and an error from reading them can be ignored.
    public var isSliceStale: Bool { source.cleaning.copyInProgress?.truncatedOffset != nil }

    /// Applies a truncation of the source log to the copy.
    private func followTruncation() throws(LogError) {
        guard let offset = source.cleaning.copyInProgress?.truncatedOffset else { return }
        if offset > future.logStartOffset {
            try future.truncation.begin(to: offset, because: .otherCopy)
        } else {
            try future.truncation.beginRestart(at: .zero, because: .otherCopy)
            hasBegun = false
        }
        source.cleaning.copyInProgress?.truncatedOffset = nil
    }

    /// Restarts the copy, empty, at the base offset of the source's first batch.
    private func begin() throws(LogError) {
        let start = try read(from: source.logStartOffset, 1)?.firstOffset ?? source.writtenEndOffset
        if future.logEndOffset != start || future.logStartOffset != start {
            try future.truncation.beginRestart(at: start, because: .otherCopy)
        }
        hasBegun = true
    }

    /// Appends to the copy the batches that `nextSlice` has selected. Ignores them if the source log was
    /// truncated since then.
    public func append(_ batches: BufferSlice) throws(LogError) {
        if isSliceStale { return }
        _ = try future.appendAsFollower(batches, leaderHighWatermark: source.highWatermark, durably: false)
    }

    /// Whether at most `maximumByteCount` bytes (or one batch) are left to copy, so that the move can be
    /// finished.
    public func isNearEnd(maximumByteCount: Int) throws(LogError) -> Bool {
        guard let slice = try nextSlice(maximumByteCount: maximumByteCount) else { return true }
        return slice.nextOffset >= source.writtenEndOffset
    }

    /// Reads a range of a segment file into memory. May run on any thread.
    public static func bytes(of slice: LogSlice) throws(LogError) -> BufferSlice {
        let buffer = IOBuffer(byteCount: slice.byteCount)
        var have = 0
        while have < slice.byteCount {
            do {
                let count = try slice.file.read(
                    into: buffer, have..<slice.byteCount, at: slice.position + Int64(have))
                if count == 0 {
                    throw LogError.corrupt(
                        path: slice.file.path, position: slice.position, reason: "the file is too short")
                }
                have += count
            } catch {
                throw LogError(reading: error)
            }
        }
        return BufferSlice(buffer, 0..<slice.byteCount)
    }
}

/// The state that a log keeps for the `LogMove` that is copying it.
struct CopyInProgress {
    /// The lowest offset that the log was truncated to and that the move has not yet applied to its copy.
    var truncatedOffset: Offset?

    mutating func noteTruncation(to offset: Offset) {
        truncatedOffset = min(truncatedOffset ?? offset, offset)
    }
}
