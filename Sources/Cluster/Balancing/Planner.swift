/// Plans the moves that heal and balance a cluster.
///
/// | goal | remedy | waits for |
/// | --- | --- | --- |
/// | `Evacuation` of lost disks, lost and drained brokers | copy | lost brokers: that few are absent |
/// | `RackRepair` | copy | a calm cluster |
/// | `DiskRelief` | other directory, else copy | |
/// | `LeaderRackRepair` | copy | a calm cluster |
/// | `Filling` of new brokers | copy | a calm cluster |
/// | `LoadSpreading` | other leader, other lane, else copy | that too, all load reports, and the above |
/// | `CountSpreading` | other leader; copy | the same |
///
/// A cluster is calm if no broker with replicas is absent or demoted. A goal never undoes what an earlier one
/// wants, and each move brings its own goal nearer: so plans end, and do not oscillate.
/// docs/decisions/0040-balancer.md has the reasons.
public enum Planner {
    /// A pure function: the same state gives the same plan.
    public static func plan(_ cluster: ClusterState, _ options: PlanOptions = PlanOptions()) -> Plan {
        var layout = Layout(cluster, options)
        let unrest = Unrest(layout, options)
        Evacuation.plan(&layout, options, includesLost: options.isAutomatic && !unrest.areManyAbsent)
        // Until filling is planned again, brokers that were being filled stay so.
        layout.plan.filling = Set(cluster.brokers.filter(\.isFilling).map(\.id))
        if options.isAutomatic {
            layout.plan.blockers = unrest.blockers + layout.plan.blockers
            if unrest.isCalm { RackRepair.plan(&layout) }
            DiskRelief.plan(&layout)
            if unrest.isCalm { balance(&layout, options) }
        }
        var plan = layout.plan
        plan.moves = MoveReason.allCases.flatMap { reason in plan.moves.filter { $0.reason == reason } }
        return plan
    }

    private static func balance(_ layout: inout Layout, _ options: PlanOptions) {
        LeaderRackRepair.plan(&layout)
        layout.setBands()
        Filling.plan(&layout)
        // Copies take leaderships along. What is left to even out shows when the last of them has begun.
        guard layout.plan.moves.isEmpty else { return }
        let unreported = layout.cluster.brokers.filter { $0.presence == .active && !$0.hasLoadReport }
        guard unreported.isEmpty else {
            layout.plan.blockers += unreported.map { Blocker(.noLoadReport($0.id)) }
            return
        }
        if options.movesLeaders { LoadSpreading.planLeaders(&layout) }
        LoadSpreading.planLanes(&layout)
        let cheapCount = layout.plan.moves.count
        if options.copiesForLoad {
            LoadSpreading.planCopies(&layout)
            CountSpreading.planCopies(&layout)
        } else {
            adviseCopies(&layout)
        }
        if options.movesLeaders, layout.plan.moves.count == cheapCount { CountSpreading.planLeaders(&layout) }
    }

    /// Tells the operator if copies for load would help.
    private static func adviseCopies(_ layout: inout Layout) {
        if layout.sizes.isBalanced, layout.replicaTraffic.isBalanced { return }
        var trial = layout
        LoadSpreading.planCopies(&trial)
        let copies = trial.plan.moves.dropFirst(layout.plan.moves.count)
        guard let first = copies.first else { return }
        layout.plan.blockers.append(
            Blocker(
                .copiesForLoadAreOff, reason: first.reason, partitionCount: copies.count,
                example: first.partition))
    }
}
