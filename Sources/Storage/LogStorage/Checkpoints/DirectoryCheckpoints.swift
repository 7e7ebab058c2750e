internal import Base
public import RecordFormat
internal import SystemIO

/// The checkpointed offsets and the inventories of a log directory's logs, for recovery. Thread-safe.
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
        var firstDirtyOffset: Offset?
        /// Nil for a log that another broker has left, until its first checkpoint.
        var inventory: LogInventory? = LogInventory()

        public init() {}
    }

    private let directory: LogDirectory
    private let state: Locked<State>

    private struct State: Sendable {
        var offsets: [TopicPartition: Offsets]
        var scrub: ScrubPosition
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

    /// Lets only one thread at a time write the files.
    private let files: Locked<CheckpointFiles>
    /// See `CheckpointFiles.adoptsExactOffsets`.
    let adoptsExactOffsets: Bool
    /// See `CheckpointFiles.LastRun.wasClosedByDMQ`.
    let wasClosedByDMQ: Bool
    /// The broker epoch of the last run, if the inventory proves that no controlled shutdown has begun in it.
    public let unstoppedEpoch: Int64?
    private let formerEnds: [TopicPartition: (offset: Offset, topicID: TopicID?)]
    private typealias Kind = CheckpointFiles.Kind

    /// Reads the files, and repairs those that are damaged.
    init(directory: LogDirectory, _ lastRun: CheckpointFiles.LastRun) throws {
        self.directory = directory
        let files = try CheckpointFiles(directory, lastRun)
        self.files = Locked(files)
        (adoptsExactOffsets, wasClosedByDMQ) = (files.adoptsExactOffsets, lastRun.wasClosedByDMQ)
        formerEnds = files.formerEnds
        let wasRunning = files.inventory.stage == .running && lastRun.marker == nil
        unstoppedEpoch = wasRunning ? files.inventory.brokerEpoch : nil
        state = Locked(
            State(
                offsets: files.inventory.logs, scrub: files.inventory.scrub, version: files.isBehind ? 1 : 0))
    }

    /// The scrubber's position. The next `write` stores a change.
    public var scrubPosition: ScrubPosition {
        get { state.withLock { $0.scrub } }
        set {
            state.withLock { state in
                state.scrub = newValue
                state.version += 1
            }
        }
    }

    /// The partitions that should have segments here.
    var partitionsWithSegments: [TopicPartition] {
        state.withLock { $0.offsets.compactMap { $1.inventory?.segments.isEmpty == false ? $0 : nil } }
    }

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

    /// Records that the folders of these logs are about to go, so that a crash does not make them count as
    /// lost. Their offsets stay. A full disk is no error, because a deletion is what frees space.
    func forgetInventories(of partitions: [TopicPartition]) throws(LogError) {
        let listed = partitions.filter { self[$0].inventory?.segments.isEmpty == false }
        if listed.isEmpty { return }
        for partition in listed { update(partition) { $0.inventory = nil } }
        do { try write([]) } catch { guard case .noSpace = error else { throw error } }
    }

    /// Gives a log the offsets of the backup from which the directory was restored, in place of the newer
    /// inventory; see `CheckpointFiles.restoredOffsets`.
    /// - Returns: false if the directory was not restored.
    func acceptRestoredOffsets(of partition: TopicPartition) -> Bool {
        guard let restored = files.withLock({ $0.restoredOffsets.removeValue(forKey: partition) }) else {
            return false
        }
        update(partition) { $0 = restored }
        return true
    }

    /// How far a log has reached before this start adopted the directory; zero if that is not known.
    public func formerEndOffset(of partition: TopicPartition, topicID: TopicID) -> Offset {
        guard let known = formerEnds[partition], known.topicID ?? topicID == topicID else { return .zero }
        return known.offset
    }

    var hasUnwrittenRemovals: Bool { state.withLock { !$0.unwrittenRemovals.isEmpty } }

    /// Whether `write` has anything to do.
    var hasChanged: Bool { state.withLock { $0.version != $0.writtenVersion } }

    /// Writes all checkpoint files if any offset has changed. On return the offsets are durable.
    public func write() throws(LogError) {
        let (removals, version, written) = state.withLock {
            ($0.unwrittenRemovals, $0.version, $0.writtenVersion)
        }
        guard version != written else { return }
        try write(Kind.allCases)
        state.withLock { state in
            state.unwrittenRemovals.subtract(removals)
            state.writtenVersion = max(state.writtenVersion, version)
        }
    }

    /// Lowers the partition's recovery point, cleaner offset and high watermark to at most `offset`, durably.
    /// After a truncation the offsets from there on are reused for records that are not yet synced, compacted
    /// or replicated.
    func lowerRecoveryPoint(of partition: TopicPartition, to offset: Offset) throws(LogError) {
        let (lowered, mustWrite) = state.withLock { state in
            for field in [\Offsets.firstDirtyOffset, \.recoveryPoint, \.highWatermark] {
                guard let known = state.offsets[partition]?[keyPath: field], known > offset else { continue }
                state.offsets[partition]?[keyPath: field] = offset
                state.lowered += 1
                state.version += 1
            }
            state.offsets[partition]?.inventory?.truncate(to: offset)
            return (state.lowered, state.lowered > state.writtenLowered)
        }
        guard mustWrite else { return }
        try write([.cleanerOffsets, .recoveryPoints, .highWatermarks])
        state.withLock { $0.writtenLowered = max($0.writtenLowered, lowered) }
    }

    /// Sets the partition's log start offset and writes its checkpoint file at once.
    func writeLogStart(of partition: TopicPartition, at offset: Offset) throws(LogError) {
        update(partition) { $0.logStartOffset = offset }
        try write([.logStarts])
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
        try write([.logStarts]) { state in state.writtenLogStarts >= number }
    }

    /// Records durably that this release has registered with `epoch`, before `.dmq_brokerepoch` says so.
    func writeBrokerEpoch(_ epoch: Int64) throws(LogError) {
        files.withLock {
            ($0.inventory.brokerEpoch, $0.inventory.stage, $0.storedBrokerEpoch) = (epoch, .running, nil)
        }
        try write([])
    }

    /// Records durably that a controlled shutdown begins.
    func writeStopping() throws(LogError) {
        files.withLock { $0.inventory.stage = .stopping }
        try write([])
    }

    /// `.dmq_brokerepoch` has `epoch` now, so `scrub` can check it.
    func noteStored(brokerEpoch epoch: Int64) { files.withLock { $0.storedBrokerEpoch = epoch } }

    /// Writes all changes, and records durably that the clean shutdown marker is about to be written.
    func close(markerEpoch: Int64) throws(LogError) {
        files.withLock { ($0.inventory.isClosed, $0.inventory.markerEpoch) = (true, markerEpoch) }
        try write(hasChanged ? Kind.allCases : [])
    }

    /// Reads the files of the log directory again, and replaces those that are damaged. Waits for the disk.
    public func scrub() throws(LogError) {
        try directory.checkOnline()
        let failure: LogError? = files.withLock { files in
            do {
                if !files.inventory.isClosed { try files.scrub() }
                return nil
            } catch {
                return directory.writeFailed(error)
            }
        }
        if let failure { throw failure }
    }

    /// Replaces the inventory and the checkpoint files of `kinds`.
    /// - Parameter isDone: returns true if another thread has written the caller's change meanwhile.
    private func write(
        _ kinds: [Kind], unless isDone: @Sendable (State) -> Bool = { _ in false }
    ) throws(LogError) {
        let failure: StateFileError? = files.withLock { files in
            let current = state.withLock { $0 }
            if isDone(current) { return nil }
            (files.inventory.logs, files.inventory.scrub) = (current.offsets, current.scrub)
            do throws(StateFileError) {
                try files.write(kinds)
                if kinds.contains(.logStarts) {
                    state.withLock { $0.writtenLogStarts = max($0.writtenLogStarts, current.logStarts) }
                }
                return nil
            } catch {
                return error
            }
        }
        if let failure { throw directory.writeFailed(failure) }
    }
}
