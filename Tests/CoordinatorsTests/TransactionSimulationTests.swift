import SimulationSeeds
import Testing

@testable import Coordinators

@Suite struct TransactionSimulationTests {
    @Test(
        "a transaction has one outcome in all partitions, whatever becomes of clients, network and broker",
        arguments: [Int16(0), 2], Seeds.range(debug: 2, release: 7, cost: 10))
    func random(version: Int16, seed: UInt64) throws {
        let simulation = try TransactionSimulation(seed: seed, version: version)
        try simulation.run(until: 200_000)
        #expect(try simulation.settle() == [])
        // Not every seed meets every kind of event. The default seeds must.
        guard Seeds.requestedCount == nil else { return }
        #expect(simulation.crashCount > 2 && simulation.fencedCount > 2)
        #expect(simulation.committedCount > 50 && simulation.told.count > 50)
        #expect(simulation.questionCount > 100)
    }

    @Test("without transaction verification the simulation finds a partial transaction")
    func canary() throws {
        let isFound = try (UInt64(1)...20).contains { seed in
            let simulation = try TransactionSimulation(seed: seed, version: 0, isVerified: false)
            try simulation.run(until: 200_000)
            return try simulation.settle().contains { $0.contains(" is torn: ") }
        }
        #expect(isFound)
    }

    @Test("a run is the same whenever it is run")
    func replayable() throws {
        // All at a time, so that their tables lie at different places: the order of a dictionary's keys is
        // made of that.
        let simulations = try (0..<3).map { _ in try TransactionSimulation(seed: 99, version: 2) }
        for simulation in simulations { try simulation.run(until: 60_000) }
        for simulation in simulations.dropFirst() {
            #expect(simulation.eventCount == simulations[0].eventCount)
            #expect(simulation.log.records == simulations[0].log.records)
        }
    }
}
