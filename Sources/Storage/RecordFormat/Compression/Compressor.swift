/// Why records could not be compressed.
public enum CompressionError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The codec has no such level; nil where it has none at all.
    case unknownLevel(codec: CompressionCodec, level: Int, allowed: ClosedRange<Int>?)
    /// More bytes than a batch can hold.
    case tooLarge(byteCount: Int)
    case outOfMemory
    /// The codec's library reported an error that its documentation does not foresee here.
    case refused(codec: CompressionCodec)
    /// The package trait of the codec is not enabled.
    case notBuilt(codec: CompressionCodec)

    public var description: String {
        switch self {
        case .unknownLevel(let codec, let level, let allowed?):
            "\(codec) has no compression level \(level): use \(allowed.lowerBound) to \(allowed.upperBound)"
        case .unknownLevel(let codec, let level, nil):
            "\(codec) has no compression levels, so not \(level) either"
        case .tooLarge(let count): "\(count) bytes of records are more than a batch can hold"
        case .outOfMemory: "there is not enough memory to compress a batch"
        case .refused(let codec): "the library for \(codec) could not compress a batch"
        case .notBuilt(let codec): "\(codec) is unavailable: \(DecompressionDefect.notBuilt)"
        }
    }
}

/// Why an encoder stopped.
enum EncoderFailure: Error {
    case tooLarge, outOfMemory, refused, notBuilt
}

/// The place of an encoder's input in a stream that is compressed in one or several pieces.
struct StreamPiece {
    let isFirst: Bool
    let isLast: Bool
    /// The size of all pieces together.
    let totalByteCount: Int
}

extension CompressionCodec {
    /// Whether this build includes the codec. Each codec is a package trait.
    public var isAvailable: Bool {
        switch self {
        #if !Gzip
        case .gzip: return false
        #endif
        #if !Snappy
        case .snappy: return false
        #endif
        #if !LZ4
        case .lz4: return false
        #endif
        #if !Zstd
        case .zstd: return false
        #endif
        default: return true
        }
    }

    /// The levels that the codec has, as Kafka's `compression.<codec>.level` allows them; nil where it has
    /// none.
    public var levels: ClosedRange<Int>? {
        switch self {
        case .none, .snappy: nil
        case .gzip: 1...9
        case .lz4: 1...17
        case .zstd: -131_072...22
        }
    }

    /// Kafka's default level; nil where the codec has none. Gzip's -1 is zlib's own choice, 6; LZ4's 9 is its
    /// fast way, not its ninth thorough one.
    public var defaultLevel: Int? {
        switch self {
        case .none, .snappy: nil
        case .gzip: -1
        case .lz4: 9
        case .zstd: 3
        }
    }
}

/// Compresses the records of batches. One per thread that writes them: not synchronised. The contexts of the
/// codecs are made at first use and kept, as is the memory for the output.
public final class Compressor {
    /// A batch's length is a signed 32-bit number that counts 49 bytes of header too.
    static let maximumByteCount = Int(Int32.max) - RecordBatchHeader.byteCount

    private let scratch = ScratchBuffer()
    #if Gzip
    private var gzip: GzipEncoder?
    #endif
    #if LZ4
    private var lz4: LZ4Encoder?
    #endif
    #if Zstd
    private var zstd: ZstdEncoder?
    #endif

    public init() {}

    /// Appends `bytes`, compressed, to `writer`.
    ///
    /// - Parameter level: one of `codec.levels`, or nil for Kafka's default.
    public func compress(
        _ bytes: RawSpan, codec: CompressionCodec, level: Int? = nil, into writer: inout ByteWriter
    ) throws(CompressionError) {
        let whole = StreamPiece(isFirst: true, isLast: true, totalByteCount: bytes.byteCount)
        try compress(bytes, whole, codec: codec, level: level, into: &writer)
    }

    /// Appends what the codec has ready after one more piece. All pieces have the same codec and level.
    func compress(
        _ bytes: RawSpan, _ piece: StreamPiece, codec: CompressionCodec, level: Int?,
        into writer: inout ByteWriter
    ) throws(CompressionError) {
        if codec == .none { return writer.write(bytes) }
        if let level, codec.levels?.contains(level) != true {
            throw .unknownLevel(codec: codec, level: level, allowed: codec.levels)
        }
        if bytes.byteCount > Self.maximumByteCount { throw .tooLarge(byteCount: bytes.byteCount) }
        scratch.reset(maximumByteCount: Int(Int32.max) * 2)
        let chosen = Int32(level ?? codec.defaultLevel ?? 0)
        do throws(EncoderFailure) {
            try bytes.withUnsafeBytes { (input) throws(EncoderFailure) in try run(codec, chosen, input, piece)
            }
        } catch {
            switch error {
            case .tooLarge: throw .tooLarge(byteCount: bytes.byteCount)
            case .outOfMemory: throw .outOfMemory
            case .refused: throw .refused(codec: codec)
            case .notBuilt: throw .notBuilt(codec: codec)
            }
        }
        let output = scratch
        writer.write(output.bytes)
    }

    private func run(
        _ codec: CompressionCodec, _ level: Int32, _ input: UnsafeRawBufferPointer, _ piece: StreamPiece
    ) throws(EncoderFailure) {
        switch codec {
        case .none: break
        #if Gzip
        case .gzip:
            if gzip?.isFor(level: level) != true { gzip = GzipEncoder(level: level) }
            guard let gzip else { throw .outOfMemory }
            try gzip.encode(input, piece, into: scratch)
        #endif
        #if Snappy
        case .snappy: try SnappyFraming.encode(input, piece, into: scratch)
        #endif
        #if LZ4
        case .lz4:
            if lz4 == nil { lz4 = LZ4Encoder() }
            guard let lz4 else { throw .outOfMemory }
            try lz4.encode(input, piece, level: level, into: scratch)
        #endif
        #if Zstd
        case .zstd:
            if zstd == nil { zstd = ZstdEncoder() }
            guard let zstd else { throw .outOfMemory }
            try zstd.encode(input, piece, level: level, into: scratch)
        #endif
        #if !(Gzip && Snappy && LZ4 && Zstd)
        default: throw .notBuilt
        #endif
        }
    }
}
