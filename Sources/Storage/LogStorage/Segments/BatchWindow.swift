public import RecordFormat
public import SystemIO

/// Reads a file of record batches through one buffer, the window: headers, checksums and whole batches.
///
/// The window only reports what the bytes are. Each caller decides what counts as damage, as preallocated
/// space or as a torn write. Nothing is copied, and only a batch larger than the buffer allocates.
public struct BatchWindow<Source: BatchSource> {
    public var source: Source
    /// The file position at which reads stop (exclusive).
    public var readEnd: Int64
    @usableFromInline var storage: IOBuffer
    /// The file positions of the bytes at the start of the buffer.
    @usableFromInline var loaded: Range<Int64> = 0..<0

    @inlinable
    public init(_ source: Source, upTo readEnd: Int64, buffer: IOBuffer) {
        self.source = source
        self.readEnd = readEnd
        storage = buffer
    }

    /// The ranges that the methods return are parts of this buffer, and are valid until the next read.
    @inlinable public var buffer: IOBuffer { storage }

    /// The bytes from `position` on that are in memory; nil if the window is elsewhere.
    @inlinable @inline(__always)
    public func loadedRange(from position: Int64) -> Range<Int>? {
        loaded.contains(position) ? Int(position - loaded.lowerBound)..<loaded.count : nil
    }

    /// The `byteCount` bytes at `position`, or fewer if `readEnd` or the end of the file comes first. The
    /// buffer grows to hold them, so the caller must limit a count that comes from the file.
    @inlinable @inline(__always)
    public mutating func load(_ byteCount: Int, at position: Int64) throws(Source.Failure) -> Range<Int> {
        let end = position + max(min(Int64(byteCount), readEnd - position), 0)
        if position < loaded.lowerBound || end > loaded.upperBound {
            try fill(at: position, needing: Int(end - position))
        }
        return Int(position - loaded.lowerBound)..<Int(min(end, loaded.upperBound) - loaded.lowerBound)
    }

    /// The bytes from `position` towards `end` that are in memory, after a read if none are. Empty at the
    /// end of the file.
    @inlinable @inline(__always)
    public mutating func piece(from position: Int64, to end: Int64) throws(Source.Failure) -> Range<Int> {
        if !loaded.contains(position) { try fill(at: position, needing: 0) }
        return Int(position - loaded.lowerBound)..<Int(min(end, loaded.upperBound) - loaded.lowerBound)
    }

    /// The header at `position`, of which only the shape is checked.
    @inlinable @inline(__always)
    public mutating func header(at position: Int64) throws(Source.Failure)
        -> Result<RecordBatchHeader, RecordBatchError>
    {
        let range = try load(RecordBatchHeader.byteCount, at: position)
        do throws(RecordBatchError) {
            return .success(try RecordBatchHeader(parsing: storage.bytes(range)))
        } catch {
            return .failure(error)
        }
    }

    /// Whether the header at `position`, which was read last, is all zeros, as in preallocated space.
    @inlinable
    public func isZeroHeader(at position: Int64) -> Bool {
        let range = (loadedRange(from: position) ?? 0..<0).prefix(RecordBatchHeader.byteCount)
        return range.allSatisfy { storage.byte(at: $0) == 0 }
    }

    /// Computes the checksum of the batch at `position` piece by piece, so that a corrupt length costs no
    /// memory. The checksum is incomplete if the file ends within the batch.
    @inlinable @inline(__always)
    public mutating func checksum(of header: RecordBatchHeader, at position: Int64) throws(Source.Failure)
        -> (value: UInt32, isComplete: Bool)
    {
        var checksum: UInt32 = 0
        var next = position + Int64(RecordBatchHeader.checksummedFrom)
        let end = position + Int64(header.byteCount)
        while next < end {
            let range = try piece(from: next, to: end)
            if range.isEmpty { break }
            checksum = CRC32C.extended(checksum, with: storage.bytes(range))
            next += Int64(range.count)
        }
        return (checksum, next == end)
    }

    /// Reads the batch at `position`, and no byte after it, to the start of the buffer. Checks no checksum.
    /// - Parameter available: a batch with more bytes counts as truncated, and is not read.
    @inlinable
    public mutating func readBatch(at position: Int64, available: Int) throws(Source.Failure)
        -> Result<RecordBatchHeader, RecordBatchError>
    {
        guard try readExactly(RecordBatchHeader.byteCount, of: available, at: position) else {
            return .failure(.truncated(have: available, need: RecordBatchHeader.byteCount))
        }
        let result = try header(at: position)
        if case .success(let header) = result, try !readExactly(header.byteCount, of: available, at: position)
        {
            return .failure(.truncated(have: available, need: header.byteCount))
        }
        return result
    }

    @inlinable
    mutating func readExactly(_ byteCount: Int, of available: Int, at position: Int64) throws(Source.Failure)
        -> Bool
    {
        if byteCount > available { return false }
        readEnd = position + Int64(byteCount)
        try fill(at: position, needing: byteCount)
        return loaded.count == byteCount
    }

    @inlinable
    mutating func fill(at position: Int64, needing byteCount: Int) throws(Source.Failure) {
        // A read that fails may have overwritten a part of the buffer.
        loaded = position..<position
        if byteCount > storage.byteCount { storage = IOBuffer(byteCount: byteCount) }
        let wanted = Int(max(min(Int64(storage.byteCount), readEnd - position), 0))
        loaded = position..<position + Int64(try source.read(wanted, at: position, into: storage))
    }
}
