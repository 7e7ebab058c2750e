internal import Base
public import RecordFormat
internal import SystemIO

extension PartitionLog {
    /// Finds the batches from `offset` on, without touching their records.
    ///
    /// The slice begins with the batch that holds `offset` (or, where compaction left a gap, the next one)
    /// and ends at a batch boundary, within one segment. It holds at most `maximumByteCount` bytes, but
    /// always at least one batch, so that a reader makes progress.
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
        guard offset < upperBound, var index = segments.floorIndex(offset) else { return nil }
        while index < segments.count {
            let segment = segments[index]
            guard segment.baseOffset < upperBound else { return nil }
            let hole = segment.health.faults.isEmpty ? nil : try nextFault(in: segment, from: offset)
            try segment.beginRead(access)
            if !access.isBlocking && index == segments.count - 1 {
                segment.cache.noteEnd(position: commit.pendingPosition, offset: writtenEndOffset, access)
            }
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
            if let fault = try fault(inSegment: index, from: offset, upTo: end, access) {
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

    /// The position and base offset of a batch found by `locate`, with its header if that had to be read.
    struct LocatedBatch {
        let position: Int64
        let baseOffset: Offset
        let header: RecordBatchHeader?
    }

    /// The first batch of the segment whose last offset is at least `offset`; nil if there is none before
    /// `endPosition`.
    func locate(
        _ offset: Offset, in segment: LogSegment, endPosition: Int64, _ access: DiskAccess = .blocking
    )
        throws(LogError)
        -> LocatedBatch?
    {
        if let position = readPositions.position(of: offset, inSegment: segment.baseOffset),
            position < endPosition
        {
            return LocatedBatch(position: position, baseOffset: offset, header: nil)
        }
        let floor = try segment.offsetIndex(near: offset, access).floor(offset: offset)?.position ?? 0
        var scanner = try segment.scanner(from: floor, to: endPosition, buffer: lane.scanBuffer, access)
        while true {
            let position = scanner.position
            guard let header = try scanner.next() else { return nil }
            if header.lastOffset >= offset {
                return LocatedBatch(position: position, baseOffset: header.baseOffset, header: header)
            }
        }
    }

    private func slice(
        ofSegment index: Int, from offset: Offset, _ start: LocatedBatch, end: Int64, maximumByteCount: Int,
        _ access: DiskAccess
    ) throws(LogError) -> LogSlice {
        let segment = segments[index]
        segment.wasRead = true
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
        if position > target { try segment.requireRecords(start.position..<position, access) }
        if access.verifiesAll || segment.uncheckedBytes.overlaps(start.position..<position),
            let fault = try fault(inSegment: index, from: offset, upTo: position, access)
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
            file: try segment.fileForReading(), position: start.position,
            byteCount: Int(position - start.position), firstOffset: start.baseOffset, nextOffset: nextOffset,
            isBackfill: isLoaded && position < end)
    }

    /// The size limit for a slice of records that were loaded from the disk.
    private func backfillByteCount(_ access: DiskAccess) -> Int {
        min(directory.readBudget.responseByteCount(now: access.now), ReadBudget.largestSliceByteCount)
    }

    /// Verifies the batches that a read from `offset` up to the file position `limit` passes. Returns the
    /// first damaged one, or nil.
    private func fault(
        inSegment index: Int, from offset: Offset, upTo limit: Int64, _ access: DiskAccess
    ) throws(LogError) -> OffsetOrder.Fault? {
        let segment = segments[index]
        return try segment.findFault(
            from: offset, upTo: limit, end: (writtenEnd(of: segment), endOffset(ofSegment: index)),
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
        try checkUsable()
        try checkProducersAreKnown()
        var found: [AbortedTransaction] = []
        guard var index = segments.floorIndex(offset) else { return found }
        do {
            while index < segments.count {
                try checkAbortsAreKnown(in: segments[index])
                try requireTransactions(ofSegment: index, access)
                let transactions = segments[index].transactionIndex
                _ = try transactions.entryCount()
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

    // MARK: Offsets by time

    /// The first offset whose record has a timestamp of at least `timestamp`, with that timestamp; nil when
    /// there is none below `limit`.
    public func offset(forTimestamp timestamp: Timestamp, limit: ReadLimit, access: DiskAccess = .blocking)
        throws(LogError)
        -> TimestampOffset?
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
                let found = try search(segment, for: timestamp, access)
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

    private func search(_ segment: LogSegment, for timestamp: Timestamp, _ access: DiskAccess) throws
        -> TimestampOffset?
    {
        try segment.beginRead(access)
        // Start at the last time index entry below `timestamp`: all batches before it have smaller
        // timestamps.
        let from =
            try segment.timeIndex(access).floor(
                timestamp: Timestamp(timestamp.rawValue.subtractingSaturated(1)))?
            .offset
            ?? segment.baseOffset
        let position = try segment.offsetIndex(near: from, access).floor(offset: from)?.position ?? 0
        var scanner = try segment.scanner(
            from: position, to: writtenEnd(of: segment), buffer: lane.scanBuffer, access)
        while true {
            let position = scanner.position
            guard let header = try scanner.next() else { return nil }
            guard header.maxTimestamp >= timestamp, header.lastOffset >= logStartOffset else { continue }
            let batch = try loadBatch(header, at: position, of: segment, access)
            do {
                let found = try TimestampOffset.first(
                    in: batch.bytes, header, atOrAfter: timestamp, from: logStartOffset,
                    lane.scanContext.decompressor)
                if let found { return found }
            } catch {
                throw LogError.corrupt(path: segment.filePath, position: position, reason: "\(error)")
            }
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
                        : try largestTimestamp(of: segment, below: upperBound, access)
                else { continue }
                if best.map({ largest.timestamp > $0.largest.timestamp }) ?? true {
                    best = (segment, largest)
                }
            }
            guard let best else { return nil }
            // `best` has the last offset of a batch. Search for the record in that batch that has the
            // timestamp.
            return try search(best.segment, for: best.largest.timestamp, access) ?? best.largest
        } catch {
            throw suspect(LogError(reading: error))
        }
    }

    /// The largest timestamp among the segment's batches below `upperBound`, with its offset.
    private func largestTimestamp(
        of segment: LogSegment, below upperBound: Offset, _ access: DiskAccess
    ) throws -> TimestampOffset? {
        try segment.beginRead(access)
        var largest = try segment.timeIndex(access).floor(offset: upperBound - 1)
        // The time index is sparse, so scan the batches after the entry.
        let offset = largest?.offset ?? segment.baseOffset
        let from = try segment.offsetIndex(near: offset, access).floor(offset: offset)
        var scanner = try segment.scanner(
            from: from?.position ?? 0, to: writtenEnd(of: segment), buffer: lane.scanBuffer, access)
        while let header = try scanner.next(), header.baseOffset < upperBound {
            guard header.maxTimestamp > largest?.timestamp ?? .none else { continue }
            largest = TimestampOffset(timestamp: header.maxTimestamp, offset: header.lastOffset)
        }
        return largest
    }

    /// Reads one whole batch into a new buffer and validates it.
    func loadBatch(
        _ header: RecordBatchHeader, at position: Int64, of segment: LogSegment, _ access: DiskAccess
    ) throws(LogError)
        -> IOBuffer
    {
        try segment.requireRecords(position..<position + Int64(header.byteCount), access)
        let file = try segment.fileForReading()
        let buffer = IOBuffer(byteCount: header.byteCount)
        do {
            let byteCount = try file.read(into: buffer, 0..<header.byteCount, at: position)
            guard byteCount == header.byteCount else {
                throw LogError.corrupt(path: file.path, position: position, reason: "the batch is cut off")
            }
            try RecordBatch.validate(buffer.bytes, header: header)
        } catch let error as RecordBatchError {
            throw .corrupt(path: file.path, position: position, reason: "\(error)")
        } catch {
            throw LogError(reading: error)
        }
        return buffer
    }
}

extension TimestampOffset {
    /// The first record of a batch with a timestamp of at least `timestamp`, not below the offset `start`.
    public static func first(
        in batch: RawSpan, _ header: RecordBatchHeader, atOrAfter timestamp: Timestamp, from start: Offset,
        _ decompressor: Decompressor
    ) throws(RecordBatchError) -> TimestampOffset? {
        if header.attributes.timestampType == .logAppendTime {
            return TimestampOffset(timestamp: header.maxTimestamp, offset: max(header.baseOffset, start))
        }
        var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
        while let record = try cursor.next() {
            if record.timestamp >= timestamp, record.offset >= start {
                return TimestampOffset(timestamp: record.timestamp, offset: record.offset)
            }
        }
        return nil
    }
}
