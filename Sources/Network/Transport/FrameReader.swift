internal import SystemIO

/// Assembles the bytes that a connection receives into frames.
struct FrameReader: ~Copyable {
    enum Step {
        case frame(BufferSlice)
        case needsBytes
        /// A frame is incomplete, and needs `beginFrame`.
        case needsMemory(byteCount: Int)
        case badLength(Int32)
    }

    private(set) var decoder: FrameDecoder
    /// The buffer of a partly received frame. Its first `partialByteCount` bytes have arrived.
    private var partial: BufferSlice?
    private var partialByteCount = 0
    /// Bytes that were received but not yet decoded into frames.
    private var unread: BufferSlice?
    /// Whether `unread` has left the lane's shared buffer.
    private var isUnreadCopied = false
    /// The size of the last frame, used to predict the size of the next.
    private var lastFrameByteCount = 0

    init(_ decoder: FrameDecoder) { self.decoder = decoder }

    var hasUnreadBytes: Bool { unread != nil }
    var isEmpty: Bool { unread == nil && partial == nil && !decoder.isWithinFrame }
    /// The whole size of the partly received frame; 0 if it has no buffer.
    var awaitedByteCount: Int { partial?.byteCount ?? 0 }

    /// The room for the missing bytes of a partly received frame.
    var restOfFrame: BufferSlice? {
        guard let frame = partial, partialByteCount < frame.byteCount else { return nil }
        return BufferSlice(frame.buffer, (frame.range.lowerBound + partialByteCount)..<frame.range.upperBound)
    }

    /// How many bytes to read from the socket next, assuming that the next frame is as large as the last one.
    ///
    /// Reading many frames at once into a shared buffer saves system calls. But if the last frame arrives
    /// only in part, that part must be copied to a separate buffer for the whole frame. For large frames this
    /// copy costs more than it saves. So for them only the length prefix is read first, and the body then
    /// goes directly into a buffer of the right size.
    ///
    /// | size of the last frame | bytes to read |
    /// | --- | --- |
    /// | below 16 KiB | 64 KiB |
    /// | below 160 KiB (typical produce requests) | 256 KiB |
    /// | 160 KiB or more | 4 (the length prefix) |
    var sharedByteCount: Int {
        if lastFrameByteCount < Self.middlingByteCount { return Self.packedByteCount }
        return lastFrameByteCount < Self.largeByteCount ? Self.batchedByteCount : Connection.lengthByteCount
    }
    static let packedByteCount = 64 << 10
    private static let batchedByteCount = 256 << 10
    private static let middlingByteCount = 16 << 10
    private static let largeByteCount = 160 << 10

    mutating func limitFrames(byteCount: Int) { decoder.limitFrames(byteCount: byteCount) }

    /// Records that `ownByteCount` bytes have arrived in `restOfFrame`, followed by `shared`.
    mutating func noteReceived(ownByteCount: Int, shared: BufferSlice?) {
        partialByteCount += ownByteCount
        unread = shared
        isUnreadCopied = false
    }

    /// Takes the next complete frame.
    @inline(__always)
    mutating func next() -> Step {
        if let frame = partial {
            guard partialByteCount == frame.byteCount else { return .needsBytes }
            partial = nil
            partialByteCount = 0
            decoder.finishFrame()
            return .frame(frame)
        }
        guard let slice = unread.take() else {
            return decoder.frameByteCount.map { .needsMemory(byteCount: $0) } ?? .needsBytes
        }
        var position = slice.range.lowerBound
        let end = slice.range.upperBound
        let step = decoder.next(slice.buffer, &position, end: end)
        if position < end { unread = BufferSlice(slice.buffer, position..<end) }
        switch step {
        case .needsBytes: return .needsBytes
        case .badLength(let length): return .badLength(length)
        case .frame(let range):
            lastFrameByteCount = range.count
            return .frame(BufferSlice(slice.buffer, range))
        case .partial(let byteCount): return .needsMemory(byteCount: byteCount)
        }
    }

    /// Moves the start of an incomplete frame to `buffer`, into which its remaining bytes will be received.
    mutating func beginFrame(byteCount: Int, in buffer: IOBuffer) {
        partialByteCount = unread?.byteCount ?? 0
        if let start = unread.take() { buffer.copy(start, to: 0) }
        partial = BufferSlice(buffer, 0..<byteCount)
        lastFrameByteCount = byteCount
    }

    /// Copies the unread bytes to a buffer of their size, so that they do not keep a shared buffer in use.
    mutating func leaveSharedBuffer(for memory: BufferShare) {
        guard !isUnreadCopied, let slice = unread else { return }
        let own = memory.takeAlways(byteCount: slice.byteCount)
        own.copy(slice, to: 0)
        unread = BufferSlice(own, 0..<slice.byteCount)
        isUnreadCopied = true
    }

    mutating func releaseBuffers() { (unread, partial) = (nil, nil) }
}
