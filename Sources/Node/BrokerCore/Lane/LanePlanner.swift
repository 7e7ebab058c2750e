internal import Base
internal import LogStorage
internal import RecordFormat

/// Chooses the lanes of a node's replicas, so that each topic's leaders, followers and their sum are even.
///
/// Each pair of a leader's and a follower's lane needs a replication stream. So a replica gets its *home
/// lane*, which all brokers compute alike, unless that has its share already, and then a lane nearby.
/// docs/decisions/0049-placement.md has the alternatives.
struct LanePlanner {
    /// A replica that the metadata assign to this node.
    struct Replica {
        let number: Int32
        /// Whether the node is the preferred leader. The current leader would not do: a node that starts
        /// leads nothing.
        let isLeader: Bool
        let replicationFactor: Int
    }

    /// A change for `PartitionPlacement`.
    typealias Route = (partition: TopicPartition, lane: Int)

    private enum Use: Equatable {
        case assigned(isLeader: Bool)
        /// The replica is gone, but its lane may still be deleting the log. `mark` tells one retirement of a
        /// partition from the next.
        case retired(mark: Int)
    }

    private struct Entry {
        var lane: Int
        var use: Use
    }

    /// The replicas of a topic or of the node, in all and on each lane that has some.
    private struct Load {
        var total = RoleCounts()
        var lanes: [Int: RoleCounts] = [:]

        /// By how much another replica on `lane` would exceed the `limit` for a number of replicas.
        func excess(on lane: Int, isLeader: Bool, limit: (Int) -> Int) -> Int {
            let own = lanes[lane] ?? RoleCounts()
            return max(own[isLeader: isLeader] + 1 - limit(total[isLeader: isLeader]), 0)
                + max(own.sum + 1 - limit(total.sum), 0)
        }

        mutating func count(_ entry: Entry, _ change: Int) {
            guard case .assigned(let isLeader) = entry.use else { return }
            total[isLeader: isLeader] += change
            lanes[entry.lane, default: RoleCounts()][isLeader: isLeader] += change
        }
    }

    /// How many lanes on each side of the home lane count as nearby.
    private static let reach = 4

    private let laneCount: Int
    private var entries: [TopicPartition: Entry] = [:]
    private var topics: NameDictionary<Load> = [:]
    private var node = Load()
    private var retirementCount = 0

    init(laneCount: Int) { self.laneCount = laneCount }

    /// Places the new ones among some replicas of a topic. Known and retired replicas keep their lanes.
    /// - Returns: the new replicas that are not on the lane of their hash.
    mutating func assign(_ replicas: [Replica], of topic: String) -> [Route] {
        var new: [Replica] = []
        for replica in replicas {
            let partition = TopicPartition(topic: topic, partition: replica.number)
            let use = Use.assigned(isLeader: replica.isLeader)
            guard let known = entries[partition] else {
                new.append(replica)
                continue
            }
            if known.use != use { replace(partition, by: Entry(lane: known.lane, use: use)) }
        }
        return new.isEmpty ? [] : place(new, of: topic)
    }

    private mutating func place(_ replicas: [Replica], of topic: String) -> [Route] {
        var load = topics.removeValue(forKey: topic) ?? Load()
        // The shares include all new replicas from the start, so that fewer have to leave their home lanes.
        for replica in replicas {
            load.total[isLeader: replica.isLeader] += 1
            node.total[isLeader: replica.isLeader] += 1
        }
        var routes: [Route] = []
        // Leaders first, because they have more work. In each role, those that fit at home go first.
        for (isLeader, mayLeaveHome) in [(true, false), (true, true), (false, false), (false, true)] {
            for replica in replicas where replica.isLeader == isLeader {
                let partition = TopicPartition(topic: topic, partition: replica.number)
                if mayLeaveHome, entries[partition] != nil { continue }
                let hashed = PartitionPlacement.hashedLane(of: partition, laneCount: laneCount)
                let home = (hashed + skew(of: replica)) % laneCount
                guard mayLeaveHome || drawbacks(of: home, distance: 0, isLeader, load) == Self.noDrawbacks
                else { continue }
                let lane = mayLeaveHome ? bestLane(around: home, isLeader, load) : home
                entries[partition] = Entry(lane: lane, use: .assigned(isLeader: isLeader))
                load.lanes[lane, default: RoleCounts()][isLeader: isLeader] += 1
                node.lanes[lane, default: RoleCounts()][isLeader: isLeader] += 1
                if lane != hashed { routes.append((partition, lane)) }
            }
        }
        topics[topic] = load
        return routes
    }

