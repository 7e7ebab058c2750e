internal import Base

/// The records of other registries that would come back to life after compaction.
///
/// Compaction compares the bytes of keys, and other registries spell them differently. A deletion under
/// dmq's key alone would vanish in time, and leave the deleted record.
struct ForeignRemains: Sendable {
    /// For dmq's spelling of a key, the others that have a value.
    private var spellings: [[UInt8]: Set<[UInt8]>] = [:]
    /// Karapace drops the level of a subject with its last version, and writes no record for that.
    private var droppedLevels = NameSet()

    /// Keeps a change far below the size limit of a batch.
    private static let levelsPerChange = 100

    mutating func note(_ entry: TopicEntry, _ record: RegistryRecord) {
        if case .configuration(let subject?, _) = record { droppedLevels.remove(subject) }
        let own = record.key
        if own == entry.keyBytes { return }
        if entry.hasValue {
            spellings[own, default: []].insert(entry.keyBytes)
        } else {
            spellings[own]?.remove(entry.keyBytes)
        }
    }

    mutating func noteDroppedLevel(of subject: String) { droppedLevels.insert(subject) }

    /// The keys and values of a change, with the deletions that make it last.
    func completed(_ records: [RegistryRecord]) -> [(key: [UInt8], value: [UInt8]?)] {
        let dropped = droppedLevels.sorted().prefix(Self.levelsPerChange)
        var result: [(key: [UInt8], value: [UInt8]?)] = []
        for record in dropped.map({ RegistryRecord.configuration(subject: $0, nil) }) + records {
            let (key, value) = (record.key, record.value)
            if value == nil, let others = spellings[key] {
                for other in others.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
                    result.append((other, nil))
                }
            }
            result.append((key, value))
        }
        return result
    }
}
