internal import Base

/// Decompresses the records of batches, with a bound, into memory that is reused from batch to batch.
///
/// One per thread that reads compressed batches: not synchronised. In the steady state nothing is allocated:
/// the contexts of the codecs are made at first use and kept, and so is the output, which grows as bytes
/// arrive. Large batches are read piece by piece.
public final class Decompressor {
    /// The most that a batch could hold without compression, because its length is a 32-bit number. Brokers
    /// accept less, but a reader must take whatever a log has.
    public static let defaultMaximumByteCount = Int(Int32.max)

    /// How many decompressed bytes of a batch may be in memory at once. Readers decompress a batch of up to
    /// 16 MiB as a whole, and a larger batch in pieces that hold at least one record.
    public let maximumByteCount: Int

    private var stream = DecompressionStream()

    /// - Parameter maximumByteCount: decompressed bytes of a batch that may be in memory at once.
    public init(maximumByteCount: Int = Decompressor.defaultMaximumByteCount) {
        invariant(
            maximumByteCount >= 0 && maximumByteCount < Int.max / 4, "a bound of \(maximumByteCount) bytes")
        self.maximumByteCount = maximumByteCount
    }

    /// Gives the memory back that a large batch made it hold.
    public func releaseMemory() { stream = DecompressionStream() }

    /// Decompresses `bytes` and hands the result to `body`, for tests and tools. `none` hands over `bytes`
    /// themselves.
    public func withDecompressed<Result>(
        _ bytes: RawSpan, codec: CompressionCodec, _ body: (RawSpan) throws(RecordBatchError) -> Result
    ) throws(RecordBatchError) -> Result {
        if codec == .none { return try body(bytes) }
        let stream = try open(bytes, codec: codec, totalByteCount: maximumByteCount)
        try stream.fill(to: .max)
        return try body(stream.bytes)
    }

    /// Begins to decompress `bytes`, which must outlive the use of the stream. The stream is not reused for
    /// as long as the caller holds it.
    /// - Parameter totalByteCount: the bound on the whole output.
    func open(_ bytes: RawSpan, codec: CompressionCodec, totalByteCount: Int) throws(RecordBatchError)
        -> DecompressionStream
    {
        if !isKnownUniquelyReferenced(&stream) { releaseMemory() }
        try stream.begin(
            bytes.withUnsafeBytes { $0 }, codec: codec, heldByteCount: maximumByteCount,
            totalByteCount: totalByteCount)
        return stream
    }

    /// Gives the memory back if the last batch has needed much of it.
    func releaseLargeMemory() { if stream.holdsLargeMemory { releaseMemory() } }
}
