internal import Base

/// Gives brokers that have far too few replicas their share: first of each topic, then of the rest. They get
/// replicas of average size, so that their share of the bytes is right too, and no more is copied than that.
struct Filling {
    /// A broker with less of its share than this is filled, and then completely. Random placement of new
    /// topics does not get this far off.
    private static let beginningShare = 0.75
    /// Where racks keep brokers from having equal shares, a broker is compared with those of its rack,
    /// unless it has less than this of the share in the whole cluster.
    private static let rackShare = 0.5

    private let receivers: [Int]
    private let diskLimit: Double
    /// The mean of the brokers' replica counts.
    private let share: Double

    static func plan(_ layout: inout Layout) {
        let share = mean(layout.holders) { Double(layout.replicaCounts[$0]) }
        let receivers = layout.holders.filter {
            !layout.brokers[$0].isRelieved && needsReplicas($0, share: share, layout)
        }
        layout.plan.filling = []
        if receivers.isEmpty { return }
        let goal = Filling(
            receivers: receivers, diskLimit: layout.disks.usualLimit(layout.holders), share: share)
        let before = layout.replicaCounts
        let sizes = layout.partitions.map(\.byteCount)
        let bySize = sizes.indices.filter { layout.partitions[$0].isFree }.sorted { sizes[$0] < sizes[$1] }
        var byTopic = [[Int]](repeating: [], count: layout.topics.count)
        for partition in bySize where layout.topics[layout.partitions[partition].topic].count > 1 {
            byTopic[layout.partitions[partition].topic].append(partition)
        }
        for topic in byTopic.indices where !byTopic[topic].isEmpty {
            goal.fill(topic: topic, from: byTopic[topic], &layout)
        }
        goal.fillRest(from: bySize, &layout)

        for broker in receivers {
            if layout.replicaCounts[broker] > before[broker] || layout.receiving.contains(broker) {
                layout.plan.filling.insert(layout.brokers[broker].id)
            } else if Double(before[broker] + 1) <= share {
                goal.explain(broker, &layout)
            }
        }
    }

    private static func mean(_ brokers: [Int], _ value: (Int) -> Double) -> Double {
        brokers.reduce(0) { $0 + value($1) } / Double(max(brokers.count, 1))
    }

    private static func needsReplicas(_ broker: Int, share: Double, _ layout: Layout) -> Bool {
        if layout.cluster.brokers[broker].isFilling { return true }
        let count = Double(layout.replicaCounts[broker])
        let rack = layout.holders.filter { layout.brokers[$0].rack == layout.brokers[broker].rack }
        let peerShare = rack.count > 1 ? mean(rack) { Double(layout.replicaCounts[$0]) } : share
        return count < max(peerShare * beginningShare, share * rackShare)
    }

    private func fill(topic: Int, from partitions: [Int], _ layout: inout Layout) {
        var (replicaCount, byteCount, hasSpare) = (0, 0.0, false)
        for partition in layout.topics[topic] {
            let state = layout.partitions[partition]
            replicaCount += state.replicas.count
            byteCount += state.byteCount * Double(state.replicas.count)
            for replica in state.replicas where !hasSpare {
                hasSpare = layout.replicaCount(of: topic, on: layout.replicas[replica].broker) >= 2
            }
        }
        guard hasSpare else { return }
        let size = byteCount / Double(replicaCount)
        let topicShare = Double(replicaCount) / Double(layout.holders.count)
        for onlyFromFull in [true, false] {
            takeTurns(&layout) { receiver, layout in
                let surplus = layout.topics[topic].reduce(0) {
                    $0 + (layout.holds(receiver, $1) ? layout.partitions[$1].byteCount - size : 0)
                }
                return SizeWalk(partitions, wanted: size, surplus: surplus, layout)
            } urge: { _, donor, receiver, layout in
                let count = layout.replicaCount(of: topic, on: donor)
                guard count >= 2, !onlyFromFull || Double(count) > topicShare else { return nil }
                return count - layout.replicaCount(of: topic, on: receiver) >= 2 ? count : nil
            }
        }
    }

    private func fillRest(from partitions: [Int], _ layout: inout Layout) {
        for onlyFromFull in [true, false] {
            takeTurns(&layout) { receiver, layout in
                let missing = max(share - Double(layout.replicaCounts[receiver]), 1)
                let size = max(layout.sizes.mean - layout.sizes[receiver], 0) / missing
                return SizeWalk(partitions, wanted: size, surplus: 0, layout)
            } urge: { partition, donor, receiver, layout in
                guard !onlyFromFull || Double(layout.replicaCounts[donor]) > share else { return nil }
                let topic = layout.partitions[partition].topic
                let keepsTopic =
                    layout.replicaCount(of: topic, on: donor) > layout.replicaCount(of: topic, on: receiver)
                return keepsTopic ? 0 : nil
            }
        }
    }

