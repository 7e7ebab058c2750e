public import RecordFormat
public import SystemIO

/// Where the batches of a chunk end, so that a lane finds records without reading the chunk.
public struct BatchTable: Sendable {
    private var ends: [(position: Int, offset: Offset)] = []

    /// Nil unless the bytes are whole batches with rising offsets that end where the chunk does.
    public init?(_ batches: BufferSlice, of chunk: SegmentIndex.Chunk) {
        let bytes = batches.bytes
        var (position, offset) = (0, Offset.zero)
        while position < bytes.byteCount {
            guard let header = try? RecordBatchHeader(parsing: bytes.extracting(position..<bytes.byteCount)),
                header.nextOffset > offset
            else { return nil }
            position += header.byteCount
            offset = header.nextOffset
            ends.append((position, offset))
        }
        guard position == chunk.byteCount, offset == chunk.endOffset else { return nil }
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
