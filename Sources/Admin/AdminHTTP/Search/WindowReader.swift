internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO

/// Reads a range of a partition record by record, forward or backward, for a merge with other partitions.
///
/// A window has the records of one fetch. Of those that the filter rejects it keeps only offset and time. The
/// others are copied, so a window ends after a number of them, which grows as the merge uses them up.
final class WindowReader {
    private struct Entry {
        let offset: Offset
        let timestamp: Int64
        let isCandidate: Bool
    }

    /// For the windows of all partitions together. First windows are smaller, because most pages need no
    /// others.
    private static let totalByteCounts = (first: 2 << 20, later: 8 << 20)
    private static let totalEntryCount = 1 << 20
    private static let growthFactor = 4

    let partition: TopicPartition
    private let isBackward: Bool
    private let readerCount: Int
    /// The offsets that no window has had.
    private var unread: (start: Offset, end: Offset)
    /// The records of the last window that have not been taken, the next one last. So the candidates.
    private var entries: [Entry] = []
    private var candidates: [RecordMatcher.Candidate] = []
    private var candidateLimit: Int
    private var totalByteCount = totalByteCounts.first
    /// Fetches only go forward, so one for a backward window begins so many offsets before its end.
    private var stepLength: Int64

    /// - Parameter limit: how many records all readers together have to find.
    init(
        _ partition: TopicPartition, from start: Offset, before end: Offset, isBackward: Bool, limit: Int,
        readerCount: Int
    ) {
        self.partition = partition
        self.isBackward = isBackward
        self.readerCount = readerCount
        unread = (start, end)
        candidateLimit = limit / readerCount + 1
        stepLength = Int64(candidateLimit)
    }

    /// Where a later request continues: its start, or its end if it reads backward.
    var position: Offset {
        guard let next = entries.last else { return isBackward ? unread.end : unread.start }
        return isBackward ? next.offset + 1 : next.offset
    }

    var isDone: Bool { entries.isEmpty && unread.start >= unread.end }

    /// The reader with the lowest rank has the merge's next record; nil at the end of a window.
    var rank: Int64? { entries.last.map { isBackward ? ~$0.timestamp : $0.timestamp } }

    /// - Returns: nil for a record that does not match.
    func takeRecord() -> RecordMatcher.Candidate? {
        entries.removeLast().isCandidate ? candidates.popLast() : nil
    }

    private var fetchByteCount: Int { min(max(totalByteCount / readerCount, 16 << 10), 1 << 20) }
    private var entryLimit: Int { Self.totalEntryCount / max(readerCount, 16) + 1 }

    /// Reads the next window. It may have no records, as after compaction.
    /// - Returns: the number of bytes that were fetched.
    func readWindow(_ call: Call, _ matcher: RecordMatcher) throws(RequestRefusal) -> Int {
        let end = unread.end
        var begin = isBackward ? max(Offset(end.rawValue - stepLength), unread.start) : unread.start
        var byteCount = 0
        while true {
            let (answer, frame) = try RecordEndpoints.fetch(
                partition, from: begin, byteCount: Int32(fetchByteCount), call
            ).waitHere()
            byteCount += frame.bytes.byteCount
            let batches = BatchWalk(frame, answer, subject: RecordEndpoints.subject(partition))
            if isBackward {
                // A fetch ends early at its size, or with a segment.
                let extent = try batches.extent()
                if let reached = extent?.end, reached > begin, reached < end {
                    begin = max(reached, Offset(begin.rawValue + (end.rawValue - begin.rawValue) / 2))
                    continue
                }
                totalByteCount = Self.totalByteCounts.later
                try listBackward(batches, extent, from: begin, matcher.filter)
            } else {
                totalByteCount = Self.totalByteCounts.later
                try listForward(batches, matcher.filter)
            }
            try copyCandidates(batches, matcher)
            return byteCount
        }
    }

    /// - Returns: whether the record is a candidate.
    private func list(_ record: borrowing RecordView, _ filter: RecordFilter) -> Bool {
        let isCandidate = filter.mayMatch(record)
        entries.append(
            Entry(offset: record.offset, timestamp: record.timestamp.rawValue, isCandidate: isCandidate))
        return isCandidate
    }

    private func listForward(_ batches: BatchWalk, _ filter: RecordFilter) throws(RequestRefusal) {
        var candidateCount = 0
        let entryLimit = entryLimit
        let reached = try batches.records(from: unread.start, before: unread.end) { record, _ in
            guard candidateCount < candidateLimit, entries.count < entryLimit else { return false }
            if list(record, filter) { candidateCount += 1 }
            return true
        }
        // An empty fetch means that no record follows.
        unread.start = reached == unread.start ? unread.end : min(reached, unread.end)
    }

    private func listBackward(
        _ batches: BatchWalk, _ extent: BatchWalk.Extent?, from asked: Offset, _ filter: RecordFilter
    ) throws(RequestRefusal) {
        // The first batch is taken whole, so that the next window need not fetch it again.
        let lowest = max(unread.start, Offset(unread.end.rawValue - Int64(entryLimit)))
        var begin = min(asked, max(extent?.start ?? asked, lowest))
        try batches.records(from: begin, before: unread.end) { record, _ in
            _ = list(record, filter)
            return true
        }
        let places = entries.indices.filter { entries[$0].isCandidate }
        if let surplus = places.dropLast(candidateLimit).last {
            begin = entries[surplus].offset + 1
            entries.removeFirst(surplus + 1)
        }
        let length = unread.end.rawValue - begin.rawValue
        unread.end = begin
        guard let extent, !entries.isEmpty else {
            stepLength = length.multipliedSaturated(by: 2)
            return
        }
        // The next window should fit into one fetch, and not have many more records than it may keep.
        var growth = entryLimit / entries.count
        if !places.isEmpty { growth = min(growth, max(candidateLimit / places.count, Self.growthFactor)) }
        stepLength = min(
            extent.offsetCount(within: fetchByteCount), length.multipliedSaturated(by: Int64(max(growth, 1))))
    }

    /// Completes a window whose entries are in the order of the log.
    private func copyCandidates(_ batches: BatchWalk, _ matcher: RecordMatcher) throws(RequestRefusal) {
        var offsets = entries.filter(\.isCandidate).map(\.offset)[...]
        if offsets.count == candidateLimit { candidateLimit *= Self.growthFactor }
        if let first = offsets.first {
            try batches.records(from: first) { record, _ in
                guard record.offset == offsets.first else { return true }
                candidates.append(matcher.candidate(Record(record)))
                offsets.removeFirst()
                return !offsets.isEmpty
            }
        }
        guard !isBackward else { return }
        entries.reverse()
        candidates.reverse()
    }
}
