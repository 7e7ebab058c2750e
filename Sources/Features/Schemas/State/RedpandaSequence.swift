internal import Base
internal import RecordFormat

/// Finds the records that have lost a race between the nodes of Redpanda.
///
/// There a record with a value counts only if its `seq` is its offset. A restore or a copy changes offsets,
/// but keeps the order. So a record is void if those before it leave no room for its `seq`. That misses a
/// loser whose winner was compacted away, which looks like the beginning of a shifted copy. The next records
/// tell the two apart.
struct RedpandaSequence: Sendable {
    /// At Redpanda, the next record had at least this offset.
    private var lowest: Int64 = 0
    private var lastOffset: Int64 = -1
    private var entryCount: Int64 = 0
    private var hasGap = false
    private var isShifted = false
    /// These count only if the topic turns out to be a copy.
    private var doubtful: [TopicEntry] = []
    private var losers: [TopicEntry] = []
    /// A tool that copies may repeat records, which had no offsets of their own.
    private var written: Set<[UInt8]> = []
    private var deleted: Set<[UInt8]> = []

    /// More losers in a row are less likely than a shift.
    private static let longestRace = 4

    var voidEntries: [TopicEntry] { losers + doubtful }

    /// Redpanda's registry uses no transactions, so this is a copy, in which markers take offsets.
    mutating func noteTransaction() { isShifted = true }

    /// Several nodes can lose to one missing winner. But each reads its own record before it writes again.
    private func mayHaveLost(_ entry: TopicEntry, _ sequence: Int64) -> Bool {
        if doubtful.isEmpty { return true }
        guard hasGap, doubtful.count < Self.longestRace else { return false }
        return !doubtful.contains { $0.node == entry.node && $0.offset.rawValue >= sequence }
    }

    /// The records that take effect with this one, in their order.
    mutating func admit(_ entry: TopicEntry) -> [TopicEntry] {
        let offset = entry.offset.rawValue
        hasGap = offset > entryCount
        entryCount += 1
        guard let sequence = entry.sequence else { return [entry] }
        let previous = exchange(&lastOffset, with: offset)
        guard (entry.hasValue ? written.insert(entry.keyBytes) : deleted.insert(entry.keyBytes)).inserted
        else {
            isShifted = true
            return []
        }
        guard entry.hasValue, sequence >= lowest else {
            lowest = lowest.addingSaturated(1)
            if entry.hasValue { losers.append(entry) }
            return entry.hasValue ? [] : [entry]
        }
        lowest = sequence.addingSaturated(1)
        if sequence < offset, !isShifted, sequence > previous || mayHaveLost(entry, sequence) {
            doubtful.append(entry)
            return []
        }
        isShifted = sequence != offset
        let earlier = exchange(&doubtful, with: [])
        if isShifted { return earlier.filter { !deleted.contains($0.keyBytes) } + [entry] }
        losers += earlier
        return [entry]
    }
}
