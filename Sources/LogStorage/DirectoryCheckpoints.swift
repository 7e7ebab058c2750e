internal import Base
public import RecordFormat
internal import SystemIO

/// The offset checkpoint files of one log directory, which recovery relies on. Thread-safe.
///
/// Each file is replaced atomically and durably. Changes stay in memory until the next `write`, except that a
/// lowered recovery point is written at once.
public final class DirectoryCheckpoints: @unchecked Sendable {
    // @unchecked: mutable state is behind `state`, a lock.
    /// The checkpointed offsets of one log. A field is nil if its file has no entry for the log.
    public struct Offsets: Sendable, Equatable {
        public var recoveryPoint: Offset?
        public var logStartOffset: Offset?
        public var highWatermark: Offset?
        public var firstDirtyOffset: Offset?

        public init() {}
    }

    private let directory: LogDirectory
    private let state: Locked<State>

    private struct State: Sendable {
        var offsets: [TopicPartition: Offsets]
        /// Partitions that were removed in memory but are still listed in the files on disk.
        var unwrittenRemovals: Set<TopicPartition> = []
        /// The number of times that a truncation has lowered a checkpointed offset. `writtenLowered` counts
        /// how many of those changes are on disk. The two differ after a write has failed on a full disk.
        var lowered = 0
        var writtenLowered = 0
        /// The number of changes so far, and how many of them are written to all checkpoint files.
        var version = 0
        var writtenVersion = 0
        /// The number of calls of `noteLogStart`, and how many of those log start offsets are on disk.
        var logStarts = 0
        var writtenLogStarts = 0
    }

    /// Lets only one thread at a time write the checkpoint files.
    private let writing = Locked(())

    /// Reads the checkpoint files. A malformed file is ignored with a warning; the logs are then recovered
    /// from their beginning.
    init(directory: LogDirectory) throws(LogError) {
        self.directory = directory
        var all: [TopicPartition: Offsets] = [:]
        for kind in Self.kinds {
            let path = LogLayout.path(directory.path, kind.name)
            do throws(StateFileError) {
                guard let file = try OffsetCheckpoint.read(path, directory.fileSystem) else { continue }
                for entry in file.entries {
                    all[entry.partition, default: Offsets()][keyPath: kind.field] = entry.offset
                }
            } catch {
                if case .io(let cause) = error { throw .io(cause) }
                directory.logger.log(.warn, "checkpoint unreadable, ignored", [LogField("reason", error)])
            }
        }
        state = Locked(State(offsets: all))
    }

    private struct Kind: @unchecked Sendable {
        // @unchecked: the key path in `field` is immutable and captures no values.
        let name: String
        let field: WritableKeyPath<Offsets, Offset?>
    }

    private static let logStarts = Kind(name: LogLayout.logStartOffsetCheckpoint, field: \.logStartOffset)
    private static let recoveryPoints = Kind(name: LogLayout.recoveryPointCheckpoint, field: \.recoveryPoint)
    private static let cleanerOffsets = Kind(
        name: LogLayout.cleanerOffsetCheckpoint, field: \.firstDirtyOffset)
    private static let highWatermarks = Kind(
        name: LogLayout.highWatermarkCheckpoint, field: \.highWatermark)
    /// The checkpoint files, in the order in which they are written. Log start offsets must be written before
    /// recovery points. Recovery trusts the state below a recovery point, and that state may have been built
    /// without the records below the new log start offset.
    private static let kinds = [logStarts, recoveryPoints, highWatermarks, cleanerOffsets]

    public subscript(partition: TopicPartition) -> Offsets {
        state.withLock { $0.offsets[partition] ?? Offsets() }
    }

    /// Changes a partition's offsets in memory; the next `write` stores them.
    public func update(_ partition: TopicPartition, _ change: (inout Offsets) -> Void) {
        state.withLock { state in
            var offsets = state.offsets[partition] ?? Offsets()
            change(&offsets)
            guard offsets != state.offsets[partition] else { return }
            state.offsets[partition] = offsets
            state.version += 1
        }
    }

    /// Removes the offsets of a deleted or moved partition from memory; the next `write` updates the files.
    public func remove(_ partition: TopicPartition) {
        state.withLock { state in
            guard state.offsets.removeValue(forKey: partition) != nil else { return }
            state.unwrittenRemovals.insert(partition)
            state.version += 1
        }
    }