    /// Gives one replica after the other to the receiver with the fewest, until none finds another.
    /// - Parameter urge: for a partition, a donor and a receiver: higher if that donor should give rather
    ///   than another; nil if it should not.
    private func takeTurns(
        _ layout: inout Layout, walk: (Int, Layout) -> SizeWalk, urge: (Int, Int, Int, Layout) -> Int?
    ) {
        var turns = receivers.map { (receiver: $0, walk: walk($0, layout)) }
        while !turns.isEmpty {
            var turn = 0
            for other in turns.indices
            where layout.replicaCounts[turns[other].receiver] < layout.replicaCounts[turns[turn].receiver] {
                turn = other
            }
            let receiver = turns[turn].receiver
            let found = turns[turn].walk.next(layout) { partition in
                donation(of: partition, to: receiver, layout) { urge(partition, $0, receiver, layout) }
            }
            if let found {
                layout.copy(found.partition, found.replica, to: receiver, .newBroker)
            } else {
                turns.remove(at: turn)
            }
        }
    }

    /// The replica of a partition that should move to the receiver, if any.
    private func donation(of partition: Int, to receiver: Int, _ layout: Layout, urge: (Int) -> Int?) -> Int?
    {
        guard layout.partitions[partition].isFree, !layout.holds(receiver, partition) else { return nil }
        var best: (replica: Int, rank: (Int, Int, Int))?
        for replica in layout.partitions[partition].replicas {
            let donor = layout.replicas[replica].broker
            guard hasMore(donor, than: receiver, layout),
                layout.keepsRackSpread(partition, moving: replica, to: receiver), let urge = urge(donor)
            else { continue }
            let leadership = leaderRank(partition, from: donor, to: receiver, layout)
            let rank = (urge, layout.replicaCounts[donor], leadership)
            guard best.map({ rank > $0.rank }) ?? true,
                layout.mayCopy(partition, replica, to: receiver, diskLimit: diskLimit),
                layout.keepsLoad(partition, from: donor, to: receiver)
            else { continue }
            best = (replica, rank)
        }
        return best?.replica
    }

    /// Decides between donors that are equal otherwise. The copy of a preferred leader takes the leadership
    /// along, which is welcome only until the receiver leads as many partitions as the donor.
    private func leaderRank(_ partition: Int, from donor: Int, to receiver: Int, _ layout: Layout) -> Int {
        guard layout.preferredLeader(of: partition) == donor else { return 0 }
        return layout.leaderCounts[donor] - layout.leaderCounts[receiver] >= 2 ? 1 : -1
    }

    private func hasMore(_ donor: Int, than receiver: Int, _ layout: Layout) -> Bool {
        layout.replicaCounts[donor] - layout.replicaCounts[receiver] >= 2
            && layout.brokers[donor].acceptsReplicas
    }

    /// Says why a broker stays far below its share, if that is something an operator can change.
    private func explain(_ receiver: Int, _ layout: inout Layout) {
        let isEmpty = layout.replicaCounts[receiver] == 0
        for (partition, state) in layout.partitions.enumerated() where !state.isMoving {
            var (hasDonor, keepsRacks) = (false, false)
            for replica in state.replicas
            where hasMore(layout.replicas[replica].broker, than: receiver, layout)
                && layout.keepsLeaderRack(partition, moving: replica, to: receiver)
            {
                hasDonor = true
                keepsRacks = keepsRacks || layout.keepsRackSpread(partition, moving: replica, to: receiver)
            }
            if !hasDonor || layout.holds(receiver, partition) { continue }
            if !keepsRacks {
                if isEmpty { layout.block(partition, .noRack, .newBroker) }
            } else if state.isPlacedByHand {
                if isEmpty { layout.block(partition, .placedByHand, .newBroker) }
            } else if !state.isFree {
                layout.block(partition, state.leader == nil ? .noLeader : .outOfSync, .newBroker)
                // The wait for replicas to catch up does not end the filling.
                layout.plan.filling.insert(layout.brokers[receiver].id)
            } else if isEmpty, !layout.disks.hasRoom(on: receiver, for: state.byteCount, upTo: diskLimit) {
                layout.block(partition, .noSpace, .newBroker)
            }
        }
    }
}
