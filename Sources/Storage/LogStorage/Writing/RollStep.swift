internal import Base
internal import RecordFormat
internal import SystemIO

/// Seals the active segment and creates the next one.
///
/// All that a lack of space or descriptors can refuse comes first, and leaves the old segment active. Unless
/// descriptors are short, the step leaves its syncs to the background. Until they end, no record of the new
/// segment counts as synced.
final class RollStep: LogStep {
    /// The old segment, as `begin` has found it.
    private struct Old {
        let file: any File
        let baseOffset: Offset
        let byteCount: Int64
        let largestTimestamp: TimestampOffset?
        let tail: (bytes: BufferSlice, position: Int64)?
        let indexes: SegmentIndexes?
        let unstoredEntries: [IndexEntry]
        var digests: IndexDigests?
    }

    /// The base offset of the new segment.
    private let baseOffset: Offset
    /// The producer state at that offset. If the roll fails because the log's folder was removed, no file
    /// could give it.
    let producers: ProducerStates
    private let now: Timestamp
    private let configuration: LogConfiguration
    private let place: LogPlace
    private var old: Old?
    private var snapshot: SnapshotDraft?
    /// False has the step sync the files itself, except for the old segment's, to save descriptors.
    private var mayHoldFiles = true
    private var isTrimmed = false
    private var hasWrittenSnapshot = false
    private var result: (files: SegmentFiles, allocatedByteCount: Int64, syncs: FileSyncs)?

    /// Each queued roll holds a copy of the producer state, which the bytes of its appends do not account
    /// for. An append that needs a further roll is refused.
    static let maximumCount = 100

    var kind: StepKind { .roll }

    /// Prepares a roll at the log end offset.
    init(of log: PartitionLog, now: Timestamp) {
        (baseOffset, producers, self.now) = (log.logEndOffset, log.producers, now)
        (configuration, place) = (log.configuration, log.place.copy())
    }

    func begin(_ log: PartitionLog) -> Bool {
        let (active, segment) = (log.writer.active, log.writer.active.segment)
        invariant(
            baseOffset == log.writtenEndOffset && segment.byteCount > 0 && segment === log.segments.active,
            "\(log.path) rolls at \(baseOffset), but is written to \(log.writtenEndOffset)")
        // A running check of the segment would find its files trimmed.
        segment.health.revision += 1
        old = Old(
            file: active.file, baseOffset: segment.baseOffset, byteCount: segment.byteCount,
            largestTimestamp: segment.knownLargestTimestamp, tail: log.writer.durability.tailContents,
            indexes: segment.files.indexes?.copy(in: place), unstoredEntries: active.takeEntries(),
            digests: segment.health.digests)
        snapshot = log.snapshots.draft(of: producers, at: baseOffset, in: place)
        mayHoldFiles = log.writer.disk.mayHoldFiles
        return true
    }

    func perform() throws {
        guard let old else { return }
        var syncs = FileSyncs()
        let names = try place.openDirectory()
        syncs.add(directory: names)
        if let (bytes, position) = old.tail { try old.file.write([bytes], at: position) }
        // First, because the space that it frees may be needed below.
        try RecordRemoval.trim(old.file, of: old.baseOffset, to: old.byteCount, in: place)
        isTrimmed = true
        for entry in old.unstoredEntries { old.indexes?.store(entry) }
        try old.indexes?.prepareSealing(largest: old.largestTimestamp)
        defer { old.indexes?.letGoOfFiles() }
        try snapshot?.write(sync: false)
        hasWrittenSnapshot = snapshot != nil
        let (files, allocatedByteCount) = try createSegment(names)
        // The journal acknowledges records without a sync of this file, and the sync of a directory need not
        // write the inodes of its files.
        syncs.add(try files.file())
        var digests = old.digests
        old.indexes?.extend(&digests)
        self.old?.digests = digests
        do throws(IOError) {
            try old.indexes?.seal(deferring: syncs)
        } catch {
            // A segment with a trimmed index can neither take appends nor be sealed again.
            throw place.directory.fail(error)
        }
        if !mayHoldFiles { try exchange(&syncs, with: FileSyncs()).perform() }
        // Even if all its batches are synced: trimming has changed its size.
        syncs.add(old.file)
        result = (files, allocatedByteCount, syncs)
    }

    private func createSegment(_ names: any OpenDirectory) throws(IOError) -> (SegmentFiles, Int64) {
        do throws(IOError) {
            return try SegmentFiles.recycleOrCreate(place, baseOffset, configuration)
        } catch  where error.errno.meansNoSpace || error.meansNoHandle {
            // Remove the half-created files. After a truncation their base offset could lie inside another
            // segment, and recovery would take them for a segment of the log.
            try RecordRemoval(.neverAcknowledged, from: place).removeSegment(baseOffset, withSnapshot: false)
            try names.sync()
            throw error
        }
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        guard let old = old.take() else { return }
        let (writer, segment) = (log.writer, log.writer.active.segment)
        // After a failure of the disk the copies may have lost their mappings.
        if log.directory.failure == nil || failure == nil {
            segment.files.indexes = old.indexes?.copy(in: log.place)
        }
        if isTrimmed {
            writer.durability.dropTail()
            writer.active.noteTrimmed()
        }
        if hasWrittenSnapshot { log.snapshots.noteWritten(at: baseOffset, log.segments) }
        guard let (files, allocatedByteCount, syncs) = result.take() else { return }
        if let digests = old.digests {
            segment.health.digests?.offsets = digests.offsets
            segment.health.digests?.times = digests.times
        }
        invariant(segment.byteCount == old.byteCount, "\(segment.filePath) has grown during its roll")
        writer.active.seal(deferring: syncs)
        let next = LogSegment(empty: files.copy(in: log.place), now: now)
        log.segments.append(next)
        writer.activate(ActiveSegment(next, allocatedByteCount: allocatedByteCount))
        writer.durability.sync(syncs, for: .roll)
    }
}
