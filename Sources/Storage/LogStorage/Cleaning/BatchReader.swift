internal import Base
internal import RecordFormat
internal import SystemIO

/// Reads and validates the batches of a sealed segment in order, for compaction.
struct BatchReader: ~Copyable {
    let file: any File
    let path: String
    /// Where the next batch begins.
    private(set) var position: Int64 = 0
    /// The position of the batch that `next` returned last.
    private(set) var batchPosition: Int64 = 0
    let byteCount: Int64
    private let gate: CleaningGate
    /// The read buffer. It grows to hold the largest batch.
    private var buffer: IOBuffer
    private var windowStart: Int64 = 0
    private var windowByteCount = 0
    private var batchRange = 0..<0
    private var order: OffsetOrder

    /// - Parameter bufferByteCount: how much is read at once (`log.cleaner.io.buffer.size`).
    init(
        _ path: String, _ source: CleanerSource, bufferByteCount: Int, gate: CleaningGate,
        _ fileSystem: any FileSystem
    ) throws(CleaningError) {
        self.path = path
        byteCount = source.byteCount
        order = OffsetOrder(from: source.baseOffset, to: source.nextBaseOffset)
        self.gate = gate
        do {
            file = try fileSystem.open(path, .read)
        } catch {
            throw Self.failure(error, gate)
        }
        buffer = IOBuffer.forJob(byteCount: max(bufferByteCount, RecordBatchHeader.byteCount))
    }

    /// Converts a read error to a `CleaningError`. If compaction was cancelled, the result is `cancelled`,
    /// because the read may have failed only because the log was deleted.
    static func failure(_ error: IOError, _ gate: CleaningGate) -> CleaningError {
        gate.cancellation.isCancelled ? .cancelled : .log(LogError(reading: error))
    }

    /// The header of the next batch; nil at the end of the segment.
    mutating func next() throws(CleaningError) -> RecordBatchHeader? {
        guard position < byteCount else { return nil }
        try fill(RecordBatchHeader.byteCount)
        let header: RecordBatchHeader
        do throws(RecordBatchError) {
            header = try RecordBatchHeader(
                parsing: buffer.bytes(Int(position - windowStart)..<windowByteCount))
        } catch {
            throw corrupt(error)
        }
        try fill(header.byteCount)
        let start = Int(position - windowStart)
        do throws(RecordBatchError) {
            let end = min(start + header.byteCount, windowByteCount)
            try RecordBatch.validate(buffer.bytes(start..<end), header: header)
        } catch {
            throw corrupt(error)
        }
        // Check the offset order: with a corrupt offset, an old record could supersede newer ones.
        if let fault = order.checkBatch(header, at: position) { throw .log(fault.error(path: path)) }
        batchRange = start..<start + header.byteCount
        batchPosition = position
        position += Int64(header.byteCount)
        return header
    }

    /// The bytes of the batch whose header `next` returned last.
    var batch: RawSpan {
        @_lifetime(borrow self)
        get { unsafe _overrideLifetime(buffer.bytes(batchRange), borrowing: self) }
    }

    func corrupt(_ error: RecordBatchError) -> CleaningError {
        .log(
            .corrupt(path: path, position: batchRange.isEmpty ? position : batchPosition, reason: "\(error)"))
    }

    /// Fills the buffer with at least `wanted` bytes from `position` on, or with the rest of the segment.
    private mutating func fill(_ wanted: Int) throws(CleaningError) {
        batchRange = 0..<0
        let needed = Int(min(Int64(wanted), byteCount - position))
        if position >= windowStart, windowStart + Int64(windowByteCount) - position >= Int64(needed) {
            return
        }
        if needed > buffer.byteCount { buffer = IOBuffer(byteCount: needed) }
        let count = Int(min(Int64(buffer.byteCount), byteCount - position))
        try gate.admit(count)
        gate.scheduler.prepare(position..<position + Int64(count), of: file, for: .compaction)
        do {
            windowByteCount = try file.read(into: buffer, 0..<count, at: position)
        } catch {
            throw Self.failure(error, gate)
        }
        windowStart = position
    }
}
