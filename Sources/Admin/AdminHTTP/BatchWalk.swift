internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO

/// Reads the batches that a fetch has brought, in place.
struct BatchWalk {
    /// The offsets and bytes of the whole batches.
    struct Extent {
        let start: Offset
        fileprivate(set) var end: Offset
        fileprivate var byteCount = 0
        fileprivate var largestByteCount = 0

        /// How many offsets a fetch of similar batches brings, even if it begins at the end of one.
        func offsetCount(within fetchByteCount: Int) -> Int64 {
            let share = (0.9 * Double(fetchByteCount) - Double(largestByteCount)) / Double(byteCount)
            let count = share * (Double(end.rawValue) - Double(start.rawValue))
            return Int64(min(max(count, 1), Double(Int32.max)))
        }
    }

    /// The decompressed bytes of a batch that may be in memory at once. The answer comes on top.
    private static let decompressedByteCount = 32 << 20

    private let frame: BufferSlice
    private let answer: FetchResponse.PartitionData
    private let subject: String

    /// - Parameter frame: what the answer was read from.
    init(_ frame: BufferSlice, _ answer: FetchResponse.PartitionData, subject: String) {
        self.frame = frame
        self.answer = answer
        self.subject = subject
    }

    /// Nil if there is no whole batch.
    func extent() throws(RequestRefusal) -> Extent? {
        var result: Extent?
        do throws(RecordBatchError) {
            try batches { _, header in
                var extent = result ?? Extent(start: header.baseOffset, end: header.nextOffset)
                extent.end = header.nextOffset
                extent.byteCount += header.byteCount
                extent.largestByteCount = max(extent.largestByteCount, header.byteCount)
                result = extent
                return true
            }
        } catch {
            throw RequestRefusal(.corruptMessage, "\(error)", subject: subject)
        }
        return result
    }

    /// Offers the records of a range to `take`, without those of aborted transactions, until it declines one.
    /// - Returns: where the next fetch goes on.
    @discardableResult
    func records(
        from begin: Offset, before end: Offset = Offset(Int64.max),
        take: (borrowing RecordView, ProducerID) -> Bool
    ) throws(RequestRefusal) -> Offset {
        var next = begin
        var aborted = AbortedTransactions(answer.abortedTransactions ?? [])
        let decompressor = Decompressor(maximumByteCount: Self.decompressedByteCount)
        do throws(RecordBatchError) {
            try batches { batch, header throws(RecordBatchError) in
                if !aborted.hides(header), header.nextOffset > begin {
                    var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
                    while let view = try cursor.next() {
                        if view.offset < begin { continue }
                        if view.offset >= end {
                            next = end
                            return false
                        }
                        guard take(view, header.producerID) else { return false }
                        next = view.offset + 1
                    }
                }
                next = max(next, header.nextOffset)
                return true
            }
        } catch {
            throw RequestRefusal(.corruptMessage, "\(error)", subject: "\(subject), offset \(next)")
        }
        return next
    }

    private func batches(
        while body: (RawSpan, RecordBatchHeader) throws(RecordBatchError) -> Bool
    ) throws(RecordBatchError) {
        guard let range = answer.records?.range else { return }
        let bytes = frame.bytes
        var start = range.lowerBound
        while range.upperBound - start >= RecordBatchHeader.byteCount {
            let rest = bytes.extracting(start..<range.upperBound)
            let header = try RecordBatchHeader(parsing: rest)
            // The last batch may be cut off: it comes again, whole, with the next fetch.
            guard header.byteCount <= rest.byteCount, try body(rest.extracting(0..<header.byteCount), header)
            else { return }
            start += header.byteCount
        }
    }
}
