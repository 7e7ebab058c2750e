internal import Base
public import RecordFormat
public import SystemIO

/// Moves a log to another log directory while it stays in use (KIP-113). Used on the log's lane.
///
/// | state of the disks | action at startup |
/// | --- | --- |
/// | `<topic>-<partition>` in source, `...-future` in target | remove the copy and restart the move |
/// | `<topic>-<partition>` in both | keep the more advanced log, rename the other to `-stray` |
/// | `<topic>-<partition>` in target, `...-delete` in source | none: the move is complete |
///
/// The copy is a separate log that appends batches like a follower. It replaces the source once it has all
/// records durably, with no append in between. So the more advanced of two logs of a partition has every
/// acknowledged record.
public final class LogMove: @unchecked Sendable {
    // @unchecked: other threads only pass it along; it is accessed on the lane of its logs.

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

    /// The next batches to copy; nil if all written batches are copied.
    /// - Parameter maximumByteCount: limits the slice's size, but it always has at least one batch.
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

    /// Whether the source was truncated since `nextSlice`. That slice must then be discarded, and reading it
    /// may have failed.
    public var isSliceStale: Bool { source.copyInProgress?.truncatedOffset != nil }

    /// Applies a truncation of the source log to the copy.
    private func followTruncation() throws(LogError) {
        guard let offset = source.copyInProgress?.truncatedOffset else { return }
        if offset > future.logStartOffset {
            try future.truncate(to: offset)
        } else {
            try future.truncateFullyAndStart(at: .zero)
            try begin()
        }
        source.copyInProgress?.truncatedOffset = nil
    }

    /// Restarts the copy, empty, at the base offset of the source's first batch.
    func begin() throws(LogError) {
        let first = try source.read(from: source.logStartOffset, maximumByteCount: 1, limit: .logEnd)
        let start = first.slice?.firstOffset ?? source.writtenEndOffset
        if future.logEndOffset != start || future.logStartOffset != start {
            try future.truncateFullyAndStart(at: start)
        }
    }

    /// Queues the batches read from `nextSlice` for appending to the copy. Ignores them if the slice is
    /// stale.
    public func append(_ batches: BufferSlice) throws(LogError) {
        if isSliceStale { return }
        _ = try future.appendAsFollower(batches, leaderHighWatermark: source.highWatermark, durably: false)
    }

    /// Whether the uncopied batches fit into one slice, so that the move can be finished in one step.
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

    /// Reads the bytes of a slice into memory. Runs on any thread.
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

extension PartitionLog {
    /// Takes over the state of a move's source log that the copied batches do not fully determine: settings,
    /// high watermark, log start offset, producers, leader epochs and the purged end offset.
    func takeOver(_ source: PartitionLog) throws(LogError) {
        updateConfiguration(source.configuration)
        advanceHighWatermark(to: source.highWatermark)
        try advanceLogStart(to: source.logStartOffset)
        producers = source.producers
        leaderEpochs = source.leaderEpochs
        try writeLeaderEpochs()
        try setPurgedEndOffset(source.purgedEndOffset)
        purgeCount = source.purgeCount
    }
}
