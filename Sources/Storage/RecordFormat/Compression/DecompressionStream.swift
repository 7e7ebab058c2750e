/// The decompressed bytes of one batch, of which only a window is in memory. A reader asks for more with
/// `fill`, and makes room with `discard`. The buffer and the codecs' contexts are reused for the next batch.
final class DecompressionStream {
    /// More than the buffer and the zstd window that Kafka's clients need with their default levels.
    private static let largeByteCount = 4 << 20

    private let window = ScratchBuffer()
    private var codec = CompressionCodec.none
    private var maximumHeldByteCount = 0
    private var maximumTotalByteCount = 0
    /// The bytes that came before the window.
    private(set) var discardedByteCount = 0
    /// Whether the window has the last bytes, and the end of the compressed data was valid.
    private(set) var hasEnded = true
    #if Gzip
    private var gzip: GzipDecoder?
    #endif
    #if Snappy
    private var snappy = (input: UnsafeRawBufferPointer(start: nil, count: 0), position: 0)
    #endif
    #if LZ4
    private var lz4: LZ4Decoder?
    #endif
    #if Zstd
    private var zstd: ZstdDecoder?
    #endif

    /// The size of the window.
    var byteCount: Int { window.byteCount }

    /// The window. Valid until the next `fill` or `discard`.
    var bytes: RawSpan {
        @_lifetime(borrow self)
        get {
            let span = RawSpan(
                _unsafeBytes: UnsafeRawBufferPointer(start: window.base, count: window.byteCount))
            return unsafe _overrideLifetime(span, borrowing: self)
        }
    }

    /// Whether the last batch has made the buffer or the codec use much memory.
    var holdsLargeMemory: Bool {
        if window.capacity > Self.largeByteCount { return true }
        #if Zstd
        // The library touches no more of its window than the output takes.
        if let zstd, discardedByteCount + byteCount > Self.largeByteCount {
            return zstd.memoryByteCount > Self.largeByteCount
        }
        #endif
        return false
    }

    /// - Parameters:
    ///   - input: must stay valid until the last `fill`.
    ///   - heldByteCount: the bound on the window.
    ///   - totalByteCount: the bound on the whole output.
    func begin(
        _ input: UnsafeRawBufferPointer, codec: CompressionCodec, heldByteCount: Int, totalByteCount: Int
    ) throws(RecordBatchError) {
        self.codec = codec
        (maximumHeldByteCount, maximumTotalByteCount) = (heldByteCount, totalByteCount)
        (discardedByteCount, hasEnded) = (0, false)
        window.reset(maximumByteCount: allowedByteCount)
        do { try beginDecoder(input) } catch { throw batchError(error) }
    }

    /// Decompresses until the window has at least `count` bytes, or the stream has ended.
    func fill(to count: Int) throws(RecordBatchError) {
        // A reader may ask again after it has passed the bound.
        if !window.allows(0) { throw batchError(.tooLarge) }
        while !hasEnded && window.byteCount < count {
            do { hasEnded = try decode() } catch { throw batchError(error) }
        }
    }

    /// Removes the first `count` bytes from the window.
    func discard(_ count: Int) {
        discardedByteCount += count
        window.discard(first: count, maximumByteCount: allowedByteCount)
    }

    private var allowedByteCount: Int {
        min(maximumHeldByteCount, maximumTotalByteCount - discardedByteCount)
    }

    private func batchError(_ failure: DecoderFailure) -> RecordBatchError {
        switch failure {
        case .tooLarge:
            let isTotal = maximumTotalByteCount - discardedByteCount <= maximumHeldByteCount
            return .decompressedTooLarge(
                codec: codec, maximumByteCount: isTotal ? maximumTotalByteCount : maximumHeldByteCount)
        case .defect(let reason): return .decompressionFailed(codec: codec, reason: reason)
        }
    }

    private func beginDecoder(_ input: UnsafeRawBufferPointer) throws(DecoderFailure) {
        switch codec {
        #if Gzip
        case .gzip:
            if gzip == nil { gzip = GzipDecoder() }
            try gzip?.begin(input)
        #endif
        #if Snappy
        case .snappy: snappy = (input, 0)
        #endif
        #if LZ4
        case .lz4:
            if lz4?.isReusable != true { lz4 = LZ4Decoder() }
            try lz4?.begin(input)
        #endif
        #if Zstd
        case .zstd:
            if zstd == nil { zstd = ZstdDecoder() }
            zstd?.begin(input, for: window)
        #endif
        default: throw .defect(.notBuilt)
        }
    }

    /// Adds bytes to the window. Returns whether the stream has ended.
    private func decode() throws(DecoderFailure) -> Bool {
        switch codec {
        #if Gzip
        case .gzip: if let gzip { return try gzip.decode(into: window) }
        #endif
        #if Snappy
        case .snappy: return try SnappyFraming.decode(snappy.input, at: &snappy.position, into: window)
        #endif
        #if LZ4
        case .lz4: if let lz4 { return try lz4.decode(into: window) }
        #endif
        #if Zstd
        case .zstd: if let zstd { return try zstd.decode(into: window) }
        #endif
        default: break
        }
        // The codec's context could not be made.
        throw .defect(.outOfMemory)
    }
}

/// Why a decoder stopped.
enum DecoderFailure: Error {
    /// The output passes the bound of its buffer.
    case tooLarge
    case defect(DecompressionDefect)
}
