internal import Base
internal import RecordFormat
internal import SystemIO

// Both steps must end before the removed offsets are reused: recovery could otherwise find old batches,
// producer snapshots or leader epochs for them. After a refusal they are repeated from their start.

/// Has the files follow a log that ends at an earlier offset.
final class CutStep: LogStep {
    private let endOffset: Offset
    /// Where the last segment ends. Nil if it has lost only appends that were never written.
    private let position: Int64?
    /// Where its batches ended before. Nil after a failed attempt, which may have cut some of them.
    private var oldByteCount: Int64?
    /// The base offsets of the later segments that still have files.
    private var removedBases: [Offset]
    private let staleEntries: SegmentEditor.StaleEntries
    private let reason: RemovalReason
    private var source: StepSource?
    private var target: (file: (any File)?, baseOffset: Offset, byteCount: Int64)?

    var kind: StepKind { position == nil ? .discard : .truncate }

    init(
        endOffset: Offset, position: Int64?, oldByteCount: Int64?, removing removedBases: [Offset],
        _ staleEntries: SegmentEditor.StaleEntries, because reason: RemovalReason
    ) {
        (self.endOffset, self.position, self.oldByteCount) = (endOffset, position, oldByteCount)
        (self.removedBases, self.staleEntries, self.reason) = (removedBases, staleEntries, reason)
    }

    /// Removes what a failed write has left after the written records.
    convenience init(afterLossAt endOffset: Offset) {
        self.init(
            endOffset: endOffset, position: nil, oldByteCount: nil, removing: [], .init(),
            because: .neverAcknowledged)
    }

    func begin(_ log: PartitionLog) -> Bool {
        let segment = log.writer.active.segment
        invariant(
            log.writtenEndOffset == endOffset && segment.byteCount == position ?? segment.byteCount,
            "\(log.path) was written to \(log.writtenEndOffset) before its cut at \(endOffset)")
        source = StepSource(log)
        target = (segment.files.openedFile, segment.baseOffset, segment.byteCount)
        return true
    }

    func perform() throws {
        guard let source, let (opened, baseOffset, byteCount) = target.take() else { return }
        let place = source.place
        if position != nil { try source.checkpoints?.lowerRecoveryPoint(of: source.partition, to: endOffset) }
        let removal = RecordRemoval(reason, from: place)
        try removal.recordLoss()
        try source.removeSegments(&removedBases, removal)
        try staleEntries.erase()
        let path = place.filePath(.log, baseOffset)
        // A repair replaces a file that was removed, and it cannot begin while this step is owed.
        let isRemoved = (opened != nil || position == nil) && place.directory.removedFiles.isMissing(path)
        // Linux reports a failed write-back once for each descriptor, and the lane may be syncing its own.
        let own = isRemoved ? nil : try place.fileSystem.open(path, .readWrite)
        if let file = own ?? opened {
            try removal.cut(file, of: baseOffset, at: byteCount, end: oldByteCount.take())
        }
        try own?.sync(.data)
        try place.removeSnapshots(above: endOffset)
        if source.epochs.isDirty { try place.write(source.epochs) }
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        log.writer.active.noteTrimmed()
        log.writer.noteAllocated(log.writer.active.allocatedByteCount, wanted: .max)
        if failure == nil, let source { log.leaderEpochs.noteWritten(source.epochs) }
    }
}

/// Has the files follow a log that has restarted, empty, at another offset.
final class RestartStep: LogStep {
    /// The log's only segment, which has no files yet.
    private let segment: LogSegment
    private let offset: Offset
    private var removedBases: [Offset]
    private let snapshot: SnapshotDraft?
    private let reason: RemovalReason
    private var source: StepSource?
    private var created: (files: SegmentFiles, allocatedByteCount: Int64)?
    private var hasWrittenLogStart = false

    var kind: StepKind { .truncate }

    init(
        _ segment: LogSegment, removing removedBases: [Offset], _ snapshot: SnapshotDraft?,
        because reason: RemovalReason
    ) {
        (self.segment, offset, self.removedBases) = (segment, segment.baseOffset, removedBases)
        (self.snapshot, self.reason) = (snapshot, reason)
    }

    func begin(_ log: PartitionLog) -> Bool {
        invariant(segment.files.state == .planned, "\(segment.filePath) is created twice")
        log.writer.active.segment.files.release()
        source = StepSource(log)
        return true
    }

    func perform() throws {
        guard let source else { return }
        let (place, checkpointed) = (source.place, source.checkpointed)
        // A crash may leave no segment. The log then restarts at its checkpointed start offset, which must
        // not lie below the recovery point, nor below offsets that were used.
        try source.checkpoints?.lowerRecoveryPoint(of: source.partition, to: .zero)
        if offset > checkpointed.logStartOffset { try writeLogStart(source) }
        // Before the segments, so that after a crash no snapshot describes batches that are gone.
        try place.removeSnapshots(above: Offset(-1))
        let removal = RecordRemoval(reason, from: place)
        try removal.recordLoss()
        try source.removeSegments(&removedBases, removal)
        try place.write(source.epochs)
        let names = try place.openDirectory()
        let made = try SegmentFiles.recycleOrCreate(place, offset, source.configuration)
        try made.files.file().sync(.data)
        try snapshot?.write(sync: true)
        try names.sync()
        // If the checkpointed log start stayed above the log end, recovery would drop new appends.
        if !hasWrittenLogStart, offset < max(checkpointed.logStartOffset, checkpointed.notedLogStartOffset) {
            try writeLogStart(source)
        }
        created = made
    }

    private func writeLogStart(_ source: StepSource) throws(LogError) {
        try source.checkpoints?.writeLogStart(of: source.partition, at: offset)
        hasWrittenLogStart = source.checkpoints != nil
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        if exchange(&hasWrittenLogStart, with: false) { log.checkpointed.noteWritten(logStart: offset) }
        guard let source, let (files, allocatedByteCount) = created.take() else { return }
        log.leaderEpochs.noteWritten(source.epochs)
        if snapshot != nil, segment === log.segments.active {
            log.snapshots.noteWritten(at: offset, log.segments)
        }
        segment.adopt(files)
        log.writer.activate(ActiveSegment(segment, allocatedByteCount: allocatedByteCount))
    }
}

/// What a truncation needs of its log on another thread.
private struct StepSource {
    let partition: TopicPartition
    let place: LogPlace
    let configuration: LogConfiguration
    let epochs: LeaderEpochCache
    let checkpoints: DirectoryCheckpoints?
    let checkpointed: CheckpointedOffsets

    init(_ log: PartitionLog) {
        (partition, place, configuration) = (log.partition, log.place.copy(), log.configuration)
        (epochs, checkpoints, checkpointed) = (log.leaderEpochs, log.checkpointed.files, log.checkpointed)
    }

    /// Removes segments' files without delay, because their offsets are reused. Removes the last segment
    /// first and syncs after each, so that a crash leaves no hole.
    /// - Parameter bases: keeps those that are left after an error.
    func removeSegments(_ bases: inout [Offset], _ removal: RecordRemoval) throws(IOError) {
        if bases.isEmpty { return }
        let names = try place.openDirectory()
        while let base = bases.last {
            try removal.removeSegment(base)
            try names.sync()
            bases.removeLast()
        }
    }
}
