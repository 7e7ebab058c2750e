internal import Base

/// The brokers whose trouble makes the planner wait. Brokers without replicas do not count, nor do those that
/// an operator drains.
struct Unrest {
    /// Two or more brokers are absent, and more than a quarter of all. The likely cause is a network, a rack
    /// or a zone that will return; copying all their replicas would overload the brokers that are left.
    let areManyAbsent: Bool
    let blockers: [Blocker]

    var isCalm: Bool { blockers.isEmpty }

    init(_ layout: Layout, _ options: PlanOptions) {
        let states = layout.cluster.brokers
        let relevant = states.indices.filter { layout.replicaCounts[$0] > 0 && states[$0].drain == nil }
        let absent = relevant.filter { states[$0].presence != .active }.map { states[$0].id }
        let activeCount = states.count { $0.presence == .active }
        areManyAbsent = absent.count >= 2 && absent.count * 3 > activeCount
        if areManyAbsent {
            blockers = [Blocker(.manyAbsentBrokers(absent))]
            return
        }
        blockers = relevant.filter { !layout.brokers[$0].isLost }.compactMap { broker in
            let state = states[broker]
            guard case .absent(let milliseconds) = state.presence else {
                return state.isDemoted ? Blocker(.demotedBroker(state.id)) : nil
            }
            let remaining = options.lostBrokerMilliseconds?.subtractingSaturated(milliseconds) ?? .max
            return Blocker(.absentBroker(state.id, remainingMilliseconds: remaining))
        }
    }
}
