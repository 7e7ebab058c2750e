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

extension PartitionLog {
    /// The most batch headers that `unreadRecords` scans, to limit how long it blocks the lane.
    private static let headerLimit = 100

    /// The records from `offset` to the last stable offset that a consumer will get: no markers, no records
    /// of aborted transactions, and none that were deleted.
    ///
    /// In a log without gaps each offset counts as one record. Otherwise up to `headerLimit` batches are
    /// scanned, and each offset after them counts as one record.
    /// - Parameter known: `first` of an earlier result for the same offset, which saves the search.
    public func unreadRecords(
        from offset: Offset, known: UnreadRecords.RecordPlace? = nil, access: DiskAccess = .blocking
    ) throws(LogError) -> UnreadRecords {
        try checkUsable()
        if max(offset, earliestOffset) < logStartOffset {
            // The bucket is not read for this: each of its offsets counts as a record, and the first local
            // record gives a lower bound for the age.
            let local = try unreadRecords(from: logStartOffset, known: known, access: access)
            let start = max(offset, earliestOffset)
            return UnreadRecords(
                count: local.count + (logStartOffset - start),
                first: local.first ?? .init(offset: start, timestamp: .none))
        }
        let end = min(lastStableOffset, writtenEndOffset)
        let start = max(offset, logStartOffset)
        guard start < end, var index = segments.floorIndex(start) else { return .none }
        // Offsets and visible records differ if the log is compacted or has transaction markers. A producer
        // has a coordinator epoch only if a marker was written for it.
        let hasGaps =
            configuration.cleanupPolicy.contains(.compact)
            || producers.entries.contains { $0.coordinatorEpoch >= 0 }
        if !hasGaps, let known, known.offset >= start, known.offset < end {
            return UnreadRecords(count: end - known.offset, first: known)
        }
        var search = UnreadSearch(
            start: start, end: end, hasGaps: hasGaps, access: access, headersLeft: Self.headerLimit)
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
        let access: DiskAccess
        var headersLeft: Int
        var count: Int64 = 0
        var first: UnreadRecords.RecordPlace?
        /// The aborted transactions in the range, loaded at the first transactional batch.
        var aborted: [AbortedTransaction]?
    }

    /// Counts the unread records in one segment.
    /// - Returns: whether the search is complete.
    private func look(in segment: LogSegment, _ search: inout UnreadSearch) throws(LogError) -> Bool {
        let (writtenEnd, access) = (writtenEnd(of: segment), search.access)
        try segment.beginRead(access)
        guard let first = try locate(search.start, in: segment, endPosition: writtenEnd, access) else {
            return false
        }
        var scanner = try segment.scanner(
            from: first.position, to: writtenEnd, buffer: lane.scanBuffer, access)
        while true {
            let position = scanner.position
            guard let header = try scanner.next(), header.baseOffset < search.end else { return false }
            if try !isUnseen(header, &search) {
                if header.baseOffset >= search.start && !header.attributes.hasDeleteHorizon {
                    search.countBatch(header)
                } else {
                    try countRecords(of: header, at: position, of: segment, &search)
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

    /// Whether consumers skip the batch, because it is empty, a control batch or aborted.
    private func isUnseen(
        _ header: RecordBatchHeader, _ search: inout UnreadSearch
    ) throws(LogError) -> Bool {
        if header.recordCount == 0 || header.attributes.isControl { return true }
        guard header.attributes.isTransactional else { return false }
        if search.aborted == nil {
            search.aborted = try abortedTransactions(
                from: search.start, upTo: search.end, access: search.access)
        }
        return search.aborted?.contains {
            $0.producerID == header.producerID && $0.firstOffset <= header.baseOffset
                && $0.lastOffset >= header.baseOffset
        } ?? false
    }

    /// Counts the unread records of a batch one by one. Needed if the consumer has read part of the batch, or
    /// if its header lacks the first record's timestamp.
    private func countRecords(
        of header: RecordBatchHeader, at position: Int64, of segment: LogSegment, _ search: inout UnreadSearch
    ) throws(LogError) {
        let batch = try loadBatch(header, at: position, of: segment, search.access)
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
            throw .corrupt(path: segment.filePath, position: position, reason: "\(error)")
        }
    }
}

extension PartitionLog.UnreadSearch {
    /// Counts a whole batch.
    fileprivate mutating func countBatch(_ header: RecordBatchHeader) {
        count += Int64(header.recordCount)
        let isStamped = header.attributes.timestampType == .logAppendTime
        first =
            first
            ?? .init(
                offset: header.baseOffset, timestamp: isStamped ? header.maxTimestamp : header.baseTimestamp)
    }

    /// Counts every offset after the batch as one record, without scanning further.
    fileprivate mutating func takeRest(after header: RecordBatchHeader) {
        count += max(end - header.nextOffset, 0)
        // If the scan found no record, assume that the next offset holds the first one.
        first = first ?? .init(offset: header.nextOffset, timestamp: .none)
    }
}
