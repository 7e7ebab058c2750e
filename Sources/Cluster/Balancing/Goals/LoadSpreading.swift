/// Evens out traffic and sizes. A partition that has moved recently rests.
enum LoadSpreading {
    /// A lane is one core, which handles much before it matters; hence a wider band than for brokers.
    private static let laneBandShare = 0.2
    private static let laneTrafficFloor = Double(4 << 20)

    /// The traffic of producers and consumers, by choosing other leaders.
    static func planLeaders(_ layout: inout Layout) {
        if layout.leaderTraffic.isBalanced { return }
        var items = [[Leveller.Item]](repeating: [], count: layout.brokers.count)
        for (partition, state) in layout.partitions.enumerated() where state.isFree && !state.isResting {
            items[layout.preferredLeader(of: partition)].append(
                .init(partition: partition, replica: state.replicas.lowerBound, weight: state.leaderTraffic))
        }
        var leveller = Leveller(layout.leaderTraffic, items: items)
        leveller.run { item, _, target in
            let replicas = layout.partitions[item.partition].replicas
            guard let replica = replicas.first(where: { layout.replicas[$0].broker == target }),
                layout.mayLead(item.partition, replica)
            else { return false }
            layout.elect(item.partition, replica, .leaderTraffic)
            return true
        }
    }

    /// The traffic of replicas, then their sizes, by copying them to other brokers.
    static func planCopies(_ layout: inout Layout) {
        planCopies(.replicaTraffic, layout.replicaTraffic, &layout) { $0.replicaTraffic }
        planCopies(.replicaSize, layout.sizes, &layout) { $0.byteCount }
    }

    private static func planCopies(
        _ reason: MoveReason, _ gauge: Gauge, _ layout: inout Layout, weight: (Layout.Partition) -> Double
    ) {
        if gauge.isBalanced { return }
        var items = [[Leveller.Item]](repeating: [], count: layout.brokers.count)
        for (partition, state) in layout.partitions.enumerated() where state.isFree && !state.isResting {
            for replica in state.replicas {
                items[layout.replicas[replica].broker].append(
                    .init(partition: partition, replica: replica, weight: weight(state)))
            }
        }
        let limit = layout.disks.usualLimit(layout.holders)
        var leveller = Leveller(gauge, items: items)
        leveller.run { item, source, target in
            let state = layout.partitions[item.partition]
            guard !state.isMoving,
                reason == .replicaTraffic
                    || layout.replicaTraffic.allows(state.replicaTraffic, from: source, to: target),
                layout.mayCopy(item.partition, item.replica, to: target, diskLimit: limit)
            else { return false }
            layout.copy(item.partition, item.replica, to: target, reason)
            return true
        }
    }

    /// The traffic within each broker, by moving replicas between its lanes.
    static func planLanes(_ layout: inout Layout) {
        var gauges = layout.cluster.brokers.map { state in
            let count = min(max(state.laneCount, 1), Int(Int16.max))
            return Gauge(binCount: count, members: Array(0..<count))
        }
        forEachReplicaOnLane(layout) { broker, lane, item in gauges[broker].add(item.weight, to: lane) }
        for broker in gauges.indices { gauges[broker].setBand(share: laneBandShare, floor: laneTrafficFloor) }
        let isUneven = gauges.map { !$0.isBalanced }
        guard isUneven.contains(true) else { return }

        // The coordinators of internal topics cannot change their lanes.
        let isInternal = layout.cluster.topics.map { $0.name.utf8.starts(with: "__".utf8) }
        var items = gauges.map { [[Leveller.Item]](repeating: [], count: $0.values.count) }
        forEachReplicaOnLane(layout) { broker, lane, item in
            let state = layout.partitions[item.partition]
            if isUneven[broker], !state.isResting, !isInternal[state.topic] {
                items[broker][lane].append(item)
            }
        }
        for broker in gauges.indices where isUneven[broker] {
            var leveller = Leveller(gauges[broker], items: items[broker])
            leveller.run { item, source, target in
                if layout.partitions[item.partition].isMoving { return false }
                let action = Move.Action.lane(broker: layout.brokers[broker].id, from: source, to: target)
                layout.recordMove(item.partition, action, .laneTraffic, copyCount: 0)
                return true
            }
        }
    }

    private static func forEachReplicaOnLane(
        _ layout: Layout, _ body: (_ broker: Int, _ lane: Int, Leveller.Item) -> Void
    ) {
        for (partition, state) in layout.partitions.enumerated() where state.leaderTraffic > 0 {
            for replica in state.replicas where layout.replicas[replica].isInSync {
                let (broker, lane) = (layout.replicas[replica].broker, Int(layout.replicas[replica].lane))
                guard lane >= 0, lane < min(layout.cluster.brokers[broker].laneCount, Int(Int16.max)) else {
                    continue
                }
                // A leader also sends what it receives to each follower. One that is about to change counts
                // as changed.
                let leader = state.isMoving ? layout.preferredLeader(of: partition) : state.leader
                let sent = state.replicaTraffic * Double(state.replicas.count - 1)
                let weight = broker == leader ? state.leaderTraffic + sent : state.replicaTraffic
                body(broker, lane, .init(partition: partition, replica: replica, weight: weight))
            }
        }
    }
}
