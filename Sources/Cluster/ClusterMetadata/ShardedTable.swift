/// A dictionary in many parts. Growing it, or changing it while a snapshot shares it, copies only one part.
/// For a plain dictionary of 100,000 records, that stops a lane for more than 100 ms.
struct ShardedTable<Key: Hashable & Sendable, Value: Equatable & Sendable>: Equatable, Sendable {
    private var shards: [Int: [Key: Value]] = [:]

    var count: Int { shards.values.reduce(0) { $0 + $1.count } }
    var isEmpty: Bool { shards.isEmpty }
    /// In no order.
    var values: some Sequence<Value> { shards.values.lazy.flatMap { $0.values } }
    /// In no order.
    var entries: some Sequence<(key: Key, value: Value)> { shards.values.joined() }

    subscript(key: Key) -> Value? { shards[Self.shard(of: key)]?[key] }

    /// Changes the value of a key in place; nil stands for none.
    mutating func update(_ key: Key, _ change: (inout Value?) -> Void) {
        let number = Self.shard(of: key)
        change(&shards[number, default: [:]][key])
        if shards[number]?.isEmpty == true { shards[number] = nil }
    }

    /// By the high bits, because a dictionary places its keys by the low ones.
    private static func shard(of key: Key) -> Int { key.hashValue >> (Int.bitWidth - 6) }
}
