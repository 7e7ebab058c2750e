internal import Base
public import RecordFormat
internal import SystemIO

extension PartitionLog {
    /// Finds the batches from `offset` on, without touching their records.
    ///
    /// The slice begins with the batch that holds `offset` (or, where compaction left a gap, the next one)
    /// and ends at a batch boundary, within one segment. It holds at most `maximumByteCount` bytes, but
    /// always at least one batch, so that a reader makes progress (see `DiskAccess.mayExceedLimit`).
    ///
    /// - Parameter limit: how far the reader may see.
    /// - Throws: `offsetOutOfRange` below the log start or above the log end; `corrupt` where the log is
    ///   damaged; `notInMemory` if `access` forbids waiting, and the search or the slice needs the disk.
    public func read(
        from offset: Offset, maximumByteCount: Int, limit: ReadLimit, access: DiskAccess = .blocking
    ) throws(LogError) -> LogReadResult {
        try checkUsable()
        guard offset >= logStartOffset, offset <= logEndOffset else {
            throw .offsetOutOfRange(requested: offset, start: logStartOffset, end: logEndOffset)
        }
        let upperBound = upperBound(limit)
        let slice: LogSlice?
        do {
            slice = try self.slice(
                from: offset, to: min(upperBound, cutTarget ?? upperBound),
                maximumByteCount: maximumByteCount, passesEmptyBatch: limit != .logEnd, access)
        } catch {
            throw suspect(error)
        }
        return LogReadResult(
            slice: slice, logStartOffset: limit == .logEnd ? logStartOffset : earliestOffset,
            highWatermark: highWatermark,
            lastStableOffset: lastStableOffset, logEndOffset: logEndOffset)
    }

    /// Measures what `read` would find without a size limit. No batch is verified, and no file is read for a
    /// reader that continues where it ended.
    /// - Returns: nil if there are no records, or if only `read` can tell: it needs a load, passes a gap, or
    ///   fails.
    public func extent(from offset: Offset, limit: ReadLimit, access: DiskAccess) -> LogExtent? {
        let upperBound = upperBound(limit)
        guard offset < upperBound, offset >= logStartOffset, cutTarget == nil, (try? checkUsable()) != nil,
            let index = segments.floorIndex(offset)
        else { return nil }
        let segment = segments[index]
        guard segment.health.faults.isEmpty, (try? beginRead(of: segment, at: index, access)) != nil,
            let end = try? endPosition(inSegment: index, upperBound: upperBound, access),
            let start = try? locate(offset, in: segment, endPosition: end, access)
        else { return nil }
        if start.baseOffset == offset {
            readPositions.note(offset, position: start.position, inSegment: segment.baseOffset, after: offset)
        }
        return LogExtent(
            byteCount: Int(end - start.position),
            isInOlderSegment: index + 1 < segments.count && segments[index + 1].baseOffset < upperBound,
            isLoaded: segment.cache.backfill?.contains(start.position) == true)
    }

    @inline(__always)
    private func beginRead(of segment: LogSegment, at index: Int, _ access: DiskAccess) throws(LogError) {
        try segment.beginRead(access)
        if !access.isBlocking && index == segments.count - 1 {
            segment.cache.noteEnd(position: commit.pendingPosition, offset: writtenEndOffset, access)
        }
    }

    private func upperBound(_ limit: ReadLimit) -> Offset {
        switch limit {
        case .logEnd: writtenEndOffset
        case .highWatermark: min(highWatermark, writtenEndOffset)
        case .lastStableOffset: min(lastStableOffset, writtenEndOffset)
        }
    }

    /// The position at which a segment's written bytes end.
    func writtenEnd(of segment: LogSegment) -> Int64 {
        segment === segments.active ? commit.pendingPosition : segment.byteCount
    }

