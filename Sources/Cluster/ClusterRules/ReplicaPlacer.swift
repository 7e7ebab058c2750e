public import Base

/// Chooses the brokers for the replicas of new partitions. It spreads leaders and replicas evenly over the
/// brokers, and the replicas of one partition over as many racks as possible. Fenced brokers are chosen last.
/// The same inputs always give the same result.
public struct ReplicaPlacer {
    /// A candidate broker, with its current numbers of leaders and replicas.
    private struct Place {
        let id: Int32
        /// The position of the first broker of its rack. A broker without a rack counts as a rack of its own.
        let rack: Int
        /// Whether the broker is fenced or shutting down: it may get replicas, but cannot lead now.
        let isInactive: Bool
        /// A random tie-breaker, so that placement among equal brokers does not always start with the first.
        let rank: UInt64
        /// The broker's numbers of preferred leaders and replicas: in the current topic, and in all topics.
        var topicLeaders = 0
        var topicReplicas = 0
        var allLeaders: Int
        var allReplicas: Int
        let replicaLimit: Int
        /// Whether the current topic wants its leaders here.
        var isFavoured = false
    }

    /// Counts over the current topic's partitions that one broker leads.
    private struct Followers {
        /// How often each broker is a follower, by its position.
        var counts: [Int]
        /// How often each broker is the second replica, and so takes over if the leader fails, by its ID.
        var successors: [Int32: Int] = [:]
    }

    /// The broker with the smallest key gets the next replica: drawbacks, four counts, and the rank.
    private typealias Key = (Int, Int, Int, Int, Int, UInt64)

    private var places: [Place]
    private var hasFavourites = false
    /// By the position of the leader in `places`.
    private var followers: [Int: Followers] = [:]

    /// A broker that may get replicas, with what it has so far.
    public struct Candidate: Sendable {
        let id: Int32
        let rack: String?
        let isActive: Bool
        let leaderCount: Int
        let replicaCount: Int
        let replicaLimit: Int

        /// - Parameter isActive: false for a broker that is fenced or shutting down.
        public init(
            id: Int32, rack: String?, isActive: Bool, leaderCount: Int, replicaCount: Int,
            replicaLimit: Int = .max
        ) {
            self.id = id
            self.rack = rack
            self.isActive = isActive
            self.leaderCount = leaderCount
            self.replicaCount = replicaCount
            self.replicaLimit = replicaLimit
        }
    }

    public init(_ brokers: [Candidate], _ generator: inout SeededGenerator) {
        var firstOfRack: NameDictionary<Int> = [:]
        places = brokers.enumerated().map { position, broker in
            let first = broker.rack.flatMap { firstOfRack[$0] } ?? position
            if let rack = broker.rack { firstOfRack[rack] = first }
            return Place(
                id: broker.id, rack: first, isInactive: !broker.isActive, rank: generator.next(),
                allLeaders: broker.leaderCount, allReplicas: broker.replicaCount,
                replicaLimit: broker.replicaLimit)
        }
    }

    /// How many brokers may be chosen.
    public var brokerCount: Int { places.count }

    /// How many of the candidate brokers are active, and so can lead.
    public var activeCount: Int { places.count { !$0.isInactive } }

    /// Starts placing for another topic. Resets the per-topic counts, so that each topic is balanced by
    /// itself.
    /// - Parameters:
    ///   - existing: the replicas of each partition that the topic already has.
    ///   - leaders: each partition gets one of these brokers as its preferred leader, if one has room.
    public mutating func beginTopic(_ existing: [[Int32]] = [], leaders: Set<Int32>? = nil) {
        hasFavourites = leaders != nil
        for index in places.indices {
            places[index].topicLeaders = 0
            places[index].topicReplicas = 0
            places[index].isFavoured = leaders?.contains(places[index].id) ?? false
        }
        followers = [:]
        for replicas in existing { count(replicas, inTopic: 1, inAll: 0) }
    }

    /// Chooses the replicas of the topic's next partition, the preferred leader first.
    ///
    /// - Parameter count: the replication factor, from 1 to `brokerCount`.
    public mutating func place(_ count: Int) -> [Int32] {
        invariant(
            count >= 1 && count <= places.count, "\(count) replicas on \(places.count) brokers")
        let replicas = withBestSuccessor(extend([], to: count))
        self.count(replicas, inTopic: 1, inAll: 1)
        return replicas
    }

