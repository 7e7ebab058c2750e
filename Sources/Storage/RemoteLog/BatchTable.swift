public import RecordFormat
public import SystemIO

/// Where the batches of a chunk end, so that a lane finds records without reading the chunk.
public struct BatchTable: Sendable {
    private var ends: [(position: Int, offset: Offset)] = []
    private var baseOffset = Offset.zero

    /// Nil unless the bytes are whole batches with rising offsets that end where the chunk does.
    public init?(_ batches: BufferSlice, of chunk: SegmentIndex.Chunk) {
        let bytes = batches.bytes
        var (position, offset) = (0, Offset.zero)
        while position < bytes.byteCount {
            guard let header = try? RecordBatchHeader(parsing: bytes.extracting(position..<bytes.byteCount)),
                header.nextOffset > offset
            else { return nil }
            if position == 0 { baseOffset = header.baseOffset }
            position += header.byteCount
            offset = header.nextOffset
            ends.append((position, offset))
        }
        guard position == chunk.byteCount, offset == chunk.endOffset else { return nil }
    }

    /// An offset from which the batch with `offset` is the first: its base offset, unless a gap precedes it.
    public func firstOffset(ofBatchWith offset: Offset) -> Offset {
        let index = ends.firstIndex(inSuffix: { $0.offset > offset })
        return min(index == 0 ? baseOffset : ends[index - 1].offset, offset)
    }

    /// The batches from `offset` on that fit into `byteCount`, but at least one.
    /// - Parameter offset: below the end of the chunk.
    public func batches(from offset: Offset, byteCount: Int) -> (positions: Range<Int>, nextOffset: Offset) {
        let first = ends.firstIndex(inSuffix: { $0.offset > offset })
        let start = first == 0 ? 0 : ends[first - 1].position
        let last = max(ends.firstIndex(inSuffix: { $0.position - start > byteCount }) - 1, first)
        return (start..<ends[last].position, ends[last].offset)
    }
}