    /// Finds the file range of the batches to return for a read from `offset` up to `upperBound`.
    /// - Parameter passesEmptyBatch: if the result would be only the empty batch at the end of a compacted
    ///   segment, continues in the next segment. librdkafka concludes from a response without records that
    ///   its fetch size is too small, and gives up after a few of them.
    private func slice(
        from offset: Offset, to upperBound: Offset, maximumByteCount: Int, passesEmptyBatch: Bool,
        _ access: DiskAccess
    ) throws(LogError) -> LogSlice? {
        if !access.mayExceedLimit && maximumByteCount < RecordBatchHeader.byteCount { return nil }
        guard offset < upperBound, var index = segments.floorIndex(offset) else { return nil }
        while index < segments.count {
            let segment = segments[index]
            guard segment.baseOffset < upperBound else { return nil }
            let hole = segment.health.faults.isEmpty ? nil : try nextFault(in: segment, from: offset)
            try beginRead(of: segment, at: index, access)
            var end = try endPosition(inSegment: index, upperBound: upperBound, access)
            if let hole { end = min(end, hole.positions.lowerBound) }
            if let start = try locate(offset, in: segment, endPosition: end, access) {
                if passesEmptyBatch, hole == nil, end - start.position == Int64(RecordBatchHeader.byteCount),
                    index + 1 < segments.count, segments[index + 1].baseOffset < upperBound
                {
                    index += 1
                    continue
                }
                return try slice(
                    ofSegment: index, from: offset, start, end: end, maximumByteCount: maximumByteCount,
                    access)
            }
            // No batch was found. Check whether that is because a damaged header has too low a base offset.
            if let fault = try fault(inSegment: index, from: offset, at: nil, upTo: end, access) {
                throw fault.error(path: segment.filePath)
            }
            if let hole { throw hole.error(path: segment.filePath) }
            // Compaction removed everything from `offset` to the end of this segment.
            index += 1
        }
        return nil
    }

    /// The known fault at which a read from `offset` has to end. Throws if the read would begin in it.
    private func nextFault(in segment: LogSegment, from offset: Offset) throws(LogError) -> SegmentFault? {
        let fault = segment.health.faults.first { $0.offsets.upperBound > offset }
        guard let fault, fault.offsets.lowerBound <= max(offset, segment.baseOffset) else { return fault }
        throw fault.error(path: segment.filePath)
    }

    /// The position in a segment at which a read up to `upperBound` must end.
    private func endPosition(inSegment index: Int, upperBound: Offset, _ access: DiskAccess) throws(LogError)
        -> Int64
    {
        let segment = segments[index]
        let isActive = index == segments.count - 1
        let writtenEnd = writtenEnd(of: segment)
        if upperBound >= writtenEndOffset || (!isActive && segments[index + 1].baseOffset <= upperBound) {
            return writtenEnd
        }
        // The high watermark or last stable offset is inside this segment: end before the batch that holds
        // it.
        guard let bound = try locate(upperBound, in: segment, endPosition: writtenEnd, access) else {
            return writtenEnd
        }
        return bound.position
    }

    /// The position and base offset of a batch found by `locate`.
    struct LocatedBatch {
        let position: Int64
        let baseOffset: Offset
    }

    /// The first batch of the segment whose last offset is at least `offset`; nil if there is none before
    /// `endPosition`.
    func locate(
        _ offset: Offset, in segment: LogSegment, endPosition: Int64, _ access: DiskAccess = .blocking
    ) throws(LogError) -> LocatedBatch? {
        if let position = readPositions.position(of: offset, inSegment: segment.baseOffset),
            position < endPosition
        {
            return LocatedBatch(position: position, baseOffset: offset)
        }
        let floor = try segment.offsetIndex(near: offset, access).floor(offset: offset)?.position ?? 0
        var scanner = try segment.scanner(from: floor, to: endPosition, buffer: lane.scanBuffer, access)
        while true {
            let position = scanner.position
            guard let header = try scanner.next() else { return nil }
            if header.lastOffset >= offset {
                return LocatedBatch(position: position, baseOffset: header.baseOffset)
            }
        }
    }

