import RecordFormat
import SimulationSeeds
import Testing

@testable import RaftController

private let seeds = Seeds.range(debug: 3, release: 20)

@Suite("A quorum of controllers")
struct QuorumTests {
    @Test("loses nothing it has answered, and all images are equal at equal offsets")
    func faults() throws {
        var (crashes, partitions, leaders, answers, comparisons, changes) = (0, 0, 0, 0, 0, 0)
        for seed in seeds {
            let simulation = QuorumSimulation(
                seed: seed, voterCount: seed % 3 == 0 ? 5 : 3, observerCount: seed % 2 == 0 ? 1 : 0,
                knowsDisks: seed % 4 != 1)
            do {
                try simulation.run(12_000)
                try simulation.settle()
            } catch {
                for line in simulation.sink.lines { print(line.text) }
                throw error
            }
            crashes += simulation.crashCount
            partitions += simulation.partitionCount
            leaders += simulation.checker.deciders.count
            answers += simulation.checker.promises.value.answeredCount
            comparisons += simulation.checker.comparedCount
            changes += simulation.voterChanges.value
        }
        // So that it is known that something has happened.
        #expect(min(crashes, partitions) > seeds.count)
        #expect(min(leaders, changes) > seeds.count)
        #expect(min(answers, comparisons) > seeds.count * 30)
    }

    @Test("elects a leader in well under a second, and another when that one is gone", arguments: 1...10)
    func failover(seed: UInt64) throws {
        let simulation = QuorumSimulation(seed: seed, snapshotByteCount: 1 << 20)
        simulation.isCalm = true
        let first = try simulation.run(atMost: 3000) { simulation.active != nil }
        #expect(first < 1000)
        try simulation.run(300)
        let leader = try #require(simulation.active)
        leader.crash()
        leader.restartAt = .max
        let second = try simulation.run(atMost: 3000) { simulation.active != nil }
        #expect(second < 1500)
    }

    @Test("a follower that is left alone does not log its leader again after each pre-vote")
    func quiet() throws {
        let simulation = QuorumSimulation(seed: 1, snapshotByteCount: 1 << 20)
        simulation.isCalm = true
        try simulation.run(atMost: 3000) { simulation.active != nil }
        try simulation.run(300)
        func logged() -> Int { simulation.sink.lines(containing: "level=info", "takes part").count }
        #expect(logged() == 2)
        let follower = try #require(simulation.nodes.first { $0 !== simulation.active })
        for node in simulation.nodes where node !== follower {
            node.crash()
            node.restartAt = .max
        }
        try simulation.run(10_000)
        #expect(logged() == 2)
    }

    @Test("has another active controller within 150 ms when the process of the first is killed")
    func killed() throws {
        for seed in 1...20 as ClosedRange<UInt64> {
            let simulation = QuorumSimulation(
                seed: seed, voterCount: seed % 4 == 0 ? 5 : 3, snapshotByteCount: 1 << 20)
            simulation.isCalm = true
            try simulation.run(atMost: 3000) { simulation.active != nil }
            try simulation.run(300)
            let leader = try #require(simulation.active)
            leader.restartAt = .max
            leader.kill()
            let time = try simulation.run(atMost: 3000) { simulation.active != nil }
            #expect(time < 150, "seed \(seed)")
        }
    }

    @Test(
        "goes on without a leader that stands still, which decides nothing when it wakes", arguments: 1...10)
    func pause(seed: UInt64) throws {
        let simulation = QuorumSimulation(seed: seed, snapshotByteCount: 1 << 20)
        simulation.isCalm = true
        try simulation.run(atMost: 3000) { simulation.active != nil }
        try simulation.run(300)
        let leader = try #require(simulation.active)
        let answered = simulation.checker.promises.value.answeredCount
        leader.pausedUntil = .max
        try simulation.run(atMost: 3000) {
            simulation.nodes.contains { $0.id != leader.id && $0.process?.controller.isActive == true }
        }
        try simulation.run(atMost: 3000) { simulation.checker.promises.value.answeredCount > answered + 10 }
        leader.pausedUntil = 0
        try simulation.run(atMost: 100) { leader.process?.controller.isActive == false }
        try simulation.settle()
    }
}
