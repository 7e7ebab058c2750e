/// Chooses brokers for existing partitions: those with the fewest replicas, and if possible in another rack
/// than the partition's other replicas. Unlike `ReplicaPlacer` it keeps the order of the other replicas and
/// draws no random numbers, so a dry run shows what a real run will do.
public struct ReplicaChoice {
    /// Of brokers that accept replicas; empty for a broker without one.
    private let racks: [Int32: String]
    /// The number of replicas of each broker that can be chosen.
    private var counts: [Int32: Int] = [:]

    /// - Parameters:
    ///   - racks: the brokers that can be chosen, with their racks.
    ///   - replicas: all replicas in the cluster.
    public init(_ racks: [Int32: String], besides excluded: Int32? = nil, replicas: some Sequence<Int32>) {
        self.racks = racks
        for broker in racks.keys where broker != excluded { counts[broker] = 0 }
        for replica in replicas { counts[replica]? += 1 }
    }

    /// The broker for another replica of a partition; nil if all have one.
    /// - Parameters:
    ///   - leaving: a replica that the new one replaces.
    ///   - leaderRack: gets the replica if it has none.
    mutating func next(besides replicas: [Int32], leaving: Int32? = nil, leaderRack: String?) -> Int32? {
        let taken = NameSet(replicas.filter { $0 != leaving }.compactMap { racks[$0] }.filter { !$0.isEmpty })
        func drawback(_ broker: Int32) -> Int {
            if racks[broker].map(taken.contains) ?? false { return 2 }
            return isIn(leaderRack, broker) ? 0 : 1
        }
        let chosen = counts.filter { !replicas.contains($0.key) }.min { left, right in
            (drawback(left.key), left.value, left.key) < (drawback(right.key), right.value, right.key)
        }?.key
        if let chosen { counts[chosen]? += 1 }
        return chosen
    }

    private func isIn(_ rack: String?, _ broker: Int32) -> Bool {
        guard let rack, let own = racks[broker] else { return false }
        return own == rack
    }

    /// The replicas of a partition with another replication factor; fewer if there are not enough brokers.
    /// A leader among them stays, and replicas that are not in sync are removed first. An in-sync replica in
    /// `leaderRack` stays even rather than a leader outside it.
    public mutating func resize(
        _ replicas: [Int32], to count: Int, leader: Int32?, inSync: [Int32], leaderRack: String? = nil
    ) -> [Int32] {
        var result = replicas
        while result.count < count, let new = next(besides: result, leaderRack: leaderRack) {
            result.append(new)
        }
        let inRack = replicas.filter { isIn(leaderRack, $0) && inSync.contains($0) }
        let kept = inRack.first { $0 == leader } ?? inRack.first ?? leader
        while result.count > count {
            let lagging = result.lastIndex { $0 != leader && !inSync.contains($0) }
            let follower = result.lastIndex { $0 != leader && $0 != kept }
            guard let index = lagging ?? follower ?? result.lastIndex(where: { $0 != kept }) else { break }
            result.remove(at: index)
        }
        return result
    }
}
