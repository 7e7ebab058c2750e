#if Zstd
internal import CZstd

/// Reads Zstandard frames, one or several after each other.
final class ZstdDecoder {
    /// The largest window that a frame may ask for, as a power of two: 128 MiB, the library's and Kafka's
    /// default. It bounds what the library allocates; pages that are not used are not touched.
    private static let maximumWindowLog: Int32 = 27
    /// A frame that states a content size up to this gets room for all of it, by which the library can
    /// decompress in one pass and without a window of its own.
    private static let singlePassByteCount: UInt64 = 2 << 20
    private let context: OpaquePointer
    private var source = ZSTD_inBuffer()

    /// Nil when there is not enough memory.
    init?() {
        guard let made = ZSTD_createDCtx() else { return nil }
        context = made
        ZSTD_DCtx_setParameter(context, ZSTD_d_windowLogMax, Self.maximumWindowLog)
    }

    deinit { ZSTD_freeDCtx(context) }

    /// The memory that the library has allocated, mostly for its window.
    var memoryByteCount: Int { ZSTD_sizeof_DCtx(context) }

    /// Begins a stream. `input` must stay valid until its last `decode`.
    func begin(_ input: UnsafeRawBufferPointer, for output: ScratchBuffer) {
        ZSTD_DCtx_reset(context, ZSTD_reset_session_only)
        source = ZSTD_inBuffer(src: input.baseAddress, size: input.count, pos: 0)
        // The two highest values mean that the size is not stated, or not readable.
        let stated = ZSTD_getFrameContentSize(input.baseAddress, input.count)
        if stated <= Self.singlePassByteCount, output.allows(Int(stated)) { output.reserve(Int(stated)) }
    }

    /// Decodes as much as `output` has room for. Returns whether the stream has ended.
    func decode(into output: ScratchBuffer) throws(DecoderFailure) -> Bool {
        let room = output.room()
        var destination = ZSTD_outBuffer(dst: room.baseAddress, size: room.count, pos: 0)
        let hint = ZSTD_decompressStream(context, &destination, &source)
        if !output.collected(destination.pos) { throw .tooLarge }
        if ZSTD_isError(hint) != 0 { throw .defect(Self.defect(hint)) }
        if source.pos < source.size { return false }
        if hint != 0 && destination.pos < destination.size { throw .defect(.truncated) }
        return hint == 0
    }

    private static func defect(_ code: Int) -> DecompressionDefect {
        switch ZSTD_getErrorCode(code) {
        case ZSTD_error_memory_allocation: .outOfMemory
        case ZSTD_error_frameParameter_windowTooLarge: .windowTooLarge
        default: .corrupt
        }
    }
}

/// Writes one Zstandard frame that states its content size.
final class ZstdEncoder {
    private let context: OpaquePointer

    /// Nil when there is not enough memory.
    init?() {
        guard let made = ZSTD_createCCtx() else { return nil }
        context = made
    }

    deinit { ZSTD_freeCCtx(context) }

    /// - Parameter level: the library's, -131072 (fastest) to 22.
    func encode(
        _ input: UnsafeRawBufferPointer, _ piece: StreamPiece, level: Int32, into output: ScratchBuffer
    )
        throws(EncoderFailure)
    {
        if piece.isFirst {
            ZSTD_CCtx_reset(context, ZSTD_reset_session_only)
            ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, level)
            ZSTD_CCtx_setPledgedSrcSize(context, UInt64(piece.totalByteCount))
        }
        output.reserve(ZSTD_compressBound(input.count))
        if piece.isFirst && piece.isLast {
            // Unlike a stream, this call needs no buffers in the library.
            let room = output.room()
            let written = ZSTD_compress2(
                context, room.baseAddress, room.count, input.baseAddress, input.count)
            _ = output.collected(try Self.checked(written))
            return
        }
        var source = ZSTD_inBuffer(src: input.baseAddress, size: input.count, pos: 0)
        while piece.isLast || source.pos < source.size {
            let room = output.room()
            var destination = ZSTD_outBuffer(dst: room.baseAddress, size: room.count, pos: 0)
            let unwritten = try Self.checked(
                ZSTD_compressStream2(
                    context, &destination, &source, piece.isLast ? ZSTD_e_end : ZSTD_e_continue))
            if !output.collected(destination.pos) { throw .tooLarge }
            if piece.isLast && unwritten == 0 { return }
        }
    }

    private static func checked(_ result: Int) throws(EncoderFailure) -> Int {
        if ZSTD_isError(result) == 0 { return result }
        throw ZSTD_getErrorCode(result) == ZSTD_error_memory_allocation ? .outOfMemory : .refused
    }
}
#endif
