internal import Base
internal import RecordFormat
internal import SystemIO

// The operations that recovery performs on a segment before the log is used.
extension LogSegment {
    /// Opens the indexes for appending, keeping their entries: the segment becomes (again) the active one.
    func openForAppend(configuration: LogConfiguration) throws {
        let timestamp = try largestTimestamp()
        // Opening the sealed offset index validates the indexes and rebuilds them if needed.
        _ = try offsetIndex()
        // Open all files before changing any state, so that a lack of descriptors changes nothing.
        let offsets = try OffsetIndex.openForAppend(
            at: .log(place, .offsetIndex, baseOffset), baseOffset: baseOffset,
            maximumByteCount: configuration.segmentIndexByteCount, place.fileSystem)
        let times = try TimeIndex.openForAppend(
            at: .log(place, .timeIndex, baseOffset), baseOffset: baseOffset,
            maximumByteCount: configuration.segmentIndexByteCount, place.fileSystem)
        let file = try place.fileSystem.open(filePath, .readWrite)
        releaseFiles()
        isSealed = false
        openedFile = file
        openedOffsetIndex = offsets
        openedTimeIndex = times
        knownLargestTimestamp = timestamp
        byteCountSinceIndexEntry = Int(byteCount - (openedOffsetIndex?.lastEntry?.position ?? 0))
        try loadFirstTimestamp()
    }

    /// Reads `firstTimestamp`, from which the segment's age is counted, from the first batch in the file.
    func loadFirstTimestamp() throws(IOError) {
        guard byteCount > 0 else { return }
        firstTimestamp = try firstHeader()?.maxTimestamp
    }

    /// The header of the segment's first batch; nil if it is missing or invalid.
    private func firstHeader() throws(IOError) -> RecordBatchHeader? {
        let buffer = IOBuffer(byteCount: RecordBatchHeader.byteCount)
        let byteCount = try file().read(into: buffer, 0..<RecordBatchHeader.byteCount, at: 0)
        return try? RecordBatchHeader(parsing: buffer.bytes(0..<byteCount))
    }

    /// Replaces the indexes with empty ones, which `noteBatch` fills while the segment is scanned.
    ///
    /// - Parameter isProvisional: see `createIndexes`.
    func resetIndexes(configuration: LogConfiguration, isProvisional: Bool) throws(IOError) {
        releaseFiles()
        isSealed = false
        try createIndexes(configuration, isProvisional: isProvisional)
        openedTransactionIndex = try TransactionIndex.create(
            at: .log(place, .transactionIndex, baseOffset), baseOffset: baseOffset, place.fileSystem)
        byteCount = 0
        health.digests = IndexDigests()
        firstTimestamp = nil
    }

    /// Reopens the segment's file for writing, so that recovery can truncate it.
    func reopenForWriting() throws(IOError) -> any File {
        openedFile = nil
        isSealed = false
        return try file()
    }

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
    func keepIndexes(below recoveryPoint: Offset, _ configuration: LogConfiguration) throws -> OffsetPosition?
    {
        releaseFiles()
        isSealed = false
        try discardIndexCaches()
        // Open the indexes without the usual validation, which would rebuild them if a crash left garbage at
        // their end. Their entries below the recovery point are valid and are kept.
        let offsets = try OffsetIndex.openForAppend(
            at: .log(place, .offsetIndex, baseOffset), baseOffset: baseOffset,
            maximumByteCount: configuration.segmentIndexByteCount, place.fileSystem)
        let times = try TimeIndex.openForAppend(
            at: .log(place, .timeIndex, baseOffset), baseOffset: baseOffset,
            maximumByteCount: configuration.segmentIndexByteCount, place.fileSystem)
        // A time index that has lost entries would hide the largest timestamp before the scan's start.
        if let digests = health.digests,
            !offsets.begins(with: digests.offsets) || !times.begins(with: digests.times)
        {
            return nil
        }
        // `SegmentUpkeep` may store entries below the recovery point after the checkpoint. A power loss can
        // keep those of the offset index alone, so the scan starts at one that the digests cover.
        let coveredCount = (health.digests?.offsets.byteCount ?? .max) / OffsetIndex.entryByteCount
        let offsetCount = min(soundPrefix(of: offsets, below: recoveryPoint), coveredCount)
        guard let start = try scanStart(offsetCount == 0 ? nil : offsets.entry(offsetCount - 1)) else {
            return nil
        }
        openedOffsetIndex = offsets
        openedTimeIndex = times
        try restartDigests()
        offsets.keepFirst(offsetCount)
        times.keepFirst(try soundPrefix(of: times, below: min(recoveryPoint, start.offset)))
        try transactionIndex.keepFirst(try soundTransactionPrefix(below: start.offset))
        byteCount = start.position
        byteCountSinceIndexEntry = 0
        knownLargestTimestamp = times.lastEntry
        firstTimestamp = nil
        if start.position > 0 { try loadFirstTimestamp() }
        return start
    }

    private func soundTransactionPrefix(below limit: Offset) throws(IOError) -> Int {
        var count = 0
        var last = baseOffset - 1
        var isSound = true
        try transactionIndex.forEach { entry in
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
        let buffer = IOBuffer(byteCount: RecordBatchHeader.byteCount)
        let byteCount = try file().read(into: buffer, 0..<RecordBatchHeader.byteCount, at: entry.position)
        guard let header = try? RecordBatchHeader(parsing: buffer.bytes(0..<byteCount)),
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
                entry.position < byteCount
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
        let first = try firstHeader()
        return first?.lastOffset == baseOffset && first?.maxTimestamp.rawValue == 0
    }

    /// The offset after the last batch of a cleanly closed segment. Scans the headers from the last index
    /// entry.
    func endOffsetByIndex(buffer: IOBuffer) throws(LogError) -> Offset {
        let from = try offsetIndex().lastEntry?.position ?? 0
        var scanner = try scanner(from: from, to: byteCount, buffer: buffer)
        var order = OffsetOrder(from: baseOffset, to: nil)
        while let header = try scanner.next() {
            if let fault = order.checkBatch(header, at: scanner.position - Int64(header.byteCount)) {
                throw fault.error(path: filePath)
            }
        }
        return order.expectedOffset
    }

    /// Opens the transaction index for appending, even in a sealed segment, so that recovery can add missing
    /// entries. The caller must seal it again.
    func reopenTransactionIndex() {
        openedTransactionIndex = TransactionIndex.openForAppend(
            at: .log(place, .transactionIndex, baseOffset), baseOffset: baseOffset, place.fileSystem)
    }

    /// Ends appending to a damaged segment, whose file is left as it is.
    func sealDamaged() throws(IOError) {
        try sealIndexes()
        isSealed = true
    }

    /// Rescans the batches after the last index entry to restore the segment's largest timestamp.
    func rescanTail(buffer: IOBuffer) throws {
        let from = try offsetIndex().lastEntry?.position ?? 0
        var scanner = try scanner(from: from, to: byteCount, buffer: buffer)
        while true {
            let isFirst = scanner.position == 0
            guard let header = try scanner.next() else { return }
            noteTimestamp(of: header, isFirst: isFirst)
        }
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
