import ClusterMetadata
import KafkaProtocol
import RecordFormat

@testable import Broker
@testable import BrokerBalancer
@testable import BrokerCore

/// A simulated cluster of four brokers whose balancer is on. Checks each change of replicas that it makes.
final class BalancedCluster {
    let simulation: ClusterSimulation
    /// Called once, outside the nodes' turns, when the first copy has been committed.
    var firstCopyBegan: () -> Void = {}
    private(set) var begunCount = 0
    private(set) var completedCount = 0
    private(set) var revertedCount = 0
    private var known: [TopicPartition: PartitionImage] = [:]

    /// By broker: the fourth shares a rack with the first.
    private static let racks = ["a", "b", "c", "a"]
    static let millisecond: UInt64 = 1_000_000

    convenience init(seed: UInt64, faults: [ClusterFault]? = [], _ settings: [String: String] = [:]) throws {
        let usual = [
            "dmq.balancer.enable": "true", "dmq.balancer.delay.ms": "100", "dmq.balancer.stall.ms": "600",
            "dmq.balancer.load.window.ms": "2000", "dmq.balancer.copies.per.broker": "1",
        ]
        self.init(
            try ClusterSimulation(seed: seed, faults: faults, serverCount: 4), usual.merging(settings) { $1 })
    }

    init(_ simulation: ClusterSimulation, _ settings: [String: String]) {
        self.simulation = simulation
        simulation.ownSettings = { id in
            id > 4 ? settings : settings.merging(["broker.rack": Self.racks[Int(id) - 1]]) { $1 }
        }
        simulation.addCheck { [unowned self] _ in check() }
        simulation.isAtRest = { [unowned self] in
            guard let balancer else { return false }
            return (balancer.mayMove || !balancer.isOn) && balancer.status(moveLimit: 0).moveCount == 0
        }
    }

    var controller: SimulatedServer? { simulation.servers.first { $0.node?.host?.balancer != nil } }
    var balancer: Balancer? { controller?.node?.host?.balancer }

    func replicaCount(of id: Int32) -> Int { simulation.metadata.topics.replicaCounts[id]?.replicas ?? 0 }

    func at(_ milliseconds: UInt64, _ body: @escaping () -> Void) {
        simulation.schedule(after: milliseconds * Self.millisecond, body)
    }

    /// The fourth broker starts late.
    func join(at milliseconds: UInt64) {
        simulation.servers[3].awayUntil =
            simulation.clock.monotonicNanoseconds() + milliseconds * Self.millisecond
    }

    /// Kills a broker, which stays away until the faults are over.
    func lose(_ id: Int32) {
        let server = simulation.servers[Int(id) - 1]
        server.awayUntil = simulation.clock.monotonicNanoseconds() + 60_000 * Self.millisecond
        simulation.crash(server, losesPower: false)
    }

    /// Sends a request to a node that has to forward it.
    func ask(_ request: BalanceRequest, _ done: @escaping (BalanceResponse?) -> Void) {
        let client = simulation.clients[0]
        let node: Int32 = controller?.id == 2 ? 3 : 2
        client.process.run { client.ask(request, 0...0, of: node) { done($0?.body) } }
    }

    /// - Returns: what was found wrong, with the end of the trace.
    func run(milliseconds: UInt64) -> String? {
        simulation.run(faultMilliseconds: milliseconds).map { failure in
            "seed \(simulation.seed): \(failure)\n" + simulation.trace.all.suffix(80).joined(separator: "\n")
        }
    }

    private func check() {
        for name in simulation.checkedPartitions {
            guard let new = simulation.metadata.topics[name.topic]?.partitions[Int(name.partition)],
                known[name]?.partitionEpoch != new.partitionEpoch,
                let old = known.updateValue(new, forKey: name)
            else { continue }
            if new.placement.isBalancing, !old.placement.isBalancing {
                begunCount += 1
                if begunCount == 1 { simulation.schedule(after: 0, firstCopyBegan) }
            }
            // A user's reassignment may do as it likes.
            guard old.placement.isBalancing, !new.placement.isBalancing, !new.placement.isByHand else {
                continue
            }
            if old.addingReplicas.allSatisfy(new.replicas.contains) {
                completedCount += 1
            } else {
                revertedCount += 1
            }
            checkRemoval(name, old, new)
        }
    }

    private func checkRemoval(_ name: TopicPartition, _ old: PartitionImage, _ new: PartitionImage) {
        guard old.inSyncReplicas.contains(where: { !new.replicas.contains($0) }) else { return }
        // The same commit may fence a replica that has just joined, in a second change of the partition.
        let fenced = new.replicas.filter {
            new.partitionEpoch > old.partitionEpoch + 1 && simulation.metadata.brokers[$0]?.isFenced == true
        }
        if !new.replicas.allSatisfy((old.inSyncReplicas + new.inSyncReplicas + fenced).contains) {
            simulation.fail(
                "\(name) has lost an in-sync replica: \(old.inSyncReplicas) to \(new.inSyncReplicas)")
        }
        func rackCount(_ ids: [Int32]) -> Int { Set(ids.map { Self.racks[Int($0) - 1] }).count }
        let before = old.inSyncReplicas.filter { !old.addingReplicas.contains($0) }
        // A broker that was lost, and has returned just now, does not count. A drain may empty a rack.
        if ![MoveCodes.lostBroker, MoveCodes.drain].contains(old.placement.moveReason),
            rackCount(new.replicas) < rackCount(before)
        {
            simulation.fail("\(name) is in fewer racks: \(before) to \(new.replicas)")
        }
    }
}

/// As they are stored in the metadata log.
private enum MoveCodes { static let (lostBroker, drain): (UInt8?, UInt8?) = (1, 3) }
