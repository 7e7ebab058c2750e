import Base
import RecordFormat

/// What clients have written and were told about it, and what they have read.
final class ClientHistory {
    enum Outcome {
        /// It was never asked to be committed.
        case open
        case aborted
        /// It was asked to be committed, and there was no answer.
        case committing
        case committed
    }

    private struct Written {
        let partition: Int
        let transaction: Int?
        /// The client whose records must keep their order, if it has idempotence.
        let writer: Int32?
        /// Nil while it is not acknowledged.
        var offset: Int64?
    }

    /// By the numbers that records have as their keys.
    private var written: [Written] = []
    private var transactions: [Outcome] = []
    /// What members of the group have read, by partition and offset.
    private var consumed = [[Int64: Int]](repeating: [:], count: ClusterSimulation.partitionCount)

    /// Records before these offsets may have been deleted, by partition.
    private(set) var deletedEnd = [Int64](repeating: 0, count: ClusterSimulation.partitionCount)

    var acknowledgedCount: Int { written.count { $0.offset != nil } }
    var committedCount: Int { transactions.count { $0 == .committed } }
    var consumedCount: Int { consumed.reduce(0) { $0 + $1.count } }

    // MARK: Writing

    /// - Returns: the numbers of new records.
    func begin(_ count: Int, in partition: Int, transaction: Int? = nil, writer: Int32? = nil) -> [Int] {
        let first = written.count
        for _ in 0..<count {
            written.append(Written(partition: partition, transaction: transaction, writer: writer))
        }
        return Array(first..<written.count)
    }

    /// - Parameter offset: nil: the records were there before, at an offset that is not known.
    func noteAcknowledged(_ records: [Int], at offset: Offset?) {
        for (place, record) in records.enumerated() {
            written[record].offset = offset.map { $0.rawValue + Int64(place) } ?? -1
        }
    }

    /// - Returns: a place up to which records are deleted from now on; nil: none are there to delete.
    func deleteRecords(of partition: Int, _ random: inout SeededGenerator) -> Offset? {
        let offsets = written.filter { $0.partition == partition }.compactMap(\.offset)
        guard let offset = offsets.randomElement(using: &random), offset > deletedEnd[partition] else {
            return nil
        }
        deletedEnd[partition] = offset
        return Offset(offset)
    }

    /// Whether a record may be missing because it was deleted. Where a record lies that was acknowledged as a
    /// duplicate is not known.
    private func mayBeDeleted(_ record: Written) -> Bool {
        let end = deletedEnd[record.partition]
        return end > 0 && record.offset ?? 0 < end
    }

    func beginTransaction() -> Int {
        transactions.append(.open)
        return transactions.count - 1
    }

    func end(_ transaction: Int, _ outcome: Outcome) { transactions[transaction] = outcome }

    // MARK: Reading

    /// - Returns: what is wrong: another record was read at this offset before.
    func noteConsumed(_ record: Int, in partition: Int, at offset: Int64) -> String? {
        let before = consumed[partition].updateValue(record, forKey: offset)
        guard let before, before != record else { return nil }
        return "partition \(partition): record \(record) is read at \(offset), where \(before) was"
    }

    /// An offset that a coordinator has acknowledged.
    struct Commit {
        let group: String
        let offset: Offset
    }

    /// The latest of `OffsetCommitter`.
    var lastCommit: Commit?

    /// - Parameter commit: was acknowledged before the request for the stable offset was sent.
    /// - Returns: what is wrong: the offset is older than that.
    func noteStable(_ offset: Offset, askedAfter commit: Commit) -> String? {
        if offset >= commit.offset { return nil }
        return "the stable offset of \(commit.group) is \(offset), \(commit.offset) was acknowledged before"
    }

    /// Compares everything with the records that are there in the end.
    /// - Parameter found: the committed records of each partition, in their order.
    /// - Returns: what is wrong.
    func check(_ found: [[(offset: Int64, record: Int)]]) -> String? {
        var offsets: [Int: Int64] = [:]
        for (partition, records) in found.enumerated() {
            var lastRecords: [Int32: Int] = [:]
            for (offset, record) in records {
                guard written.indices.contains(record), written[record].partition == partition else {
                    return "partition \(partition) has record \(record), which was not written to it"
                }
                if let before = offsets.updateValue(offset, forKey: record) {
                    return "record \(record) is in partition \(partition) at \(before) and at \(offset)"
                }
                if let writer = written[record].writer,
                    let later = lastRecords.updateValue(record, forKey: writer), later > record
                {
                    return "record \(record) is reordered: it follows \(later) in partition \(partition)"
                }
            }
            let read = Dictionary(uniqueKeysWithValues: records.map { ($0.offset, $0.record) })
            if let (offset, record) = consumed[partition].sorted(by: { $0.key < $1.key })
                .first(where: { $0.key >= deletedEnd[partition] && read[$0.key] != $0.value })
            {
                return "the group has read record \(record) at \(offset) of partition \(partition), not there"
            }
            if let missing = records.first(where: {
                $0.offset >= deletedEnd[partition] && consumed[partition][$0.offset] == nil
            }) {
                return "the group has not read \(missing) of partition \(partition)"
            }
        }
        return checkWritten(offsets) ?? checkTransactions(offsets)
    }

    private func checkWritten(_ offsets: [Int: Int64]) -> String? {
        for (record, one) in written.enumerated() where one.transaction == nil {
            guard let acknowledged = one.offset else { continue }
            guard let offset = offsets[record] else {
                if mayBeDeleted(one) { continue }
                return "record \(record) was lost: \(one)"
            }
            if acknowledged >= 0, offset != acknowledged {
                return "record \(record) is at \(offset), acknowledged was \(acknowledged)"
            }
        }
        return nil
    }

    private func checkTransactions(_ offsets: [Int: Int64]) -> String? {
        var counts = [(all: Int, found: Int)](repeating: (0, 0), count: transactions.count)
        for (record, one) in written.enumerated() {
            guard let transaction = one.transaction else { continue }
            if offsets[record] == nil, mayBeDeleted(one) { continue }
            counts[transaction].all += 1
            if offsets[record] != nil { counts[transaction].found += 1 }
        }
        for (transaction, outcome) in transactions.enumerated() {
            let (all, found) = counts[transaction]
            let isRight =
                switch outcome {
                case .open, .aborted: found == 0
                case .committing: found == 0 || found == all
                case .committed: found == all
                }
            if !isRight { return "transaction \(transaction) (\(outcome)): \(found) of \(all) records" }
        }
        return nil
    }
}

extension ClusterSimulation {
    /// - Parameter offset: of the first record; negative where the broker does not say it.
    func noteAcknowledged(_ batch: SentBatch, at offset: Offset) {
        history.noteAcknowledged(batch.records, at: offset.rawValue < 0 ? nil : offset)
        acknowledged(batch.partition)
        guard offset.rawValue >= 0 else { return }
        let epoch =
            metadata.topics[Self.topic]?.partitions.dropFirst(batch.partition).first?.leaderEpoch.rawValue
            ?? 0
        checker.noteAcknowledged(
            .init(
                partition: batch.partition, firstOffset: offset.rawValue, count: Int64(batch.records.count),
                record: UInt64(batch.checksum), leaderEpoch: epoch))
    }
}
