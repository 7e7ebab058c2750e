import SimulationSeeds
import Testing

@Suite("Tiered storage under faults")
struct TieringSimulationTests {
    private static let crashes: [ClusterFault] = [
        .kill, .pause, .isolate, .moveLeader, .moveReplica, .wipe, .deleteRecords, .moveLane, .repeatRequests,
    ]

    @Test("no record becomes unreadable and no object leaks, with crashes at each step and changes of leader")
    func crashesAndLeaders() throws { try run(Self.crashes) }

    @Test("nor with all faults of the cluster")
    func allFaults() throws { try run(nil) }

    private func run(_ faults: [ClusterFault]?) throws {
        for seed in Seeds.range(debug: 1, release: 3) {
            if let failure = try TieredCluster(seed: seed, faults: faults).run(milliseconds: 3000) {
                Issue.record("\(failure)")
            }
        }
    }

    private func expectFinding(
        _ text: String, milliseconds: UInt64 = 20_000, _ plant: (TieredCluster) -> Void
    ) throws {
        for seed in 1...3 as ClosedRange<UInt64> {
            let cluster = try TieredCluster(seed: seed, faults: [])
            cluster.simulation.hasFewClients = true
            plant(cluster)
            guard let failure = cluster.simulation.run(faultMilliseconds: milliseconds) else { continue }
            #expect(failure.contains(text), "seed \(seed)")
            return
        }
        Issue.record("not found: \(text)")
    }

    @Test("an error in an answer with status 200 that counts as success is found")
    func trustsStatus() throws { try expectFinding("not in the bucket") { $0.store.trustsStatus = true } }

    @Test("an eviction before the commit is found")
    func evictsEarly() throws { try expectFinding("has evicted") { $0.evictsEarly = true } }

    @Test("objects that are never deleted are found")
    func leaks() throws {
        try expectFinding("leftovers", milliseconds: 1200) { $0.store.ignoresDeletions = true }
    }
}
