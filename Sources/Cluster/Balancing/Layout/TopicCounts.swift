/// For large topics, how many replicas or leaders each broker has. Small topics are counted when needed,
/// because a row for each of 100,000 topics would take longer to clear than the plan takes.
struct TopicCounts {
    /// By topic: where its row begins in `counts`, or -1.
    private var rows: [Int] = []
    private var counts: [Int32]

    init(_ topics: [TopicState], brokerCount: Int) {
        let largestSmall = max(4, brokerCount / 25)
        var end = 0
        for topic in topics {
            let isLarge = topic.partitions.count > largestSmall
            rows.append(isLarge ? end : -1)
            if isLarge { end += brokerCount }
        }
        counts = Array(repeating: 0, count: end)
    }

    /// Nil for a small topic.
    subscript(topic: Int, broker: Int) -> Int? { rows[topic] < 0 ? nil : Int(counts[rows[topic] + broker]) }

    mutating func add(_ count: Int32, topic: Int, broker: Int) {
        if rows[topic] >= 0 { counts[rows[topic] + broker] += count }
    }
}
