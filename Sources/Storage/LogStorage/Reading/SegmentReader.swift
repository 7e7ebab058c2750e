internal import Base
public import RecordFormat
internal import SystemIO

/// The position and the base offset of a batch.
struct LocatedBatch {
    let position: Int64
    let baseOffset: Offset
}

/// Searches the written batches of one segment.
struct SegmentReader {
    let segment: LogSegment
    let context: ScanContext
    let access: DiskAccess

    func scanner(from position: Int64) throws(LogError) -> BatchScanner {
        try segment.scanner(from: position, to: segment.byteCount, buffer: context.buffer, access)
    }

    /// The first batch whose last offset is at least `offset`; nil if there is none before the position
    /// `end`.
    @inline(__always)
    func locate(_ offset: Offset, before end: Int64) throws(LogError) -> LocatedBatch? {
        let floor = try segment.offsetIndex(near: offset, access).floor(offset: offset)?.position ?? 0
        var scanner = try segment.scanner(from: floor, to: end, buffer: context.buffer, access)
        while true {
            let position = scanner.position
            guard let header = try scanner.next() else { return nil }
            if header.lastOffset >= offset {
                return LocatedBatch(position: position, baseOffset: header.baseOffset)
            }
        }
    }

    /// The first record from `logStartOffset` on with a timestamp of at least `timestamp`.
    func search(for timestamp: Timestamp, from logStartOffset: Offset) throws -> TimestampOffset? {
        try segment.beginRead(access)
        // Start at the last time index entry below `timestamp`: all batches before it have smaller
        // timestamps.
        let before = Timestamp(timestamp.rawValue.subtractingSaturated(1))
        let from = try segment.timeIndex(access).floor(timestamp: before)?.offset ?? segment.baseOffset
        let position = try segment.offsetIndex(near: from, access).floor(offset: from)?.position ?? 0
        var scanner = try scanner(from: position)
        while true {
            let position = scanner.position
            guard let header = try scanner.next() else { return nil }
            guard header.maxTimestamp >= timestamp, header.lastOffset >= logStartOffset else { continue }
            let batch = try loadBatch(header, at: position)
            do {
                let found = try TimestampOffset.first(
                    in: batch.bytes, header, atOrAfter: timestamp, from: logStartOffset,
                    context.decompressor)
                if let found { return found }
            } catch {
                throw LogError.corrupt(path: segment.filePath, position: position, reason: "\(error)")
            }
        }
    }

    /// The largest timestamp among the segment's batches below `upperBound`, with its offset.
    func largestTimestamp(below upperBound: Offset) throws -> TimestampOffset? {
        try segment.beginRead(access)
        var largest = try segment.timeIndex(access).floor(offset: upperBound - 1)
        // The time index is sparse, so scan the batches after the entry.
        let offset = largest?.offset ?? segment.baseOffset
        let from = try segment.offsetIndex(near: offset, access).floor(offset: offset)
        var scanner = try scanner(from: from?.position ?? 0)
        while let header = try scanner.next(), header.baseOffset < upperBound {
            guard header.maxTimestamp > largest?.timestamp ?? .none else { continue }
            largest = TimestampOffset(timestamp: header.maxTimestamp, offset: header.lastOffset)
        }
        return largest
    }

    /// Reads one whole batch into a new buffer and validates it.
    func loadBatch(_ header: RecordBatchHeader, at position: Int64) throws(LogError) -> IOBuffer {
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

    func endOffset(before position: Int64) throws(LogError) -> Offset {
        let from = position > 0 ? try segment.offsetIndex().floor(position: position - 1)?.position : nil
        var scanner = try segment.scanner(from: from ?? 0, to: position, buffer: context.buffer)
        var endOffset = segment.baseOffset
        while let header = try scanner.next() { endOffset = header.nextOffset }
        return endOffset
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
        var found: TimestampOffset?
        try RecordBatch.scanRecords(batch, header: header, decompressor: decompressor) { offset, time, _ in
            if time >= timestamp, offset >= start { found = TimestampOffset(timestamp: time, offset: offset) }
            return found == nil
        }
        return found
    }
}
