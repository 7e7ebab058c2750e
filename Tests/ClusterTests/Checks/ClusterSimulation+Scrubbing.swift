import RecordFormat

@testable import Broker
@testable import BrokerCore
@testable import BrokerIntegrity
@testable import LogStorage

extension SimulatedNode {
    /// Nil unless the node serves.
    var integrity: IntegrityService? { isServing ? lanes.first.serviceIfRunning(IntegrityService.self) : nil }

    func scrubNow() { process.run { [self] in integrity?.scrubNow() } }
}

extension ClusterSimulation {
    /// Runs `check` after each turn of a node, beside the earlier ones.
    func addCheck(_ check: @escaping (SimulatedNode) -> Void) {
        plantInNode = { [earlier = plantInNode] node in
            earlier(node)
            check(node)
        }
    }

    /// Fails if a node reports damage on a disk that has had none. Crashes and failed writes are no damage.
    func checkAlarms(of node: SimulatedNode) {
        guard !machine(node.id).wasEverDamaged, !node.process.hasLostPower(),
            node.store.directories.contains(where: { $0.directory.ledger.totals.foundCount > 0 })
        else { return }
        fail("b\(node.id) raises a false alarm")
    }

    /// Runs a pass of the scrubber on those of the servers that serve.
    func scrub(_ servers: [SimulatedServer]) {
        let nodes = servers.compactMap(\.node).filter { !$0.process.isPaused }
        for node in nodes { node.scrubNow() }
        expect({ "the scrub ends" }) { nodes.allSatisfy { $0.integrity?.status.scrub.isRunning != true } }
        for node in nodes where !machine(node.id).wasEverDamaged {
            guard let status = node.integrity?.status, status.foundCount > 0 || !status.damage.isEmpty else {
                continue
            }
            fail("b\(node.id) raises a false alarm: \(status)")
        }
    }

    /// The damage that the nodes report.
    var remainingDamage: [String] {
        servers.flatMap { server in
            (server.node?.integrity?.status.damage ?? []).map {
                "b\(server.id) \($0.path) \($0.offsets): \($0.reason), \($0.obstacle ?? "being repaired")"
            }
        }
    }

    /// A failure with the events before it.
    func report(_ failure: String, eventCount: Int) -> String {
        "seed \(seed): \(failure)\n" + trace.all.suffix(eventCount).joined(separator: "\n")
    }
}
