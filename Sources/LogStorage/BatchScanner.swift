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

    init(file: any File, from position: Int64, to endPosition: Int64, buffer: IOBuffer) {
        self.file = file
        self.position = position
        startPosition = position
        self.endPosition = endPosition
        self.buffer = buffer
    }

    /// Returns the header at `position` and advances `position` past its batch; nil at the end.
    ///
    /// Throws `corrupt` for an incomplete batch, because callers scan only completely written ranges.
    mutating func next() throws(LogError) -> RecordBatchHeader? {
        guard position < endPosition else { return nil }
        let header = try header()
        guard position + Int64(header.byteCount) <= endPosition else {
            throw .corrupt(
                path: file.path, position: position,
                reason:
                    "a batch of \(header.byteCount) bytes, of which only \(endPosition - position) are there")
        }
        position += Int64(header.byteCount)
        lastBatchByteCount = header.byteCount
        return header
    }

    private mutating func header() throws(LogError) -> RecordBatchHeader {
        let needed = Int64(RecordBatchHeader.byteCount)
        if position < windowStart || position + needed > windowStart + Int64(windowByteCount) {
            try fillWindow()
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

    private mutating func fillWindow() throws(LogError) {
        // A batch larger than the window is probably followed by another large one: read only its header.
        let wanted = lastBatchByteCount < buffer.byteCount ? buffer.byteCount : RecordBatchHeader.byteCount
        let byteCount = Int(min(Int64(min(wanted, buffer.byteCount)), endPosition - position))
        if let (segment, access) = cacheCheck {
            // The scan begins again after each load, so a long one doubles its loads.
            let ahead = max(position - startPosition, Int64(ReadBudget.smallestLoadByteCount))
            try segment.requireRecords(
                position..<position + Int64(byteCount), loadingUpTo: min(position + ahead, endPosition),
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