    /// Removes the offsets of partitions from memory and from the files. Otherwise recovery could apply the
    /// offsets of an earlier log to a new log of the same name.
    func removeDurably(_ partitions: [TopicPartition]) throws(LogError) {
        for partition in partitions { remove(partition) }
        let mustWrite = state.withLock { !$0.unwrittenRemovals.isDisjoint(with: partitions) }
        if mustWrite { try write() }
    }

    /// Whether `write` has anything to do.
    var hasChanged: Bool { state.withLock { $0.version != $0.writtenVersion } }

    /// Writes all checkpoint files if any offset has changed. On return the offsets are durable.
    public func write() throws(LogError) {
        let (removals, version, written) = state.withLock {
            ($0.unwrittenRemovals, $0.version, $0.writtenVersion)
        }
        guard version != written else { return }
        try write(Self.kinds)
        state.withLock { state in
            state.unwrittenRemovals.subtract(removals)
            state.writtenVersion = max(state.writtenVersion, version)
        }
    }

    /// Lowers the partition's recovery point, cleaner offset and high watermark to at most `offset`, durably.
    /// After a truncation the offsets from there on are reused for records that are not yet synced, compacted
    /// or replicated.
    public func lowerRecoveryPoint(of partition: TopicPartition, to offset: Offset) throws(LogError) {
        let (lowered, mustWrite) = state.withLock { state in
            for field in [\Offsets.firstDirtyOffset, \.recoveryPoint, \.highWatermark] {
                guard let known = state.offsets[partition]?[keyPath: field], known > offset else { continue }
                state.offsets[partition]?[keyPath: field] = offset
                state.lowered += 1
                state.version += 1
            }
            return (state.lowered, state.lowered > state.writtenLowered)
        }
        guard mustWrite else { return }
        try write([Self.cleanerOffsets, Self.recoveryPoints, Self.highWatermarks])
        state.withLock { $0.writtenLowered = max($0.writtenLowered, lowered) }
    }

    /// Sets the partition's log start offset and writes its checkpoint file at once.
    func writeLogStart(of partition: TopicPartition, at offset: Offset) throws(LogError) {
        update(partition) { $0.logStartOffset = offset }
        try write([Self.logStarts])
    }

    /// Sets the partition's log start offset in memory. Does not block.
    /// - Returns: a sequence number to pass to `writeLogStarts`.
    func noteLogStart(of partition: TopicPartition, at offset: Offset) -> Int {
        update(partition) { $0.logStartOffset = offset }
        return state.withLock { state in
            state.logStarts += 1
            return state.logStarts
        }
    }

    /// Makes durable the log start offsets that `noteLogStart` has recorded, up to its call that returned
    /// `number`. Threads that call this while the file is being written share the next write.
    func writeLogStarts(upTo number: Int) throws(LogError) {
        try write([Self.logStarts]) { state in state.writtenLogStarts >= number }
    }

    /// Replaces the checkpoint files of `kinds`.
    /// - Parameter isDone: returns true if another thread has written the caller's change meanwhile.
    private func write(
        _ kinds: [Kind], unless isDone: @Sendable (State) -> Bool = { _ in false }
    ) throws(LogError) {
        let hasLogStarts = kinds.contains { $0.name == Self.logStarts.name }
        let failure: StateFileError? = writing.withLock { _ in
            let (all, logStarts, isDone) = state.withLock { ($0.offsets, $0.logStarts, isDone($0)) }
            if isDone { return nil }
            do throws(StateFileError) {
                for kind in kinds {
                    let entries = all.compactMap { partition, offsets in
                        offsets[keyPath: kind.field].map { OffsetCheckpoint.Entry(partition, $0) }
                    }
                    let path = LogLayout.path(directory.path, kind.name)
                    try OffsetCheckpoint(entries.sorted(by: Self.byName)).write(
                        to: path, directory.fileSystem)
                }
                if hasLogStarts {
                    state.withLock { $0.writtenLogStarts = max($0.writtenLogStarts, logStarts) }
                }
                return nil
            } catch {
                return error
            }
        }
        if let failure { throw directory.writeFailed(failure) }
    }

    private static func byName(_ left: OffsetCheckpoint.Entry, _ right: OffsetCheckpoint.Entry) -> Bool {
        (left.partition.topic, left.partition.partition) < (right.partition.topic, right.partition.partition)
    }
}
