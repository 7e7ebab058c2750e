import DMQClient

/// Chooses brokers for replicas: those with the fewest, and if possible in another rack than the partition's
/// other replicas.
struct ReplicaChoice {
    /// Of brokers that accept replicas; empty for a broker without one.
    private let racks: [Int32: String]
    /// The number of replicas of each broker that can be chosen.
    private var counts: [Int32: Int] = [:]

    /// - Parameters:
    ///   - brokers: those that can be chosen, with their racks.
    ///   - replicas: all replicas in the cluster.
    init(_ racks: [Int32: String], besides excluded: Int32? = nil, replicas: some Sequence<Int32>) {
        self.racks = racks
        for broker in racks.keys where broker != excluded { counts[broker] = 0 }
        for replica in replicas { counts[replica]? += 1 }
    }

    static func racks(_ brokers: [ClusterDescription.Broker]) -> [Int32: String] {
        Dictionary(brokers.map { ($0.id, $0.rack ?? "") }, uniquingKeysWith: { first, _ in first })
    }

    /// The broker for another replica of a partition; nil if all have one.
    /// - Parameter leaving: a replica that the new one replaces.
    mutating func next(besides replicas: [Int32], leaving: Int32? = nil) -> Int32? {
        let taken = NameSet(replicas.filter { $0 != leaving }.compactMap { racks[$0] }.filter { !$0.isEmpty })
        func isInTakenRack(_ broker: Int32) -> Int { racks[broker].map(taken.contains) ?? false ? 1 : 0 }
        let chosen = counts.filter { !replicas.contains($0.key) }.min { left, right in
            (isInTakenRack(left.key), left.value, left.key) < (
                isInTakenRack(right.key), right.value, right.key
            )
        }?.key
        if let chosen { counts[chosen]? += 1 }
        return chosen
    }
}
