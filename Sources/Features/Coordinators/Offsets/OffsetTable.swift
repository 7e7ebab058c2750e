internal import Base
internal import RecordFormat

/// The committed offsets of groups, and the pending offsets of open transactions.
///
/// If a group has several offset records for one partition, the record that is last in the log wins, as in
/// log compaction. So an offset from a transaction never replaces an offset that was written after it, even
/// if the transaction commits later.
struct OffsetTable {
    /// A group's offsets by topic name and partition. Topics without offsets have no entry.
    typealias Topics = NameDictionary<[Int32: CommittedOffset]>

    private struct Place: Hashable {
        let topic: String
        let partition: Int32
    }

    private struct Pending {
        let committed: CommittedOffset
        let order: UInt64
    }

    /// The committed offsets by group ID. Groups without offsets have no entry.
    private var groups: NameDictionary<Topics> = [:]
    private var committedCount = 0
    /// The pending offsets of open transactions, by producer ID. Producers without any have no entry.
    private var pending: [ProducerID: [OffsetKey: Pending]] = [:]
    /// How many open transactions hold an uncommitted offset, by group ID and topic partition. An entry is
    /// removed when its count reaches zero.
    private var pendingCounts: NameDictionary<[Place: Int]> = [:]
    /// The total number of pending transactional offsets.
    private(set) var pendingCount = 0
    /// The position in log order (a counter) of each key's latest committed offset. Kept only while an open
    /// transaction also has an offset for the key, to decide which of the two is newer when it commits.
    private var orders: [OffsetKey: UInt64] = [:]
    private var nextOrder: UInt64 = 0

    subscript(group: String, topic: String, partition: Int32) -> CommittedOffset? {
        groups[group]?[topic]?[partition]
    }

    func topics(of group: String) -> Topics { groups[group] ?? [:] }

    var snapshot: OffsetSnapshot { OffsetSnapshot(groups: groups, count: committedCount) }

    func hasAny(of group: String) -> Bool { groups[group] != nil || pendingCounts[group] != nil }

    mutating func set(_ key: OffsetKey, _ committed: CommittedOffset?) {
        nextOrder += 1
        let isPending = hasPending(key)
        if committed == nil && isPending { forgetPending(key) }
        if committed != nil && isPending { orders[key] = nextOrder }
        store(key, committed)
    }

    private mutating func store(_ key: OffsetKey, _ committed: CommittedOffset?) {
        if let committed {
            let old = groups[key.group, default: [:]][key.topic, default: [:]].updateValue(
                committed, forKey: key.partition)
            if old == nil { committedCount += 1 }
            return
        }
        guard groups[key.group]?[key.topic]?.removeValue(forKey: key.partition) != nil else { return }
        committedCount -= 1
        if groups[key.group]?[key.topic]?.isEmpty == true { groups[key.group]?[key.topic] = nil }
        if groups[key.group]?.isEmpty == true { groups[key.group] = nil }
    }

    /// A group's committed offsets, sorted by topic and partition.
    func sorted(of group: String) -> [(key: OffsetKey, committed: CommittedOffset)] {
        topics(of: group).sorted { $0.key < $1.key }.flatMap { topic, partitions in
            partitions.sorted { $0.key < $1.key }.map { partition, committed in
                (OffsetKey(group: group, topic: topic, partition: partition), committed)
            }
        }
    }

    // MARK: Transactions

    /// Whether an open transaction has a pending offset for this key.
    func hasPending(_ key: OffsetKey) -> Bool {
        if pendingCounts.isEmpty { return false }
        return pendingCounts[key.group]?[Place(topic: key.topic, partition: key.partition)] != nil
    }

    func hasPending(of group: String) -> Bool { pendingCounts[group] != nil }

    /// The keys of a group's committed offsets, followed by the keys that have only pending offsets. Each
    /// part is sorted by topic and partition.
    func allKeys(of group: String) -> [OffsetKey] {
        let pending = (pendingCounts[group] ?? [:]).keys
            .filter { self[group, $0.topic, $0.partition] == nil }
            .sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }
            .map { OffsetKey(group: group, topic: $0.topic, partition: $0.partition) }
        return sorted(of: group).map(\.key) + pending
    }

    /// Stores an offset as pending. It takes effect when the producer's transaction commits.
    mutating func hold(_ key: OffsetKey, _ committed: CommittedOffset, by producer: ProducerID) {
        nextOrder += 1
        let entry = Pending(committed: committed, order: nextOrder)
        if pending[producer, default: [:]].updateValue(entry, forKey: key) != nil { return }
        pendingCount += 1
        let place = Place(topic: key.topic, partition: key.partition)
        pendingCounts[key.group, default: [:]][place, default: 0] += 1
    }

    /// Ends a producer's transaction: applies its pending offsets on commit, and discards them on abort.
    /// - Returns: the keys of the pending offsets.
    mutating func decide(_ producer: ProducerID, isCommit: Bool) -> [OffsetKey] {
        guard let held = pending.removeValue(forKey: producer) else { return [] }
        for (key, entry) in held {
            if isCommit, entry.order > orders[key] ?? 0 {
                store(key, entry.committed)
                orders[key] = entry.order
            }
            release(key)
        }
        return held.keys.sorted { ($0.group, $0.topic, $0.partition) < ($1.group, $1.topic, $1.partition) }
    }

    /// Discards the offsets that open transactions hold for `key`. Called for a tombstone of the key, which
    /// comes later in the log and so overrides them.
    private mutating func forgetPending(_ key: OffsetKey) {
        for producer in Array(pending.keys) where pending[producer]?.removeValue(forKey: key) != nil {
            if pending[producer]?.isEmpty == true { pending[producer] = nil }
            release(key)
        }
    }

    private mutating func release(_ key: OffsetKey) {
        pendingCount -= 1
        let place = Place(topic: key.topic, partition: key.partition)
        let left = (pendingCounts[key.group]?[place] ?? 0) - 1
        pendingCounts[key.group]?[place] = left > 0 ? left : nil
        if left > 0 { return }
        orders[key] = nil
        if pendingCounts[key.group]?.isEmpty == true { pendingCounts[key.group] = nil }
    }
}

/// The committed offsets of a coordinator at one moment, without pending ones. Taking a snapshot copies
/// nothing, and any thread can read it.
public struct OffsetSnapshot: Sendable {
    let groups: NameDictionary<OffsetTable.Topics>
    public let count: Int

    /// Transforms each offset, in no particular order.
    public func map<Value>(_ transform: (OffsetKey, CommittedOffset) -> Value) -> [Value] {
        var values: [Value] = []
        values.reserveCapacity(count)
        for (group, topics) in groups {
            for (topic, partitions) in topics {
                for (partition, committed) in partitions {
                    values.append(
                        transform(OffsetKey(group: group, topic: topic, partition: partition), committed))
                }
            }
        }
        return values
    }
}
