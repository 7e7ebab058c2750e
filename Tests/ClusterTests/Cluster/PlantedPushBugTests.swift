import SimulationSeeds
import Testing

@Suite("Bugs in the messages of replication streams and the relay")
struct PlantedPushBugTests {
    /// An early high watermark does harm only when a replica without the records takes over. So a leader
    /// first loses the link to its successor, and then all links.
    private func failOver(_ simulation: ClusterSimulation) {
        simulation.schedule(after: 1_000_000_000) {
            guard let partition = simulation.decision(about: 0),
                let successor = partition.replicas.first(where: { $0 != partition.leader })
            else { return }
            simulation.network.cuts.cutBothWays(partition.leader, successor)
            simulation.schedule(after: 150_000_000) { simulation.planner.isolate(partition.leader) }
        }
    }

    private func run(seed: UInt64, _ bug: PlantedPushBug?, isRelayed: Bool) throws -> String? {
        let simulation = try ClusterSimulation(seed: seed, faults: [], serverCount: 3, laneCount: 1)
        for server in simulation.servers { server.dataPathSettings = [:] }
        let relay = isRelayed ? RelayedCluster(simulation) : nil
        relay?.store.faultOdds = .max
        if bug == .commitsEarly || bug == nil { failOver(simulation) }
        let tampering = StreamTampering(bug, simulation)
        let failure = withExtendedLifetime(relay) { simulation.run(faultMilliseconds: 2500) }
        return tampering.entryCount > 0 ? failure : "no records have taken this way"
    }

    @Test("a planted bug is found", arguments: PlantedPushBug.allCases, [false, true])
    func planted(_ bug: PlantedPushBug, isRelayed: Bool) throws {
        let miss = try Seeds.miss(bug.symptom, in: 1...20) { try run(seed: $0, bug, isRelayed: isRelayed) }
        #expect(miss == nil)
    }

    @Test("rewriting the messages without a bug causes no failure", arguments: [false, true])
    func unchanged(isRelayed: Bool) throws { #expect(try run(seed: 1, nil, isRelayed: isRelayed) == nil) }
}
