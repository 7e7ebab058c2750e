internal import RecordFormat

/// The cluster as it will be when the moves in flight and the moves planned so far are complete. Goals read
/// it and add their moves, so no goal overlooks what another has planned.
///
/// Brokers, topics, partitions and replicas are indexes of flat arrays, which keeps a plan for 100,000
/// partitions free of hashing and allocation.
struct Layout {
    struct Broker {
        let id: Int32
        /// The same number for the same rack; `noRack` for none.
        let rack: Int
        let isActive: Bool
        let isLost: Bool
        let isDraining: Bool
        /// Would accept replicas if it were active and not demoted.
        let isOpen: Bool
        let acceptsReplicas: Bool
        let acceptsLeaders: Bool
        var isRelieved = false
    }

    struct Partition {
        let topic: Int
        /// Indexes of `Layout.replicas`, the preferred leader first.
        let replicas: Range<Int>
        let byteCount: Double
        /// What a new replica on another broker copies.
        let copyByteCount: Double
        /// What each replica causes, whichever leads.
        let replicaTraffic: Double
        let leaderTraffic: Double
        let isPlacedByHand: Bool
        let isResting: Bool
        /// The broker that leads now.
        let leader: Int?
        /// Has a move in flight or in the plan.
        var isMoving: Bool
        var outOfSyncCount = 0

        /// Whether a move that can wait may choose this partition.
        var isFree: Bool { !isMoving && !isPlacedByHand && leader != nil && outOfSyncCount == 0 }

        /// Why a partition that is not moving is not free.
        var hindrance: Blocker.Cause? {
            if isFree { return nil }
            return isPlacedByHand ? .placedByHand : leader == nil ? .noLeader : .outOfSync
        }
    }

    struct Replica {
        var broker: Int
        /// An index of `Disks.all`.
        var disk: Int?
        let lane: Int16
        let isInSync: Bool
        /// Its broker is active, but its log directory has failed.
        var isOffline = false
    }

    static let noRack = -1

    let cluster: ClusterState
    /// Those of `cluster.brokers`, then those that have replicas and are not registered.
    var brokers: [Broker] = []
    /// By topic: its indexes of `partitions`.
    var topics: [Range<Int>] = []
    /// By topic: the rack that it prefers for its leaders; nil also if no broker is there.
    var leaderRacks: [Int?] = []
    var partitions: [Partition] = []
    var replicas: [Replica] = []
    var disks = Disks()
    /// Brokers that moves in flight give replicas to, except moves made by hand.
    var receiving: Set<Int> = []

    var replicaCounts: [Int] = []
    var leaderCounts: [Int] = []
    var topicReplicas = TopicCounts([], brokerCount: 0)
    var topicLeaders = TopicCounts([], brokerCount: 0)
    var sizes = Gauge(binCount: 0, members: [])
    var replicaTraffic = Gauge(binCount: 0, members: [])
    var leaderTraffic = Gauge(binCount: 0, members: [])

    var plan = Plan()

    /// The brokers that share replicas evenly.
    var holders: [Int] { sizes.members }
    /// The brokers that share leaderships evenly.
    var leaders: [Int] { leaderTraffic.members }

    func name(of partition: Int) -> TopicPartition {
        let topic = partitions[partition].topic
        return TopicPartition(
            topic: cluster.topics[topic].name, partition: Int32(partition - topics[topic].lowerBound))
    }

    /// The preferred leader. A broker that leads in its place does so only for a while, so it does not count.
    func preferredLeader(of partition: Int) -> Int {
        replicas[partitions[partition].replicas.lowerBound].broker
    }

    func holds(_ broker: Int, _ partition: Int) -> Bool {
        partitions[partition].replicas.contains { replicas[$0].broker == broker }
    }

    func replicaCount(of topic: Int, on broker: Int) -> Int {
        topicReplicas[topic, broker] ?? topics[topic].count { holds(broker, $0) }
    }

    func leaderCount(of topic: Int, on broker: Int) -> Int {
        topicLeaders[topic, broker] ?? topics[topic].count { preferredLeader(of: $0) == broker }
    }

    /// The replicas of a partition in a rack, perhaps besides one of them.
    func count(inRack rack: Int, _ partition: Int, besides replica: Int = -1) -> Int {
        partitions[partition].replicas.count { $0 != replica && brokers[replicas[$0].broker].rack == rack }
    }