    private func slice(
        ofSegment index: Int, from offset: Offset, _ start: LocatedBatch, end: Int64, maximumByteCount: Int,
        _ access: DiskAccess
    ) throws(LogError) -> LogSlice? {
        let segment = segments[index]
        if !segment.wasRead { noteFirstRead(ofSegment: index) }
        let isLoaded = !access.isBlocking && segment.cache.backfill?.contains(start.position) == true
        let byteCount = isLoaded ? min(maximumByteCount, backfillByteCount(access)) : maximumByteCount
        let target = start.position + Int64(max(byteCount, 0))
        // One probe covers the slice and the scans for its end, unless the first batch exceeds the limit.
        let margin = Int64(2 * ScanContext.bufferByteCount)
        let loadEnd = min(target, start.position + Int64(ReadBudget.largestSliceByteCount))
        try segment.requireRecords(
            start.position..<min(target + margin, end), loadingUpTo: min(loadEnd + margin, end), access)
        let (position, nextOffset) = try boundary(
            inSegment: index, from: start, notAbove: target, end: end, access)
        if !access.mayExceedLimit && position - start.position > Int64(maximumByteCount) { return nil }
        if position > target { try segment.requireRecords(start.position..<position, access) }
        if access.verifiesAll || segment.uncheckedBytes.overlaps(start.position..<position),
            let fault = try fault(inSegment: index, from: offset, at: start.position, upTo: position, access)
        {
            guard fault.position > start.position, fault.position < position else {
                throw fault.error(path: segment.filePath)
            }
            // Return the intact batches before the fault.
            return try slice(
                ofSegment: index, from: offset, start, end: fault.position,
                maximumByteCount: maximumByteCount,
                access)
        }
        readPositions.note(
            nextOffset, position: position, inSegment: segment.baseOffset, after: start.baseOffset)
        return LogSlice(
            file: try segment.fileForReading(upTo: position), position: start.position,
            byteCount: Int(position - start.position), firstOffset: start.baseOffset, nextOffset: nextOffset,
            isBackfill: isLoaded && position < end)
    }

    /// Closes the segment that a reader has left behind, or a replay would keep a file open for each segment
    /// until `releaseUnusedFiles`. The one directly before stays open for readers that follow closely.
    private func noteFirstRead(ofSegment index: Int) {
        segments[index].wasRead = true
        if index >= 2, closeSealed(segments[index - 2]) { segments[index - 2].wasRead = false }
    }

    /// The size limit for a slice of records that were loaded from the disk.
    private func backfillByteCount(_ access: DiskAccess) -> Int {
        min(ReadBudget.responseByteCount(in: directory, now: access.now), ReadBudget.largestSliceByteCount)
    }

    /// Verifies the batches that a read from `offset` up to the file position `limit` passes. Returns the
    /// first damaged one, or nil.
    private func fault(
        inSegment index: Int, from offset: Offset, at start: Int64?, upTo limit: Int64, _ access: DiskAccess
    ) throws(LogError) -> OffsetOrder.Fault? {
        let segment = segments[index]
        return try segment.findFault(
            from: offset, at: start, upTo: limit, end: (writtenEnd(of: segment), endOffset(ofSegment: index)),
            epochs: place.onSuspicion == nil ? nil : EpochCheck(self),
            buffer: lane.scanContext.checksumBuffer, access)
    }

    /// Finds where a read ends: the last batch boundary at or below the file position `target`, and the
    /// offset of the batch that begins there. The read includes at least one batch, even if that batch
    /// exceeds `target`.
    private func boundary(
        inSegment index: Int, from start: LocatedBatch, notAbove target: Int64, end: Int64,
        _ access: DiskAccess
    ) throws(LogError) -> (position: Int64, nextOffset: Offset) {
        let segment = segments[index]
        // Everything fits. At the end of a segment or of the log, the next offset is known without a scan.
        if target >= end, let nextOffset = offsetAfter(end, inSegment: index) { return (end, nextOffset) }
        // Scan from the last index entry before `target`. If that entry's batch does not fit, end before it.
        let entry = try segment.offsetIndex(near: start.baseOffset, access).floor(
            position: min(target, end - 1))
        var boundary = max(start.position, entry?.position ?? 0)
        var scanner = try segment.scanner(from: boundary, to: end, buffer: lane.scanBuffer, access)
        var nextOffset = start.baseOffset
        var isFirst = true
        while true {
            let position = scanner.position
            guard let header = try scanner.next() else { break }
            let fits = scanner.position <= target || position == start.position
            if isFirst || fits { nextOffset = fits ? header.nextOffset : header.baseOffset }
            isFirst = false
            guard fits else { break }
            boundary = scanner.position
        }
        return (boundary, nextOffset)
    }

    /// If `position` is the end of the segment's written bytes, returns the segment's end offset; otherwise
    /// nil.
    private func offsetAfter(_ position: Int64, inSegment index: Int) -> Offset? {
        guard segments[index].health.faults.isEmpty else { return nil }
        if index < segments.count - 1 {
            return position == segments[index].byteCount ? segments[index + 1].baseOffset : nil
        }
        return position == commit.pendingPosition ? writtenEndOffset : nil
    }

