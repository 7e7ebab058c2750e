internal import Base
internal import RecordFormat
internal import SystemIO

/// The changes that recovery and truncation make to a segment that no reader uses: one that is not in a log
/// yet, or a copy.
struct SegmentEditor {
    let segment: LogSegment
    let configuration: LogConfiguration

    init(_ segment: LogSegment, _ configuration: LogConfiguration) {
        (self.segment, self.configuration) = (segment, configuration)
    }

    private var files: SegmentFiles { segment.files }
    private var place: LogPlace { segment.place }
    private var baseOffset: Offset { segment.baseOffset }

    /// Opens the files of a sealed segment for appending, and keeps the entries of its indexes.
    func openForAppend() throws {
        _ = try segment.largestTimestamp()
        // Opening the sealed offset index validates the indexes and rebuilds them if needed.
        _ = try segment.offsetIndex()
        // Open all files before changing any state, so that a lack of descriptors changes nothing.
        let indexes = try SegmentIndexes.openForAppend(place, baseOffset, configuration)
        let file = try place.fileSystem.open(segment.filePath, .readWrite)
        reopen()
        (files.openedFile, files.indexes) = (file, indexes)
        try segment.loadFirstTimestamp()
    }

    private func reopen() {
        files.release()
        files.handle(.reopened)
    }

    /// Replaces the indexes with empty ones, which `LogSegment.addScanned` fills.
    /// - Parameter isProvisional: see `SegmentFiles.createIndexes`.
    func resetIndexes(isProvisional: Bool) throws(IOError) {
        reopen()
        try files.createIndexes(configuration, isProvisional: isProvisional)
        try files.createTransactionIndex()
        (segment.byteCount, segment.knownLargestTimestamp, segment.firstTimestamp) = (0, nil, nil)
        segment.health.digests = IndexDigests()
    }

    /// Reopens the segment's file for writing, so that recovery can truncate it.
    func reopenForWriting() throws(IOError) -> any File {
        files.openedFile = nil
        files.handle(.reopened)
        return try files.file()
    }

    /// Releases preallocated space, and completes, trims and syncs the indexes. The caller must sync the log
    /// file.
    /// - Parameter trims: false leaves the file of a damaged segment as it is.
    /// - Parameter syncs: if given, takes the index files, and the caller must sync them and the directory.
    func seal(trims: Bool = true, deferring syncs: FileSyncs? = nil) throws(IOError) {
        if trims { try RecordRemoval.trim(files.file(), of: baseOffset, to: segment.byteCount, in: place) }
        try files.resume()
        if syncs == nil { try files.transactions.sync() }
        try files.indexes?.prepareSealing(largest: segment.knownLargestTimestamp)
        segment.extendDigests()
        try files.indexes?.seal(deferring: syncs)
        files.noteSealed(deferring: syncs ?? FileSyncs())
    }

    // MARK: Truncation

    /// What the index files still have of a segment's removed batches.
    struct StaleEntries {
        fileprivate var sparse: [MappedIndex.StaleEntries] = []
        fileprivate var transactions: TransactionIndex.StaleEntries?

        func erase() throws(IOError) {
            for entries in sparse { entries.erase() }
            try transactions?.erase()
        }
    }

    /// Ends the segment at `position`, where the batch with `offset` or a later one begins, and opens it for
    /// appending. Its files keep their contents.
    func cut(at position: Int64, offset: Offset, buffer: IOBuffer) throws -> StaleEntries {
        invariant(
            offset >= baseOffset && position <= segment.byteCount,
            "\(segment.filePath) is cut outside its batches")
        if segment.isSealed { try openForAppend() }
        try files.resume()
        _ = try files.file()
        try segment.restartDigests()
        var stale = StaleEntries()
        if let (offsets, times) = files.indexes.map({ ($0.offsets, $0.times) }) {
            let count = min(offsets.entryCount(below: offset), offsets.entryCount(before: position))
            stale.sparse = [
                offsets.dropEntries(after: count), times.dropEntries(after: times.entryCount(below: offset)),
            ].compactMap { $0 }
        }
        stale.transactions = try files.transactions.dropEntries(from: offset)
        segment.health.faults.removeAll { $0.positions.lowerBound >= position }
        segment.extendDigests()
        segment.uncheckedBytes.truncate(to: position)
        (segment.byteCount, segment.knownLargestTimestamp) = (position, files.indexes?.times.lastEntry)
        if position == 0 { segment.firstTimestamp = nil }
        try findLargestTimestamp(buffer: buffer)
        return stale
    }

    /// Scans the batches after the last index entry, which the time index does not cover.
    private func findLargestTimestamp(buffer: IOBuffer) throws(LogError) {
        let from = try segment.offsetIndex().lastEntry?.position ?? 0
        var scanner = try segment.scanner(from: from, to: segment.byteCount, buffer: buffer)
        while let header = try scanner.next() {
            guard header.maxTimestamp > segment.knownLargestTimestamp?.timestamp ?? .none else { continue }
            segment.knownLargestTimestamp = .init(timestamp: header.maxTimestamp, offset: header.lastOffset)
        }
    }

    // MARK: Indexes after a crash

    private func discardIndexCaches() throws(IOError) {
        for kind in LogFileKind.allCases where kind.isIndex {
            do throws(IOError) {
                place.directory.discardCache(
                    of: try place.fileSystem.open(place.filePath(kind, baseOffset), .read))
            } catch {
                // Only a segment with aborted transactions has a transaction index.
                guard error.errno == .noSuchFile else { throw error }
            }
        }
    }

