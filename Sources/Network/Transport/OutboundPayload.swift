internal import Base
public import SystemIO

/// A byte range of a file that is sent directly from the file. The file stays open until it is sent.
public struct FileRegion: Sendable {
    public let file: any File
    /// The position of the region's first byte in the file.
    public let position: Int64
    public let byteCount: Int

    public init(_ file: any File, position: Int64, byteCount: Int) {
        invariant(position >= 0 && byteCount >= 0, "\(byteCount) bytes from \(position) of \(file.path)")
        self.file = file
        self.position = position
        self.byteCount = byteCount
    }
}

/// A part of an outgoing frame: bytes in memory or a region of a file.
public enum OutboundPiece: Sendable {
    /// Bytes in memory. They must not change until they are sent.
    case bytes(BufferSlice)
    case file(FileRegion)

    public var byteCount: Int {
        switch self {
        case .bytes(let slice): slice.byteCount
        case .file(let region): region.byteCount
        }
    }

    var isInMemory: Bool { if case .bytes = self { true } else { false } }

    /// The memory that the piece occupies: 0 for a file region.
    var memoryByteCount: Int { if case .bytes(let slice) = self { slice.byteCount } else { 0 } }
}

/// The body of an outgoing frame, as a sequence of pieces. The connection adds the four-byte length prefix.
///
/// A payload with a single piece allocates no memory.
public struct OutboundPayload: Sendable {
    private(set) var first: OutboundPiece?
    private(set) var rest: [OutboundPiece] = []
    /// The total size of all pieces.
    public private(set) var byteCount = 0
    /// For a response, the type of its request (the API key), which selects the histogram in
    /// `Lane.sendTimes`.
    var kind = UInt8.max

    public init() {}

    public init(_ bytes: BufferSlice) { append(.bytes(bytes)) }

    /// Removes all pieces, and keeps the capacity for reuse.
    public mutating func removeAll() {
        first = nil
        rest.clearForReuse()
        byteCount = 0
    }

    /// Appends a piece. Empty pieces are ignored.
    public mutating func append(_ piece: OutboundPiece) {
        if piece.byteCount == 0 { return }
        byteCount += piece.byteCount
        if first == nil { first = piece } else { rest.append(piece) }
    }

    /// Appends bytes without copying them. They must not change until they are sent.
    public mutating func append(_ bytes: BufferSlice) { append(.bytes(bytes)) }

    /// Appends a region of a file.
    public mutating func append(_ region: FileRegion) { append(.file(region)) }

    /// The total size of the pieces in memory, without file regions.
    var memoryByteCount: Int {
        rest.reduce(first?.memoryByteCount ?? 0) { $0 + $1.memoryByteCount }
    }

    /// The payload's bytes if it consists of a single piece in memory, else nil.
    var onlyBytes: BufferSlice? {
        guard rest.isEmpty, case .bytes(let slice) = first else { return nil }
        return slice
    }
}

/// A bump allocator for small outgoing data: it hands out consecutive ranges of one buffer. The buffer is
/// reused once all of those ranges have been sent.
struct OutboundArena {
    private let pool: BufferPool
    private var current: IOBuffer?
    private var filled = 0
    static let bufferByteCount = 64 << 10
    /// Larger allocations get their own buffer, so that little space is wasted at the end of a shared one.
    static let largestByteCount = 16 << 10

    init(pool: BufferPool) { self.pool = pool }

    /// Whether the response memory of all lanes together exceeds its limit.
    var isShort: Bool { pool.usedByteCount > pool.limitByteCount }

    /// Allocates `byteCount` bytes, which the caller must fill right away.
    mutating func allocateSlice(_ byteCount: Int) -> BufferSlice {
        if byteCount > Self.largestByteCount { return BufferSlice(fresh(byteCount), 0..<byteCount) }
        if filled > 0 && isKnownUniquelyReferenced(&current) { filled = 0 }
        if let current, current.byteCount - filled >= byteCount {
            let slice = BufferSlice(current, filled..<(filled + byteCount))
            filled += byteCount
            return slice
        }
        let buffer = fresh(Self.bufferByteCount)
        current = buffer
        filled = byteCount
        return BufferSlice(buffer, 0..<byteCount)
    }

    private func fresh(_ byteCount: Int) -> IOBuffer {
        // Allocate even above the pool's limit, because a response cannot wait for memory. The lane gets
        // memory back by closing stalled connections with many unsent bytes.
        pool.takeAlways(byteCount: byteCount)
    }
}
