internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO

/// Copies of the records in the batches that a fetch has brought.
struct FetchedBatches {
    private(set) var records: [Record] = []
    /// Where the next fetch goes on.
    private(set) var nextOffset: Offset
    /// The producer of the last of `records`.
    private(set) var lastProducer = ProducerID.none

    /// - Parameters:
    ///   - frame: what the answer was read from.
    ///   - begin: the offset that was asked for: records before it in its batch are passed over.
    ///   - end: records from this offset on are not read.
    ///   - decoder: the one that the filter uses. Reading ends when it is exhausted.
    ///   - filter: selects records.
    init(
        _ frame: BufferSlice, _ answer: FetchResponse.PartitionData, from begin: Offset,
        before end: Offset = Offset(Int64.max), limit: Int,
        subject: String, decoder: CallDecoder? = nil, filter isWanted: (Record) -> Bool = { _ in true }
    ) throws(RequestRefusal) {
        nextOffset = begin
        let batches = BatchWalk(frame, answer, subject: subject)
        nextOffset = try batches.records(from: begin, before: end) { view, producer in
            if records.count == limit || decoder?.isExhausted == true { return false }
            let record = Record(view)
            if isWanted(record) {
                records.append(record)
                lastProducer = producer
            }
            return true
        }
    }
}
