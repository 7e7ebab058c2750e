internal import RecordFormat
internal import SystemIO

/// Scans a segment for recovery, validating each batch in full: lengths, checksum and offset order.
///
/// Reads through one large buffer, so memory use stays fixed even if a length field is corrupt.
struct SegmentScanner {
    private let file: any File
    private let buffer: IOBuffer
    private var fileByteCount: Int64
    /// Reads in place of `file`, if set.
    private var reader: PacedReader?
    /// The position of the next batch to check. After the scan has ended, the position at which it stopped.
    private(set) var position: Int64
    private var order: OffsetOrder
    /// The largest valid offset, because index entries store offsets in 32 bits relative to the base offset.
    private let largestOffset: Offset
    private var windowStart: Int64
    private var windowByteCount = 0

    static let windowByteCount = 1 << 20

    init(
        file: any File, from position: Int64, segmentBaseOffset: Offset, order: OffsetOrder, buffer: IOBuffer
    ) throws(IOError) {
        self.file = file
        largestOffset = segmentBaseOffset + Int64(Int32.max)
        self.buffer = buffer
        self.position = position
        self.order = order
        windowStart = position
        fileByteCount = try file.byteCount()
    }

    /// A scanner of some positions that takes unreadable pages for zeros.
    init(
        _ reader: PacedReader, _ positions: Range<Int64>, segmentBaseOffset: Offset, order: OffsetOrder
    ) throws(IOError) {
        try self.init(
            file: reader.file, from: positions.lowerBound, segmentBaseOffset: segmentBaseOffset, order: order,
            buffer: reader.buffer)
        self.reader = reader
        fileByteCount = max(min(fileByteCount, positions.upperBound), positions.lowerBound)
    }

    private func read(into buffer: IOBuffer, _ range: Range<Int>, at position: Int64) throws(IOError) -> Int {
        if let reader { return try reader.read(into: buffer, range, at: position) }
        return try file.read(into: buffer, range, at: position)
    }

    enum Step {
        case batch(RecordBatchHeader, position: Int64)
        case end(TailRecovery.End, reason: String)
    }

    mutating func next() throws(IOError) -> Step {
        let left = fileByteCount - position
        if left == 0 { return .end(.endOfFile, reason: "end of file") }
        try fill(atLeast: min(left, Int64(RecordBatchHeader.byteCount)))
        let header: RecordBatchHeader
        do {
            header = try RecordBatchHeader(parsing: window)
        } catch {
            return try endsInZeros() ? .end(.zeros, reason: "zeros") : .end(.invalid, reason: "\(error)")
        }
        if let fault = order.checkBatch(header, at: position) { return .end(.invalid, reason: fault.reason) }
        guard Int64(header.byteCount) <= left else {
            return .end(.invalid, reason: "a batch of \(header.byteCount) bytes, of which \(left) are there")
        }
        guard header.recordCount >= 0, header.baseOffset <= largestOffset else {
            return .end(.invalid, reason: "offset \(header.baseOffset), \(header.recordCount) records")
        }
        if let reason = try defect(of: header) { return .end(.invalid, reason: reason) }
        let start = position
        position += Int64(header.byteCount)
        if order.needsNextBatch, let fault = try overlapOfNextBatch(), fault.position == start {
            position = start
            return .end(.invalid, reason: fault.reason)
        }
        return .batch(header, position: start)
    }

    /// The bytes of the batch that `next` has just returned, valid until its next call.
    func bytes(of header: RecordBatchHeader, at start: Int64) throws(IOError) -> BufferSlice {
        let first = Int(start - windowStart)
        if first >= 0 { return BufferSlice(buffer, first..<first + header.byteCount) }
        let own = IOBuffer(byteCount: header.byteCount)
        return BufferSlice(own, 0..<(try read(into: own, 0..<own.byteCount, at: start)))
    }

    private mutating func overlapOfNextBatch() throws(IOError) -> OffsetOrder.Fault? {
        try fill(atLeast: min(fileByteCount - position, Int64(RecordBatchHeader.byteCount)))
        guard let header = try? RecordBatchHeader(parsing: window) else { return nil }
        return order.overlap(header, at: position)
    }

    private var window: RawSpan {
        @_lifetime(borrow self)
        get {
            unsafe _overrideLifetime(
                buffer.bytes(Int(position - windowStart)..<windowByteCount), borrowing: self)
        }
    }

    /// Makes sure that the buffer holds `byteCount` bytes of the file from `position` on.
    private mutating func fill(atLeast byteCount: Int64) throws(IOError) {
        let have = windowStart + Int64(windowByteCount) - position
        if position >= windowStart, have >= byteCount { return }
        windowStart = position
        windowByteCount = try read(
            into: buffer, 0..<Int(min(Int64(buffer.byteCount), fileByteCount - position)), at: position)
    }

    /// Verifies the checksum of the batch at `position`. Returns a description of the defect, or nil if
    /// valid.
    private mutating func defect(of header: RecordBatchHeader) throws(IOError) -> String? {
        let checksumStart = Int64(RecordBatchHeader.checksummedFrom)
        var checksum: UInt32 = 0
        var at = position + checksumStart
        let end = position + Int64(header.byteCount)
        let batchStart = position
        while at < end {
            // A batch larger than the buffer is read and checksummed piece by piece.
            if at >= windowStart + Int64(windowByteCount) || at < windowStart {
                windowStart = at
                windowByteCount = try read(
                    into: buffer, 0..<Int(min(Int64(buffer.byteCount), fileByteCount - at)), at: at)
                if windowByteCount == 0 { return "the file ends within the batch" }
            }
            let from = Int(at - windowStart)
            let to = Int(min(end - windowStart, Int64(windowByteCount)))
            checksum = CRC32C.extended(checksum, with: buffer.bytes(from..<to))
            at = windowStart + Int64(to)
        }
        position = batchStart
        guard checksum == header.crc else {
            return header.mismatch(with: checksum)
        }
        return nil
    }

    /// Whether the bytes of the next batch header are all zero. Recovery treats such a header as preallocated
    /// space, even if it belongs to a partly written batch.
    private mutating func endsInZeros() throws(IOError) -> Bool {
        let end = min(windowByteCount, Int(position - windowStart) + RecordBatchHeader.byteCount)
        let bytes = buffer.bytes(Int(position - windowStart)..<end)
        for index in 0..<bytes.byteCount where bytes.unsafeLoad(fromByteOffset: index, as: UInt8.self) != 0 {
            return false
        }
        return true
    }
}

extension RecordBatchHeader {
    /// Describes a checksum that differs from the stored one.
    func mismatch(with computed: UInt32) -> String {
        "checksum 0x\(String(crc, radix: 16)) stored, 0x\(String(computed, radix: 16)) computed"
    }
}
