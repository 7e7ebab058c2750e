import Base
internal import ClusterTools
import RecordFormat
import SystemIO

/// Removes from a backup what the cluster deleted some time ago. The records' age does not count: after a
/// mistaken deletion, the next run must not remove the last copy.
struct BackupPruning {
    let folder: BackupFolder
    /// Milliseconds since 1970.
    let now: Int64
    /// In milliseconds.
    let age: Int64

    private var limit: Int64 { now.subtractingSaturated(age) }

    /// A partition remembers this many log start offsets within `age`, however often the backup runs.
    private static let deletionCount: Int64 = 10
    /// A file is rewritten only if that frees this part of it.
    private static let worthwhileDivisor: Int64 = 4

    /// Changes only the content. Its records go with `BackupFolder.tidy`, after it is written.
    /// - Returns: the number of records that it has lost.
    func run(_ content: inout BackupContent) throws -> Int64 {
        let before = content.recordCount
        try folder.removeEarlier(before: limit)
        content.topics.removeAll { $0.missingSince ?? .max <= limit }
        let names = NameSet(content.topics.map(\.name))
        content.commits.removeAll { !names.contains($0.partition.topic) }
        for (place, topic) in content.topics.enumerated() {
            content.topics[place].partitions = try topic.partitions.map {
                try pruned(topic, notingDeletion($0))
            }
        }
        return before - content.recordCount
    }

    private func notingDeletion(_ partition: BackupContent.Partition) -> BackupContent.Partition {
        var noted = partition
        let last = partition.deletions.last ?? .init(time: .min, start: .zero)
        if let start = partition.start, start > last.start,
            now.subtractingSaturated(last.time) >= age / Self.deletionCount
        {
            noted.deletions.append(.init(time: now, start: start))
        }
        let outdatedCount = noted.deletions.lastIndex { $0.time <= limit } ?? 0
        noted.deletions.removeFirst(outdatedCount)
        return noted
    }

    private func pruned(_ topic: BackupContent.Topic, _ partition: BackupContent.Partition) throws
        -> BackupContent.Partition
    {
        guard let due = partition.deletions.first, due.time <= limit,
            let file = try folder.batches(topic, partition)
        else {
            return partition
        }
        var rest = partition
        var next = Offset.zero
        while let header = try file.peek(), header.lastOffset < due.start {
            // A damaged header must not pass for an old one. The checksum does not cover the base offset.
            guard header.baseOffset >= next else {
                throw CommandFailure(
                    "the backup of \(topic.name)-\(partition.number) is damaged after offset \(next)")
            }
            _ = try file.readBatch(header)
            next = header.nextOffset
            rest.firstPosition += Int64(header.byteCount)
            rest.recordCount -= Int64(header.recordCount)
        }
        if rest.firstPosition == rest.byteCount { rest.lastPosition = nil }
        if folder.freesBeginnings { return rest }
        guard rest.firstPosition > rest.byteCount / Self.worthwhileDivisor else { return partition }

        rest.generation += 1
        (rest.firstPosition, rest.byteCount) = (0, 0)
        let writer = try folder.openForAppending(topic, rest)
        while let header = try file.peek() {
            try writer.append([file.readBatch(header)])
            rest.lastPosition = rest.byteCount
            rest.byteCount += Int64(header.byteCount)
        }
        try writer.sync()
        return rest
    }
}
