public import RecordFormat

/// A dictionary keyed by partition with a deterministic iteration order. The order of a Swift dictionary
/// differs from run to run, so simulations could not be replayed.
public struct PartitionTable<Value>: Sequence {
    // The index of each partition's entry. It is not private, so that the compiler can inline lookups into
    // other modules; they happen for every batch.
    @usableFromInline var places: [TopicPartition: Int] = [:]
    @usableFromInline var entries: [(key: TopicPartition, value: Value)] = []

    public init() {}

    public var count: Int { entries.count }
    public var isEmpty: Bool { entries.isEmpty }
    @inlinable public var values: some RandomAccessCollection<Value> { entries.lazy.map { $0.value } }

    /// Iterates over the entries in the table's deterministic order.
    public func makeIterator() -> IndexingIterator<[(key: TopicPartition, value: Value)]> {
        entries.makeIterator()
    }

    @inlinable public subscript(partition: TopicPartition) -> Value? {
        get {
            guard let place = places[partition] else { return nil }
            return entries[place].value
        }
        set {
            guard let newValue else {
                removeValue(forKey: partition)
                return
            }
            if let place = places[partition] {
                entries[place].value = newValue
            } else {
                places[partition] = entries.count
                entries.append((partition, newValue))
            }
        }
    }

    /// Looks up a value like the subscript, but avoids hashing the topic name if `hint` is the entry's index.
    /// - Parameter hint: may be any number; set to the entry's index if it is found.
    @inlinable public func value(of partition: TopicPartition, hint: inout Int) -> Value? {
        if !entries.indices.contains(hint) || entries[hint].key.partition != partition.partition
            || entries[hint].key.topic != partition.topic
        {
            guard let place = places[partition] else { return nil }
            hint = place
        }
        return entries[hint].value
    }

    /// Removes and returns a partition's value. The last entry moves into the freed slot.
    @inlinable @discardableResult
    public mutating func removeValue(forKey partition: TopicPartition) -> Value? {
        guard let place = places.removeValue(forKey: partition) else { return nil }
        let last = entries.removeLast()
        guard place < entries.count else { return last.value }
        let removed = entries[place].value
        entries[place] = last
        places[last.key] = place
        return removed
    }

    /// Removes all entries.
    public mutating func removeAll() {
        places.removeAll()
        entries.removeAll()
    }
}