    /// Extends the replicas of an existing partition to `count`, or as far as there are brokers. Reorders
    /// them so that the topic's preferred leaders stay balanced.
    public mutating func grow(_ replicas: [Int32], to count: Int) -> [Int32] {
        self.count(replicas, inTopic: -1, inAll: -1)
        var grown = extend(replicas, to: count)
        let leader = grown.indices.min { leaderKey(grown[$0]) < leaderKey(grown[$1]) }
        if let leader { grown.insert(grown.remove(at: leader), at: 0) }
        grown = withBestSuccessor(grown)
        self.count(grown, inTopic: 1, inAll: 1)
        return grown
    }

    private func position(of id: Int32) -> Int? { places.firstIndex { $0.id == id } }

    private func extend(_ replicas: [Int32], to count: Int) -> [Int32] {
        var chosen = replicas
        var racks = replicas.compactMap(position).map { places[$0].rack }
        chosen.reserveCapacity(min(count, places.count))
        racks.reserveCapacity(min(count, places.count))
        while chosen.count < count, let best = bestPlace(after: chosen, in: racks) {
            chosen.append(places[best].id)
            racks.append(places[best].rack)
        }
        return chosen
    }

    private func bestPlace(after chosen: [Int32], in racks: [Int]) -> Int? {
        let shared = chosen.first.flatMap(position).flatMap { followers[$0]?.counts } ?? []
        let lacksLeader = hasFavourites && !places.contains { $0.isFavoured && chosen.contains($0.id) }
        var best: Int?
        var bestKey: Key = (.max, 0, 0, 0, 0, 0)
        for index in places.indices {
            let place = places[index]
            // A full broker wins over a second replica in a rack, so that the controller refuses the
            // partition.
            var drawbacks = place.allReplicas >= place.replicaLimit ? 2 : 0
            if lacksLeader, !place.isFavoured { drawbacks += 1 }
            if racks.contains(place.rack) { drawbacks += 4 }
            if place.isInactive { drawbacks += 8 }
            let first = chosen.isEmpty ? place.topicLeaders : shared.isEmpty ? 0 : shared[index]
            let leaders = chosen.isEmpty ? place.allLeaders : 0
            let key: Key = (drawbacks, first, place.topicReplicas, leaders, place.allReplicas, place.rank)
            if key < bestKey, !chosen.contains(place.id) { (best, bestKey) = (index, key) }
        }
        return best
    }

    /// Chooses the second replica, which leads if the first fails, so that failover is spread over brokers.
    private func withBestSuccessor(_ replicas: [Int32]) -> [Int32] {
        guard replicas.count > 2, let leader = position(of: replicas[0]) else { return replicas }
        let successors = followers[leader]?.successors ?? [:]
        func key(_ replica: Int32) -> (Int, Int, UInt64) {
            let place = position(of: replica).map { places[$0] }
            return (place?.isInactive ?? true ? 1 : 0, successors[replica] ?? 0, place?.rank ?? .max)
        }
        let best = replicas.indices.dropFirst().min { key(replicas[$0]) < key(replicas[$1]) }
        var result = replicas
        if let best, best > 1 { result.insert(result.remove(at: best), at: 1) }
        return result
    }

    /// Adds a partition to the counts of the current topic and of all topics, or subtracts it.
    private mutating func count(_ replicas: [Int32], inTopic: Int, inAll: Int) {
        for replica in replicas {
            guard let index = position(of: replica) else { continue }
            places[index].topicReplicas += inTopic
            places[index].allReplicas += inAll
        }
        guard let leader = replicas.first.flatMap(position) else { return }
        places[leader].topicLeaders += inTopic
        places[leader].allLeaders += inAll
        guard replicas.count > 1 else { return }
        var own = followers.removeValue(forKey: leader) ?? Followers(counts: places.map { _ in 0 })
        for follower in replicas.dropFirst() {
            if let index = position(of: follower) { own.counts[index] += inTopic }
        }
        own.successors[replicas[1], default: 0] += inTopic
        followers[leader] = own
    }

    private func leaderKey(_ replica: Int32) -> (Int, Int, Int, UInt64) {
        guard let place = position(of: replica).map({ places[$0] }) else { return (.max, 0, 0, 0) }
        let drawback = place.isInactive ? 2 : place.isFavoured ? 0 : 1
        return (drawback, place.topicLeaders, place.allLeaders, place.rank)
    }
}