    /// The distance of the home lane from that of the hash. With three replicas on three brokers, each leads
    /// every third partition, and would use only two of six lanes. A shift by one lane each time the pattern
    /// repeats uses all, and keeps the replicas of a partition on the same lane.
    private func skew(of replica: Replica) -> Int {
        let factor = max(replica.replicationFactor, 1)
        var (divisor, rest) = (laneCount, factor)
        while rest > 0 { (divisor, rest) = (rest, divisor % rest) }
        return Int(replica.number) / (laneCount / divisor * factor) % divisor
    }

    /// What speaks against a lane, the gravest first.
    private typealias Drawbacks = (
        overTopicLimit: Int, overNodeLimit: Int, far: Int, overTopicShare: Int, overNodeShare: Int
    )
    private static let noDrawbacks: Drawbacks = (0, 0, 0, 0, 0)

    private func drawbacks(of lane: Int, distance: Int, _ isLeader: Bool, _ topic: Load) -> Drawbacks {
        let count = laneCount
        func share(_ total: Int) -> Int { (total + count - 1) / count }
        func limit(_ total: Int) -> Int { total * 5 / (4 * count) + 1 }
        // A larger topic must not become uneven to make up for others.
        let isSmall = limit(topic.total.sum) == 1
        return (
            topic.excess(on: lane, isLeader: isLeader, limit: limit),
            isSmall ? node.excess(on: lane, isLeader: isLeader, limit: limit) : 0,
            distance > Self.reach ? 1 : 0,
            topic.excess(on: lane, isLeader: isLeader, limit: share),
            // An eighth more is not worth another stream.
            node.excess(on: lane, isLeader: isLeader) { share($0) * 9 / 8 }
        )
    }

    private func bestLane(around home: Int, _ isLeader: Bool, _ topic: Load) -> Int {
        var (best, least) = (home, drawbacks(of: home, distance: 0, isLeader, topic))
        // In the order +1, -1, +2, -2 and so on.
        for step in 1..<laneCount {
            let distance = (step + 1) / 2
            let isWithinLimits = least.overTopicLimit == 0 && least.overNodeLimit == 0
            if least == Self.noDrawbacks || distance > Self.reach && isWithinLimits { break }
            let lane = (home + (step.isMultiple(of: 2) ? laneCount - distance : distance)) % laneCount
            let found = drawbacks(of: lane, distance: distance, isLeader, topic)
            if found < least { (best, least) = (lane, found) }
        }
        return best
    }

    private mutating func replace(_ partition: TopicPartition, by entry: Entry) {
        var load = topics.removeValue(forKey: partition.topic) ?? Load()
        if let old = entries.updateValue(entry, forKey: partition) {
            load.count(old, -1)
            node.count(old, -1)
        }
        load.count(entry, 1)
        node.count(entry, 1)
        if load.total.sum > 0 { topics[partition.topic] = load }
    }

    mutating func noteMove(of partition: TopicPartition, to lane: Int) {
        if let known = entries[partition] { replace(partition, by: Entry(lane: lane, use: known.use)) }
    }

    /// Stops counting a replica. It keeps its lane until `forget`, because the lane that is deleting a log
    /// has to create the next one of that name.
    /// - Returns: the mark for `forget`; nil if the replica was not assigned.
    mutating func retire(_ partition: TopicPartition) -> Int? {
        guard let known = entries[partition], case .assigned = known.use else { return nil }
        retirementCount += 1
        replace(partition, by: Entry(lane: known.lane, use: .retired(mark: retirementCount)))
        return retirementCount
    }

    /// Keeps a recovered log on the lane of its hash if it is not assigned, in case it is assigned later.
    mutating func noteRecovered(_ partition: TopicPartition) {
        guard entries[partition] == nil else { return }
        let lane = PartitionPlacement.hashedLane(of: partition, laneCount: laneCount)
        entries[partition] = Entry(lane: lane, use: .retired(mark: 0))
    }

    /// Whether the replica has not been assigned again since `retire` returned `mark`.
    func isRetired(_ partition: TopicPartition, mark: Int) -> Bool {
        entries[partition]?.use == .retired(mark: mark)
    }

    /// Forgets a retired replica, of which its lane has nothing left.
    /// - Returns: its way back to the lane of its hash, if it was on another.
    mutating func forget(_ partition: TopicPartition, mark: Int) -> Route? {
        guard isRetired(partition, mark: mark) else { return nil }
        let hashed = PartitionPlacement.hashedLane(of: partition, laneCount: laneCount)
        return entries.removeValue(forKey: partition)?.lane == hashed ? nil : (partition, hashed)
    }
}
