/// Why records pass between a broker and a peer.
package enum TrafficKind: Int, CaseIterable, Sendable {
    case produced, consumed
    /// The follower counts these: what came directly, and what came through the bucket.
    case replicated, relayed

    /// `allCases` would allocate.
    fileprivate static let count = 4
}

/// Bytes of records by their kind and the peer's rack. Only the first bytes of a rack allocate.
package struct RackTraffic: Sendable {
    private var byteCounts: [Int] = []

    /// The racks with any traffic.
    package var racks: [RackNumber] {
        (0..<byteCounts.count / TrafficKind.count).map { RackNumber(index: $0) }.filter { rack in
            TrafficKind.allCases.contains { self[$0, rack] != 0 }
        }
    }

    package subscript(kind: TrafficKind, rack: RackNumber) -> Int {
        let place = rack.index * TrafficKind.count + kind.rawValue
        return place < byteCounts.count ? byteCounts[place] : 0
    }

    mutating func add(_ byteCount: Int, _ kind: TrafficKind, _ rack: RackNumber) {
        let start = rack.index * TrafficKind.count
        if byteCounts.count <= start { grow(to: start + TrafficKind.count) }
        byteCounts[start + kind.rawValue] &+= byteCount
    }

    /// Never shares memory with `other`, which its lane would have to copy at the next request.
    mutating func merge(_ other: RackTraffic) {
        if byteCounts.count < other.byteCounts.count { grow(to: other.byteCounts.count) }
        for (place, byteCount) in other.byteCounts.enumerated() { byteCounts[place] &+= byteCount }
    }

    private mutating func grow(to count: Int) {
        byteCounts.append(contentsOf: repeatElement(0, count: count - byteCounts.count))
    }
}

/// The `RackTraffic` of each topic.
package struct RackTrafficTable: Sendable {
    /// The indices are `TopicNumbers`.
    package private(set) var topics: [RackTraffic] = []
    private var ofDeletedTopics = RackTraffic()

    /// The sum of `tables`, in memory of its own.
    package init(adding tables: [RackTrafficTable] = []) {
        for table in tables {
            while topics.count < table.topics.count { topics.append(RackTraffic()) }
            for (number, traffic) in table.topics.enumerated() { topics[number].merge(traffic) }
            ofDeletedTopics.merge(table.ofDeletedTopics)
        }
    }

    /// The traffic of all topics since the start; it never decreases.
    package var total: RackTraffic { topics.reduce(into: ofDeletedTopics) { $0.merge($1) } }

    mutating func add(_ byteCount: Int, _ kind: TrafficKind, _ rack: RackNumber, topic: Int) {
        while topics.count <= topic { topics.append(RackTraffic()) }
        topics[topic].add(byteCount, kind, rack)
    }

    /// The number is free for another topic.
    mutating func forget(topic: Int) {
        if topic < topics.count { ofDeletedTopics.merge(exchange(&topics[topic], with: RackTraffic())) }
    }
}
