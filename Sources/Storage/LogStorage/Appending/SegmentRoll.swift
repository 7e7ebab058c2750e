internal import Base
internal import RecordFormat
internal import SystemIO

/// The file operations of a roll: it seals a segment, writes the producer snapshot, and creates the next
/// segment. They can run on any thread, and leave their syncs to the caller.
///
/// The results are set also after an error, because the old segment may be sealed by then.
final class SegmentRoll {
    /// The base offset of the new segment.
    let baseOffset: Offset
    let jitterMilliseconds: Int64
    private let now: Timestamp
    private let configuration: LogConfiguration
    private let snapshot: SnapshotDraft?

    /// The syncs that must complete before a record of the new segment counts as synced.
    private(set) var syncs: FileSyncs?
    private(set) var hasWrittenSnapshot = false
    private(set) var newSegment: LogSegment?

    /// Prepares a roll at the log end offset.
    init(of log: PartitionLog, now: Timestamp) {
        (baseOffset, configuration, self.now) = (log.logEndOffset, log.configuration, now)
        jitterMilliseconds = log.lane.nextJitter(below: configuration.segmentJitterMilliseconds)
        snapshot = log.draftProducerSnapshot(at: baseOffset)
    }

    /// - Parameters:
    ///   - old: the segment to seal. Its file must have all its batches.
    ///   - mayHoldFiles: false syncs the files here, except for the old segment's, to save descriptors.
    func perform(on old: LogSegment, mayHoldFiles: Bool) throws(IOError) {
        let oldFile = try old.file()
        var owed = FileSyncs()
        owed.add(directory: try old.place.openDirectory())
        var failure: IOError?
        do { try replace(old, owed) } catch { failure = error }
        if !mayHoldFiles {
            try owed.perform()
            owed = FileSyncs()
        }
        // Even if all its batches are synced: sealing has changed its size.
        owed.add(oldFile)
        syncs = owed
        guard let failure else { return }
        // With only one of its indexes sealed, the segment can neither take appends nor be sealed again.
        if !old.isSealed, old.openedOffsetIndex?.isSealed == true { old.place.directory.fail(failure) }
        throw failure
    }

    private func replace(_ old: LogSegment, _ syncs: FileSyncs) throws(IOError) {
        try old.seal(deferring: syncs)
        try snapshot?.write(sync: false)
        hasWrittenSnapshot = snapshot != nil
        let new = try createSegment(in: old.place)
        // The journal acknowledges records without a sync of this file, and the sync of a directory need not
        // write the inodes of its files.
        syncs.add(try new.file())
        newSegment = new
    }

    private func createSegment(in place: LogPlace) throws(IOError) -> LogSegment {
        let names = try place.openDirectory()
        do throws(IOError) {
            return try LogSegment.create(
                baseOffset: baseOffset, place: place, configuration: configuration, now: now,
                jitter: jitterMilliseconds)
        } catch {
            guard error.errno.meansNoSpace || error.meansNoHandle else { throw error }
            // Remove the half-created files. After a truncation their base offset could lie inside another
            // segment, and recovery would take them for a segment of the log.
            try RecordRemoval(.neverAcknowledged, from: place).removeSegment(baseOffset, withSnapshot: false)
            try names.sync()
            throw error
        }
    }
}
