import SimulationSeeds
import Testing

@testable import RaftController

private let seeds = Seeds.range(debug: 4, release: 15)

@Suite("Sessions, leases and keys on a quorum")
struct CoordinationQuorumTests {
    @Test("are linearizable, whatever happens to controllers, disks and the network")
    func linearizable() throws {
        var answeredCount = 0
        for seed in seeds {
            let simulation = QuorumSimulation(seed: seed, voterCount: seed % 4 == 0 ? 5 : 3)
            let users = CoordinationUsers(seed: seed, clock: simulation.clock)
            simulation.users = users
            do {
                try simulation.run(8_000)
                try simulation.settle()
            } catch {
                for line in simulation.sink.lines { print(line.text) }
                throw error
            }
            answeredCount += users.answeredCount
            #expect(users.inexplicable() == [], "seed \(seed)")
        }
        #expect(answeredCount > seeds.count * 100)
    }

    /// Users ask a leader that is cut off as well as the one that follows it.
    private func usersOfTwoLeaders(seed: UInt64, readingCarelessly: Bool) throws -> CoordinationUsers {
        let simulation = QuorumSimulation(seed: seed)
        let users = CoordinationUsers(seed: seed, clock: simulation.clock)
        users.readsCarelessly = readingCarelessly
        simulation.users = users
        simulation.isCalm = true
        try simulation.run(atMost: 3000) { simulation.active != nil }
        try simulation.run(300)
        let leader = try #require(simulation.active)
        simulation.cutOff = leader.id
        try simulation.run(atMost: 5000) {
            simulation.nodes.contains { $0.id != leader.id && $0.process?.controller.isActive == true }
        }
        try simulation.run(500)
        simulation.cutOff = nil
        try simulation.settle()
        return users
    }

    @Test("are linearizable where a leader that was cut off is asked beside the next one", arguments: 1...5)
    func twoLeaders(seed: UInt64) throws {
        #expect(try usersOfTwoLeaders(seed: seed, readingCarelessly: false).inexplicable() == [])
    }

    @Test("are seen not to be when controllers answer without asking the quorum")
    func careless() throws {
        let isCaught = try (1...20).contains { seed in
            try !usersOfTwoLeaders(seed: UInt64(seed), readingCarelessly: true).inexplicable().isEmpty
        }
        #expect(isCaught)
    }
}
