import SimulationSeeds
import Testing

@Suite("Replicas under faults")
struct ReplicationSimulationTests {
    @Test("acknowledged records survive crashes, elections and a bad network, and all replicas come to agree")
    func faults() throws {
        var broken: [String] = []
        var acknowledged = 0
        for seed in Seeds.range(debug: 6, release: 20) where broken.count < 3 {
            let simulation = try ReplicationSimulation(seed: seed)
            if let failure = simulation.run() {
                let lines = simulation.trace.suffix(60) + simulation.sink.lines(atLeast: .error).suffix(5)
                broken.append("seed \(seed): \(failure)\n\(lines.joined(separator: "\n"))")
            }
            acknowledged += simulation.checker.acknowledged.reduce(0) { $0 + $1.count }
        }
        #expect(broken.isEmpty, "\(broken.joined(separator: "\n\n"))")
        #expect(acknowledged > 0)
    }

    @Test("a seed runs in the same way again")
    func replay() throws {
        let runs = try (0..<2).map { _ in
            let simulation = try ReplicationSimulation(seed: 4)
            _ = simulation.run(faultMilliseconds: 1000, calmMilliseconds: 300)
            return simulation.trace + ["\(simulation.eventCount) events"]
        }
        #expect(runs[0] == runs[1])
    }

    @Test("a planted bug is found", arguments: PlantedBug.allCases)
    func planted(_ bug: PlantedBug) throws {
        let miss = try Seeds.miss(bug.symptom, in: 1...200) {
            try ReplicationSimulation(seed: $0, bug: bug).run(faultMilliseconds: 1000)
        }
        #expect(miss == nil)
    }
}
