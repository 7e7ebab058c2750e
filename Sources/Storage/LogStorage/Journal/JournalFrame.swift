internal import SystemIO

/// One write of a journal: collects entries, and is then written by a thread of the journal.
final class JournalFrame: DiskJob, @unchecked Sendable {
    // @unchecked: used under the journal's lock, except by the one thread that performs it.

    /// The size so far, with the header and without padding.
    private(set) var byteCount = JournalFormat.frameHeaderByteCount
    private(set) var entryCount = 0
    /// Buffers of this size or more are aligned as O_DIRECT requires. It doubles when needed.
    private(set) var buffer = IOBuffer(byteCount: IOBuffer.alignedByteCount)
    /// The lanes that wait for it.
    var members: [JournalMember] = []

    // These are set when the frame is sealed.
    var numbers = JournalFormat.FrameNumbers()
    var file: JournalFile?
    var position = 0
    var start: UInt64 = 0
    /// Whether an earlier frame was in flight at `start`.
    var overlaps = false

    var hasEnded = false
    private(set) var failure: IOError?
    /// Kept between writes to save allocations.
    private var slices: [BufferSlice] = []

    private static let zeros = IOBuffer(byteCount: JournalFormat.blockByteCount)

    var isEmpty: Bool { byteCount == JournalFormat.frameHeaderByteCount }
    var paddedByteCount: Int { JournalFormat.padded(byteCount) }

    func add(
        _ kind: JournalEntry.Kind, of log: JournaledLog, _ extent: SegmentExtent, _ batches: [BufferSlice]
    ) {
        reserve(byteCount + log.headerByteCount + extent.byteCount)
        JournalFormat.storeEntry(kind, of: log, extent, in: buffer, at: byteCount)
        byteCount += log.headerByteCount
        entryCount += 1
        var index = 0
        while index < batches.count {
            buffer.copy(batches[index], to: byteCount)
            byteCount += batches[index].byteCount
            index += 1
        }
    }

    private func reserve(_ needed: Int) {
        guard needed > buffer.byteCount else { return }
        let larger = IOBuffer(byteCount: max(2 * buffer.byteCount, JournalFormat.padded(needed)))
        larger.copy(BufferSlice(buffer, 0..<byteCount), to: 0)
        buffer = larger
    }

    /// Adds header and padding, and writes the frame durably.
    func perform() {
        guard let file else { return }
        JournalFormat.storeFrameHeader(salt: file.salt, numbers, byteCount: byteCount, in: buffer)
        buffer.copy(BufferSlice(Self.zeros, 0..<paddedByteCount - byteCount), to: byteCount)
        slices.append(BufferSlice(buffer, 0..<paddedByteCount))
        do { try file.writeFrame(slices, sequence: numbers.sequence, at: position) } catch { failure = error }
        slices.removeLast()
    }

    /// Empties the frame for its next use.
    func reset() {
        (byteCount, entryCount) = (JournalFormat.frameHeaderByteCount, 0)
        members.removeAll(keepingCapacity: true)
        (file, failure, hasEnded) = (nil, nil, false)
    }
}
