internal import Base
internal import RecordFormat
internal import SystemIO

/// The preallocation and the index entries of an active segment whose log offloads its writes. Both can wait
/// for the disk as a write can: a store into a mapping faults, and updates the file's modification time.
///
/// No append waits for them. A write beyond the allocated blocks extends the file, and a read that misses the
/// newest index entries scans a few more batches.
final class SegmentUpkeep {
    struct Entry {
        let offset: Offset
        let position: Int64
        let largest: TimestampOffset?

        /// The time index comes first. Recovery and truncation scan only the batches after an entry of the
        /// offset index, and rely on the time index for the largest timestamp before it.
        /// - Returns: false if an index has no space.
        func store(_ offsets: OffsetIndex?, _ times: TimeIndex?) -> Bool {
            if let largest, times?.append(largest.timestamp, largest.offset) != true { return false }
            return offsets?.append(offset, at: position) == true
        }
    }

    fileprivate struct Running {
        let job: OffloadedJob
        let allocation: Range<Int64>?
        /// The copies of the indexes that the job appends to.
        let offsets: OffsetIndex?
        let times: TimeIndex?
    }

    /// The entries that no job has taken yet.
    fileprivate var entries: [Entry] = []
    /// The position up to which the file should be allocated.
    var wantedByteCount: Int64 = 0
    fileprivate var running: Running?

    /// So many entries share a job, because waking a thread costs more than storing one.
    fileprivate static let entriesPerJob = 8
    /// Further entries are left out while a job hangs.
    private static let entryLimit = 4096

    /// - Returns: false if too many entries wait.
    func add(_ entry: Entry) -> Bool {
        guard entries.count < Self.entryLimit else { return false }
        entries.append(entry)
        return true
    }
}

extension LogSegment {
    /// Makes the next job, if one is due. `endUpkeepJob` must follow.
    func makeUpkeepJob() -> OffloadedJob? {
        guard let upkeep, upkeep.running == nil, !isSuspended, let file = openedFile,
            upkeep.wantedByteCount > allocatedByteCount || upkeep.entries.count >= SegmentUpkeep.entriesPerJob
        else { return nil }
        let wanted = exchange(&upkeep.wantedByteCount, with: 0)
        let allocation = wanted > allocatedByteCount ? allocatedByteCount..<wanted : nil
        let entries = exchange(&upkeep.entries, with: [])
        let offsets = openedOffsetIndex?.copy(adding: entries.count)
        let times = openedTimeIndex?.copy(adding: entries.count)
        let job = OffloadedJob { () throws(IOError) in
            for entry in entries { _ = entry.store(offsets, times) }
            if let allocation { try file.allocate(allocation) }
        }
        upkeep.running = .init(job: job, allocation: allocation, offsets: offsets, times: times)
        return job
    }

    /// Takes over the results of the running job. Blocks unless it has ended.
    func endUpkeepJob() {
        guard let running = upkeep?.running.take() else { return }
        let failure = running.job.finish()
        if let copy = running.times { openedTimeIndex?.adoptEntries(of: copy) }
        if let copy = running.offsets { openedOffsetIndex?.adoptEntries(of: copy) }
        mayHaveFullIndex = true
        guard let allocation = running.allocation else { return }
        // Also after a failure, because writes then take the space.
        place.directory.noteAllocation(Int64(allocation.count))
        guard let failure else { return noteAllocated(upTo: allocation.upperBound) }
        if failure.errno == .notSupported { return place.directory.noteAllocationUnsupported() }
        // The appends may fit where a whole step does not. Their writes find out.
        if !failure.meansNoRoom { _ = place.directory.writeFailed(failure) }
    }

    /// Blocks until the indexes have all entries. They must not be suspended.
    func finishUpkeep() {
        endUpkeepJob()
        for entry in upkeep.take()?.entries ?? [] { _ = entry.store(openedOffsetIndex, openedTimeIndex) }
        mayHaveFullIndex = true
    }
}
