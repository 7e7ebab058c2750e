internal import Base

/// The brokers whose trouble makes the planner wait. Brokers that an operator drains do not count, nor do
/// those without a replica that could be copied.
struct Unrest {
    /// Two or more brokers have vanished together, and more than a quarter of all. The likely cause is a
    /// network, a rack or a zone that will return; copying their replicas would overload the other brokers.
    let areManyAbsent: Bool
    let blockers: [Blocker]

    var isCalm: Bool { blockers.isEmpty }

    init(_ layout: Layout, _ options: PlanOptions) {
        let states = layout.cluster.brokers
        var matters = [Bool](repeating: false, count: layout.brokers.count)
        for partition in layout.partitions where partition.leader != nil {
            for replica in partition.replicas { matters[layout.replicas[replica].broker] = true }
        }
        let relevant = states.indices.filter { matters[$0] && states[$0].drain == nil }
        let absent = Self.largestGroup(
            relevant.map { states[$0] }, within: options.lostBrokerMilliseconds ?? .max)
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

    /// The most brokers whose absences have begun within this time of each other.
    private static func largestGroup(_ brokers: [BrokerState], within milliseconds: Int64) -> [Int32] {
        let absences = brokers.compactMap { broker -> (id: Int32, age: Int64)? in
            if case .absent(let age) = broker.presence { (broker.id, age) } else { nil }
        }
        // A short time-out for lost brokers must not split up the victims of one outage.
        let window = max(milliseconds, shortestWindowMilliseconds)
        let groups = absences.map { first in
            absences.filter { $0.age >= first.age && $0.age.subtractingSaturated(first.age) <= window }
        }
        return groups.max { $0.count < $1.count }?.map(\.id) ?? []
    }

    private static let shortestWindowMilliseconds: Int64 = 60_000
}
