public import Base

/// Chooses the brokers for the replicas of new partitions. It spreads leaders and replicas evenly over the
/// brokers, and the replicas of one partition over as many racks as possible. Fenced brokers are chosen last.
/// The same inputs always give the same result.
public struct ReplicaPlacer {
    /// A candidate broker, with its current numbers of leaders and replicas.
    private struct Place {
        let id: Int32
        let rack: String?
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
        /// Two counts for each other broker, over the current topic's partitions that this broker leads.
        /// `topicFollowers` counts those in which the other broker is a follower. `topicSuccessors` counts
        /// those in which it is the second replica, and so takes over if this broker fails.
        var topicFollowers: [Int32: Int] = [:]
        var topicSuccessors: [Int32: Int] = [:]
    }

    private var places: [Place]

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
        places = brokers.map { broker in
            Place(
                id: broker.id, rack: broker.rack, isInactive: !broker.isActive, rank: generator.next(),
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
    /// - Parameter existing: the replicas of each partition that the topic already has.
    public mutating func beginTopic(_ existing: [[Int32]] = []) {
        for index in places.indices {
            places[index].topicLeaders = 0
            places[index].topicReplicas = 0
            places[index].topicFollowers = [:]
            places[index].topicSuccessors = [:]
        }
        for replicas in existing { count(replicas) { $0 += 1 } }
    }

    /// Chooses the replicas of the topic's next partition, the preferred leader first.
    ///
    /// - Parameter count: the replication factor, from 1 to `brokerCount`.
    public mutating func place(_ count: Int) -> [Int32] {
        invariant(
            count >= 1 && count <= places.count, "\(count) replicas on \(places.count) brokers")
        let replicas = withBestSuccessor(extend([], to: count))
        note(replicas)
        return replicas
    }

    /// Extends the replicas of an existing partition to `count`, or as far as there are brokers. Reorders
    /// them so that the topic's preferred leaders stay balanced.
    public mutating func grow(_ replicas: [Int32], to count: Int) -> [Int32] {
        forget(replicas)
        var grown = extend(replicas, to: count)
        let leader = grown.indices.min { left, right in
            leaderKey(grown[left]).lexicographicallyPrecedes(leaderKey(grown[right]))
        }
        if let leader { grown.insert(grown.remove(at: leader), at: 0) }
        grown = withBestSuccessor(grown)
        note(grown)
        return grown
    }

    private func extend(_ replicas: [Int32], to count: Int) -> [Int32] {
        var chosen = replicas
        while chosen.count < count {
            let racks = NameSet(places.filter { chosen.contains($0.id) }.map(rackName))
            let best = places.filter { !chosen.contains($0.id) }.min { left, right in
                key(left, after: chosen, racks).lexicographicallyPrecedes(key(right, after: chosen, racks))
            }
            guard let best else { break }
            chosen.append(best.id)
        }
        return chosen
    }

    /// Chooses the second replica, which leads if the first fails, so that failover is spread over brokers.
    private func withBestSuccessor(_ replicas: [Int32]) -> [Int32] {
        guard let leader = places.first(where: { $0.id == replicas.first }) else { return replicas }
        func key(_ replica: Int32) -> [UInt64] {
            let place = places.first { $0.id == replica }
            return [
                place?.isInactive ?? true ? 1 : 0, UInt64(leader.topicSuccessors[replica] ?? 0),
                place?.rank ?? .max,
            ]
        }
        let best = replicas.indices.dropFirst().min { left, right in
            key(replicas[left]).lexicographicallyPrecedes(key(replicas[right]))
        }
        var result = replicas
        if let best { result.insert(result.remove(at: best), at: 1) }
        return result
    }

    private mutating func note(_ replicas: [Int32]) {
        count(replicas) { $0 += 1 }
        countAll(replicas) { $0 += 1 }
    }

    private mutating func forget(_ replicas: [Int32]) {
        count(replicas) { $0 -= 1 }
        countAll(replicas) { $0 -= 1 }
    }

    private mutating func count(_ replicas: [Int32], _ change: (inout Int) -> Void) {
        for index in places.indices {
            guard let position = replicas.firstIndex(of: places[index].id) else { continue }
            change(&places[index].topicReplicas)
            if position > 0 { continue }
            change(&places[index].topicLeaders)
            for follower in replicas.dropFirst() {
                change(&places[index].topicFollowers[follower, default: 0])
            }
            if replicas.count > 1 { change(&places[index].topicSuccessors[replicas[1], default: 0]) }
        }
    }

    private mutating func countAll(_ replicas: [Int32], _ change: (inout Int) -> Void) {
        for index in places.indices {
            guard let position = replicas.firstIndex(of: places[index].id) else { continue }
            change(&places[index].allReplicas)
            if position == 0 { change(&places[index].allLeaders) }
        }
    }

    /// The broker's rack. A broker without a rack counts as a rack of its own.
    private func rackName(_ place: Place) -> String { place.rack ?? "\u{0}\(place.id)" }

    /// The sort key for choosing the next replica: the broker with the lexicographically smallest key wins.
    private func key(_ place: Place, after chosen: [Int32], _ racks: NameSet) -> [UInt64] {
        let counts: [Int]
        if let leader = chosen.first {
            let followers = places.first { $0.id == leader }?.topicFollowers ?? [:]
            counts = [followers[place.id] ?? 0, place.topicReplicas, place.allReplicas]
        } else {
            counts = [place.topicLeaders, place.topicReplicas, place.allLeaders, place.allReplicas]
        }
        // A full broker wins over a second replica in a rack, so that the controller refuses the partition.
        let drawbacks: [UInt64] = [
            place.isInactive ? 1 : 0, racks.contains(rackName(place)) ? 1 : 0,
            place.allReplicas >= place.replicaLimit ? 1 : 0,
        ]
        return drawbacks + counts.map { UInt64($0) } + [place.rank]
    }

    private func leaderKey(_ replica: Int32) -> [UInt64] {
        guard let place = places.first(where: { $0.id == replica }) else { return [.max] }
        return [place.isInactive ? 1 : 0, UInt64(place.topicLeaders), UInt64(place.allLeaders), place.rank]
    }
}
