internal import Base
internal import RecordFormat
internal import SystemIO

/// What the sparse indexes get for one batch. As in Kafka, it has the batch's last offset and its position.
struct IndexEntry {
    let offset: Offset
    let position: Int64
    /// The largest timestamp of the segment up to this batch.
    let largest: TimestampOffset?
}

/// The offset index and the time index of a segment, which are opened, filled and closed together.
struct SegmentIndexes {
    let offsets: OffsetIndex
    let times: TimeIndex

    /// Opens the files for appending, with all that they have as entries.
    static func openForAppend(_ place: LogPlace, _ baseOffset: Offset, _ configuration: LogConfiguration)
        throws(IOError) -> SegmentIndexes
    {
        let limit = configuration.segmentIndexByteCount
        return SegmentIndexes(
            offsets: try .openForAppend(
                at: .log(place, .offsetIndex, baseOffset), baseOffset: baseOffset, maximumByteCount: limit,
                place.fileSystem),
            times: try .openForAppend(
                at: .log(place, .timeIndex, baseOffset), baseOffset: baseOffset, maximumByteCount: limit,
                place.fileSystem))
    }

    /// See `SparseIndex.copy(at:)`.
    func copy(in place: LogPlace) -> SegmentIndexes {
        SegmentIndexes(
            offsets: offsets.copy(at: .log(place, .offsetIndex, offsets.baseOffset)),
            times: times.copy(at: .log(place, .timeIndex, times.baseOffset)))
    }

    /// Whether `store` can take `count` entries without growing a file.
    func hasRoom(for count: Int) -> Bool {
        // The time index keeps one entry free for the segment's largest timestamp.
        offsets.core.hasRoom(for: count) && times.core.hasRoom(for: count + 1)
    }

    /// Stores an entry, or leaves it out if an index has no space: a lookup then scans more batches.
    ///
    /// The time index comes first. Recovery and truncation scan only the batches after an entry of the offset
    /// index, and rely on the time index for the largest timestamp before it.
    func store(_ entry: IndexEntry) {
        if let largest = entry.largest, !times.append(largest.timestamp, largest.offset) { return }
        offsets.append(entry.offset, at: entry.position)
    }

    /// Does the part of sealing that can fail for lack of space or descriptors: opens the files, and adds the
    /// last entry of the time index. Appends may go on after `letGoOfFiles`.
    func prepareSealing(largest: TimestampOffset?) throws(IOError) {
        do throws(IOError) {
            try offsets.holdFile()
            try times.holdFile()
            if let largest, !times.isSealed { try times.appendLast(largest) }
        } catch {
            letGoOfFiles()
            throw error
        }
    }

    func letGoOfFiles() {
        offsets.letGoOfFile()
        times.letGoOfFile()
    }

    /// Trims the files to their entries, and syncs them.
    /// - Parameter syncs: if given, takes the files instead of their syncs.
    func seal(deferring syncs: FileSyncs?) throws(IOError) {
        try offsets.seal(deferring: syncs)
        try times.seal(deferring: syncs)
    }

    /// False if a file could not be mapped again when it was sealed.
    var isReadable: Bool { offsets.isReadable && times.isReadable }

    /// Includes the new entries in their digests.
    func extend(_ digests: inout IndexDigests?) {
        guard var extended = digests else { return }
        extended.offsets = offsets.extending(extended.offsets, upTo: .max)
        extended.times = times.extending(extended.times, upTo: .max)
        digests = extended
    }
}
