internal import RecordFormat
internal import SystemIO

/// Reads the batches of a partition folder, segment after segment, and checks that none is missing.
///
/// | where a segment's batches end | result |
/// | --- | --- |
/// | at the base offset of the next segment | the rest of the file is ignored; it may be a reused one |
/// | before bytes that are not all zero | damage, or a write that a crash has torn |
/// | before the base offset of the next segment | damage, unless the segment was compacted |
/// | in the last segment, before the recovery point | damage |
///
/// A copy continues from the same place. After an error, the next call throws it again.
struct FolderScanner: Sendable {
    private let contents: FolderContents
    private var index: Int
    private var window: SegmentWindow?
    /// Whether offsets are missing between the batches of this segment, which only compaction does.
    private var hasGaps = false
    /// The offset after the last batch.
    private(set) var endOffset: Offset

    /// Begins with the segment of `offset`.
    init(_ contents: FolderContents, from offset: Offset) {
        self.contents = contents
        index = contents.segments.lastIndex { $0 <= offset } ?? 0
        endOffset = contents.segments.isEmpty ? .zero : contents.segments[index]
    }

    private var nextBaseOffset: Offset? { contents.segments.dropFirst(index + 1).first }

    /// The next batch; nil at the end of the log.
    mutating func next() throws(DurableLogError) -> StoredBatch? {
        while index < contents.segments.count {
            if endOffset != nextBaseOffset {
                var file = if let window { window } else { try open() }
                if let batch = try takeBatch(from: &file) {
                    hasGaps = hasGaps || batch.header.gapEnd(after: endOffset) != nil
                    (window, endOffset) = (file, batch.header.nextOffset)
                    return batch
                }
                try checkEnd(file)
            }
            endOffset = nextBaseOffset ?? endOffset
            (index, window, hasGaps) = (index + 1, nil, false)
        }
        guard endOffset >= contents.recoveryPoint else {
            throw .damaged(path: contents.path, position: 0, reason: missing(upTo: contents.recoveryPoint))
        }
        return nil
    }

    private func open() throws(DurableLogError) -> SegmentWindow {
        try DurableLogError.translating {
            let file = try contents.fileSystem.open(contents.segmentPath(contents.segments[index]), .read)
            return SegmentWindow(file, 0..<(try file.byteCount()))
        }
    }

    private func takeBatch(from file: inout SegmentWindow) throws(DurableLogError) -> StoredBatch? {
        let found: RecordBatchHeader?
        do {
            found = try file.header()
        } catch {
            guard try file.hasOnlyZeros() else { throw error }
            return nil
        }
        guard let header = found else { return nil }
        // The checksum does not cover the base offset, so it is compared with its neighbours.
        let start = file
        let misplaced = { start.damage("a batch at offset \(header.baseOffset), where \(endOffset) is due") }
        guard header.baseOffset >= endOffset, header.nextOffset > header.baseOffset,
            header.nextOffset <= nextBaseOffset ?? header.nextOffset
        else { throw misplaced() }
        // The log has once ended at the recovery point, so no gap leads past it.
        if nextBaseOffset == nil, header.baseOffset > endOffset, endOffset < contents.recoveryPoint,
            header.nextOffset > contents.recoveryPoint
        {
            throw misplaced()
        }
        let batch = try file.takeBatch(header)
        if header.baseOffset > endOffset, let following = try? file.header(),
            following.baseOffset >= endOffset, following.baseOffset < header.nextOffset
        {
            throw misplaced()
        }
        return batch
    }

    private func checkEnd(_ file: SegmentWindow) throws(DurableLogError) {
        if let next = nextBaseOffset {
            guard hasGaps || next <= max(contents.cleanedEndOffset, contents.startOffset) else {
                throw file.damage(missing(upTo: next))
            }
        } else if endOffset < contents.recoveryPoint {
            throw file.damage(missing(upTo: contents.recoveryPoint))
        }
    }

    private func missing(upTo end: Offset) -> String {
        "the records from offset \(endOffset) up to \(end) are missing"
    }
}
