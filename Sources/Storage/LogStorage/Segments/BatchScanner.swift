internal import RecordFormat
internal import SystemIO

/// Iterates over the batch headers of a segment file. The records of a batch that is larger than the buffer
/// are skipped without being read.
///
/// Use a scanner only on the lane (thread) that owns the log, because the buffer belongs to that thread.
/// Scanning allocates no memory.
struct BatchScanner {
    private var window: BatchWindow<LaneSource>
    /// The file position of the next batch header.
    private(set) var position: Int64
    /// The file position at which the scan stops (exclusive).
    let endPosition: Int64
    /// The size of the batch that ends at `position`.
    private var lastBatchByteCount = 0
    /// Set if the scan throws `notInMemory` instead of waiting for the disk.
    var cacheCheck: (segment: LogSegment, access: DiskAccess)? {
        get { window.source.cacheCheck }
        set { window.source.cacheCheck = newValue }
    }

    /// Beyond this position, only headers are read.
    var windowLimit = Int64.max
    /// Batches that end at or before this position are not verified.
    var verifiedEnd: Int64 = 0
    /// The damaged parts of the file, which the scan leaves out.
    private let faults: [SegmentFault]
    private var intactEnd: Int64 { window.source.intactEnd }

    init(
        file: any File, from position: Int64, to endPosition: Int64, buffer: IOBuffer,
        skipping faults: [SegmentFault] = []
    ) {
        let source = LaneSource(file: file, startPosition: position, intactEnd: endPosition)
        window = BatchWindow(source, upTo: endPosition, buffer: buffer)
        self.position = position
        self.endPosition = endPosition
        self.faults = faults
        if !faults.isEmpty { skipFaults() }
    }

    private mutating func skipFaults() {
        window.source.intactEnd = endPosition
        for fault in faults where fault.positions.upperBound > position {
            guard fault.positions.contains(position) else {
                window.source.intactEnd = min(fault.positions.lowerBound, endPosition)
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
            let left = endPosition - position
            throw corrupt("a batch of \(header.byteCount) bytes, of which only \(left) are there")
        }
        if verifying, position + Int64(header.byteCount) > verifiedEnd { try verify(header) }
        position += Int64(header.byteCount)
        lastBatchByteCount = header.byteCount
        if position >= intactEnd, !faults.isEmpty { skipFaults() }
        return header
    }

    private mutating func verify(_ header: RecordBatchHeader) throws(LogError) {
        window.readEnd = min(max(position + Int64(header.byteCount), windowLimit), intactEnd)
        let checksum = try window.checksum(of: header, at: position)
        guard checksum.value == header.crc, checksum.isComplete else {
            throw corrupt(header.mismatch(with: checksum.value))
        }
    }

    private mutating func header() throws(LogError) -> RecordBatchHeader {
        let (needed, ahead) = (Int64(RecordBatchHeader.byteCount), Int64(ScanContext.bufferByteCount))
        // A batch larger than the window is probably followed by another large one: read only its header.
        let isSmall = lastBatchByteCount < window.buffer.byteCount
        let wanted = verifiedEnd - position > ahead ? ahead : windowLimit - position
        window.readEnd = min(position + (isSmall ? max(wanted, needed) : needed), intactEnd)
        switch try window.header(at: position) {
        case .success(let header): return header
        case .failure(let error):
            let left = window.loadedRange(from: position)?.count ?? 0
            throw corrupt(left < needed ? "\(left) bytes are left, a batch header has \(needed)" : "\(error)")
        }
    }

    private func corrupt(_ reason: String) -> LogError {
        .corrupt(path: window.source.file.path, position: position, reason: reason)
    }
}

/// The file of a `BatchScanner`, whose reads may be restricted to the page cache.
private struct LaneSource: BatchSource {
    let file: any File
    let startPosition: Int64
    /// The position of the next damaged part, or else the end of the scan.
    var intactEnd: Int64
    var cacheCheck: (segment: LogSegment, access: DiskAccess)?

    func read(_ byteCount: Int, at position: Int64, into buffer: IOBuffer) throws(LogError) -> Int {
        if let (segment, access) = cacheCheck {
            // The scan begins again after each load, so a long one doubles its loads.
            let ahead = max(position - startPosition, Int64(ReadBudget.smallestLoadByteCount))
            try segment.requireRecords(
                position..<position + Int64(byteCount),
                loadingUpTo: max(min(position + ahead, intactEnd), position),
                access)
        }
        do {
            return try file.read(into: buffer, 0..<byteCount, at: position)
        } catch {
            throw LogError(reading: error)
        }
    }
}
