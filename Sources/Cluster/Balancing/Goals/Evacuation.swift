internal import Base

/// Takes replicas off brokers that are lost or drained, and off log directories that stay failed; also
/// replicas that were placed by hand.
struct Evacuation {
    /// By replica.
    private let mustLeave: [Bool]
    private let usualLimit: Double

    static func plan(_ layout: inout Layout, _ options: PlanOptions, includesLost: Bool) {
        let withLostDisks = includesLost ? brokersWithLostDisks(&layout, options) : []
        let mustLeave = layout.replicas.map { replica in
            let broker = layout.brokers[replica.broker]
            return broker.isDraining || broker.isLost && includesLost
                || replica.isOffline && withLostDisks.contains(replica.broker)
        }
        guard mustLeave.contains(true) else { return }
        let goal = Evacuation(mustLeave: mustLeave, usualLimit: layout.disks.usualLimit(layout.holders))
        let affected = layout.partitions.indices.filter { partition in
            layout.partitions[partition].replicas.contains { mustLeave[$0] }
        }
        // The partitions with the fewest copies are the nearest to being lost.
        let inSyncCounts = layout.partitions.map { $0.replicas.count - $0.outOfSyncCount }
        for partition in affected.sorted(by: { inSyncCounts[$0] < inSyncCounts[$1] }) {
            goal.evacuate(partition, &layout)
        }
    }

    /// A failed disk gets as much time to return as an absent broker. Until then it is a blocker.
    private static func brokersWithLostDisks(_ layout: inout Layout, _ options: PlanOptions) -> Set<Int> {
        var lost: Set<Int> = []
        for broker in Set(layout.replicas.lazy.filter(\.isOffline).map(\.broker)).sorted() {
            let state = layout.cluster.brokers[broker]
            let remaining =
                options.lostBrokerMilliseconds?.subtractingSaturated(state.directoriesAgeMilliseconds) ?? .max
            if remaining <= 0 {
                lost.insert(broker)
            } else if state.drain == nil {
                layout.plan.blockers.append(
                    Blocker(.failedDirectory(state.id, remainingMilliseconds: remaining)))
            }
        }
        return lost
    }

    /// One move replaces all leaving replicas of a partition: a reassignment ends only when all its replicas
    /// are in sync, so it would wait for ever for one that is on another lost broker.
    private func evacuate(_ partition: Int, _ layout: inout Layout) {
        let state = layout.partitions[partition]
        let leaving = state.replicas.filter { mustLeave[$0] }
        let sources = leaving.map { layout.brokers[layout.replicas[$0].broker] }
        let reason: MoveReason = sources.allSatisfy(\.isDraining) ? .drain : .lostBroker
        let addsCopy = sources.contains { !$0.isActive } || leaving.contains { layout.replicas[$0].isOffline }
        // A move in flight is replaced only if it cannot end.
        if state.isMoving, !addsCopy { return }
        if state.isMoving, state.isPlacedByHand { return layout.block(partition, .placedByHand, reason) }
        if state.leader == nil { return layout.block(partition, .noLeader, reason) }
        if !addsCopy,
            state.replicas.contains(where: { !leaving.contains($0) && !layout.replicas[$0].isInSync })
        {
            return layout.block(partition, .outOfSync, reason)
        }

        var actions: [Move.Action] = []
        var obstacle: Blocker.Cause?
        for (replica, source) in zip(leaving, sources) {
            switch choose(partition, replica, layout) {
            case .target(let target):
                layout.replace(partition, replica, with: target)
                actions.append(.copy(from: source.id, to: layout.brokers[target].id))
            case .blocked(let cause): obstacle = cause
            }
        }
        if let first = actions.first { layout.recordMove(partition, first, reason, copyCount: actions.count) }
        if let obstacle { layout.block(partition, obstacle, reason) }
    }

    private enum Choice {
        case target(Int)
        case blocked(Blocker.Cause)
    }

    private func choose(_ partition: Int, _ replica: Int, _ layout: Layout) -> Choice {
        let byteCount = layout.partitions[partition].byteCount
        func hasRoom(_ broker: Int, upTo limit: Double = Disks.lastShare) -> Bool {
            layout.disks.hasRoom(on: broker, for: byteCount, upTo: limit)
        }
        func keepsRacks(_ broker: Int) -> Bool {
            layout.keepsRackSpread(partition, moving: replica, to: broker)
        }
        let source = layout.replicas[replica].broker
        let open = layout.brokers.indices.lazy.filter {
            layout.brokers[$0].isOpen && !layout.holds($0, partition)
        }

        if layout.brokers[source].isDraining, case .to(let id) = layout.cluster.brokers[source].drain {
            guard let wanted = layout.brokers.firstIndex(where: { $0.id == id }),
                layout.brokers[wanted].acceptsReplicas
            else { return .blocked(.noBroker) }
            if !layout.holds(wanted, partition), keepsRacks(wanted) || !open.contains(where: keepsRacks) {
                return hasRoom(wanted) ? .target(wanted) : .blocked(.noSpace)
            }
        }
        for limit in [usualLimit, Disks.lastShare] {
            let best = layout.bestTarget(partition, replica) { keepsRacks($0) && hasRoom($0, upTo: limit) }
            if let best { return .target(best) }
        }
        // Fewer racks are the last resort: for a replica that is gone anyway, or when an operator drains the
        // last broker of a rack.
        if !layout.brokers[source].isLost, !layout.replicas[replica].isOffline,
            open.contains(where: keepsRacks)
        {
            let lacksSpace = open.contains { layout.brokers[$0].acceptsReplicas && keepsRacks($0) }
            if lacksSpace { return .blocked(.noSpace) }
            return .blocked(open.allSatisfy(keepsRacks) ? .noBroker : .noRack)
        }
        if let best = layout.bestTarget(partition, replica, where: { hasRoom($0) }) { return .target(best) }
        return .blocked(open.contains { layout.brokers[$0].acceptsReplicas } ? .noSpace : .noBroker)
    }
}
