internal import RecordFormat
internal import SystemIO

/// Reads the batches in a range of a file, `StoredBatch.readByteCount` at a time. Each read gets a buffer of
/// its own, so batches and copies of this value stay valid.
struct SegmentWindow: Sendable {
    /// A longer batch counts as damage, so that a wrong length cannot fill the memory. Kafka's default limit
    /// for a whole request is 100 MiB.
    private static let largestBatchByteCount = RecordBatch.maximumRecordsByteCount

    private let file: any File
    private let endPosition: Int64
    private(set) var position: Int64
    /// The bytes from `position` on, as far as they were read.
    private var loaded: BufferSlice?

    init(_ file: any File, _ positions: Range<Int64>) {
        (self.file, position, endPosition) = (file, positions.lowerBound, positions.upperBound)
    }

    private var restByteCount: Int { Int(endPosition - position) }

    func damage(_ reason: String) -> DurableLogError {
        .damaged(path: file.path, position: position, reason: reason)
    }

    /// The header at `position`, of a batch that lies within the range; nil at the end.
    mutating func header() throws(DurableLogError) -> RecordBatchHeader? {
        guard restByteCount > 0 else { return nil }
        let bytes = try load(min(RecordBatchHeader.byteCount, restByteCount))
        let header: RecordBatchHeader
        do { header = try RecordBatchHeader(parsing: bytes.bytes) } catch { throw damage("\(error)") }
        guard header.byteCount <= min(restByteCount, Self.largestBatchByteCount) else {
            throw damage("a batch of \(header.byteCount) bytes, where \(restByteCount) are left")
        }
        return header
    }

    /// Reads the batch of `header`, and moves past it.
    mutating func takeBatch(_ header: RecordBatchHeader) throws(DurableLogError) -> StoredBatch {
        let bytes = try load(header.byteCount)
        defer { skip(header.byteCount) }
        return StoredBatch(header: header, bytes: bytes, path: file.path, position: position)
    }

    /// Whether the rest of the range is preallocated space.
    func hasOnlyZeros() throws(DurableLogError) -> Bool {
        let zeros = IOBuffer(byteCount: min(restByteCount, StoredBatch.readByteCount))
        var rest = self
        while rest.restByteCount > 0 {
            let bytes = try rest.load(min(rest.restByteCount, zeros.byteCount))
            guard zeros.holds(bytes, at: 0) else { return false }
            rest.skip(bytes.byteCount)
        }
        return true
    }

    /// The next `byteCount` bytes, which must lie within the range.
    mutating func load(_ byteCount: Int) throws(DurableLogError) -> BufferSlice {
        if let loaded, loaded.byteCount >= byteCount {
            return BufferSlice(loaded.buffer, loaded.range.prefix(byteCount))
        }
        let wanted = min(max(byteCount, StoredBatch.readByteCount), restByteCount)
        let buffer = BatchEncoder.buffers.takeAlways(byteCount: wanted)
        let count = try DurableLogError.translating { [file, position] in
            try file.read(into: buffer, 0..<wanted, at: position)
        }
        guard count >= byteCount else { throw damage("the file ends after \(count) of \(byteCount) bytes") }
        loaded = BufferSlice(buffer, 0..<count)
        return BufferSlice(buffer, 0..<byteCount)
    }

    private mutating func skip(_ byteCount: Int) {
        position += Int64(byteCount)
        loaded = loaded.map { BufferSlice($0.buffer, $0.range.dropFirst(byteCount)) }
    }
}
