import Balancing
import RecordFormat

/// What no plan may do, written without the planner's own code.
struct SafetyRules {
    private let brokers: [Int32: BrokerState]
    private let topics: [String: TopicState]
    private let options: PlanOptions

    init(_ state: ClusterState, _ options: PlanOptions) {
        brokers = Dictionary(uniqueKeysWithValues: state.brokers.map { ($0.id, $0) })
        topics = Dictionary(uniqueKeysWithValues: state.topics.map { ($0.name, $0) })
        self.options = options
    }

    func violations(in plan: Plan) -> [String] {
        var found: [String] = []
        if Set(plan.moves.map(\.partition)).count < plan.moves.count {
            found.append("a partition moves twice")
        }
        let ranks = plan.moves.map { MoveReason.allCases.firstIndex(of: $0.reason)! }
        if zip(ranks, ranks.dropFirst()).contains(where: >) { found.append("the moves are out of order") }
        for move in plan.moves {
            let partition = topics[move.partition.topic]!.partitions[Int(move.partition.partition)]
            if let rule = brokenRule(move, partition) { found.append("\(rule): \(move) of \(partition)") }
            if leavesLeaderRack(move, partition) { found.append("the leader rack is left: \(move)") }
        }
        return found
    }

    /// Only a broker that goes or a disk that fills up is a reason for that.
    private func leavesLeaderRack(_ move: Move, _ partition: PartitionState) -> Bool {
        guard let rack = topics[move.partition.topic]!.leaderRack else { return false }
        if [MoveReason.lostBroker, .drain, .diskSpace].contains(move.reason) { return false }
        func isInside(_ id: Int32) -> Bool { brokers[id]?.rack == rack }
        guard partition.replicas.contains(where: isInside) else { return false }
        if isInside(partition.replicas[0]) { return !isInside(move.replicas[0]) }
        if case .leader = move.action {
            return partition.replicas.contains { isInside($0) && !brokers[$0]!.isCordoned && !mustLeave($0) }
        }
        return !move.replicas.contains(where: isInside)
    }

    private func brokenRule(_ move: Move, _ partition: PartitionState) -> String? {
        let before = partition.replicas.filter { !partition.removing.contains($0) }
        let isUrgent = move.reason == .lostBroker || move.reason == .drain
        if !options.isAutomatic, move.reason != .drain { return "the balancer is off" }
        if Set(move.replicas).count != before.count { return "the number of replicas changes" }
        if !partition.adding.isEmpty, !isUrgent { return "a move is in flight" }
        if partition.isResting,
            MoveReason.allCases.drop(while: { $0 != .leaderTraffic }).contains(move.reason)
        {
            return "the partition rests"
        }
        switch move.action {
        case .lane(let id, _, let lane):
            return move.replicas == before && lane < brokers[id]!.laneCount ? nil : "no such lane"
        case .directory(let id, _, let directory):
            return brokers[id]!.directories[directory].acceptsReplicas ? nil : "the directory is cordoned"
        case .leader(_, let id):
            if !options.movesLeaders || partition.isPlacedByHand { return "the leader must stay" }
            if Set(move.replicas) != Set(before) || move.replicas[0] != id { return "the replicas change" }
            let broker = brokers[id]!
            return partition.inSync.contains(id) && !broker.isDemoted && broker.drain == nil
                ? nil : "unfit leader"
        case .copy: return brokenCopyRule(move, partition, before: before, isUrgent: isUrgent)
        }
    }

    private func brokenCopyRule(
        _ move: Move, _ partition: PartitionState, before: [Int32], isUrgent: Bool
    ) -> String? {
        let (added, removed) = (
            move.replicas.filter { !before.contains($0) }, before.filter { !move.replicas.contains($0) }
        )
        if added.isEmpty { return "nothing is copied" }
        if partition.leader == nil { return "there is no leader to copy from" }
        if partition.isPlacedByHand, !isUrgent { return "the replicas were placed by hand" }
        if !options.copiesForLoad, [.replicaTraffic, .replicaSize, .replicaCount].contains(move.reason) {
            return "copies for load are off"
        }
        for broker in added.map({ brokers[$0]! }) {
            if broker.presence != .active || broker.isDemoted || broker.isCordoned || broker.drain != nil {
                return "the target accepts no replicas"
            }
            let fits = broker.directories.contains {
                $0.acceptsReplicas && $0.freeByteCount >= partition.load.byteCount
            }
            if !broker.directories.isEmpty, !fits { return "the target lacks space" }
        }
        if isUrgent, !removed.allSatisfy(mustLeave) { return "a broker is neither lost nor drained" }
        // Replicas on absent brokers add nothing to the spread.
        func racks(_ ids: [Int32]) -> Set<String> {
            Set(ids.compactMap { brokers[$0] }.filter { $0.presence == .active }.compactMap(\.rack))
        }
        guard racks(move.replicas).count < racks(before).count else { return nil }
        let open = brokers.values.filter {
            $0.presence == .active && !$0.isCordoned && $0.drain == nil && !move.replicas.contains($0.id)
        }
        let wasAvoidable = !racks(open.map(\.id)).isSubset(of: racks(move.replicas))
        return wasAvoidable || !isUrgent ? "the rack spread falls" : nil
    }

    private func mustLeave(_ id: Int32) -> Bool {
        guard let broker = brokers[id], broker.drain == nil else { return true }
        guard case .absent(let milliseconds) = broker.presence else { return false }
        return milliseconds >= options.lostBrokerMilliseconds ?? .max
    }
}
