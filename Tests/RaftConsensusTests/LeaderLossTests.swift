import Base
import RaftConsensus
import SimulationSeeds
import Testing

/// What voters do when the leader closes its connections: with the time-outs of the product, in virtual time.
@Suite struct LeaderLossTests {
    private static let millisecond = RaftSimulation.millisecond

    /// A quorum without faults, whose leader has committed records that not all voters need to have.
    private func quorum(_ seed: UInt64, voters: Int) throws -> (RaftSimulation, leader: SimulatedReplica) {
        let simulation = RaftSimulation(seed: seed, voters: voters, configured: RaftConfiguration())
        simulation.hasFaults = false
        simulation.maximumDelay = Self.millisecond
        try simulation.run(until: 5_000 * Self.millisecond) {
            simulation.settledLeader != nil && simulation.now > 1_500 * Self.millisecond
        }
        for _ in 0..<3 { try simulation.propose() }
        let moment = simulation.now + simulation.draw(30 * Self.millisecond)
        try simulation.run(until: moment)
        return (simulation, try #require(simulation.settledLeader, "seed \(seed): \(simulation.summary)"))
    }

    @Test("when the leader's process is killed another one leads within 150 ms", arguments: [3, 5])
    func killed(voters: Int) throws {
        var times: [Int64] = []
        var splitCount = 0
        let seeds = Seeds.range(debug: 300, release: 5000)
        for seed in seeds {
            let (simulation, leader) = try quorum(seed, voters: voters)
            let epoch = try #require(leader.node?.promise.epoch)
            let begin = simulation.now
            simulation.kill(leader, restarts: false)
            try simulation.run(until: begin + 5_000 * Self.millisecond) { simulation.settledLeader != nil }
            let next = try #require(simulation.settledLeader, "seed \(seed): \(simulation.summary)")
            times.append((simulation.now - begin) / Self.millisecond)
            if next.node?.promise.epoch != epoch.next { splitCount += 1 }
        }
        times.sort()
        let summary = "median \(times[times.count / 2]) ms, longest \(times[times.count - 1]) ms"
        #expect(times[times.count - 1] < 150, "\(summary)")
        #expect(times[times.count / 2] < 60, "\(summary)")
        // About one election in a thousand is split; the bound leaves room for the luck of the seeds.
        #expect(splitCount * 100 <= seeds.count, "\(splitCount) split votes")
    }

    @Test("with round trips of 150 ms one election replaces the leader", arguments: [3, 5], [true, false])
    func distant(voters: Int, isKilled: Bool) throws {
        var splitCount = 0
        let seeds = Seeds.range(debug: 40, release: 1000)
        for seed in seeds {
            let (simulation, leader) = try quorum(seed, voters: voters)
            let epoch = try #require(leader.node?.promise.epoch)
            simulation.distance = 75 * Self.millisecond
            try simulation.run(until: simulation.now + simulation.draw(1_000 * Self.millisecond))
            for other in simulation.replicas where !isKilled {
                simulation.blocked.formUnion([[leader.id, other.id], [other.id, leader.id]])
            }
            if isKilled { simulation.kill(leader, restarts: false) }
            func next() -> SimulatedReplica? {
                simulation.replicas.first { $0.id != leader.id && $0.node?.hasCommittedItsEpoch == true }
            }
            try simulation.run(until: simulation.now + 5_000 * Self.millisecond) { next() != nil }
            if next()?.node?.promise.epoch != epoch.next { splitCount += 1 }
        }
        // Among five, a pre-vote can be won without the rival, while that syncs its own vote.
        #expect(splitCount <= (voters == 3 ? 0 : seeds.count / 20))
    }

    @Test("a voter that asks for votes and receives nothing does not keep the others from electing")
    func deafRival() throws {
        for seed in Seeds.range(debug: 20, release: 300) {
            let (simulation, leader) = try quorum(seed, voters: 5)
            let deaf = try #require(simulation.replicas.first { $0.id != leader.id })
            simulation.distance = 75 * Self.millisecond
            for other in simulation.replicas { simulation.blocked.insert([other.id, deaf.id]) }
            simulation.kill(leader, restarts: false)
            try simulation.run(until: simulation.now + 5_000 * Self.millisecond) {
                simulation.settledLeader != nil
            }
            #expect(simulation.settledLeader != nil, "seed \(seed): \(simulation.summary)")
        }
    }

    @Test("a leader that is silent, and refuses nothing, is replaced after the fetch time-out")
    func silent() throws {
        for seed in Seeds.range(debug: 30, release: 300) {
            let (simulation, leader) = try quorum(seed, voters: 3)
            let begin = simulation.now
            for other in simulation.replicas where other.id != leader.id {
                simulation.blocked.formUnion([[leader.id, other.id], [other.id, leader.id]])
            }
            func next() -> SimulatedReplica? {
                simulation.replicas.first { $0.id != leader.id && $0.node?.hasCommittedItsEpoch == true }
            }
            try simulation.run(until: begin + 5_000 * Self.millisecond) { next() != nil }
            let time = simulation.now - begin
            #expect(next() != nil, "seed \(seed): \(simulation.summary)")
            // Its last answer came up to a fetch's longest wait before.
            #expect(time > 290 * Self.millisecond, "seed \(seed)")
        }
    }

    @Test("a leader that closes its connections, and takes new ones, keeps its lead")
    func reconnected() throws {
        for seed in Seeds.range(debug: 30, release: 300) {
            let (simulation, leader) = try quorum(seed, voters: 3)
            let epoch = leader.node?.promise.epoch
            for _ in 0..<20 {
                simulation.disconnect(leader)
                try simulation.run(until: simulation.now + 60 * Self.millisecond)
            }
            #expect(leader.isLeader, "seed \(seed)")
            #expect(leader.node?.promise.epoch == epoch)
        }
    }

    @Test("a leader that refuses one follower only keeps its lead, and the follower finds it again")
    func refusesOne() throws {
        for seed in Seeds.range(debug: 30, release: 300) {
            let (simulation, leader) = try quorum(seed, voters: 3)
            let epoch = leader.node?.promise.epoch
            let follower = try #require(simulation.replicas.first { $0.id != leader.id })
            simulation.disconnect(leader)
            simulation.refused = [[follower.id, leader.id]]
            try simulation.run(until: simulation.now + 3_000 * Self.millisecond)
            #expect(follower.node?.hasLostLeader == true)
            simulation.refused = []
            try simulation.propose()
            try simulation.run(until: simulation.now + 1_000 * Self.millisecond)
            #expect(leader.isLeader, "seed \(seed)")
            #expect(simulation.replicas.allSatisfy { $0.node?.promise.epoch == epoch }, "seed \(seed)")
            #expect(follower.node?.hasLostLeader == false)
            #expect(follower.applied.offset == leader.applied.offset)
        }
    }
}

extension RaftSimulation {
    /// The leader, if something of its epoch is committed: its controller is active then.
    fileprivate var settledLeader: SimulatedReplica? {
        replicas.first { $0.node?.hasCommittedItsEpoch == true }
    }
}
