internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO

/// The records in the batches that a fetch has brought.
struct FetchedBatches {
    private(set) var records: [Record] = []
    /// Where the next fetch goes on.
    private(set) var nextOffset: Offset
    private(set) var readCount = 0
    /// The producer of the last of `records`.
    private(set) var lastProducer = ProducerID.none

    /// What the records of one batch may take decompressed, in bytes: what an answer has comes on top.
    private static let decompressedByteCount = 32 << 20

    /// - Parameters:
    ///   - frame: what the answer was read from.
    ///   - begin: the offset that was asked for: records before it in its batch are passed over.
    ///   - end: records from this offset on are not read.
    ///   - decoder: the one that the filter uses. Reading ends when it is exhausted.
    ///   - filter: selects records; the others are counted in `readCount` only.
    init(
        _ frame: BufferSlice, _ answer: FetchResponse.PartitionData, from begin: Offset,
        before end: Offset = Offset(Int64.max), limit: Int,
        subject: String, decoder: CallDecoder? = nil, filter isWanted: (Record) -> Bool = { _ in true }
    ) throws(RequestRefusal) {
        nextOffset = begin
        guard let range = answer.records?.range else { return }
        var filter = AbortedTransactions(answer.abortedTransactions ?? [])
        let decompressor = Decompressor(maximumByteCount: Self.decompressedByteCount)
        let bytes = frame.bytes
        var start = range.lowerBound
        do throws(RecordBatchError) {
            while range.upperBound - start >= RecordBatchHeader.byteCount {
                let rest = bytes.extracting(start..<range.upperBound)
                let header = try RecordBatchHeader(parsing: rest)
                // The last batch may be cut off: it comes again, whole, with the next fetch.
                if header.byteCount > rest.byteCount { return }
                start += header.byteCount
                if !filter.hides(header) {
                    let batch = rest.extracting(0..<header.byteCount)
                    var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
                    while let view = try cursor.next() {
                        if view.offset < begin { continue }
                        if records.count == limit || decoder?.isExhausted == true { return }
                        if view.offset >= end {
                            nextOffset = end
                            return
                        }
                        let record = Record(view)
                        readCount += 1
                        if isWanted(record) {
                            records.append(record)
                            lastProducer = header.producerID
                        }
                        nextOffset = view.offset + 1
                    }
                }
                nextOffset = max(nextOffset, header.nextOffset)
            }
        } catch {
            throw RequestRefusal(.corruptMessage, "\(error)", subject: "\(subject), offset \(nextOffset)")
        }
    }
}
