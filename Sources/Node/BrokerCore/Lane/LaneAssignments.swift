internal import Base
package import ClusterMetadata
internal import LogStorage
package import RecordFormat
internal import Replication
internal import Transport

/// Runs the node's `LanePlanner` on the first lane, and tells all lanes its choices.
///
/// The first lane applies a change of the metadata before that is sent to the others. So each lane learns
/// the lane of a replica before it learns of the replica.
package final class LaneAssignments {
    private typealias Retired = (partition: TopicPartition, mark: Int)

    private unowned let broker: BrokerLane
    private var planner: LanePlanner
    /// The removed replicas that the planner still knows.
    private var retired = Backlog<Retired>()
    private var isSweeping = false

    /// The pause before lanes are asked about removed replicas. A deletion usually takes one sync.
    private static let sweepMilliseconds: Int64 = 100
    /// How many replicas one sweep asks about, which keeps its turns short.
    private static let sweepLimit = 1_000

    /// Nil on other lanes than the first, and if that is the only one.
    init?(_ broker: BrokerLane) {
        guard broker.index == 0, broker.placement.laneCount > 1 else { return nil }
        self.broker = broker
        planner = LanePlanner(laneCount: broker.placement.laneCount)
    }

    /// Places the replicas that the node has at its start, before the lanes get their logs.
    package func begin(_ image: MetadataImage, recovered: [TopicPartition]) {
        publish(image.topics.sortedByName.flatMap { update($0, 0..<Int32($0.partitions.count)) })
        for partition in recovered { planner.noteRecovered(partition) }
    }

    func follow(_ delta: MetadataDelta) {
        // Sorted, so that simulations can be replayed.
        for deleted in delta.deletedTopics.values.sorted(by: { $0.name < $1.name }) {
            for number in 0..<Int32(clamping: deleted.partitionCount) {
                retire(TopicPartition(topic: deleted.name, partition: number))
            }
        }
        var routes: [LanePlanner.Route] = []
        for (id, change) in delta.topics.sorted(by: { $0.key < $1.key }) {
            if let topic = broker.core.metadata.topics[id] {
                routes += update(topic, change.partitions.sorted())
            }
        }
        publish(routes)
        scheduleSweep()
    }

    func noteMove(of partition: TopicPartition, to lane: Int) { planner.noteMove(of: partition, to: lane) }

    private func update(_ topic: TopicImage, _ numbers: some Sequence<Int32>) -> [LanePlanner.Route] {
        let nodeID = broker.core.nodeID
        var replicas: [LanePlanner.Replica] = []
        for number in numbers {
            let image = topic.partitions[Int(number)]
            guard image.replicas.contains(nodeID) else {
                retire(TopicPartition(topic: topic.name, partition: number))
                continue
            }
            replicas.append(
                LanePlanner.Replica(
                    number: number, isLeader: image.replicas.first == nodeID,
                    replicationFactor: image.replicationFactor))
        }
        return planner.assign(replicas, of: topic.name)
    }

    private func publish(_ routes: [LanePlanner.Route]) {
        if routes.isEmpty { return }
        for route in routes { broker.placement.move(route.partition, to: route.lane) }
        for lane in broker.siblings.all.dropFirst() {
            lane.perform { lane in
                for route in routes { lane.placement.move(route.partition, to: route.lane) }
            }
        }
    }

    // MARK: Removed replicas

    private func retire(_ partition: TopicPartition) {
        if let mark = planner.retire(partition) { retired.append((partition, mark)) }
    }

    private func scheduleSweep() {
        guard !retired.isEmpty, !exchange(&isSweeping, with: true) else { return }
        broker.core.lane.schedule(afterMilliseconds: Self.sweepMilliseconds) { [weak self] in self?.sweep() }
    }

    /// Forgets the removed replicas that their lanes are done with.
    private func sweep() {
        var asked: [Retired] = []
        while asked.count < Self.sweepLimit, let next = retired.removeFirst() { asked.append(next) }
        broker.gather(asked, partition: { $0.partition }, lost: false) { lane, replica in
            lane.isDone(with: replica.partition)
        } done: { [weak self, asked] answers in
            self?.finishSweep(asked, answers)
        }
    }

    private func finishSweep(_ asked: [Retired], _ answers: [Bool]) {
        var routes: [LanePlanner.Route] = []
        for (replica, isDone) in zip(asked, answers) {
            if isDone, let route = planner.forget(replica.partition, mark: replica.mark) {
                routes.append(route)
            }
            if planner.isRetired(replica.partition, mark: replica.mark) { retired.append(replica) }
        }
        publish(routes)
        isSweeping = false
        scheduleSweep()
    }
}

extension BrokerLane {
    /// Whether this lane has nothing left of a removed replica, so that another may create the next one.
    fileprivate func isDone(with partition: TopicPartition) -> Bool {
        owns(partition) && outgoing[partition] == nil && core.logs[partition] == nil
            && core.replicas.role(of: partition) == .absent
            && core.logs.prepareToLeaveLane(partition, cleaner: core.cleaner)
            && !services.contains { $0.pins(partition) || $0.holdsRecords(of: partition) }
    }
}