    /// The aborted transactions that a `read_committed` reader of `[offset, upperBound)` has to leave out.
    public func abortedTransactions(
        from offset: Offset, upTo upperBound: Offset, access: DiskAccess = .blocking
    ) throws(LogError) -> [AbortedTransaction] {
        if let found = try indexedAborts(from: offset, upTo: upperBound, access) { return found }
        if try hasTransactions(from: offset, upTo: upperBound, access) { throw unknownOutcomes }
        return []
    }

    /// The aborted transactions that the indexes list for these offsets; nil if an index is in doubt.
    func indexedAborts(from offset: Offset, upTo upperBound: Offset, _ access: DiskAccess) throws(LogError)
        -> [AbortedTransaction]?
    {
        try checkUsable()
        if hasDoubtfulProducers { return nil }
        var found: [AbortedTransaction] = []
        guard var index = segments.floorIndex(offset) else { return found }
        do {
            while index < segments.count {
                try requireTransactions(ofSegment: index, access)
                let transactions = segments[index].transactionIndex
                if segments[index].mayLackAborts(entryCount: try transactions.entryCount()) { return nil }
                try segments[index].verify(transactions, .transactionIndex)
                let isComplete = try transactions.collect(
                    from: offset, upTo: upperBound, into: &found)
                if isComplete { break }
                index += 1
            }
        } catch {
            throw suspect(LogError(reading: error))
        }
        return found
    }

    // MARK: Searches

    func reader(of segment: LogSegment, _ access: DiskAccess = .blocking) -> SegmentReader {
        SegmentReader(
            segment: segment, endPosition: writtenEnd(of: segment), context: lane.scanContext, access: access)
    }

    /// The first offset whose record has a timestamp of at least `timestamp`, with that timestamp; nil when
    /// there is none below `limit`.
    public func offset(forTimestamp timestamp: Timestamp, limit: ReadLimit, access: DiskAccess = .blocking)
        throws(LogError) -> TimestampOffset?
    {
        try checkUsable()
        try requireTimestamps(access)
        let upperBound = upperBound(limit)
        do {
            for segment in segments.all where segment.byteCount > 0 || segment.health.isDamaged {
                guard segment.baseOffset < upperBound else { break }
                guard let largest = try segment.largestTimestamp(), largest.timestamp >= timestamp else {
                    continue
                }
                let found = try reader(of: segment, access).search(for: timestamp, from: logStartOffset)
                // The wanted record may be among damaged ones.
                for fault in segment.health.faults where fault.offsets.upperBound > logStartOffset {
                    guard found == nil || found?.offset == fault.offsets.upperBound else { continue }
                    throw fault.error(path: segment.filePath)
                }
                if let found, found.offset < upperBound { return found }
            }
            return nil
        } catch {
            throw suspect(LogError(reading: error))
        }
    }

    /// The largest timestamp below `limit` and the first offset that has it (ListOffsets' max-timestamp,
    /// KIP-734).
    public func offsetOfMaximumTimestamp(limit: ReadLimit, access: DiskAccess = .blocking) throws(LogError)
        -> TimestampOffset?
    {
        try checkUsable()
        try requireTimestamps(access)
        let upperBound = upperBound(limit)
        do {
            var best: (segment: LogSegment, largest: TimestampOffset)?
            for (index, segment) in segments.all.enumerated() where segment.baseOffset < upperBound {
                let end = index < segments.count - 1 ? segments[index + 1].baseOffset : logEndOffset
                guard
                    let largest = end <= upperBound
                        ? try segment.largestTimestamp()
                        : try reader(of: segment, access).largestTimestamp(below: upperBound)
                else { continue }
                if best.map({ largest.timestamp > $0.largest.timestamp }) ?? true {
                    best = (segment, largest)
                }
            }
            guard let best else { return nil }
            // `best` has the last offset of a batch. Search for the record in that batch that has the
            // timestamp.
            return try reader(of: best.segment, access).search(
                for: best.largest.timestamp, from: logStartOffset) ?? best.largest
        } catch {
            throw suspect(LogError(reading: error))
        }
    }

