internal import Base
internal import RecordFormat
internal import SystemIO

/// Finds the file range of a fetch. It reads only indexes and batch headers, unless records may come from
/// the disk and have to be verified.
struct LogReader {
    let log: PartitionLog

    @inline(__always)
    func read(from offset: Offset, maximumByteCount: Int, limit: ReadLimit, access: DiskAccess)
        throws(LogError) -> LogReadResult
    {
        try log.checkUsable()
        guard offset >= log.logStartOffset, offset <= log.logEndOffset else {
            throw .offsetOutOfRange(requested: offset, start: log.logStartOffset, end: log.logEndOffset)
        }
        let upperBound = upperBound(limit)
        let slice: LogSlice?
        do {
            slice = try self.slice(
                from: offset, to: upperBound,
                maximumByteCount: maximumByteCount, passesEmptyBatch: limit != .logEnd, access)
        } catch {
            throw log.repairs.suspect(error)
        }
        return LogReadResult(
            slice: slice, logStartOffset: limit == .logEnd ? log.logStartOffset : log.earliestOffset,
            highWatermark: log.highWatermark,
            lastStableOffset: log.lastStableOffset, logEndOffset: log.logEndOffset)
    }

    @inline(__always)
    func extent(from offset: Offset, limit: ReadLimit, access: DiskAccess) -> LogExtent? {
        let upperBound = upperBound(limit)
        guard offset < upperBound, offset >= log.logStartOffset, (try? log.checkUsable()) != nil,
            let index = log.segments.floorIndex(offset)
        else { return nil }
        let segment = log.segments[index]
        guard segment.health.faults.isEmpty, (try? beginRead(of: segment, at: index, access)) != nil,
            let end = try? endPosition(inSegment: index, upperBound: upperBound, access),
            let start = try? locate(offset, in: segment, endPosition: end, access)
        else { return nil }
        if start.baseOffset == offset {
            log.segments.readPositions.note(
                offset, position: start.position, inSegment: segment.baseOffset, after: offset)
        }
        return LogExtent(
            byteCount: Int(end - start.position),
            isInOlderSegment: index + 1 < log.segments.count
                && log.segments[index + 1].baseOffset < upperBound,
            isLoaded: segment.cache.backfill?.contains(start.position) == true)
    }

    @inline(__always)
    private func beginRead(of segment: LogSegment, at index: Int, _ access: DiskAccess) throws(LogError) {
        try segment.beginRead(access)
        if !access.isBlocking && index == log.segments.count - 1 {
            segment.cache.noteEnd(position: segment.byteCount, offset: log.writtenEndOffset, access)
        }
    }

