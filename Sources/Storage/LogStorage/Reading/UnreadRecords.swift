public import RecordFormat
internal import SystemIO

/// The records of a log that a `read_committed` consumer has not read yet.
public struct UnreadRecords: Sendable, Equatable {
    public let count: Int64
    /// The first unread record; nil if there is none.
    public let first: RecordPlace?

    /// The offset and timestamp of a record.
    public struct RecordPlace: Sendable, Equatable {
        public let offset: Offset
        public let timestamp: Timestamp

        public init(offset: Offset, timestamp: Timestamp) {
            self.offset = offset
            self.timestamp = timestamp
        }
    }

    public init(count: Int64, first: RecordPlace?) {
        self.count = count
        self.first = first
    }

    public static let none = UnreadRecords(count: 0, first: nil)
}

/// Counts the records in a range of offsets that a `read_committed` consumer will get.
struct UnreadSearch {
    typealias LoadAborted = () throws(LogError) -> [AbortedTransaction]

    private let start: Offset
    private let end: Offset
    private let hasGaps: Bool
    /// The aborted transactions in the range, loaded at the first transactional batch.
    private var aborted: [AbortedTransaction]?
    /// The batch headers that may still be scanned, to limit how long the search blocks the lane.
    private var headersLeft = 100
    private var count: Int64 = 0
    private var first: UnreadRecords.RecordPlace?

    init(_ offsets: Range<Offset>, hasGaps: Bool) {
        (start, end, self.hasGaps) = (offsets.lowerBound, offsets.upperBound, hasGaps)
    }

    var result: UnreadRecords { UnreadRecords(count: count, first: first) }

    /// Counts the unread records in one segment.
    /// - Returns: whether the search is complete.
    mutating func scan(_ reader: SegmentReader, from position: Int64, _ load: LoadAborted) throws(LogError)
        -> Bool
    {
        var scanner = try reader.scanner(from: position)
        while true {
            let position = scanner.position
            guard let header = try scanner.next(), header.baseOffset < end else { return false }
            if try !isUnseen(header, load) {
                if header.baseOffset >= start && !header.attributes.hasDeleteHorizon {
                    countBatch(header)
                } else {
                    try countRecords(of: header, at: position, reader)
                }
            }
            headersLeft -= 1
            let isFound = !hasGaps && first != nil
            if isFound || headersLeft == 0 {
                takeRest(after: header)
                return true
            }
        }
    }

    /// Whether consumers skip the batch, because it is empty, a control batch or aborted.
    private mutating func isUnseen(_ header: RecordBatchHeader, _ load: LoadAborted) throws(LogError) -> Bool
    {
        if header.recordCount == 0 || header.attributes.isControl { return true }
        guard header.attributes.isTransactional else { return false }
        if aborted == nil { aborted = try load() }
        return aborted?.contains {
            $0.producerID == header.producerID && $0.firstOffset <= header.baseOffset
                && $0.lastOffset >= header.baseOffset
        } ?? false
    }

    /// Counts the unread records of a batch one by one. Needed if the consumer has read part of the batch, or
    /// if its header lacks the first record's timestamp.
    private mutating func countRecords(
        of header: RecordBatchHeader, at position: Int64, _ reader: SegmentReader
    ) throws(LogError) {
        let batch = try reader.loadBatch(header, at: position)
        do throws(RecordBatchError) {
            try RecordBatch.scanRecords(
                batch.bytes, header: header, decompressor: reader.context.decompressor
            ) {
                offset, timestamp, _ in
                if offset < start { return true }
                count += 1
                if first == nil { first = .init(offset: offset, timestamp: timestamp) }
                return true
            }
        } catch {
            throw .corrupt(path: reader.segment.filePath, position: position, reason: "\(error)")
        }
    }

    /// Counts a whole batch.
    private mutating func countBatch(_ header: RecordBatchHeader) {
        count += Int64(header.recordCount)
        let isStamped = header.attributes.timestampType == .logAppendTime
        first =
            first
            ?? .init(
                offset: header.baseOffset, timestamp: isStamped ? header.maxTimestamp : header.baseTimestamp)
    }

    /// Counts every offset after the batch as one record, without scanning further.
    private mutating func takeRest(after header: RecordBatchHeader) {
        count += max(end - header.nextOffset, 0)
        // If the scan found no record, assume that the next offset holds the first one.
        first = first ?? .init(offset: header.nextOffset, timestamp: .none)
    }
}
