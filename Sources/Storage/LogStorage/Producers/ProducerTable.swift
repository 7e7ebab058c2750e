internal import Base
internal import RecordFormat

/// The producer entries of a partition, by producer ID. Stored in one array, so that an append by a known
/// producer allocates nothing.
struct ProducerTable: Sendable {
    /// A full table evicts 1/16 of its producers at once, because finding the oldest ones is expensive.
    private static let evictionDivisor = 16

    private let maximumCount: Int
    private let logger: Logger

    /// The entries, unordered and without gaps. They may be changed in place, except for their producer ID.
    var entries: [ProducerEntry] = []
    private var slots: [ProducerID: Int32] = [:]
    /// The producer ID of the last lookup, whose index is cached: consecutive lookups are mostly for the same
    /// producer. Reset to `.none` when entries may have moved.
    private var recentProducerID: ProducerID = .none
    private var recentSlot = 0
    /// The table size at which the next eviction runs.
    private var evictionCount: Int

    init(maximumCount: Int, logger: Logger) {
        invariant(maximumCount >= 1, "a table of \(maximumCount) producers holds none")
        self.maximumCount = maximumCount
        self.logger = logger
        evictionCount = maximumCount
    }

    /// The index of a producer in `entries`, valid until one is added or removed; nil if it is unknown.
    func slot(of producerID: ProducerID) -> Int? { slots[producerID].map { Int($0) } }

    /// The index of a producer in `entries`, like `slot(of:)`, but caches the last lookup.
    mutating func find(_ producerID: ProducerID) -> Int? {
        if recentProducerID == producerID && producerID != .none { return recentSlot }
        guard let slot = slots[producerID] else { return nil }
        recentProducerID = producerID
        recentSlot = Int(slot)
        return recentSlot
    }

    /// The index of a producer in `entries`. Adds an empty entry for an unknown producer.
    mutating func findOrAdd(_ producerID: ProducerID) -> Int {
        if let index = find(producerID) { return index }
        if entries.count >= evictionCount { evict() }
        slots[producerID] = Int32(entries.count)
        entries.append(ProducerEntry(producerID: producerID))
        return entries.count - 1
    }

    mutating func removeExpired(now: Timestamp, after milliseconds: Int64) {
        var index = 0
        while index < entries.count {
            if entries[index].isExpired(now: now, after: milliseconds) {
                remove(at: index)
            } else {
                index += 1
            }
        }
    }

    mutating func removeAll() {
        recentProducerID = .none
        evictionCount = maximumCount
        entries.removeAll()
        slots.removeAll()
    }

    /// Evicts the producers with the oldest last timestamps, until a sixteenth of the table is free.
    /// Producers with an open transaction are never evicted.
    private mutating func evict() {
        let margin = max(1, maximumCount / Self.evictionDivisor)
        var idle = entries.filter { $0.currentTransactionFirstOffset == nil }
        idle.sort { ($0.lastTimestamp, $0.lastDataOffset) < ($1.lastTimestamp, $1.lastDataOffset) }
        let evicted = idle.prefix(entries.count - (maximumCount - margin))
        for entry in evicted {
            if let index = slot(of: entry.producerID) { remove(at: index) }
        }
        // If open transactions keep the table above its limit, do not repeat the search for each new
        // producer.
        evictionCount = max(maximumCount, entries.count + margin)
        logger.log(
            .warn, "producer state evicted before its expiration",
            [
                LogField("forgotten", evicted.count), LogField("held", entries.count),
                LogField("maximum", maximumCount), LogField("setting", "dmq.partition.producers.max"),
            ])
    }

    mutating func remove(at index: Int) {
        recentProducerID = .none
        slots[entries[index].producerID] = nil
        let last = entries.removeLast()
        if index < entries.count {
            entries[index] = last
            slots[last.producerID] = Int32(index)
        }
    }
}
