internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO

/// Reads a range of a partition record by record, forward or backward, for a merge with other partitions. It
/// fetches windows of offsets, which grow while they fit into one fetch.
struct WindowReader {
    private struct Entry {
        let offset: Offset
        let timestamp: Int64
        /// Nil if the filter has rejected the record.
        let candidate: RecordMatcher.Candidate?
    }

    let partition: TopicPartition
    private let isBackward: Bool
    /// The offsets that no window has had.
    private var unread: (start: Offset, end: Offset)
    /// The records of the last window that have not been taken, the next one last.
    private var entries: [Entry] = []
    private var windowLength: Int64

    init(
        _ partition: TopicPartition, from start: Offset, before end: Offset, isBackward: Bool,
        windowLength: Int
    ) {
        self.partition = partition
        self.isBackward = isBackward
        unread = (start, end)
        self.windowLength = Int64(windowLength)
    }

    /// Where a later request continues: its start, or its end if it reads backward.
    var position: Offset {
        guard let next = entries.last else { return isBackward ? unread.end : unread.start }
        return isBackward ? next.offset + 1 : next.offset
    }

    var isDone: Bool { entries.isEmpty && unread.start >= unread.end }
    var needsWindow: Bool { entries.isEmpty && !isDone }
    /// Of the record that `takeRecord` takes; nil at the end of a window.
    var nextTimestamp: Int64? { entries.last?.timestamp }

    /// - Returns: nil for a record that does not match.
    mutating func takeRecord() -> RecordMatcher.Candidate? { entries.removeLast().candidate }

    /// Reads the next window. It may have no records, as after compaction.
    /// - Returns: the number of bytes that were fetched.
    mutating func readWindow(
        fetchByteCount: Int32, _ call: Call, select: (Record) -> RecordMatcher.Candidate?
    ) throws(RequestRefusal) -> Int {
        let length = min(windowLength, unread.end.rawValue - unread.start.rawValue)
        var begin = isBackward ? Offset(unread.end.rawValue - length) : unread.start
        let end = Offset(begin.rawValue + length)
        var byteCount = 0
        while true {
            let (answer, frame) = try RecordEndpoints.fetch(
                partition, from: begin, byteCount: fetchByteCount, call
            ).waitHere()
            byteCount += frame.bytes.byteCount
            var found: [Entry] = []
            let read = try FetchedBatches(
                frame, answer, from: begin, before: end, limit: .max,
                subject: RecordEndpoints.subject(partition)
            ) { record in
                found.append(
                    Entry(
                        offset: record.offset, timestamp: record.timestamp.rawValue, candidate: select(record)
                    ))
                // Only the candidates are kept.
                return false
            }
            // A fetch ends early at its size, or with a segment. An empty one means that no record follows.
            let reached = read.nextOffset == begin ? end : min(read.nextOffset, end)
            if isBackward, reached < end {
                begin = max(reached, Offset(begin.rawValue + (end.rawValue - begin.rawValue) / 2))
                continue
            }
            entries = isBackward ? found : found.reversed()
            if isBackward { unread.end = begin } else { unread.start = reached }
            windowLength = (reached.rawValue - begin.rawValue).multipliedSaturated(by: 2)
            return byteCount
        }
    }
}
