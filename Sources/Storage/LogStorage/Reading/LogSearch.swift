internal import Base
public import RecordFormat
internal import SystemIO

/// Searches a log for timestamps, aborted transactions and unread records.
public struct LogSearch {
    let log: PartitionLog

    /// See `PartitionLog.abortedTransactions`.
    func abortedTransactions(from offset: Offset, upTo upperBound: Offset, access: DiskAccess)
        throws(LogError) -> [AbortedTransaction]
    {
        if let found = try indexedAborts(from: offset, upTo: upperBound, access) { return found }
        if try hasTransactions(from: offset, upTo: upperBound, access) { throw log.repairs.unknownOutcomes }
        return []
    }

    /// The aborted transactions that the indexes list for these offsets; nil if an index is in doubt.
    func indexedAborts(from offset: Offset, upTo upperBound: Offset, _ access: DiskAccess) throws(LogError)
        -> [AbortedTransaction]?
    {
        try log.checkUsable()
        if log.repairs.hasDoubtfulProducers { return nil }
        var found: [AbortedTransaction] = []
        guard var index = log.segments.floorIndex(offset) else { return found }
        do {
            while index < log.segments.count {
                try requireTransactions(ofSegment: index, access)
                let transactions = log.segments[index].files.transactions
                if log.segments[index].mayLackAborts(entryCount: try transactions.entryCount()) { return nil }
                try log.segments[index].verify(transactions, .transactionIndex)
                let isComplete = try transactions.collect(
                    from: offset, upTo: upperBound, into: &found)
                if isComplete { break }
                index += 1
            }
        } catch {
            throw log.repairs.suspect(LogError(reading: error))
        }
        return found
    }

    /// Whether a transaction has records between the two offsets. Other records need no transaction index.
    private func hasTransactions(from offset: Offset, upTo end: Offset, _ access: DiskAccess) throws(LogError)
        -> Bool
    {
        for segment in log.segments.all[(log.segments.floorIndex(offset) ?? 0)...]
        where segment.baseOffset < end && segment.files.state != .planned {
            try segment.beginRead(access)
            let reader = reader(of: segment, access)
            guard let first = try reader.locate(offset, before: segment.byteCount) else { continue }
            var scanner = try reader.scanner(from: first.position)
            while let header = try scanner.next(), header.baseOffset < end {
                if header.attributes.isTransactional, !header.attributes.isControl { return true }
                if header.nextOffset >= end { break }
            }
        }
        return false
    }

    // MARK: Timestamps and counts

    private func reader(of segment: LogSegment, _ access: DiskAccess) -> SegmentReader {
        SegmentReader(segment: segment, context: log.lane.scanContext, access: access)
    }

    /// The first offset whose record has a timestamp of at least `timestamp`, with that timestamp; nil when
    /// there is none below `limit`.
    public func offset(forTimestamp timestamp: Timestamp, limit: ReadLimit, access: DiskAccess = .blocking)
        throws(LogError) -> TimestampOffset?
    {
        try log.checkUsable()
        try requireTimestamps(access)
        let upperBound = LogReader(log: log).upperBound(limit)
        do {
            for segment in log.segments.all where segment.byteCount > 0 || segment.health.isDamaged {
                guard segment.baseOffset < upperBound else { break }
                guard let largest = try segment.largestTimestamp(), largest.timestamp >= timestamp else {
                    continue
                }
                let found = try reader(of: segment, access).search(for: timestamp, from: log.logStartOffset)
                // The wanted record may be among damaged ones.
                for fault in segment.health.faults where fault.offsets.upperBound > log.logStartOffset {
                    guard found == nil || found?.offset == fault.offsets.upperBound else { continue }
                    throw fault.error(path: segment.filePath)
                }
                if let found, found.offset < upperBound { return found }
            }
            return nil
        } catch {
            throw log.repairs.suspect(LogError(reading: error))
        }
    }

