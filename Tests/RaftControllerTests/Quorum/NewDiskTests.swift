import ClusterMetadata
import RecordFormat
import SimulationSeeds
import Testing

@testable import RaftController

extension QuorumSimulation {
    /// Voters that were configured by node ID and have found out their disks, without faults.
    static func formed(seed: UInt64, voterCount: Int32 = 3, observerCount: Int32 = 0) throws
        -> QuorumSimulation
    {
        let simulation = QuorumSimulation(
            seed: seed, voterCount: voterCount, observerCount: observerCount, knowsDisks: false)
        simulation.isCalm = true
        try simulation.run(atMost: 5000) { simulation.hasVoters(Array(1...voterCount)) }
        try simulation.run(300)
        return simulation
    }

    /// Whether these nodes are the committed voters, each with the disk that it has now.
    func hasVoters(_ ids: [Int32]) -> Bool {
        guard let controller = active?.process?.controller else { return false }
        let voters = controller.quorum.voters(before: controller.committedOffset).records ?? []
        return voters.map(\.directoryID) == ids.map { nodes[Int($0) - 1].directory }
    }

    func wipe(_ node: QuorumNode) {
        node.kill()
        node.replaceDisk()
        node.restartAt = 0
    }
}

@Suite("Voters with new disks")
struct NewDiskTests {
    @Test("the disks of all voters are replaced in turn, the leader's too", arguments: 1...3)
    func inTurn(seed: UInt64) throws {
        let simulation = try QuorumSimulation.formed(seed: seed)
        for node in simulation.nodes {
            simulation.wipe(node)
            try simulation.run(atMost: 8000) { simulation.hasVoters([1, 2, 3]) }
        }
        try simulation.settle()
        #expect(simulation.active?.process?.controller.image.voterVacancies == [])
        #expect(simulation.active?.process?.controller.quorumReport?.observers.count == 0)
    }

    @Test("under faults, with old disks that return, nothing is lost and the quorum is whole in the end")
    func faults() throws {
        var replacements = 0
        let seeds = Seeds.range(debug: 2, release: 12)
        for seed in seeds {
            let count: Int32 = seed % 3 == 0 ? 5 : 3
            let simulation = try QuorumSimulation.formed(seed: seed, voterCount: count)
            simulation.diskVictim = 1 + Int32(seed % 3)
            simulation.wipe(simulation.nodes[Int(seed % 3)])
            simulation.isCalm = false
            try simulation.run(15_000)
            simulation.isCalm = true
            try simulation.run(atMost: 30_000) { simulation.hasVoters(Array(1...count)) }
            try simulation.settle()
            replacements += simulation.sink.lines(containing: "voter added again").count
        }
        #expect(replacements * 2 >= seeds.count)
    }

    /// A follower has a new disk, its removal is committed, and it cannot reach the leader to be added.
    private func halfWay(seed: UInt64) throws -> (QuorumSimulation, QuorumNode) {
        let simulation = try QuorumSimulation.formed(seed: seed)
        let node = try #require(simulation.nodes.first { $0 !== simulation.active })
        simulation.wipe(node)
        try simulation.run(atMost: 5000) { simulation.active?.process?.controller.voterIDs.count == 2 }
        simulation.cutOff = node.id
        try simulation.run(300)
        return (simulation, node)
    }

    @Test("the next leader completes a replacement that its predecessor has begun")
    func leaderChanges() throws {
        let (simulation, _) = try halfWay(seed: 1)
        try #require(simulation.active).crash()
        simulation.cutOff = nil
        try simulation.run(atMost: 8000) { simulation.hasVoters([1, 2, 3]) }
    }

    @Test("a node that an operator has removed is not added, before or during its replacement")
    func removed() throws {
        let (during, node) = try halfWay(seed: 2)
        during.active?.process?.controller.submit(
            .remove(id: node.id, directoryID: node.directory), within: 1000
        ) { _ in }
        during.cutOff = nil

        let before = try QuorumSimulation.formed(seed: 2)
        before.active?.process?.controller.submit(
            .remove(id: 3, directoryID: before.nodes[2].directory), within: 1000
        ) { _ in }
        try before.run(atMost: 3000) { before.hasVoters([1, 2]) }
        before.wipe(before.nodes[2])
        for simulation in [during, before] {
            try simulation.run(4000)
            #expect(simulation.active?.process?.controller.voterIDs.count == 2)
        }
    }

    @Test("two of five voters return together")
    func twoOfFive() throws {
        let simulation = try QuorumSimulation.formed(seed: 1, voterCount: 5)
        for node in simulation.nodes.prefix(2) { simulation.wipe(node) }
        try simulation.run(atMost: 10_000) { simulation.hasVoters([1, 2, 3, 4, 5]) }
    }

    @Test(
        "without a majority of old disks no leader is elected, and the survivor keeps its log",
        arguments: 1...4)
    func majorityLost(seed: UInt64) throws {
        let simulation = try QuorumSimulation.formed(seed: seed, voterCount: seed == 4 ? 2 : 3)
        let survivor = simulation.nodes[0]
        let committed = try #require(survivor.process?.controller.committedOffset)
        for node in simulation.nodes.dropFirst() { simulation.wipe(node) }
        try simulation.run(4000)
        #expect(simulation.active == nil)
        #expect(try #require(survivor.process?.controller.endOffset) >= committed)
        // They remember that the cluster is not new.
        survivor.kill()
        survivor.restartAt = .max
        try simulation.run(2000)
        #expect(simulation.active == nil)
    }
}
