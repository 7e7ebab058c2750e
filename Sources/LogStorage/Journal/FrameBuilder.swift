internal import SystemIO

/// Collects the entries for the next write of a journal. It has two buffers, so that one can be filled while
/// the other is being written.
struct FrameBuilder {
    /// The size of the frame so far, with its header and without padding.
    private(set) var byteCount = JournalFormat.frameHeaderByteCount
    /// The sealed frame, in the form that an append queue takes. Valid until the next `seal`.
    private(set) var sealed = [BufferSlice(IOBuffer(byteCount: FrameBuilder.firstByteCount))]
    private var buffer = IOBuffer(byteCount: FrameBuilder.firstByteCount)
    private let zeros = IOBuffer(byteCount: JournalFormat.blockByteCount)

    /// Buffers of this size or more are aligned as O_DIRECT requires. They double when needed.
    private static let firstByteCount = IOBuffer.alignedByteCount

    var isEmpty: Bool { byteCount == JournalFormat.frameHeaderByteCount }

    /// - Parameter template: see `JournalFormat.entryTemplate`.
    mutating func add(
        _ kind: JournalEntry.Kind, _ template: IOBuffer, _ extent: SegmentExtent, _ batches: [BufferSlice]
    ) {
        reserve(byteCount + template.byteCount + extent.byteCount)
        buffer.copy(template.bytes, to: byteCount)
        JournalFormat.storeEntry(kind, extent, in: buffer, at: byteCount)
        byteCount += template.byteCount
        var index = 0
        while index < batches.count {
            buffer.copy(batches[index], to: byteCount)
            byteCount += batches[index].byteCount
            index += 1
        }
    }

    private mutating func reserve(_ needed: Int) {
        guard needed > buffer.byteCount else { return }
        let larger = IOBuffer(byteCount: max(2 * buffer.byteCount, JournalFormat.padded(needed)))
        larger.copy(buffer.bytes(0..<byteCount), to: 0)
        buffer = larger
    }

    /// Completes the frame in `sealed`, and begins an empty one. The previous frame must be written.
    mutating func seal(salt: UInt64, sequence: UInt64, firstLiveSequence: UInt64) {
        JournalFormat.storeFrameHeader(
            salt: salt, sequence: sequence, firstLiveSequence: firstLiveSequence, byteCount: byteCount,
            in: buffer)
        let padded = JournalFormat.padded(byteCount)
        buffer.copy(zeros.bytes(0..<padded - byteCount), to: byteCount)
        let free = sealed[0].buffer
        sealed[0] = BufferSlice(buffer, 0..<padded)
        buffer = free
        byteCount = JournalFormat.frameHeaderByteCount
    }
}