    /// Keeps the index entries below the recovery point that were synced before it was checkpointed, and
    /// drops the rest, which a crash may have corrupted.
    ///
    /// - Returns: the batch at which to start the scan; nil, with nothing changed, if the indexes do not
    ///   match the log.
    func keepIndexes(below recoveryPoint: Offset) throws -> OffsetPosition? {
        reopen()
        try discardIndexCaches()
        // Open the indexes without the usual validation, which would rebuild them if a crash left garbage at
        // their end. Their entries below the recovery point are valid and are kept.
        let indexes = try SegmentIndexes.openForAppend(place, baseOffset, configuration)
        let (offsets, times) = (indexes.offsets, indexes.times)
        // A time index that has lost entries would hide the largest timestamp before the scan's start.
        if let digests = segment.health.digests,
            !offsets.begins(with: digests.offsets) || !times.begins(with: digests.times)
        {
            return nil
        }
        // A log may store entries below the recovery point after the checkpoint. A power loss can
        // keep those of the offset index alone, so the scan starts at one that the digests cover.
        let coveredCount = (segment.health.digests?.offsets.byteCount ?? .max) / OffsetIndex.entryByteCount
        let offsetCount = min(soundPrefix(of: offsets, below: recoveryPoint), coveredCount)
        guard let start = try scanStart(offsetCount == 0 ? nil : offsets.entry(offsetCount - 1)) else {
            return nil
        }
        files.indexes = indexes
        try segment.restartDigests()
        offsets.keepFirst(offsetCount)
        times.keepFirst(try soundPrefix(of: times, below: min(recoveryPoint, start.offset)))
        try files.transactions.keepFirst(try soundTransactionPrefix(below: start.offset))
        (segment.byteCount, segment.knownLargestTimestamp) = (start.position, times.lastEntry)
        segment.firstTimestamp = nil
        if start.position > 0 { try segment.loadFirstTimestamp() }
        return start
    }

    private func soundTransactionPrefix(below limit: Offset) throws(IOError) -> Int {
        var count = 0
        var last = baseOffset - 1
        var isSound = true
        try files.transactions.forEach { entry in
            // In a valid entry the first offset is below the marker's offset, so an all-zero entry is
            // rejected.
            isSound =
                isSound && entry.firstOffset < entry.lastOffset && entry.lastOffset > last
                && entry.lastOffset < limit
            guard isSound else { return }
            last = entry.lastOffset
            count += 1
        }
        return count
    }

    /// Returns the base offset and position of the batch that an offset index entry points to. Returns the
    /// segment's start if `entry` is nil. Returns nil if the file has no matching batch at that position.
    private func scanStart(_ entry: OffsetPosition?) throws(IOError) -> OffsetPosition? {
        guard let entry else { return OffsetPosition(offset: baseOffset, position: 0) }
        guard let header = try segment.header(at: entry.position),
            header.baseOffset >= baseOffset, header.baseOffset <= entry.offset
        else { return nil }
        return OffsetPosition(offset: header.baseOffset, position: entry.position)
    }

    /// Counts the valid entries at the start of the index whose offsets are below `limit`. The count stops at
    /// preallocated zeros: they read as position 0, and a real entry never has that position.
    private func soundPrefix(of index: OffsetIndex, below limit: Offset) -> Int {
        var count = 0
        var last = OffsetPosition(offset: baseOffset - 1, position: 0)
        while count < index.entryCount {
            let entry = index.entry(count)
            guard entry.offset > last.offset, entry.position > last.position, entry.offset < limit,
                entry.position < segment.byteCount
            else { break }
            last = entry
            count += 1
        }
        return count
    }

    private func soundPrefix(of index: TimeIndex, below limit: Offset) throws(IOError) -> Int {
        var count = 0
        var last = TimestampOffset(timestamp: .none, offset: baseOffset - 1)
        while count < index.entryCount {
            let entry = index.entry(count)
            guard entry.timestamp > last.timestamp, entry.offset > last.offset, entry.offset < limit else {
                break
            }
            // An all-zero entry is preallocated space, unless the first batch really has timestamp 0.
            if entry.timestamp.rawValue == 0, entry.offset == baseOffset, try !beginsAtTimeZero() { break }
            last = entry
            count += 1
        }
        return count
    }

    /// Whether the segment's first batch has a single offset and timestamp 0. Only then can a time index
    /// entry that is all zeros be a real entry.
    private func beginsAtTimeZero() throws(IOError) -> Bool {
        let first = try segment.header(at: 0)
        return first?.lastOffset == baseOffset && first?.maxTimestamp.rawValue == 0
    }

    /// The offset after the last batch of a cleanly closed segment. Scans the headers from the last index
    /// entry.
    func endOffsetByIndex(buffer: IOBuffer) throws(LogError) -> Offset {
        let from = try segment.offsetIndex().lastEntry?.position ?? 0
        var scanner = try segment.scanner(from: from, to: segment.byteCount, buffer: buffer)
        var order = OffsetOrder(from: baseOffset, to: nil)
        while let header = try scanner.next() {
            if let fault = order.checkBatch(header, at: scanner.position - Int64(header.byteCount)) {
                throw fault.error(path: segment.filePath)
            }
        }
        return order.expectedOffset
    }
}

extension LogDirectory {
    /// Drops the cached pages of `file` from `position` on, so that recovery reads what is really on disk.
    /// After a failed sync, the kernel keeps pages that it will never write, even across a restart of the
    /// broker. Recovery would mistake them for durable data.
    func discardCache(of file: any File, from position: Int64 = 0) {
        guard let error = file.discardCache(from: position) else { return }
        // The error reports writes that the previous process lost, so it is only logged. If the disk is still
        // broken, the syncs of this recovery will fail and take the directory offline.
        logger.log(
            .warn, "unsynced writes of the previous process were lost", [LogField("reason", error)])
    }
}
