internal import Balancing
internal import Base
internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat

/// What each broker holds now, and what it will hold when the plan and the moves in flight are complete.
struct BrokerFigures {
    private let survey: ClusterSurvey
    private var brokers: [Int32: BalanceResponse.Broker] = [:]
    private(set) var placedByHandCount = 0
    private(set) var hasMovesInFlight: Bool

    init(
        _ survey: ClusterSurvey, _ states: [BrokerState], filling: Set<Int32>, _ limit: PartitionLimit,
        _ settings: BalancerSettings
    ) {
        self.survey = survey
        hasMovesInFlight = !survey.reports.insideMoves.isEmpty
        for broker in states {
            let (state, detail) = describe(broker, isFilling: filling.contains(broker.id), limit, settings)
            brokers[broker.id] = BalanceResponse.Broker(
                brokerID: broker.id, rack: broker.rack, state: state.rawValue, detail: detail,
                isDraining: broker.drain != nil)
        }
    }

    var rows: [BalanceResponse.Broker] { brokers.values.sorted { $0.brokerID < $1.brokerID } }

    mutating func count(_ topic: TopicImage) {
        let entries = survey.reports.table.entries(of: topic.id)
        for (number, partition) in topic.partitions.enumerated() {
            let entry = number < entries.count ? entries[number] : LoadTable.Entry()
            let byteCount = entry.byteCount(leader: partition.leader) ?? 0
            if partition.placement.isByHand { placedByHandCount += 1 }
            if partition.placement.isBalancing { hasMovesInFlight = true }
            for id in partition.replicas {
                var row = self[id]
                row.replicaCount += 1
                let assumed = partition.addingReplicas.contains(id) ? 0 : byteCount
                row.bytes = row.bytes.addingSaturated(entry[id]?.byteCount ?? assumed)
                if id == partition.leader {
                    row.leaderCount += 1
                    row.bytesInPerSecond = row.bytesInPerSecond.addingSaturated(entry.bytesIn.current)
                    row.bytesOutPerSecond = row.bytesOutPerSecond.addingSaturated(entry.bytesOut.current)
                }
                brokers[id] = row
            }
            plan(1, Self.staying(partition), of: partition, entry)
        }
    }

    mutating func count(_ entry: MoveScheduler.Entry) {
        let name = entry.move.partition
        guard let topic = survey.image.topics[name.topic] else { return }
        let partition = topic.partitions[Int(name.partition)]
        let load = survey.reports.table[topic.id, name.partition]
        plan(-1, Self.staying(partition), of: partition, load)
        plan(1, entry.move.replicas, of: partition, load)
    }

    private subscript(id: Int32) -> BalanceResponse.Broker {
        brokers[id] ?? .init(brokerID: id, state: BalancedBrokerState.lost.rawValue, detail: "not registered")
    }

    private static func staying(_ partition: PartitionImage) -> [Int32] {
        let removing = partition.removingReplicas
        return removing.isEmpty ? partition.replicas : partition.replicas.filter { !removing.contains($0) }
    }

    private mutating func plan(
        _ sign: Int32, _ replicas: [Int32], of partition: PartitionImage, _ load: LoadTable.Entry
    ) {
        let fullCount: Int64 = load.byteCount(leader: partition.leader) ?? 0
        for id in replicas {
            // Brokers report at different moments. A replica that stays must not seem to change its size.
            let isThere = partition.replicas.contains(id) && !partition.addingReplicas.contains(id)
            let byteCount: Int64 = isThere ? (load[id]?.byteCount ?? fullCount) : fullCount
            var row = self[id]
            row.plannedReplicaCount += sign
            if id == replicas.first { row.plannedLeaderCount += sign }
            row.plannedBytes = row.plannedBytes.addingSaturated(Int64(sign) * byteCount)
            brokers[id] = row
        }
    }

    private func describe(
        _ broker: BrokerState, isFilling: Bool, _ limit: PartitionLimit, _ settings: BalancerSettings
    ) -> (BalancedBrokerState, String?) {
        if case .absent(let milliseconds) = broker.presence {
            let isLost = settings.lostMilliseconds.map { milliseconds >= $0 } ?? false
            return (isLost ? .lost : .absent, "absent for \(BlockerText.text(milliseconds: milliseconds))")
        }
        var probation: String?
        if let demotions = survey.demotions[broker.id], !demotions.isEmpty {
            let causes = demotions.map { text($0, of: broker.id) }.joined(separator: "; ")
            let entries = survey.image.brokers[broker.id]?.standing.entries ?? []
            if entries.contains(where: { $0.phase != .onProbation }) { return (.demoted, causes) }
            // It replicates like any other again, so health has nothing to report.
            probation = "leads again after its probation: \(causes)"
        }
        switch broker.drain {
        case .to(let id): return (.draining, "its replicas go to broker \(id)")
        case .toAnyBroker: return (.draining, nil)
        case nil: break
        }
        if survey.avoided.contains(broker.id) { return (.cordoned, "a copy to it has stalled recently") }
        // The planner treats a full broker as cordoned, but there is no cordon that a user could end.
        if limit.isFull(broker.id), survey.image.brokers[broker.id].map(survey.image.isCordoned) == false {
            return (.active, limit.warning(for: broker.id).map { "takes no more replicas: \($0)" })
        }
        if broker.isRelieved, probation == nil, !broker.isCordoned {
            return (.active, "not filled, because replicas were moved off it by hand; --release ends that")
        }
        return (broker.isCordoned ? .cordoned : isFilling ? .filling : .active, probation)
    }

    private func text(_ demotion: Demotion, of broker: Int32) -> String {
        guard case .disk(let id, let trouble) = demotion else { return "other nodes could not reach it" }
        let path = survey.reports.brokers[broker]?.directories.first { $0.directoryID == id }?.path
        return "log directory \(path ?? "\(id)") is or was \(trouble)"
    }
}
