/// Lets one record of each key proceed, and keeps the others in line behind it.
///
/// Keys are known by a hash of 64 bits. Two keys with the same hash share a line, which keeps both in order.
struct KeyOrder {
    struct Blocked {
        let offset: Int64
        /// Its earliest time of delivery.
        let time: Int64
        let deliveryCount: Int16
    }

    private struct Line {
        /// The beginning of the key, to show to users.
        let key: [UInt8]
        var records: [Blocked] = []
        /// The records before this index have left the line.
        var head = 0

        var count: Int { records.count - head }

        mutating func removeFirst() -> Blocked {
            let first = records[head]
            head += 1
            if head * 2 >= records.count { (records, head) = (Array(records[head...]), 0) }
            return first
        }
    }

    private static let shownKeyByteCount = 128

    private var busyKeys: Set<UInt64> = []
    /// The keys of the records that have their turn, by offset.
    private var turns: [Int64: UInt64] = [:]
    /// None is empty.
    private var lines: [UInt64: Line] = [:]
    private(set) var blockedCount = 0

    /// About the memory in use, with the free slots of the hash tables.
    var byteCount: Int { 48 * busyKeys.count + 224 * lines.count + 32 * blockedCount }

    /// The key with the longest line.
    var blockingKey: [UInt8]? { lines.values.max { $0.count < $1.count }?.key }

    /// Adds the newest record of a key.
    /// - Returns: whether it has its turn at once.
    mutating func add(_ record: Blocked, key: [UInt8]) -> Bool {
        let hash = stableHash(key)
        if busyKeys.insert(hash).inserted {
            turns[record.offset] = hash
            return true
        }
        lines[hash, default: Line(key: Array(key.prefix(Self.shownKeyByteCount)))].records.append(record)
        blockedCount += 1
        return false
    }

    /// Ends the turns of these records. Their keys stay busy until `passTurn`.
    mutating func endTurns(of offsets: Range<Int64>) -> [UInt64] {
        if turns.isEmpty { return [] }
        let candidates = offsets.count <= turns.count ? Array(offsets) : turns.keys.filter(offsets.contains)
        return candidates.compactMap { turns.removeValue(forKey: $0) }
    }

    /// Gives the turn to the key's next record that the log still has, if any.
    mutating func passTurn(of hash: UInt64, logStartOffset: Int64) -> Blocked? {
        while let next = lines[hash]?.removeFirst() {
            blockedCount -= 1
            if lines[hash]?.count == 0 { lines[hash] = nil }
            if next.offset < logStartOffset { continue }
            turns[next.offset] = hash
            return next
        }
        busyKeys.remove(hash)
        return nil
    }
}

/// FNV-1a. Unlike `Hasher`, it has the same result in every process.
public func stableHash(_ bytes: [UInt8]) -> UInt64 {
    bytes.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
}
