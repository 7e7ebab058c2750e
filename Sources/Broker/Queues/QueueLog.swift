internal import Base
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO

/// The log of a partition as a share group reads it. All reads of queues go through this type. They throw
/// `notInMemory` instead of waiting for the disk.
struct QueueLog {
    struct Batch {
        let header: RecordBatchHeader
        let file: any File
        let position: Int64

        var offsets: Range<Int64> { header.baseOffset.rawValue..<header.nextOffset.rawValue }
    }

    /// Memory that the queues of a lane share.
    final class Buffers {
        /// One read finds the headers of many small batches.
        let headers = IOBuffer(byteCount: 4096)
        let decompressor = Decompressor()
    }

    let leader: LeaderReplica
    let readsCommitted: Bool
    let access: DiskAccess
    let coldReads: ColdReads
    let buffers: Buffers

    private var log: PartitionLog { leader.log }
    private var limit: ReadLimit { readsCommitted ? .lastStableOffset : .highWatermark }

    var startOffset: Int64 { log.logStartOffset.rawValue }
    var endOffset: Int64 { (readsCommitted ? log.lastStableOffset : log.highWatermark).rawValue }

    /// Where a group begins that has no state.
    func initialOffset(_ reset: ShareOffsetReset, wallClock: Int64) throws(LogError) -> Int64 {
        switch reset {
        case .earliest: return startOffset
        case .latest: return endOffset
        case .age(let milliseconds):
            let time = Timestamp(max(0, wallClock.subtractingSaturated(milliseconds)))
            return try log.offset(forTimestamp: time, limit: limit, access: access)?.offset.rawValue
                ?? endOffset
        }
    }

    /// The batches from the one with `offset` on: at least one, unless the log ends before.
    func batches(from offset: Int64, byteCount: Int, readsAhead: Bool = false) throws(LogError) -> [Batch] {
        guard offset < endOffset,
            let slice = try log.read(
                from: Offset(offset), maximumByteCount: byteCount, limit: limit, access: access
            ).slice
        else { return [] }
        if readsAhead && slice.isBackfill { coldReads.continueBackfill(of: log, with: slice) }
        return try batches(in: slice)
    }

    /// The transactions among `offsets` whose records the group must not get.
    func abortedTransactions(in offsets: Range<Int64>) throws(LogError) -> [AbortedTransaction] {
        guard readsCommitted else { return [] }
        return try log.abortedTransactions(
            from: Offset(offsets.lowerBound), upTo: Offset(offsets.upperBound), access: access)
    }

    private func batches(in slice: LogSlice) throws(LogError) -> [Batch] {
        let end = slice.position + Int64(slice.byteCount)
        var batches: [Batch] = []
        var (position, nextOffset) = (slice.position, slice.firstOffset)
        var window = position..<position
        while position < end {
            if position + Int64(RecordBatchHeader.byteCount) > window.upperBound {
                window = position..<min(end, position + Int64(buffers.headers.byteCount))
                try read(window, of: slice.file, into: buffers.headers)
            }
            let rest = Int(position - window.lowerBound)..<window.count
            // A damaged offset would make the group skip records.
            guard let header = Self.header(in: buffers.headers, rest),
                header.baseOffset >= nextOffset, header.nextOffset > header.baseOffset,
                header.nextOffset <= min(slice.nextOffset, log.logEndOffset),
                Int64(header.byteCount) <= end - position
            else { throw .corrupt(path: slice.file.path, position: position, reason: "invalid batch header") }
            batches.append(Batch(header: header, file: slice.file, position: position))
            (position, nextOffset) = (position + Int64(header.byteCount), header.nextOffset)
        }
        return batches
    }

    private static func header(in buffer: IOBuffer, _ range: Range<Int>) -> RecordBatchHeader? {
        do { return try RecordBatchHeader(parsing: buffer.bytes(range)) } catch { return nil }
    }

    /// Checks a batch's CRC, and calls `body` for each of its records.
    func forEachRecord(of batch: Batch, _ body: (borrowing RecordView) -> Void) throws(LogError) {
        let buffer = IOBuffer(byteCount: batch.header.byteCount)
        try read(batch.position..<batch.position + Int64(buffer.byteCount), of: batch.file, into: buffer)
        do throws(RecordBatchError) {
            try RecordBatch.validate(buffer.bytes, header: batch.header)
            var cursor = try RecordCursor(
                buffer.bytes, header: batch.header, decompressor: buffers.decompressor)
            while let record = try cursor.next() {
                if batch.offsets.contains(record.offset.rawValue) { body(record) }
            }
        } catch {
            throw .corrupt(path: batch.file.path, position: batch.position, reason: "\(error)")
        }
    }

    private func read(_ positions: Range<Int64>, of file: any File, into buffer: IOBuffer) throws(LogError) {
        let count: Int
        do { count = try file.read(into: buffer, 0..<positions.count, at: positions.lowerBound) } catch {
            throw .io(error)
        }
        if count == positions.count { return }
        throw .corrupt(path: file.path, position: positions.lowerBound, reason: "the batch is cut off")
    }
}
