public import Base

/// Places the replicas of new partitions: leaders and replicas evenly over the brokers, the replicas of one
/// partition over as many racks as possible, and fenced brokers last. A pure function of its inputs.
public struct ReplicaPlacer {
    /// A broker that takes replicas.
    private struct Place {
        let id: Int32
        let rack: String?
        /// May take replicas, but leads nothing at present.
        let isInactive: Bool
        /// Breaks ties: drawn, so that clusters of equal brokers do not all begin with the first.
        let rank: UInt64
        /// Within the topic, then within the cluster.
        var topicLeaders = 0
        var topicReplicas = 0
        var allLeaders: Int
        var allReplicas: Int
        /// How many partitions of the topic that this broker leads each other broker follows, and how many of
        /// them it takes over when this one fails.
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

        /// - Parameter isActive: false for a broker that is fenced or shutting down.
        public init(id: Int32, rack: String?, isActive: Bool, leaderCount: Int, replicaCount: Int) {
            self.id = id
            self.rack = rack
            self.isActive = isActive
            self.leaderCount = leaderCount
            self.replicaCount = replicaCount
        }
    }

    public init(_ brokers: [Candidate], _ generator: inout SeededGenerator) {
        places = brokers.map { broker in
            Place(
                id: broker.id, rack: broker.rack, isInactive: !broker.isActive, rank: generator.next(),
                allLeaders: broker.leaderCount, allReplicas: broker.replicaCount)
        }
    }

    /// How many brokers may be chosen.
    public var brokerCount: Int { places.count }

    /// How many of them may lead at present.
    public var activeCount: Int { places.count { !$0.isInactive } }

    /// Begins a new topic: evenness counts anew within it.
    /// - Parameter existing: the replicas of each partition that it already has.
    public mutating func beginTopic(_ existing: [[Int32]] = []) {
        for index in places.indices {
            places[index].topicLeaders = 0
            places[index].topicReplicas = 0
            places[index].topicFollowers = [:]
            places[index].topicSuccessors = [:]
        }
        for replicas in existing { count(replicas) { $0 += 1 } }
    }

    /// The replicas of the topic's next partition, the preferred leader first.
    ///
    /// - Parameter count: 1 up to `brokerCount`.
    public mutating func place(_ count: Int) -> [Int32] {
        invariant(
            count >= 1 && count <= places.count, "\(count) replicas on \(places.count) brokers")
        let replicas = withBestSuccessor(extend([], to: count))
        note(replicas)
        return replicas
    }

    /// Gives an existing partition of the topic more replicas, and the preferred leader that suits the topic
    /// best. As many as there are brokers for.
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

    /// The second replica leads when the first one fails: not always the same broker should take over.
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

    /// Brokers without a rack are each one of their own.
    private func rackName(_ place: Place) -> String { place.rack ?? "\u{0}\(place.id)" }

    /// The smaller, the better.
    private func key(_ place: Place, after chosen: [Int32], _ racks: NameSet) -> [UInt64] {
        let counts: [Int]
        if let leader = chosen.first {
            let followers = places.first { $0.id == leader }?.topicFollowers ?? [:]
            counts = [followers[place.id] ?? 0, place.topicReplicas, place.allReplicas]
        } else {
            counts = [place.topicLeaders, place.topicReplicas, place.allLeaders, place.allReplicas]
        }
        return [place.isInactive ? 1 : 0, racks.contains(rackName(place)) ? 1 : 0]
            + counts.map { UInt64($0) } + [place.rank]
    }

    private func leaderKey(_ replica: Int32) -> [UInt64] {
        guard let place = places.first(where: { $0.id == replica }) else { return [.max] }
        return [place.isInactive ? 1 : 0, UInt64(place.topicLeaders), UInt64(place.allLeaders), place.rank]
    }
}
