internal import RecordFormat
internal import SystemIO

/// Scans a segment for recovery, validating each batch in full: lengths, checksum and offset order.
///
/// Reads through one large buffer, so memory use stays fixed even if a length field is corrupt.
struct SegmentScanner {
    private var window: BatchWindow<FileBatchSource>
    /// The position of the next batch to check. After the scan has ended, the position at which it stopped.
    private(set) var position: Int64
    private var order: OffsetOrder
    /// The largest valid offset, because index entries store offsets in 32 bits relative to the base offset.
    private let largestOffset: Offset

    static let windowByteCount = 1 << 20

    init(
        file: any File, from position: Int64, segmentBaseOffset: Offset, order: OffsetOrder, buffer: IOBuffer
    ) throws(IOError) {
        window = BatchWindow(FileBatchSource(file), upTo: try file.byteCount(), buffer: buffer)
        largestOffset = segmentBaseOffset + Int64(Int32.max)
        self.position = position
        self.order = order
    }

    /// A scanner of some positions that takes unreadable pages for zeros.
    init(
        _ reader: PacedReader, _ positions: Range<Int64>, segmentBaseOffset: Offset, order: OffsetOrder
    ) throws(IOError) {
        try self.init(
            file: reader.file, from: positions.lowerBound, segmentBaseOffset: segmentBaseOffset, order: order,
            buffer: reader.buffer)
        window.source = FileBatchSource(paced: reader)
        window.readEnd = max(min(window.readEnd, positions.upperBound), positions.lowerBound)
    }

    enum Step {
        case batch(RecordBatchHeader, position: Int64)
        case end(TailRecovery.End, reason: String)
    }

    mutating func next() throws(IOError) -> Step {
        let left = window.readEnd - position
        if left == 0 { return .end(.endOfFile, reason: "end of file") }
        let header: RecordBatchHeader
        switch try window.header(at: position) {
        case .success(let found): header = found
        case .failure(let error):
            // A header of zeros counts as preallocated space, even if it belongs to a partly written batch.
            let isZero = window.isZeroHeader(at: position)
            return isZero ? .end(.zeros, reason: "zeros") : .end(.invalid, reason: "\(error)")
        }
        if let fault = order.checkBatch(header, at: position) { return .end(.invalid, reason: fault.reason) }
        guard Int64(header.byteCount) <= left else {
            return .end(.invalid, reason: "a batch of \(header.byteCount) bytes, of which \(left) are there")
        }
        guard header.recordCount >= 0, header.baseOffset <= largestOffset else {
            return .end(.invalid, reason: "offset \(header.baseOffset), \(header.recordCount) records")
        }
        let checksum = try window.checksum(of: header, at: position)
        guard checksum.isComplete else { return .end(.invalid, reason: "the file ends within the batch") }
        guard checksum.value == header.crc else {
            return .end(.invalid, reason: header.mismatch(with: checksum.value))
        }
        let start = position
        position += Int64(header.byteCount)
        if order.needsNextBatch, case .success(let next) = try window.header(at: position),
            let fault = order.overlap(next, at: position), fault.position == start
        {
            position = start
            return .end(.invalid, reason: fault.reason)
        }
        return .batch(header, position: start)
    }

    /// The bytes of the batch that `next` has just returned, valid until its next call.
    func bytes(of header: RecordBatchHeader, at start: Int64) throws(IOError) -> BufferSlice {
        if let range = window.loadedRange(from: start) {
            return BufferSlice(window.buffer, range.prefix(header.byteCount))
        }
        let own = IOBuffer(byteCount: header.byteCount)
        return BufferSlice(own, 0..<(try window.source.read(own.byteCount, at: start, into: own)))
    }
}

extension RecordBatchHeader {
    /// Describes a checksum that differs from the stored one.
    func mismatch(with computed: UInt32) -> String {
        "checksum 0x\(String(crc, radix: 16)) stored, 0x\(String(computed, radix: 16)) computed"
    }
}
