internal import Balancing
internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat
internal import Settings

/// All that a plan depends on, at one moment. Taking it copies no partitions, so the controller's lane spends
/// next to no time on it; `outlook` does the work, on another thread.
struct ClusterSurvey: Sendable {
    let image: MetadataImage
    /// That of the image, or for a dry run what it would be.
    var steering: BalancerImage
    let values: SettingValues
    let reports: LoadReports
    let demotions: [Int32: [Demotion]]
    /// When each broker that is not active was last so.
    let absentSince: [Int32: Int64]
    /// When the working log directories of each broker last changed.
    let directoriesSince: [Int32: Int64]
    /// Brokers on which a copy has stalled recently.
    let avoided: [Int32]
    let resting: [TopicPartition: Int64]
    let nodeID: Int32
    /// In milliseconds of the lane's clock.
    let now: Int64

    func outlook() -> Outlook {
        let settings = BalancerSettings(values)
        let topics = image.topics.sortedByName
        let positions = NameDictionary(
            uniqueKeysWithValues: topics.enumerated().map { ($0.element.name, $0.offset) })
        let limit = PartitionLimit(image, fallback: BrokerConfiguration.partitionLimit(values))
        var cluster = ClusterState(
            brokers: image.brokers.sorted.map { state(of: $0, limit) },
            topics: topics.map { state(of: $0, settings) })
        for (partition, end) in resting where now < end {
            guard let topic = positions[partition.topic], partition.partition < topics[topic].partitions.count
            else { continue }
            cluster.topics[topic].partitions[Int(partition.partition)].isResting = true
        }
        countInsideMoves(in: &cluster, topics)

        let plan = Planner.plan(cluster, settings.options(for: steering.run))
        let entries = plan.moves.compactMap { move -> MoveScheduler.Entry? in
            guard let position = positions[move.partition.topic] else { return nil }
            let partition = topics[position].partitions[Int(move.partition.partition)]
            let load = reports.table[topics[position].id, move.partition.partition]
            return MoveScheduler.Entry(
                move, before: partition.replicas, leader: partition.leader,
                byteCount: load.copyByteCount(leader: partition.leader))
        }
        var figures = BrokerFigures(self, cluster.brokers, filling: plan.filling, limit, settings)
        for topic in topics { figures.count(topic) }
        for entry in entries { figures.count(entry) }
        return Outlook(plan, entries: entries, figures, lostMilliseconds: settings.lostMilliseconds)
    }

    private func state(of broker: BrokerImage, _ limit: PartitionLimit) -> BrokerState {
        var state = BrokerState(id: broker.id, rack: broker.rack)
        if !broker.isActive {
            state.presence = .absent(milliseconds: now.subtractingSaturated(absentSince[broker.id] ?? now))
        }
        state.directoriesAgeMilliseconds = now.subtractingSaturated(directoriesSince[broker.id] ?? now)
        state.isCordoned = image.isCordoned(broker) || avoided.contains(broker.id) || limit.isFull(broker.id)
        state.drain = steering.drains[broker.id].map { drain in
            drain.replacement.map(BrokerState.Drain.to) ?? BrokerState.Drain.toAnyBroker
        }
        state.isRelieved = steering.relieved.contains(broker.id)
        state.isFilling = steering.filling.contains(broker.id)
        state.hasLoadReport = reports.isCurrent(broker, nodeID: nodeID, now: now)

        let troubled = (demotions[broker.id] ?? []).map { demotion -> DirectoryID? in
            if case .disk(let id, _) = demotion { id } else { nil }
        }
        if let report = reports.brokers[broker.id], report.epoch == broker.epoch {
            state.laneCount = report.laneCount
            state.directories = report.directories.enumerated().map { number, directory in
                let isWell = !troubled.contains(directory.directoryID)
                let freed = reports.freedByteCount(on: broker.id, Int16(clamping: number), now: now)
                return DirectoryState(
                    totalByteCount: directory.totalBytes,
                    freeByteCount: directory.freeBytes.addingSaturated(freed),
                    acceptsReplicas: directory.acceptsReplicas && isWell, mayLead: isWell)
            }
        }
        // A broker with a healthy directory still takes leaders and replicas there.
        state.isDemoted =
            troubled.contains(nil) || !troubled.isEmpty && !state.directories.contains(where: \.mayLead)
        return state
    }

