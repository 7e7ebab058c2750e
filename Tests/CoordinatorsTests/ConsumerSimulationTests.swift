import KafkaProtocol
import SimulationSeeds
import Testing

@testable import Coordinators

@Suite struct ConsumerSimulationTests {
    @Test(
        "no partition ever has two owners, and groups come to rest, whatever happens to their members",
        arguments: Seeds.range(debug: 2, release: 6, cost: 10))
    func consumers(seed: UInt64) throws {
        let simulation = try ConsumerSimulation(seed: seed, isMixed: false)
        try simulation.run(until: 400_000)
        try simulation.settle()
        // Not every seed meets every kind of event. The default seeds must.
        guard Seeds.requestedCount == nil else { return }
        #expect(simulation.crashCount > 1 && simulation.assignmentCount > 100)
        #expect(simulation.refusedStrayCount > 5)
    }

    @Test(
        "groups change their protocol in both directions while clients of both come and go",
        arguments: Seeds.range(debug: 2, release: 6, cost: 10))
    func migrations(seed: UInt64) throws {
        let simulation = try ConsumerSimulation(seed: seed, isMixed: true)
        try simulation.run(until: 400_000)
        try simulation.settle()
        // Not every seed meets every kind of event. The default seeds must.
        guard Seeds.requestedCount == nil else { return }
        #expect(simulation.crashCount > 1 && simulation.migrationCount > 1 && simulation.strayCount > 10)
    }

    @Test("a run is the same whenever it is run")
    func replayable() throws {
        // All at a time, so that their tables lie at different places: the order of a dictionary's keys is
        // made of that.
        let simulations = try (0..<3).map { _ in try ConsumerSimulation(seed: 99, isMixed: true) }
        for simulation in simulations { try simulation.run(until: 120_000) }
        for simulation in simulations.dropFirst() {
            #expect(simulation.eventCount == simulations[0].eventCount)
            #expect(simulation.log.records == simulations[0].log.records)
        }
    }
}