    func upperBound(_ limit: ReadLimit) -> Offset {
        switch limit {
        case .logEnd: log.writtenEndOffset
        case .highWatermark: min(log.highWatermark, log.writtenEndOffset)
        case .lastStableOffset: min(log.lastStableOffset, log.writtenEndOffset)
        }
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
        guard offset < upperBound, var index = log.segments.floorIndex(offset) else { return nil }
        while index < log.segments.count {
            let segment = log.segments[index]
            guard segment.baseOffset < upperBound else { return nil }
            let hole = segment.health.faults.isEmpty ? nil : try nextFault(in: segment, from: offset)
            try beginRead(of: segment, at: index, access)
            var end = try endPosition(inSegment: index, upperBound: upperBound, access)
            if let hole { end = min(end, hole.positions.lowerBound) }
            if let start = try locate(offset, in: segment, endPosition: end, access) {
                if passesEmptyBatch, hole == nil, end - start.position == Int64(RecordBatchHeader.byteCount),
                    index + 1 < log.segments.count, log.segments[index + 1].baseOffset < upperBound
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
        let segment = log.segments[index]
        let isActive = index == log.segments.count - 1
        let writtenEnd = segment.byteCount
        if upperBound >= log.writtenEndOffset
            || (!isActive && log.segments[index + 1].baseOffset <= upperBound)
        {
            return writtenEnd
        }
        // The high watermark or last stable offset is inside this segment: end before the batch that holds
        // it.
        guard let bound = try locate(upperBound, in: segment, endPosition: writtenEnd, access) else {
            return writtenEnd
        }
        return bound.position
    }

    /// The first batch of the segment whose last offset is at least `offset`; nil if there is none before
    /// `endPosition`.
    func locate(
        _ offset: Offset, in segment: LogSegment, endPosition: Int64, _ access: DiskAccess = .blocking
    ) throws(LogError) -> LocatedBatch? {
        if let position = log.segments.readPositions.position(of: offset, inSegment: segment.baseOffset),
            position < endPosition
        {
            return LocatedBatch(position: position, baseOffset: offset)
        }
        return try SegmentReader(segment: segment, context: log.lane.scanContext, access: access)
            .locate(offset, before: endPosition)
    }

    private func slice(
        ofSegment index: Int, from offset: Offset, _ start: LocatedBatch, end: Int64, maximumByteCount: Int,
        _ access: DiskAccess
    ) throws(LogError) -> LogSlice? {
        let segment = log.segments[index]
        if !segment.files.wasRead { noteFirstRead(ofSegment: index) }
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
        log.segments.readPositions.note(
            nextOffset, position: position, inSegment: segment.baseOffset, after: start.baseOffset)
        return LogSlice(
            file: try segment.fileForReading(upTo: position), position: start.position,
            byteCount: Int(position - start.position), firstOffset: start.baseOffset, nextOffset: nextOffset,
            isBackfill: isLoaded && position < end)
    }

    /// Closes the segment that a reader has left behind, or a replay would keep a file open for each segment
    /// until `LogFiles.releaseUnused`. The one directly before stays open for readers that follow closely.
    private func noteFirstRead(ofSegment index: Int) {
        log.segments[index].files.wasRead = true
        if index >= 2, log.files.closeSealed(log.segments[index - 2]) {
            log.segments[index - 2].files.wasRead = false
        }
    }

    /// The size limit for a slice of records that were loaded from the disk.
    private func backfillByteCount(_ access: DiskAccess) -> Int {
        min(
            ReadBudget.responseByteCount(in: log.directory, now: access.now), ReadBudget.largestSliceByteCount
        )
    }

    /// Verifies the batches that a read from `offset` up to the file position `limit` passes. Returns the
    /// first damaged one, or nil.
    private func fault(
        inSegment index: Int, from offset: Offset, at start: Int64?, upTo limit: Int64, _ access: DiskAccess
    ) throws(LogError) -> OffsetOrder.Fault? {
        let segment = log.segments[index]
        return try segment.findFault(
            from: offset, at: start, upTo: limit, end: (segment.byteCount, log.endOffset(ofSegment: index)),
            epochs: log.place.onSuspicion == nil ? nil : EpochCheck(log),
            buffer: log.lane.scanContext.checksumBuffer, access)
    }

    /// Finds where a read ends: the last batch boundary at or below the file position `target`, and the
    /// offset of the batch that begins there. The read includes at least one batch, even if that batch
    /// exceeds `target`.
    private func boundary(
        inSegment index: Int, from start: LocatedBatch, notAbove target: Int64, end: Int64,
        _ access: DiskAccess
    ) throws(LogError) -> (position: Int64, nextOffset: Offset) {
        let segment = log.segments[index]
        // Everything fits. At the end of a segment or of the log, the next offset is known without a scan.
        if target >= end, let nextOffset = offsetAfter(end, inSegment: index) { return (end, nextOffset) }
        // Scan from the last index entry before `target`. If that entry's batch does not fit, end before it.
        let entry = try segment.offsetIndex(near: start.baseOffset, access).floor(
            position: min(target, end - 1))
        var boundary = max(start.position, entry?.position ?? 0)
        var scanner = try segment.scanner(from: boundary, to: end, buffer: log.lane.scanBuffer, access)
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
        guard log.segments[index].health.faults.isEmpty else { return nil }
        if index < log.segments.count - 1 {
            return position == log.segments[index].byteCount ? log.segments[index + 1].baseOffset : nil
        }
        return position == log.segments[index].byteCount ? log.writtenEndOffset : nil
    }

    func continueBackfill(with slice: LogSlice, readsAhead: Bool, _ access: DiskAccess) -> DiskRead? {
        guard let index = log.segments.floorIndex(slice.firstOffset),
            let backfill = log.segments[index].cache.backfill
        else { return nil }
        let segment = log.segments[index]
        let range = slice.position..<slice.position + Int64(slice.byteCount)
        let end = segment.byteCount
        let passed = backfill.advance(
            to: range, tail: segment.isSealed ? end : end - ReadBudget.tailByteCount, access)
        var ahead = readsAhead ? backfill.readAhead(of: range, end: end) : nil
        // The backfill ends where it reaches records that are cached anyway.
        if let range = ahead, slice.file.isCached(range) { ahead = nil }
        if ahead == nil && passed.isEmpty { return nil }
        return DiskRead(ahead ?? 0..<0, of: slice.file, segment, dropping: passed)
    }
}