    private func state(of topic: TopicImage, _ settings: BalancerSettings) -> TopicState {
        let own = image.configurations[.topic(topic.name)]
        let isExcluded =
            own[TopicSettings.balancerExclude.name] != nil
            && TopicSettingValues(broker: values, own: own, replicationFactor: 1)[
                TopicSettings.balancerExclude]
        let entries = reports.table.entries(of: topic.id)
        // An operator that asks for a run wants the load as it is now.
        func average(_ rate: SmoothedRate) -> Int64 {
            rate.average(
                now: now, windowMilliseconds: settings.windowMilliseconds, mustBeSettled: steering.run == nil)
        }
        let partitions = topic.partitions.enumerated().map { number, partition in
            var state = PartitionState(replicas: partition.replicas)
            // The planner leaves a partition alone while a replica is repaired, as it does while one lags.
            state.inSync = partition.inSyncReplicas.filter(image.completeness(of: partition).isComplete)
            state.adding = partition.addingReplicas
            state.removing = partition.removingReplicas
            state.offline = partition.replicas.filter { id in
                !state.inSync.contains(id)
                    && image.brokers[id].map { $0.isActive && !$0.hasDirectory(of: partition) } == true
            }
            state.leader = partition.leader == PartitionImage.noLeader ? nil : partition.leader
            // The planner may replace a move in flight unless a user has asked for it.
            let isMoving = !state.adding.isEmpty || !state.removing.isEmpty
            state.isPlacedByHand =
                !partition.placement.isBalancing && (partition.placement.isByHand || isExcluded && !isMoving)
            guard number < entries.count else { return state }
            let entry = entries[number]
            state.places = partition.replicas.map { entry[$0]?.place ?? ReplicaPlace() }
            state.load = PartitionLoad(
                byteCount: entry.byteCount(leader: partition.leader) ?? 0,
                bytesInPerSecond: average(entry.bytesIn),
                bytesOutPerSecond: average(entry.bytesOut))
            state.load.copyByteCount = entry.copyByteCount(leader: partition.leader)
            return state
        }
        let rack = image.configurations.leaderRacks[topic.name]
        return TopicState(name: topic.name, partitions: partitions, leaderRack: rack?.name)
    }

    /// Shows the planner the moves inside brokers as complete, so that it plans no others in their place.
    private func countInsideMoves(in cluster: inout ClusterState, _ topics: [TopicImage]) {
        for (position, topic) in topics.enumerated() {
            for (number, entry) in reports.table.entries(of: topic.id).enumerated() {
                for replica in entry.replicas {
                    let name = TopicPartition(topic: topic.name, partition: Int32(number))
                    let order = reports.insideMoves.isEmpty ? nil : reports.insideMoves[name]
                    let target = order?.broker == replica.broker ? order?.target : nil
                    guard replica.isMoving || target != nil,
                        let index = topic.partitions[number].replicas.firstIndex(of: replica.broker)
                    else { continue }
                    var place = replica.place
                    if let target, target.lane >= 0 { place.lane = target.lane }
                    if let target, target.directory >= 0 { place.directory = target.directory }
                    cluster.topics[position].partitions[number].places[index] = place
                    // A report names the target of a move; the metadata still name its source.
                    let stored = topic.partitions[number].directory(of: replica.broker)
                    let source =
                        replica.isMoving
                        ? reports.brokers[replica.broker]?.directories.firstIndex { $0.directoryID == stored }
                        : Int(replica.place.directory)
                    shift(replica, from: source ?? -1, to: Int(place.directory), in: &cluster)
                }
            }
        }
    }

    private func shift(
        _ replica: LoadTable.Replica, from source: Int, to target: Int, in cluster: inout ClusterState
    ) {
        guard source != target, let broker = cluster.brokers.firstIndex(where: { $0.id == replica.broker })
        else {
            return
        }
        for (directory, change) in [(source, replica.byteCount), (target, -replica.byteCount)]
        where cluster.brokers[broker].directories.indices.contains(directory) {
            let free = cluster.brokers[broker].directories[directory].freeByteCount
            cluster.brokers[broker].directories[directory].freeByteCount = free.addingSaturated(change)
        }
    }
}

/// A plan, with all that the balancer's status says about the cluster for which it was made.
struct Outlook: Sendable {
    let entries: [MoveScheduler.Entry]
    let filling: Set<Int32>
    let blockers: [BlockerText]
    let brokers: [BalanceResponse.Broker]
    let placedByHandCount: Int
    /// Whether the plan has moves, or counts on moves in flight. A later plan may then find more.
    let hasWork: Bool
    let hasTraffic: Bool
    /// The time until the next absent broker counts as lost.
    let nextLossMilliseconds: Int64?

    init(_ plan: Plan, entries: [MoveScheduler.Entry], _ figures: BrokerFigures, lostMilliseconds: Int64?) {
        self.entries = entries
        filling = plan.filling
        blockers = plan.blockers.map { BlockerText($0, restoresReplicas: lostMilliseconds != nil) }
        brokers = figures.rows
        placedByHandCount = figures.placedByHandCount
        hasWork = !entries.isEmpty || figures.hasMovesInFlight
        hasTraffic = figures.rows.contains { $0.bytesInPerSecond > 0 || $0.bytesOutPerSecond > 0 }
        nextLossMilliseconds = plan.blockers.compactMap { blocker -> Int64? in
            switch blocker.cause {
            case .absentBroker(_, let remaining), .failedDirectory(_, let remaining): remaining
            default: nil
            }
        }.min()
    }
}
