internal import RecordFormat
internal import SystemIO

/// Walks the valid batches of a segment, and finds the faults between them.
struct SegmentSurvey {
    private let reader: PacedReader
    private let offsets: Range<Offset>
    /// The size that the segment should have.
    private let byteCount: Int64
    private var scanner: SegmentScanner
    private var isOver = false
    private var isSalvaging = false
    /// Whether the offset index has an entry for a position; see `findBatch`.
    var isIndexed: (Int64) -> Bool = { _ in false }
    /// Whether `findBatch` may return a batch that begins at the end of the offsets.
    var isOpenEnded = false

    private(set) var faults: [SegmentFault] = []
    /// The offset after the last valid batch.
    private(set) var nextOffset: Offset
    /// Whether offsets are missing between or in valid batches, as after compaction.
    private(set) var hasGaps = false

    init(_ reader: PacedReader, offsets: Range<Offset>, byteCount: Int64) throws(IOError) {
        self.reader = reader
        self.offsets = offsets
        self.byteCount = byteCount
        nextOffset = offsets.lowerBound
        scanner = try SegmentScanner(
            reader, 0..<byteCount, segmentBaseOffset: nextOffset,
            order: OffsetOrder(from: nextOffset, to: offsets.upperBound))
    }

    /// A survey of a file whose last offset is unknown. It takes every batch with a correct checksum.
    init(salvaging reader: PacedReader, of baseOffset: Offset, from position: Int64) throws(IOError) {
        let size = try reader.file.byteCount()
        try self.init(reader, offsets: baseOffset..<baseOffset + Int64(UInt32.max), byteCount: size)
        scanner = try scanner(from: min(position, size), offset: baseOffset)
        (isIndexed, isSalvaging) = ({ _ in true }, true)
    }

    private func scanner(from position: Int64, offset: Offset) throws(IOError) -> SegmentScanner {
        try SegmentScanner(
            reader, position..<byteCount, segmentBaseOffset: offsets.lowerBound,
            order: OffsetOrder(from: offset, to: offsets.upperBound))
    }

    /// The next valid batch; nil at the end.
    mutating func next() throws(IOError) -> (header: RecordBatchHeader, position: Int64)? {
        while !isOver {
            switch try scanner.next() {
            case .batch(let header, let position):
                guard header.nextOffset <= offsets.upperBound else {
                    endInFault(at: position, "offset \(header.lastOffset) belongs to the next segment")
                    return nil
                }
                if header.gapEnd(after: nextOffset) != nil { hasGaps = true }
                nextOffset = header.nextOffset
                return (header, position)
            case .end(_, let cause):
                let position = scanner.position
                if position == byteCount { return nil }
                let reason = reader.failure.map { "\($0.errno)" } ?? cause
                guard let found = try findBatch(after: position, from: nextOffset) else {
                    endInFault(at: position, reason)
                    return nil
                }
                faults.append(
                    SegmentFault(
                        positions: position..<found.position, offsets: nextOffset..<found.offset,
                        reason: reason))
                nextOffset = found.offset
                scanner = try scanner(from: found.position, offset: found.offset)
            }
        }
        return nil
    }

    /// The bytes of the batch that `next` has just returned, valid until its next call.
    func bytes(of header: RecordBatchHeader, at position: Int64) throws(IOError) -> BufferSlice {
        try scanner.bytes(of: header, at: position)
    }

    /// Reads the remaining batches.
    /// - Parameter mayEndEarly: missing offsets after the last batch are no fault.
    mutating func finish(mayEndEarly: (_ hasGaps: Bool) -> Bool) throws(IOError) {
        while try next() != nil {}
        if isOver || nextOffset == offsets.upperBound || mayEndEarly(hasGaps) { return }
        endInFault(at: byteCount, byteCount == 0 ? "the segment is missing or empty" : "the file ends early")
    }

    private mutating func endInFault(at position: Int64, _ reason: String) {
        isOver = true
        faults.append(
            SegmentFault(
                positions: position..<byteCount, offsets: nextOffset..<offsets.upperBound, reason: reason))
    }

    /// Finds the first valid batch behind damage, with an offset of at least `offset`.
    ///
    /// The value of a record may itself look like a batch. So a find counts only if the damaged batch's
    /// length points to it, or if valid batches lead from it to an index entry or to the segment's end.
    func findBatch(after damaged: Int64, from offset: Offset) throws(IOError) -> OffsetPosition? {
        let length = try header(at: damaged)?.byteCount ?? 0
        var start = damaged + 1
        while let candidate = try findHeader(from: start, offset: offset) {
            if !isSalvaging, try mayHaveZeroedOffset(at: candidate.position) {
                start = candidate.position + 1
                continue
            }
            var trial = try scanner(from: candidate.position, offset: candidate.offset)
            while case .batch(let header, let position) = try trial.next() {
                if isIndexed(position) || trial.position == byteCount
                    || position == damaged + Int64(length) || header.nextOffset == offsets.upperBound
                    || header.baseOffset == offsets.upperBound
                {
                    return candidate
                }
            }
            start = trial.position + 1
        }
        return nil
    }

    /// Zeros that end inside a base offset lower it, and the checksum still matches. The lost records would
    /// then pass for a gap of compaction. So behind zeros, a batch must lead straight to the next one.
    private func mayHaveZeroedOffset(at position: Int64) throws(IOError) -> Bool {
        let before = Int(min(position, 8))
        let count = try reader.read(into: reader.buffer, 0..<before, at: position - Int64(before))
        guard (0..<count).allSatisfy({ reader.buffer.byte(at: $0) == 0 }),
            let found = try header(at: position), found.nextOffset < offsets.upperBound
        else { return false }
        return try header(at: position + Int64(found.byteCount))?.baseOffset != found.nextOffset
    }

    func header(at position: Int64) throws(IOError) -> RecordBatchHeader? {
        let buffer = reader.buffer
        let count = try reader.read(into: buffer, 0..<RecordBatchHeader.byteCount, at: position)
        return try? RecordBatchHeader(parsing: buffer.bytes(0..<count))
    }

    private func findHeader(from position: Int64, offset: Offset) throws(IOError) -> OffsetPosition? {
        let (buffer, size) = (reader.buffer, RecordBatchHeader.byteCount)
        var start = position
        while byteCount - start >= Int64(size) {
            let wanted = Int(min(Int64(buffer.byteCount), byteCount - start))
            let count = try reader.read(into: buffer, 0..<wanted, at: start)
            if count < size { return nil }
            for index in 0...(count - size)
            where buffer.byte(at: index + RecordBatchHeader.magicPosition) == RecordBatchHeader.currentMagic {
                guard let header = try? RecordBatchHeader(parsing: buffer.bytes(index..<count)),
                    header.baseOffset >= offset,
                    header.baseOffset < offsets.upperBound + (isOpenEnded ? 1 : 0),
                    Int64(header.byteCount) <= byteCount - start - Int64(index)
                else { continue }
                return OffsetPosition(offset: header.baseOffset, position: start + Int64(index))
            }
            start += Int64(count - size + 1)
        }
        return nil
    }
}
