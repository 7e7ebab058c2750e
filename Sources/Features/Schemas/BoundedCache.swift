internal import SchemaFormat

/// Keeps the parsed schemas that were added last. When a generation is full, the one before it is dropped.
struct BoundedCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private var current: [Key: Value] = [:]
    private var previous: [Key: Value] = [:]
    private var byteCount = 0

    /// This counts the schemas' text. Parsed, they are several times as large.
    private static var generationByteCount: Int { 4 << 20 }
    private static var entryByteCount: Int { 256 }

    subscript(key: Key) -> Value? { current[key] ?? previous[key] }

    mutating func add(_ value: Value, for key: Key, byteCount: Int) {
        if self.byteCount > Self.generationByteCount {
            previous = exchange(&current, with: [:])
            self.byteCount = 0
        }
        current[key] = value
        self.byteCount += byteCount + Self.entryByteCount
    }
}

extension [ReferencedSchema] {
    var byteCount: Int { reduce(0) { $0 + $1.text.utf8.count } }
}
