internal import RecordFormat

/// The leader epochs of the records of one partition that the reader has got. A commit names the epoch of the
/// record before its offset, so that the partition's next reader can detect a truncation (KIP-320).
struct ReadEpochs {
    /// Each epoch with its first offset, in ascending order.
    private var entries: [(epoch: LeaderEpoch, start: Offset)] = []
    /// The offset after the last record.
    private var end = Offset.zero

    /// Programs commit recent offsets. An older one is committed without an epoch.
    private static let maximumCount = 16

    init() {}

    /// Begins at a committed offset.
    init(_ position: FetchPosition) {
        if position.offset <= .zero { return }
        entries = [(position.epoch, Offset(position.offset.rawValue - 1))]
        end = position.offset
    }

    mutating func add(_ records: FetchedRecords) {
        // After a seek or a truncation these records replace those that the reader had from there on.
        if records.position != end {
            entries.removeAll { records.position > end || $0.start >= records.position }
        }
        end = records.nextPosition
        if entries.last?.epoch == records.lastEpoch { return }
        // Offsets that compaction has removed count for the later epoch, whose end is certain to be after
        // them.
        var start = records.position
        records.forEachHeader { header in
            if entries.last?.epoch != header.partitionLeaderEpoch {
                entries.append((header.partitionLeaderEpoch, start))
            }
            start = header.nextOffset
        }
        entries.removeFirst(max(entries.count - Self.maximumCount, 0))
    }

    /// The epoch of the record before an offset; `none` if the reader has not got that record.
    func epoch(before offset: Offset) -> LeaderEpoch {
        if offset > end { return .none }
        return entries.last { $0.start < offset }?.epoch ?? .none
    }
}
