import Base
import RaftConsensus
import SimulationSeeds
import Testing

@Suite struct RaftSimulationTests {
    @Test("a quorum keeps its promises under faults, and goes on when they end")
    func quorum() {
        var broken: [String] = []
        var committed = 0
        for seed in Seeds.range(debug: 80, release: 1000) where broken.count < 3 {
            let simulation = RaftSimulation(seed: seed)
            if let violation = simulation.run() {
                broken.append("seed \(seed): \(violation)")
            }
            committed += simulation.checker.committedCount
        }
        #expect(broken == [])
        #expect(committed > 0)
    }

    @Test("a quorum whose messages take longer than its time-outs waits longer, and elects seldom")
    func slowness() throws {
        for seed in 1...20 as ClosedRange<UInt64> {
            let simulation = RaftSimulation(seed: 4 * seed)
            simulation.hasFaults = false
            simulation.maximumDelay = 300 * RaftSimulation.millisecond
            try simulation.run(until: 95_000 * RaftSimulation.millisecond)
            let epoch = simulation.replicas.compactMap(\.node?.promise.epoch.rawValue).max() ?? 0
            // Where time-outs do not grow, most of these quorums come to a hundred epochs and more.
            #expect(epoch <= 35, "seed \(seed): \(simulation.summary)")
            #expect(simulation.checker.committedEnd > 0)
        }
    }
}
