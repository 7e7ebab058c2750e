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

    init(of source: PartitionLog, to target: OpenedDirectory, future: PartitionLog) {
        self.source = source
        self.target = target
        self.future = future
    }

    public var partition: TopicPartition { source.partition }
    public var targetPath: String { target.directory.path }
    /// The number of offsets that are not copied yet.
    public var lag: Int64 { max(source.logEndOffset.rawValue - future.logEndOffset.rawValue, 0) }

    /// The file range of the next batches to copy; nil if all written batches are copied.
    /// - Parameter maximumByteCount: limits the size of the range, but it always has at least one batch.
    public func nextSlice(maximumByteCount: Int) throws(LogError) -> LogSlice? {
        try followTruncation()
        if future.logEndOffset < source.logStartOffset {
            // Retention has deleted records that were not copied yet: restart the copy.
            try begin()
        }
        // The log start offset may lie inside the first batch; that batch is copied whole.
        return try source.read(
            from: max(future.logEndOffset, source.logStartOffset), maximumByteCount: maximumByteCount,
            limit: .logEnd
        ).slice
    }

    /// Whether the source log was truncated since the last call of `nextSlice`. If so, the batches that call
    /// returned must be discarded, and an error from reading them can be ignored.
    public var isSliceStale: Bool { source.copyInProgress?.truncatedOffset != nil }

    /// Applies a truncation of the source log to the copy.
    private func followTruncation() throws(LogError) {
        guard let offset = source.copyInProgress?.truncatedOffset else { return }
        if offset > future.logStartOffset {
            try future.truncate(to: offset, because: .otherCopy)
        } else {
            try future.truncateFullyAndStart(at: .zero, because: .otherCopy)
            try begin()
        }
        source.copyInProgress?.truncatedOffset = nil
    }

    /// Restarts the copy, empty, at the base offset of the source's first batch.
    func begin() throws(LogError) {
        let first = try source.read(from: source.logStartOffset, maximumByteCount: 1, limit: .logEnd)
        let start = first.slice?.firstOffset ?? source.writtenEndOffset
        if future.logEndOffset != start || future.logStartOffset != start {
            try future.truncateFullyAndStart(at: start, because: .otherCopy)
        }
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

    /// Copies the remaining batches and syncs both logs, blocking the lane.
    /// - Returns: false if records were appended to the source meanwhile.
    func finishCopying() throws(LogError) -> Bool {
        try source.syncNow()
        while let slice = try nextSlice(maximumByteCount: Self.restByteCount) {
            try append(try Self.bytes(of: slice))
            try future.syncNow()
        }
        try future.syncNow()
        let end = source.logEndOffset
        return source.syncedEndOffset == end && future.syncedEndOffset == end
    }

    private static let restByteCount = 1 << 20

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
