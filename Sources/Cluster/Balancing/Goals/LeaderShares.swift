internal import Base

/// Lets the topics without a leader rack make up for those with one: a broker in a preferred rack counts as
/// if it led some more partitions of each of them.
///
/// These surcharges do not depend on the leaders that a plan chooses, so evening out the counts still ends.
struct LeaderShares {
    /// By broker: the surcharge for each partition of a topic. Empty if there is nothing to make up for.
    private var rates: [Double] = []
    /// By topic: a number below 1 that decides how its surcharges are rounded. Rounding all topics the same
    /// way would add up to a large error.
    private var roundings: [Double] = []

    init(_ layout: Layout) {
        var pinnedCounts: [Int: Int] = [:]
        var freeCount = 0
        for (partitions, rack) in zip(layout.topics, layout.leaderRacks) {
            if let rack {
                pinnedCounts[rack, default: 0] += partitions.count { layout.isLed(from: rack, $0) }
            } else {
                freeCount += partitions.count
            }
        }
        if pinnedCounts.isEmpty || freeCount == 0 { return }
        var sizes: [Int: Int] = [:]
        for broker in layout.leaders { sizes[layout.brokers[broker].rack, default: 0] += 1 }
        let pinned = layout.brokers.map { Double(pinnedCounts[$0.rack] ?? 0) / Double(sizes[$0.rack] ?? 1) }
        guard let least = layout.leaders.map({ pinned[$0] }).min() else { return }
        // At a rate of 1 a broker gives all of a topic's leaderships away.
        rates = pinned.map { min(max($0 - least, 0) / Double(freeCount), 1) }
        roundings = layout.cluster.topics.map { topic in
            var generator = SeededGenerator(seed: topic.name.utf8.reduce(0) { $0 &* 31 &+ UInt64($1) })
            return Double.random(in: 0..<1, using: &generator)
        }
    }

    /// The preferred leaders that a broker has of a topic, with its surcharge.
    func count(of topic: Int, on broker: Int, _ layout: Layout) -> Int {
        let (count, size) = (layout.leaderCount(of: topic, on: broker), layout.topics[topic].count)
        if rates.isEmpty || size == 1 || layout.leaderRacks[topic] != nil { return count }
        return count + Int(rates[broker] * Double(size) + roundings[topic])
    }
}
