internal import Base
internal import RecordFormat
internal import SystemIO

/// Reads and validates the batches of a sealed segment in order, for compaction.
struct BatchReader: ~Copyable {
    let path: String
    /// Where the next batch begins.
    private(set) var position: Int64 = 0
    /// The position of the batch that `next` returned last.
    private(set) var batchPosition: Int64 = 0
    /// Its buffer grows to hold the largest batch.
    private var window: BatchWindow<ThrottledSource>
    private var batchRange = 0..<0
    private var order: OffsetOrder

    /// - Parameter bufferByteCount: how much is read at once (`log.cleaner.io.buffer.size`).
    init(
        _ path: String, _ source: CleanerSource, bufferByteCount: Int, gate: CleaningGate,
        _ fileSystem: any FileSystem
    ) throws(CleaningError) {
        self.path = path
        order = OffsetOrder(from: source.baseOffset, to: source.nextBaseOffset)
        let file: any File
        do {
            file = try fileSystem.open(path, .read)
        } catch {
            throw Self.failure(error, gate)
        }
        let buffer = IOBuffer.forJob(byteCount: max(bufferByteCount, RecordBatchHeader.byteCount))
        window = BatchWindow(ThrottledSource(file: file, gate: gate), upTo: source.byteCount, buffer: buffer)
    }

    /// Converts a read error to a `CleaningError`. If compaction was cancelled, the result is `cancelled`,
    /// because the read may have failed only because the log was deleted.
    static func failure(_ error: IOError, _ gate: CleaningGate) -> CleaningError {
        gate.cancellation.isCancelled ? .cancelled : .log(LogError(reading: error))
    }

    /// The header of the next batch; nil at the end of the segment.
    mutating func next() throws(CleaningError) -> RecordBatchHeader? {
        guard position < window.readEnd else { return nil }
        batchRange = 0..<0
        let header: RecordBatchHeader
        switch try window.header(at: position) {
        case .success(let found): header = found
        case .failure(let error): throw corrupt(error)
        }
        let range = try window.load(header.byteCount, at: position)
        do throws(RecordBatchError) {
            try RecordBatch.validate(window.buffer.bytes(range), header: header)
        } catch {
            throw corrupt(error)
        }
        // Check the offset order: with a corrupt offset, an old record could supersede newer ones.
        if let fault = order.checkBatch(header, at: position) { throw .log(fault.error(path: path)) }
        batchRange = range
        batchPosition = position
        position += Int64(header.byteCount)
        return header
    }

    /// The bytes of the batch whose header `next` returned last.
    var batch: RawSpan {
        @_lifetime(borrow self)
        get { unsafe _overrideLifetime(window.buffer.bytes(batchRange), borrowing: self) }
    }

    func corrupt(_ error: RecordBatchError) -> CleaningError {
        .log(
            .corrupt(path: path, position: batchRange.isEmpty ? position : batchPosition, reason: "\(error)"))
    }
}

/// A segment file whose reads wait for the cleaner's throttle.
private struct ThrottledSource: BatchSource {
    let file: any File
    let gate: CleaningGate

    func read(_ byteCount: Int, at position: Int64, into buffer: IOBuffer) throws(CleaningError) -> Int {
        try gate.admit(byteCount)
        gate.scheduler.prepare(position..<position + Int64(byteCount), of: file, for: .compaction)
        do {
            return try file.read(into: buffer, 0..<byteCount, at: position)
        } catch {
            throw BatchReader.failure(error, gate)
        }
    }
}
