internal import RecordFormat
internal import SystemIO

/// Sets aside the batches of a journal that a replay does not bring into their segments.
struct UnreplayedEntries {
    private struct Target {
        let removal: RecordRemoval
        let topicID: TopicID
        /// The offset after the last batch in the removal's folder.
        var endOffset = Offset.zero
    }

    private let reason: RemovalReason
    private let directory: LogDirectory
    private var targets: [TopicPartition: Target] = [:]

    init(_ reason: RemovalReason, in directory: LogDirectory) {
        (self.reason, self.directory) = (reason, directory)
    }

    /// The batches are durable on return.
    /// - Parameter entries: of one partition, in the journal's order.
    mutating func keep(_ entries: [JournalEntry]) throws(IOError) {
        var rest = entries[...]
        while let first = rest.first {
            // A file has batches of one segment, in ascending order.
            let count =
                1
                + zip(rest, rest.dropFirst()).prefix {
                    $0.topicID == $1.topicID && $0.segmentBaseOffset == $1.segmentBaseOffset
                        && $0.endOffset <= $1.baseOffset
                }.count
            let run = rest.prefix(count)
            rest = rest.dropFirst(count)
            var target = target(for: first)
            try target.removal.keepBatches(run.map(\.batches), baseOffset: first.baseOffset)
            target.endOffset = max(run[run.endIndex - 1].endOffset, first.baseOffset + 1)
            targets[first.partition] = target
        }
    }

    private func target(for entry: JournalEntry) -> Target {
        if let known = targets[entry.partition], known.topicID == entry.topicID,
            known.endOffset <= entry.baseOffset
        {
            return known
        }
        let path = LogLayout.path(directory.path, LogLayout.directoryName(entry.partition))
        return Target(
            removal: RecordRemoval(reason, from: path, in: directory, topicID: entry.topicID),
            topicID: entry.topicID)
    }
}

extension JournalEntry {
    fileprivate var baseOffset: Offset {
        let stored = (try? RecordBatchHeader(parsing: batches.bytes))?.baseOffset ?? segmentBaseOffset
        return min(max(stored, .zero), Offset(LogLayout.maximumBaseOffset))
    }
}
