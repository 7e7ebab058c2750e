internal import Base
internal import BrokerCore
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// The log of a partition as a share group reads it. All reads of queues go through this type. They throw
/// `notInMemory` instead of waiting for the disk.
struct QueueLog {
    struct Batch {
        let header: RecordBatchHeader
        let file: any File
        let position: Int64
        /// Whether the group must not get it because of its transaction. Only `readOn` finds that out.
        var isAborted = false

        var offsets: Range<Int64> { header.baseOffset.rawValue..<header.nextOffset.rawValue }
    }

    /// Memory that the queues of a lane share.
    final class Buffers {
        /// One read finds the headers of many small batches.
        let headers = IOBuffer(byteCount: 4096)
        let decompressor = Decompressor()
        let compressor = Compressor()
    }

    let leader: LeaderReplica
    let readsCommitted: Bool
    let access: DiskAccess
    let coldReads: ColdReads
    let buffers: Buffers
    /// Reads below the local log. Nil while the records are downloaded; the queue is woken afterwards.
    let readRemote: (_ offset: Offset, _ byteCount: Int) -> RemoteRecords?

    private var log: PartitionLog { leader.log }
    private var limit: ReadLimit { readsCommitted ? .lastStableOffset : .highWatermark }

    var startOffset: Int64 { log.earliestOffset.rawValue }
    var endOffset: Int64 { (readsCommitted ? log.lastStableOffset : log.highWatermark).rawValue }

    /// Where a group begins that has no state, and the search of tiered storage that may find an earlier
    /// place.
    func beginning(_ reset: ShareOffsetReset, _ core: LaneCore) throws(LogError) -> (
        offset: Int64, search: RemoteSearch?
    ) {
        switch reset {
        case .earliest: return (startOffset, nil)
        case .latest: return (endOffset, nil)
        case .age(let milliseconds):
            let now = core.clock.clusterTime().earliest
            let time = Timestamp(max(0, now.subtractingSaturated(milliseconds)))
            let local = try log.search.offset(forTimestamp: time, limit: limit, access: access)
            return (local?.offset.rawValue ?? endOffset, RemoteSearch(for: time, below: log, core))
        }
    }

    /// The batches from the one with `offset` on; none at the end of the log, and during a download.
    func batches(from offset: Int64, byteCount: Int) throws(LogError) -> [Batch] {
        guard let slice = try find(offset, byteCount)?.slice else { return [] }
        return try batches(in: slice)
    }

    /// The same for a sequential read, which also marks aborted batches under `read_committed`.
    func readOn(from offset: Int64, byteCount: Int) throws(LogError) -> [Batch] {
        guard let found = try find(offset, byteCount), let slice = found.slice else { return [] }
        if slice.isBackfill { coldReads.continueBackfill(of: log, with: slice) }
        var aborted = readsCommitted ? found.abortedTransactions : []
        if readsCommitted && Offset(offset) >= log.logStartOffset {
            aborted = try log.abortedTransactions(
                from: Offset(offset), upTo: slice.nextOffset, access: access)
        }
        let byProducer = Dictionary(grouping: aborted, by: \.producerID)
        var batches = try self.batches(in: slice)
        for index in batches.indices where batches[index].header.attributes.isTransactional {
            let header = batches[index].header
            batches[index].isAborted = byProducer[header.producerID, default: []].contains {
                $0.firstOffset <= header.lastOffset && header.baseOffset <= $0.lastOffset
            }
        }
        return batches
    }

    /// Makes sure that the batches with these ascending offsets are in memory.
    /// - Returns: false if some are in tiered storage, and have to be loaded first.
    func load(_ runs: [Range<Int64>]) throws(LogError) -> Bool {
        var next = startOffset
        for run in runs {
            next = max(next, run.lowerBound)
            while next < run.upperBound {
                guard let slice = try find(next, 1)?.slice else { return false }
                next = max(next + 1, slice.nextOffset.rawValue)
            }
        }
        return true
    }

    /// The timestamp of the batch with `offset`. During a download, that of the first local batch.
    func timestamp(at offset: Int64) throws(LogError) -> Timestamp {
        for start in [startOffset, log.logStartOffset.rawValue] {
            if let batch = try batches(from: max(offset, start), byteCount: 1).first {
                return batch.header.maxTimestamp
            }
        }
        return .none
    }

    private func find(_ offset: Int64, _ byteCount: Int) throws(LogError) -> RemoteRecords? {
        if offset >= endOffset { return nil }
        if Offset(offset) < log.logStartOffset { return readRemote(Offset(offset), byteCount) }
        let local = try log.read(
            from: Offset(offset), maximumByteCount: byteCount, limit: limit, access: access)
        return RemoteRecords(slice: local.slice, abortedTransactions: [])
    }

    private func batches(in slice: LogSlice) throws(LogError) -> [Batch] {
        let end = slice.position + Int64(slice.byteCount)
        var batches: [Batch] = []
        var (position, nextOffset) = (slice.position, Offset.zero)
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

    /// The batch with only these records, as compaction would leave it; nil if it cannot be read.
    func excerpt(of batch: Batch, _ runs: [Range<Int64>]) -> IOBuffer? {
        var builder = RecordBatchBuilder(rewriting: batch.header)
        var rest = runs[...]
        do {
            try forEachRecord(of: batch) { record in
                let offset = record.offset.rawValue
                rest = rest.drop { $0.upperBound <= offset }
                if rest.first?.contains(offset) == true { builder.append(record) }
            }
            return IOBuffer(copying: try builder.finish(compressor: buffers.compressor))
        } catch {
            return nil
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