    /// The records from `offset` to the last stable offset that a consumer will get: no markers, no records
    /// of aborted transactions, and none that were deleted.
    ///
    /// In a log without gaps each offset counts as one record. Otherwise a limited number of batches are
    /// scanned, and each offset after them counts as one record.
    /// - Parameter known: `first` of an earlier result for the same offset, which saves the search.
    public func unreadRecords(
        from offset: Offset, known: UnreadRecords.RecordPlace? = nil, access: DiskAccess = .blocking
    ) throws(LogError) -> UnreadRecords {
        try checkUsable()
        if max(offset, earliestOffset) < logStartOffset {
            // The bucket is not read for this: each of its offsets counts as a record, and the first local
            // record gives a lower bound for the age.
            let local = try unreadRecords(from: logStartOffset, known: known, access: access)
            let start = max(offset, earliestOffset)
            return UnreadRecords(
                count: local.count + (logStartOffset - start),
                first: local.first ?? .init(offset: start, timestamp: .none))
        }
        let end = min(lastStableOffset, writtenEndOffset)
        let start = max(offset, logStartOffset)
        guard start < end, let index = segments.floorIndex(start) else { return .none }
        // Offsets and visible records differ if the log is compacted or has transaction markers. A producer
        // has a coordinator epoch only if a marker was written for it.
        let hasGaps =
            configuration.cleanupPolicy.contains(.compact)
            || producers.entries.contains { $0.coordinatorEpoch >= 0 }
        if !hasGaps, let known, known.offset >= start, known.offset < end {
            return UnreadRecords(count: end - known.offset, first: known)
        }
        var search = UnreadSearch(start..<end, hasGaps: hasGaps)
        func aborted() throws(LogError) -> [AbortedTransaction] {
            try abortedTransactions(from: start, upTo: end, access: access)
        }
        for segment in segments.all[index...] {
            guard segment.baseOffset < end else { break }
            let reader = reader(of: segment, access)
            try segment.beginRead(access)
            let first = try locate(start, in: segment, endPosition: reader.endPosition, access)
            if let first, try search.scan(reader, from: first.position, aborted) { break }
        }
        return search.result
    }

    // MARK: Loads from the disk

    /// The most transaction indexes of one load. A search passes all segments without aborted transactions,
    /// so most of these files do not exist.
    private static let transactionLoadLimit = 1024

    /// Requires the transaction index of a segment. If it is missing, those of later segments are loaded too.
    private func requireTransactions(ofSegment index: Int, _ access: DiskAccess) throws(LogError) {
        if segments[index].hasTransactionsInMemory(access) { return }
        let missing = Array(
            segments.all[index...].lazy.filter { !$0.hasTransactionsInMemory(access) }
                .prefix(Self.transactionLoadLimit))
        // Another thread may have loaded it since the first look.
        if missing.isEmpty { return }
        let steps = missing.map {
            DiskRead.Step.open(path: place.filePath(.transactionIndex, $0.baseOffset), byteCount: .max)
        }
        throw .notInMemory(DiskRead(steps, for: .transactionIndex, of: missing))
    }

    /// Finds the largest timestamp of each segment, which searches by time and retention need.
    /// - Throws: `notInMemory` or `tooManyOpenFiles`. Other errors are left to the operation that needs the
    ///   segment.
    public func requireTimestamps(_ access: DiskAccess) throws(LogError) {
        if access.isBlocking || (try? checkUsable()) == nil { return }
        try segments.requireTimestamps(access)
    }

    /// Moves a backfill on to a slice that was just read and will be sent.
    /// - Returns: the work that drops what its readers have passed and reads ahead; nil if there is none.
    public func continueBackfill(with slice: LogSlice, readsAhead: Bool, _ access: DiskAccess) -> DiskRead? {
        guard let index = segments.floorIndex(slice.firstOffset),
            let backfill = segments[index].cache.backfill
        else { return nil }
        let segment = segments[index]
        let range = slice.position..<slice.position + Int64(slice.byteCount)
        let end = writtenEnd(of: segment)
        let passed = backfill.advance(
            to: range, tail: segment.isSealed ? end : end - ReadBudget.tailByteCount, access)
        var ahead = readsAhead ? backfill.readAhead(of: range, end: end) : nil
        // The backfill ends where it reaches records that are cached anyway.
        if let range = ahead, slice.file.isCached(range) { ahead = nil }
        if ahead == nil && passed.isEmpty { return nil }
        return DiskRead(ahead ?? 0..<0, of: slice.file, segment, dropping: passed)
    }
}
