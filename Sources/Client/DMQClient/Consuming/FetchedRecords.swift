internal import KafkaProtocol
public import RecordFormat
internal import SystemIO

/// The records of one partition in one fetch: whole batches as the broker stores them, in the memory into
/// which they were received. The memory is released with the last reference.
public struct FetchedRecords: Sendable {
    public let partition: TopicPartition
    /// The requested offset. Earlier records in the same batch are skipped.
    public let position: Offset
    /// The offset of the next fetch.
    public let nextPosition: Offset
    /// The offset after the last record that all in-sync replicas have.
    public let highWatermark: Offset
    /// The log start offset.
    public let logStart: Offset
    let bytes: BufferSlice
    let aborted: [FetchResponse.AbortedTransaction]
    let checksChecksums: Bool
    let skipsAborted: Bool
    /// The end of the records of finished transactions; -1 if the broker has not sent it.
    package var lastStableOffset = Offset(-1)
    /// The leader epochs of the record before `position`, and of the last batch.
    var previousEpoch = LeaderEpoch.none
    var lastEpoch = LeaderEpoch.none

    /// The received size, before decompression.
    public var byteCount: Int { bytes.byteCount }

    /// Calls `body` with every record in order, in place. A record must not be used after the call.
    /// - Parameters:
    ///   - decompressor: can be reused for further calls on the same thread.
    ///   - body: returns false to stop.
    /// - Throws: `corrupt` with the offset of a damaged batch.
    public func forEach(
        _ decompressor: Decompressor, _ body: (borrowing RecordView, TimestampType) -> Bool
    ) throws(ClientError) {
        var filter = AbortedTransactions(skipsAborted ? aborted : [])
        var start = 0
        var offset = position
        do throws(RecordBatchError) {
            while bytes.byteCount - start >= RecordBatchHeader.byteCount {
                let rest = bytes.buffer.bytes((bytes.range.lowerBound + start)..<bytes.range.upperBound)
                let header = try RecordBatchHeader(parsing: rest)
                // The last batch may be incomplete. The next fetch returns it again.
                if header.byteCount > rest.byteCount { return }
                offset = header.baseOffset
                let batch = rest.extracting(0..<header.byteCount)
                if checksChecksums { try RecordBatch.validate(batch, header: header) }
                start += header.byteCount
                if filter.hides(header) { continue }
                var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
                let type = header.attributes.timestampType
                while let record = try cursor.next() {
                    if record.offset < position { continue }
                    if !body(record, type) { return }
                }
            }
        } catch {
            throw .corrupt(partition, offset, error)
        }
    }

    /// Copies of the records. Programs that read many batches keep a decompressor.
    public func records() throws(ClientError) -> [ConsumerRecord] { try records(Decompressor()) }

    /// Copies of the records.
    /// - Parameter limit: maximum number of records.
    public func records(_ decompressor: Decompressor, limit: Int = .max) throws(ClientError)
        -> [ConsumerRecord]
    {
        var result: [ConsumerRecord] = []
        if limit > 0 { try append(to: &result, decompressor, limit: limit) }
        return result
    }

    /// Appends copies of the records, also if a later batch is damaged.
    func append(
        to records: inout [ConsumerRecord], _ decompressor: Decompressor, limit: Int = .max
    ) throws(ClientError) {
        try forEach(decompressor) { view, type in
            records.append(ConsumerRecord(partition: partition, record: Record(view), timestampType: type))
            return records.count < limit
        }
    }

    /// Whether compaction has removed records between an offset and `nextPosition`.
    package func hasGaps(from offset: Offset) -> Bool {
        var (expected, hasGaps) = (max(position, offset), false)
        forEachHeader { header in
            if header.nextOffset <= expected { return }
            if header.baseOffset > expected || Int64(header.recordCount) <= Int64(header.lastOffsetDelta) {
                hasGaps = true
            }
            expected = header.nextOffset
        }
        return hasGaps
    }

    /// Calls `body` for every complete batch, also for markers and aborted records.
    func forEachHeader(_ body: (RecordBatchHeader) -> Void) {
        // The fetcher has parsed these headers before.
        try? Self.forEachHeader(of: bytes.bytes, body)
    }

    /// The position after the last complete batch; nil if there is none.
    static func end(of bytes: RawSpan) throws(RecordBatchError) -> FetchPosition? {
        var end: FetchPosition?
        try forEachHeader(of: bytes) {
            end = FetchPosition(offset: $0.nextOffset, epoch: $0.partitionLeaderEpoch)
        }
        return end
    }

    private static func forEachHeader(
        of bytes: RawSpan, _ body: (RecordBatchHeader) -> Void
    ) throws(RecordBatchError) {
        var start = 0
        while bytes.byteCount - start >= RecordBatchHeader.byteCount {
            let header = try RecordBatchHeader(parsing: bytes.extracting(start..<bytes.byteCount))
            if header.byteCount > bytes.byteCount - start { break }
            body(header)
            start += header.byteCount
        }
    }
}
