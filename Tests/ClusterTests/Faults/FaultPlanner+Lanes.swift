import Base
import LogStorage
import RecordFormat

@testable import Broker
@testable import BrokerCore

// Partitions move between lanes all the time, so that other faults meet each step of a move.
extension FaultPlanner {
    func moveLanesOften() {
        guard servers.contains(where: { $0.laneCount > 1 }) else { return }
        simulation.schedule(after: draw(milliseconds: 60)) { [self] in
            if simulation.isCalm { return }
            moveLanes(of: servers[Int(simulation.random.next() % UInt64(servers.count))])
            moveLanesOften()
        }
    }

    private func moveLanes(of server: SimulatedServer) {
        guard let node = server.node, node.isServing else { return }
        let partitions = simulation.checkedPartitions + [KeyWriter.Topic.scratch.partition]
        let queue = TopicPartition(topic: QueueHistory.topic, partition: 0)
        let queues = simulation.metadata.topics[queue.topic] == nil ? [] : [queue]
        for partition in partitions + queues where simulation.random.chance(1, in: 2) {
            let target = Int(simulation.random.next() % UInt64(server.laneCount))
            let caller = node.lanes.all[Int(simulation.random.next() % UInt64(server.laneCount))]
            node.process.run {
                caller.perform { $0.moveToLane(partition, target) }
            }
        }
        // A move takes milliseconds, which the planned faults would seldom hit.
        guard has(.losePower), simulation.random.chance(1, in: 40) else { return }
        simulation.schedule(after: draw(milliseconds: 5)) { [self] in
            if !simulation.isCalm && mayCrash(server) { simulation.crash(server, losesPower: true) }
        }
    }
}

extension BrokerLanes {
    /// Whether a replica is between two lanes.
    var isTransferring: Bool { transfers.begunCount != transfers.endedCount }

    /// The lane that has the partition's replica. Only for simulations, whose lanes share a thread.
    func owner(of partition: TopicPartition) -> BrokerLane {
        all.first { $0.owns(partition) } ?? first.owner(of: partition)
    }
}