    /// The largest timestamp below `limit` and the first offset that has it (ListOffsets' max-timestamp,
    /// KIP-734).
    public func offsetOfMaximumTimestamp(limit: ReadLimit, access: DiskAccess = .blocking) throws(LogError)
        -> TimestampOffset?
    {
        try log.checkUsable()
        try requireTimestamps(access)
        let upperBound = LogReader(log: log).upperBound(limit)
        do {
            var best: (segment: LogSegment, largest: TimestampOffset)?
            for (index, segment) in log.segments.all.enumerated() where segment.baseOffset < upperBound {
                let end =
                    index < log.segments.count - 1 ? log.segments[index + 1].baseOffset : log.logEndOffset
                guard
                    let largest = end <= upperBound
                        ? try segment.largestTimestamp()
                        : try reader(of: segment, access).largestTimestamp(below: upperBound)
                else { continue }
                if best.map({ largest.timestamp > $0.largest.timestamp }) ?? true {
                    best = (segment, largest)
                }
            }
            guard let best else { return nil }
            // `best` has the last offset of a batch. Search for the record in that batch that has the
            // timestamp.
            return try reader(of: best.segment, access).search(
                for: best.largest.timestamp, from: log.logStartOffset) ?? best.largest
        } catch {
            throw log.repairs.suspect(LogError(reading: error))
        }
    }

    /// The records from `offset` to the last stable offset that a consumer will get: no markers, no records
    /// of aborted transactions, and none that were deleted.
    ///
    /// In a log without gaps each offset counts as one record. Otherwise a limited number of batches are
    /// scanned, and each offset after them counts as one record.
    /// - Parameter known: `first` of an earlier result for the same offset, which saves the search.
    public func unreadRecords(
        from offset: Offset, known: UnreadRecords.RecordPlace? = nil, access: DiskAccess = .blocking
    ) throws(LogError) -> UnreadRecords {
        try log.checkUsable()
        if max(offset, log.earliestOffset) < log.logStartOffset {
            // The bucket is not read for this: each of its offsets counts as a record, and the first local
            // record gives a lower bound for the age.
            let local = try unreadRecords(from: log.logStartOffset, known: known, access: access)
            let start = max(offset, log.earliestOffset)
            return UnreadRecords(
                count: local.count + (log.logStartOffset - start),
                first: local.first ?? .init(offset: start, timestamp: .none))
        }
        let end = min(log.lastStableOffset, log.writtenEndOffset)
        let start = max(offset, log.logStartOffset)
        guard start < end, let index = log.segments.floorIndex(start) else { return .none }
        // Offsets and visible records differ if the log is compacted or has transaction markers. A producer
        // has a coordinator epoch only if a marker was written for it.
        let hasGaps =
            log.configuration.cleanupPolicy.contains(.compact)
            || log.producers.entries.contains { $0.coordinatorEpoch >= 0 }
        if !hasGaps, let known, known.offset >= start, known.offset < end {
            return UnreadRecords(count: end - known.offset, first: known)
        }
        var search = UnreadSearch(start..<end, hasGaps: hasGaps)
        func aborted() throws(LogError) -> [AbortedTransaction] {
            try abortedTransactions(from: start, upTo: end, access: access)
        }
        for segment in log.segments.all[index...] {
            guard segment.baseOffset < end else { break }
            let reader = reader(of: segment, access)
            try segment.beginRead(access)
            let first = try LogReader(log: log).locate(
                start, in: segment, endPosition: segment.byteCount, access)
            if let first, try search.scan(reader, from: first.position, aborted) { break }
        }
        return search.result
    }

    // MARK: Loads from the disk

    /// The most transaction indexes of one load. A search passes all segments without aborted transactions,
    /// so most of these files do not exist.
    private static let transactionLoadLimit = 1024

    /// Requires the transaction index of a segment. If it is missing, those of later segments are loaded too.
    private func requireTransactions(ofSegment index: Int, _ access: DiskAccess) throws(LogError) {
        if log.segments[index].hasTransactionsInMemory(access) { return }
        let missing = Array(
            log.segments.all[index...].lazy.filter { !$0.hasTransactionsInMemory(access) }
                .prefix(Self.transactionLoadLimit))
        // Another thread may have loaded it since the first look.
        if missing.isEmpty { return }
        let steps = missing.map {
            DiskRead.Step.open(path: log.place.filePath(.transactionIndex, $0.baseOffset), byteCount: .max)
        }
        throw .notInMemory(DiskRead(steps, for: .transactionIndex, of: missing))
    }

    /// Finds the largest timestamp of each segment, which searches by time and retention need.
    /// - Throws: `notInMemory` or `tooManyOpenFiles`. Other errors are left to the operation that needs the
    ///   segment.
    public func requireTimestamps(_ access: DiskAccess) throws(LogError) {
        if access.isBlocking || (try? log.checkUsable()) == nil { return }
        try log.segments.requireTimestamps(access)
    }
}

extension PartitionLog {
    public var search: LogSearch { LogSearch(log: self) }
}
