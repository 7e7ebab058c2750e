import SimulationSeeds
import Testing

@Suite("Moves between lanes in whole nodes")
struct LaneMoveSimulationTests {
    private func run(_ seed: UInt64, _ faults: [ClusterFault]) throws -> [String] {
        let simulation = try ClusterSimulation(seed: seed, faults: faults)
        let failure = simulation.run(faultMilliseconds: 2000)
        let lines = simulation.trace.all
        #expect(failure == nil, "seed \(seed):\n\(lines.suffix(80).joined(separator: "\n"))")
        return lines
    }

    private func countMoves(_ lines: [String]) -> Int {
        lines.count { $0.contains("partition moved to another lane") }
    }

    @Test("moves alone change no leader and no in-sync replicas")
    func quiet() throws {
        for seed in Seeds.range(1, cost: 10) {
            let lines = try run(seed, [.moveLane])
            #expect(countMoves(lines) > 10, "seed \(seed)")
            // The trace has a line for each decision about a partition. The first ones set it up.
            func isDecision(_ line: String) -> Bool { line.contains("events-") && line.contains(": leader ") }
            let setUp = lines.prefix { !$0.contains("partition moved to another lane") }
            #expect(setUp.count(where: isDecision) >= 3, "seed \(seed)")
            #expect(lines.dropFirst(setUp.count).filter(isDecision) == [], "seed \(seed)")
        }
    }

    @Test(
        "moves lose nothing together with other faults",
        arguments: [
            [ClusterFault.kill, .losePower, .loseAllPower, .crashInChange, .stop],
            [.moveLeader, .moveReplica, .moveLog, .deleteTopic, .deleteRecords, .compact],
            [.slowDisk, .fullDisk, .failSync, .pause, .isolate],
        ])
    func mixed(_ faults: [ClusterFault]) throws {
        for seed in Seeds.range(1, cost: 10) { _ = try run(seed, faults + [.moveLane]) }
    }
}
