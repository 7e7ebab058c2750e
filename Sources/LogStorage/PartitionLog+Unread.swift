public import RecordFormat
internal import SystemIO

/// What a consumer with `read_committed` has still to read of a log.
public struct UnreadRecords: Sendable, Equatable {
    public let count: Int64
    /// The first of them; nil if there is none.
    public let first: RecordPlace?

    /// Where a record is, and its time.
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

extension PartitionLog {
    /// Headers of batches that `unreadRecords` looks at: more of them are not worth the time of the lane.
    private static let headerLimit = 100

    /// The records from `offset` to the last stable offset that a consumer will get: no markers, no records
    /// of aborted transactions, and none that were deleted.
    ///
    /// Each offset is taken for a record where the log has no gaps. Otherwise batches are looked at, up to a
    /// limit, after which each offset counts.
    /// - Parameter known: what `first` was for the same offset before; it saves the search.
    public func unreadRecords(
        from offset: Offset, known: UnreadRecords.RecordPlace? = nil
    ) throws(LogError) -> UnreadRecords {
        try checkUsable()
        let end = min(lastStableOffset, writtenEndOffset)
        let start = max(offset, logStartOffset)
        guard start < end, var index = segments.floorIndex(start) else { return .none }
        // Producers that have ended a transaction have left a marker.
        let hasGaps =
            configuration.cleanupPolicy.contains(.compact)
            || producers.entries.contains { $0.coordinatorEpoch >= 0 }
        if !hasGaps, let known, known.offset >= start, known.offset < end {
            return UnreadRecords(count: end - known.offset, first: known)
        }
        var search = UnreadSearch(start: start, end: end, hasGaps: hasGaps, headersLeft: Self.headerLimit)
        while index < segments.count, segments[index].baseOffset < end {
            if try look(in: segments[index], &search) { break }
            index += 1
        }
        return UnreadRecords(count: search.count, first: search.first)
    }

    fileprivate struct UnreadSearch {
        let start: Offset
        let end: Offset
        let hasGaps: Bool
        var headersLeft: Int
        var count: Int64 = 0
        var first: UnreadRecords.RecordPlace?
        /// Looked up when a batch of a transaction comes.
        var aborted: [AbortedTransaction]?
    }

    /// - Returns: whether the search is complete.
    private func look(in segment: LogSegment, _ search: inout UnreadSearch) throws(LogError) -> Bool {
        let writtenEnd = writtenEnd(of: segment)
        guard let first = try locate(search.start, in: segment, endPosition: writtenEnd) else { return false }
        let file = try segment.fileForReading()
        var scanner = BatchScanner(file: file, from: first.position, to: writtenEnd, buffer: lane.scanBuffer)
        while true {
            let position = scanner.position
            guard let header = try scanner.next(), header.baseOffset < search.end else { return false }
            if try !isUnseen(header, &search) {
                if header.baseOffset >= search.start && !header.attributes.hasDeleteHorizon {
                    search.take(header)
                } else {
                    try countRecords(of: header, at: position, of: file, &search)
                }
            }
            search.headersLeft -= 1
            let isFound = !search.hasGaps && search.first != nil
            if isFound || search.headersLeft == 0 {
                search.takeRest(after: header)
                return true
            }
        }
    }

    /// Whether consumers get nothing of a batch.
    private func isUnseen(
        _ header: RecordBatchHeader, _ search: inout UnreadSearch
    ) throws(LogError) -> Bool {
        if header.recordCount == 0 || header.attributes.isControl { return true }
        guard header.attributes.isTransactional else { return false }
        if search.aborted == nil {
            search.aborted = try abortedTransactions(from: search.start, upTo: search.end)
        }
        return search.aborted?.contains {
            $0.producerID == header.producerID && $0.firstOffset <= header.baseOffset
                && $0.lastOffset >= header.baseOffset
        } ?? false
    }

    /// Looks into a batch: one that the consumer has read a part of, or whose header does not have the time
    /// of its first record.
    private func countRecords(
        of header: RecordBatchHeader, at position: Int64, of file: any File, _ search: inout UnreadSearch
    ) throws(LogError) {
        let batch = try loadBatch(header, at: position, of: file)
        do throws(RecordBatchError) {
            var cursor = try RecordCursor(
                batch.bytes, header: header, decompressor: lane.scanContext.decompressor)
            while let record = try cursor.next() {
                if record.offset < search.start { continue }
                search.count += 1
                if search.first == nil {
                    search.first = .init(offset: record.offset, timestamp: record.timestamp)
                }
            }
        } catch {
            throw .corrupt(path: file.path, position: position, reason: "\(error)")
        }
    }
}

extension PartitionLog.UnreadSearch {
    /// Counts a whole batch.
    fileprivate mutating func take(_ header: RecordBatchHeader) {
        count += Int64(header.recordCount)
        let isStamped = header.attributes.timestampType == .logAppendTime
        first =
            first
            ?? .init(
                offset: header.baseOffset, timestamp: isStamped ? header.maxTimestamp : header.baseTimestamp)
    }

    /// Counts the offsets behind a batch.
    fileprivate mutating func takeRest(after header: RecordBatchHeader) {
        count += max(end - header.nextOffset, 0)
        // Nothing was found up to the limit: what follows is taken for records.
        first = first ?? .init(offset: header.nextOffset, timestamp: .none)
    }
}
