import SimulationSeeds
import Testing

@Suite("Streams groups under faults")
struct StreamsSimulationTests {
    private func prepare(_ simulation: ClusterSimulation, bug: PlantedStreamsBug? = nil) -> StreamsApplication
    {
        let application = StreamsApplication(simulation, bug: bug)
        simulation.hasFewClients = true
        simulation.planner.levels = .defaults
        simulation.makeMoreClients = application.makeMembers
        return application
    }

    @Test("no task is active on two members while coordinators change, and all are assigned in the end")
    func failovers() throws {
        let seeds = Seeds.range(debug: 1, release: 4, cost: 2)
        for seed in seeds {
            let simulation = try ClusterSimulation(
                seed: seed, faults: [.kill, .losePower, .pause, .bridge, .moveLeader, .moveLane])
            let application = prepare(simulation)
            let failure = simulation.run(faultMilliseconds: 5000)
            let report = simulation.report(failure ?? "", eventCount: seeds.count == 1 ? .max : 60)
            try #require(failure == nil && application.isVerified, "\(report)")
        }
    }

    @Test("a planted bug is found", arguments: PlantedStreamsBug.allCases)
    func planted(_ bug: PlantedStreamsBug) throws {
        let miss = try Seeds.miss(bug.rawValue, in: 1...16) { seed in
            let simulation = try ClusterSimulation(seed: seed, faults: [])
            simulation.settleMilliseconds = 5000
            _ = prepare(simulation, bug: bug)
            return simulation.run(faultMilliseconds: 5000)
        }
        #expect(miss == nil)
    }
}
