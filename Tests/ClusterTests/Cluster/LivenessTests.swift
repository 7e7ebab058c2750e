import SimulationSeeds
import Testing

@testable import Broker
@testable import BrokerCore

extension ClusterSimulation {
    fileprivate func peers(of server: SimulatedServer) -> [Int32] {
        servers.map(\.id).filter { $0 != server.id }
    }
}

extension LastingFault {
    static let pause = LastingFault(description: "a process stands still") { _, victim in
        victim.node?.process.isPaused = true
    }

    static let isolation = LastingFault(description: "a node is cut from the nodes, but not from clients") {
        simulation, victim in
        for peer in simulation.peers(of: victim) { simulation.network.cuts.cutBothWays(victim.id, peer) }
    }

    static let network: [LastingFault] = [
        pause,
        isolation,
        LastingFault(description: "what a node sends to the others is lost") { simulation, victim in
            for peer in simulation.peers(of: victim) {
                simulation.network.cuts.cut(from: victim.id, to: peer)
            }
        },
        LastingFault(description: "others cannot connect to a node, but it can to them") {
            simulation, victim in
            for peer in simulation.peers(of: victim) {
                simulation.network.cuts.block(from: peer, to: victim.id)
            }
        },
        LastingFault(description: "a node cannot connect to others, but they can to it") {
            simulation, victim in
            for peer in simulation.peers(of: victim) {
                simulation.network.cuts.block(from: victim.id, to: peer)
            }
        },
        LastingFault(description: "two nodes see each other only through a third") { simulation, victim in
            let peers = simulation.peers(of: victim)
            simulation.network.cuts.cutBothWays(victim.id, peers[Int(simulation.seed % 2)])
        },
        LastingFault(description: "the links of a node flap") { simulation, victim in
            simulation.planner.flap(victim.id, downMilliseconds: 2_500, upMilliseconds: 300, count: .max)
        },
    ]
}

@Suite("Writes continue while a fault lasts")
struct LivenessTests {
    @Test(
        "every partition takes writes again within 5 s", arguments: LastingFault.network,
        LivenessCheck.Victim.allCases)
    func bounded(_ fault: LastingFault, _ victim: LivenessCheck.Victim) throws {
        for seed in Seeds.range(1, cost: UInt64(2 * LastingFault.network.count)) {
            let check = try LivenessCheck(fault, of: victim, seed: seed)
            guard let failure = check.run() else { continue }
            Issue.record(
                "seed \(seed): \(failure)\n\(check.simulation.trace.all.suffix(80).joined(separator: "\n"))")
        }
    }

    @Test("without detection the check fails")
    func withoutDetection() throws {
        let check = try LivenessCheck(.pause, of: .otherBroker, seed: 1)
        check.simulation.settingChanges["dmq.broker.silence.timeout.ms"] = "0"
        #expect(check.run()?.contains("has taken no write") == true)
    }

    @Test("a leader that is cut off steps down, and leads again when it has been well for a while")
    func stepsDownAndReturns() throws {
        let check = try LivenessCheck(.isolation, of: .otherBroker, seed: 1)
        var (wasDown, hasReturned) = (false, false)
        check.simulation.plantInNode = { [unowned check] node in
            guard node.id == check.victim?.id else { return }
            let led = check.simulation.checkedPartitions.filter { node.leader(of: $0) != nil }
            if !check.simulation.isCalm, led.isEmpty, !node.leaders.isEmpty { wasDown = true }
            if wasDown, !led.isEmpty, node.host?.demotions.isEmpty == true { hasReturned = true }
        }
        check.simulation.awaitsEndOfDemotions = true
        #expect(check.run() == nil)
        #expect(wasDown && hasReturned)
        #expect(check.simulation.trace.all.contains { $0.contains("leaders moved back") })
    }

    @Test("the next controller returns the leaderships that a failed one has owed")
    func returnAfterFailover() throws {
        // With some seeds the failed controller has written the return already, and nothing is owed.
        #expect(try (1...8).contains(where: returnsAfterFailover))
    }

    private func returnsAfterFailover(seed: UInt64) throws -> Bool {
        let check = try LivenessCheck(.isolation, of: .otherBroker, seed: seed)
        let simulation = check.simulation
        var (wasDemoted, hasCrashed) = (false, false)
        simulation.plantInNode = { [unowned simulation] node in
            guard !hasCrashed, let host = node.host, host.controller.isActive else { return }
            if !host.demotions.isEmpty { wasDemoted = true }
            guard wasDemoted, host.demotions.isEmpty else { return }
            hasCrashed = true
            let server = simulation.machine(node.id)
            simulation.noteLostPower(of: server.id)
            simulation.schedule(after: 0) { simulation.crash(server, losesPower: true) }
        }
        simulation.awaitsEndOfDemotions = true
        #expect(check.run() == nil)
        let victim = try #require(check.victim?.id)
        let afterCrash = simulation.trace.all.drop { !$0.contains("loses its power") }
        return afterCrash.contains { $0.contains("leaders moved back") && $0.contains("broker=\(victim)") }
    }
}
