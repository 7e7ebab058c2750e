internal import RecordFormat
internal import SystemIO

/// Iterates over the batch headers of a segment file. Reads the file one buffer (the "window") at a time. The
/// records of a batch that is larger than the buffer are skipped without being read.
///
/// Use a scanner only on the lane (thread) that owns the log, because the buffer belongs to that thread.
/// Scanning allocates no memory.
struct BatchScanner {
    private let file: any File
    private let buffer: IOBuffer
    /// The file position of the next batch header.
    private(set) var position: Int64
    /// The file position at which the scan stops (exclusive).
    let endPosition: Int64
    private var windowStart: Int64 = 0
    private var windowByteCount = 0
    /// The size of the batch that ends at `position`.
    private var lastBatchByteCount = 0
    private let startPosition: Int64
    /// Set if the scan throws `notInMemory` instead of waiting for the disk.
    var cacheCheck: (segment: LogSegment, access: DiskAccess)?

    /// Beyond this position, only headers are read.
    var windowLimit = Int64.max
    /// Batches that end at or before this position are not verified.
    var verifiedEnd: Int64 = 0
    /// The damaged parts of the file, which the scan leaves out.
    private let faults: [SegmentFault]
    /// The position of the next of them, or else `endPosition`.
    private var intactEnd: Int64

    init(
        file: any File, from position: Int64, to endPosition: Int64, buffer: IOBuffer,
        skipping faults: [SegmentFault] = []
    ) {
        self.file = file
        self.position = position
        startPosition = position
        self.endPosition = endPosition
        self.buffer = buffer
        self.faults = faults
        intactEnd = endPosition
        if !faults.isEmpty { skipFaults() }
    }

    private mutating func skipFaults() {
        intactEnd = endPosition
        for fault in faults where fault.positions.upperBound > position {
            guard fault.positions.contains(position) else {
                intactEnd = min(fault.positions.lowerBound, endPosition)
                return
            }
            position = max(position, min(fault.positions.upperBound, endPosition))
        }
    }

    /// Returns the header at `position` and advances `position` past its batch; nil at the end.
    ///
    /// Throws `corrupt` for an incomplete batch, because callers scan only completely written ranges.
    /// - Parameter verifying: also reads the records, and compares the checksum.
    mutating func next(verifying: Bool = false) throws(LogError) -> RecordBatchHeader? {
        guard position < endPosition else { return nil }
        let header = try header()
        guard position + Int64(header.byteCount) <= endPosition else {
            throw .corrupt(
                path: file.path, position: position,
                reason:
                    "a batch of \(header.byteCount) bytes, of which only \(endPosition - position) are there")
        }
        if verifying, position + Int64(header.byteCount) > verifiedEnd { try verify(header) }
        position += Int64(header.byteCount)
        lastBatchByteCount = header.byteCount
        if position >= intactEnd, !faults.isEmpty { skipFaults() }
        return header
    }

    private mutating func verify(_ header: RecordBatchHeader) throws(LogError) {
        var checksum: UInt32 = 0
        var next = position + Int64(RecordBatchHeader.checksummedFrom)
        let end = position + Int64(header.byteCount)
        while next < end {
            if next >= windowStart + Int64(windowByteCount) {
                try fillWindow(at: next, wanted: max(end, windowLimit) - next)
                if windowByteCount == 0 { break }
            }
            let range = Int(next - windowStart)..<Int(min(end - windowStart, Int64(windowByteCount)))
            checksum = CRC32C.extended(checksum, with: buffer.bytes(range))
            next += Int64(range.count)
        }
        guard checksum == header.crc, next == end else {
            throw .corrupt(path: file.path, position: position, reason: header.mismatch(with: checksum))
        }
    }

    private mutating func header() throws(LogError) -> RecordBatchHeader {
        let needed = Int64(RecordBatchHeader.byteCount)
        if position < windowStart || position + needed > windowStart + Int64(windowByteCount) {
            // A batch larger than the window is probably followed by another large one: read only its header.
            let isSmall = lastBatchByteCount < buffer.byteCount
            let skipsRecords = verifiedEnd - position > Int64(ScanContext.bufferByteCount)
            let wanted = skipsRecords ? Int64(ScanContext.bufferByteCount) : windowLimit - position
            try fillWindow(at: position, wanted: isSmall ? max(wanted, needed) : needed)
        }
        let start = Int(position - windowStart)
        guard start + Int(needed) <= windowByteCount else {
            throw .corrupt(
                path: file.path, position: position,
                reason: "\(windowByteCount - start) bytes are left, a batch header has \(needed)")
        }
        do {
            return try RecordBatchHeader(parsing: buffer.bytes(start..<windowByteCount))
        } catch {
            throw .corrupt(path: file.path, position: position, reason: "\(error)")
        }
    }

    private mutating func fillWindow(at position: Int64, wanted: Int64) throws(LogError) {
        let byteCount = Int(min(wanted, Int64(buffer.byteCount), max(intactEnd - position, 0)))
        if let (segment, access) = cacheCheck {
            // The scan begins again after each load, so a long one doubles its loads.
            let ahead = max(position - startPosition, Int64(ReadBudget.smallestLoadByteCount))
            try segment.requireRecords(
                position..<position + Int64(byteCount),
                loadingUpTo: max(min(position + ahead, intactEnd), position),
                access)
        }
        do {
            windowByteCount = try file.read(into: buffer, 0..<byteCount, at: position)
        } catch {
            throw LogError(reading: error)
        }
        windowStart = position
    }
}