    /// Whether a partition is spread over racks at least as evenly after a replica has moved to `target`. A
    /// broker without a rack may be in any, so it is no substitute for a rack's only replica.
    func keepsRackSpread(_ partition: Int, moving replica: Int, to target: Int) -> Bool {
        let (old, new) = (brokers[replicas[replica].broker].rack, brokers[target].rack)
        if old == new { return true }
        let staying = count(inRack: old, partition, besides: replica)
        if new == Self.noRack, staying == 0 { return false }
        return count(inRack: new, partition, besides: replica) <= staying
    }

    /// The topic's leader rack, if the replica is needed there: as the preferred leader, or as the only one.
    func pinnedRack(_ partition: Int, _ replica: Int) -> Int? {
        guard let rack = leaderRacks[partitions[partition].topic],
            brokers[replicas[replica].broker].rack == rack
        else { return nil }
        let isFirst = replica == partitions[partition].replicas.lowerBound
        return isFirst || count(inRack: rack, partition) == 1 ? rack : nil
    }

    /// Whether the preferred leader is in the topic's leader rack, or the controller will choose one there.
    func isLed(from rack: Int, _ partition: Int) -> Bool {
        partitions[partition].replicas.contains { replica in
            let broker = brokers[replicas[replica].broker]
            return broker.rack == rack
                && (broker.isOpen || replica == partitions[partition].replicas.lowerBound)
        }
    }

    func keepsLeaderRack(_ partition: Int, moving replica: Int, to target: Int) -> Bool {
        pinnedRack(partition, replica).map { $0 == brokers[target].rack } ?? true
    }

    /// Whether a user seems to be emptying the broker. One that has lost only a few replicas still helps
    /// racks and disks.
    func isBeingEmptied(_ broker: Int) -> Bool {
        brokers[broker].isRelieved
            && replicaCounts[broker] * holders.count * 4 < holders.map { replicaCounts[$0] }.reduce(0, +) * 3
    }

    /// Whether a replica may be copied to `target` without harm to racks and disks.
    func mayCopy(_ partition: Int, _ replica: Int, to target: Int, diskLimit: Double) -> Bool {
        brokers[target].acceptsReplicas && !brokers[target].isRelieved && !holds(target, partition)
            && keepsRackSpread(partition, moving: replica, to: target)
            && keepsLeaderRack(partition, moving: replica, to: target)
            && disks.hasRoom(on: target, for: partitions[partition].byteCount, upTo: diskLimit)
    }

    /// Whether a copy leaves traffic and sizes at least as well balanced as they are.
    func keepsLoad(_ partition: Int, from source: Int, to target: Int) -> Bool {
        replicaTraffic.allows(partitions[partition].replicaTraffic, from: source, to: target)
            && sizes.allows(partitions[partition].byteCount, from: source, to: target)
    }

    /// Whether a replica of a free partition may take over from its preferred leader.
    func mayLead(_ partition: Int, _ replica: Int) -> Bool {
        let candidate = replicas[replica]
        if let rack = leaderRacks[partitions[partition].topic] {
            // Only the controller brings leaders into their rack, and it would undo a move to any other.
            let isInside = brokers[preferredLeader(of: partition)].rack == rack
            if isInside != (brokers[candidate.broker].rack == rack) { return false }
            if !isInside, isLed(from: rack, partition) { return false }
        }
        return partitions[partition].leader == preferredLeader(of: partition)
            && candidate.broker != preferredLeader(of: partition) && brokers[candidate.broker].acceptsLeaders
            && candidate.disk.map { disks.all[$0].mayLead } ?? true
    }

    /// The best broker for a replica that has to move: in the topic's leader rack if no other replica is
    /// there, else in the rack with the fewest replicas of the partition; then with the fewest of the topic,
    /// then with the fewest in all.
    func bestTarget(_ partition: Int, _ replica: Int, where isAllowed: (Int) -> Bool) -> Int? {
        var best: (broker: Int, rank: (Int, Int, Int, Int))?
        let topic = partitions[partition].topic
        for broker in holders where !holds(broker, partition) {
            let rack = brokers[broker].rack
            var crowd = count(inRack: rack, partition, besides: replica) + (rack == Self.noRack ? 1 : 0)
            if crowd == 0, rack == leaderRacks[topic], !isBeingEmptied(broker) { crowd = -1 }
            let rank = (
                crowd, brokers[broker].isRelieved ? 1 : 0,
                topicReplicas[topic, broker] ?? 0, replicaCounts[broker]
            )
            if best.map({ rank < $0.rank }) ?? true, isAllowed(broker) { best = (broker, rank) }
        }
        return best?.broker
    }
}
