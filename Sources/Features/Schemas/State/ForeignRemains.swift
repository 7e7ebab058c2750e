internal import Base
internal import RecordFormat

/// The records of other registries that would come back to life after compaction.
///
/// Compaction compares the bytes of keys, and other registries spell them differently. A deletion under
/// dmq's key alone would vanish in time, and leave the deleted record.
struct ForeignRemains: Sendable {
    /// For dmq's spelling of a key, the others that have a value.
    private var spellings: [[UInt8]: Set<[UInt8]>] = [:]
    /// Karapace drops the level of a subject with its last version, and writes no record for that.
    private var droppedLevels = NameSet()
    /// The skipped versions whose IDs belong to other schemas, by dmq's spelling of their keys. They must
    /// stay behind the owner's record, because the first one with an ID counts.
    private var rivals: [[UInt8]: (id: Int32, entry: TopicEntry)] = [:]

    /// Keeps a change far below the size limit of a batch.
    private static let levelsPerChange = 100

    mutating func note(_ entry: TopicEntry, _ record: RegistryRecord) {
        if case .configuration(let subject?, _) = record { droppedLevels.remove(subject) }
        let own = record.key
        rivals[own] = nil
        if own == entry.keyBytes { return }
        if entry.hasValue {
            spellings[own, default: []].insert(entry.keyBytes)
        } else {
            spellings[own]?.remove(entry.keyBytes)
        }
    }

    mutating func noteRival(_ entry: TopicEntry) {
        guard entry.sequence == nil, let record = try? RegistryRecord(entry),
            case .version(let version) = record
        else { return }
        rivals[record.key] = (version.schema.id, entry)
    }

    mutating func noteDroppedLevel(of subject: String) { droppedLevels.insert(subject) }

    /// The keys and values of a change, with the records that make it last.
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
            guard case .version(let version) = record else { continue }
            let behind = rivals.filter { $0.value.id == version.schema.id && $0.key != key }.map(
                \.value.entry)
            for entry in behind.sorted(by: { $0.offset < $1.offset }) {
                result.append((entry.keyBytes, entry.valueBytes))
            }
        }
        return result
    }
}
