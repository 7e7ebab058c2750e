/// The memory that a parsed schema holds, in bytes of text. Parsed, a text is about ten times as large.
public struct Footprint: Sendable {
    public var ownByteCount: Int
    /// The sizes of the references that other schemas may hold too, by the IDs of their segments.
    public var imports: [Int: Int] = [:]

    public init(ownByteCount: Int = 0) { self.ownByteCount = ownByteCount }
}

/// Keeps parsed schemas up to a size, in which a shared import counts once.
///
/// The newer half always stays. Older entries leave in a scattered order: if the oldest left first, topics
/// that take turns would all miss as soon as they exceed the size by one schema.
public struct BoundedCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private let byteLimit: Int
    private var entries: [Key: (value: Value, footprint: Footprint)] = [:]
    private var importerCounts: [Int: Int] = [:]
    private var byteCount = 0
    /// The oldest comes first. Each has the bytes that it has added.
    private var newer: ArraySlice<(key: Key, byteCount: Int)> = []
    private var newerByteCount = 0
    private var older: [Key] = []
    private var evictionCount = 0

    public init(byteLimit: Int = 8 << 20) { self.byteLimit = byteLimit }

    public subscript(key: Key) -> Value? { entries[key]?.value }

    /// The entry that was added last stays, whatever its size.
    public mutating func add(_ value: Value, for key: Key, _ footprint: Footprint) {
        let added = count(footprint, change: 1)
        if let replaced = entries.updateValue((value, footprint), forKey: key) {
            count(replaced.footprint, change: -1)
            return
        }
        newer.append((key, added))
        newerByteCount += added
        while byteCount > byteLimit, entries.count > 1 { evict() }
    }

    private mutating func evict() {
        while newer.count > 1, older.isEmpty || newerByteCount > byteLimit / 2 {
            let oldest = newer.removeFirst()
            newerByteCount -= oldest.byteCount
            older.append(oldest.key)
        }
        evictionCount += 1
        let scattered = (UInt(evictionCount) &* 0x9E37_79B9_7F4A_7C15) >> 32
        older.swapAt(Int(scattered) % older.count, older.count - 1)
        if let entry = entries.removeValue(forKey: older.removeLast()) { count(entry.footprint, change: -1) }
    }

    /// Returns the bytes that no other entry holds.
    @discardableResult
    private mutating func count(_ footprint: Footprint, change: Int) -> Int {
        // An entry and its tables of segments take memory too.
        var size = footprint.ownByteCount + 256 + 16 * footprint.imports.count
        for (id, importSize) in footprint.imports {
            let before = importerCounts[id] ?? 0
            importerCounts[id] = before + change == 0 ? nil : before + change
            if before == 0 || before + change == 0 { size += importSize }
        }
        byteCount += change * size
        return size
    }
}
