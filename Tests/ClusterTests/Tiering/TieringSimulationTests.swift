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

    /// It uploads all the time, so that faults meet each step.
    private func busyCluster(seed: UInt64, faults: [ClusterFault]?) throws -> TieredCluster {
        let cluster = try TieredCluster(seed: seed, faults: faults)
        cluster.simulation.settingChanges["dmq.remote.upload.interval.ms"] = "40"
        cluster.simulation.settingChanges["remote.log.manager.task.interval.ms"] = "20"
        return cluster
    }

    private func run(_ faults: [ClusterFault]?) throws {
        let seeds = Seeds.range(debug: 1, release: 3)
        var uploadCount = 0
        for seed in seeds {
            let cluster = try busyCluster(seed: seed, faults: faults)
            if let failure = cluster.run(milliseconds: 4000) { Issue.record("\(failure)") }
            uploadCount += cluster.uploadCount
        }
        // In some runs no node stays up for long.
        if seeds.count > 2 { #expect(uploadCount > 0) }
    }

    private func expectFinding(
        _ text: String, milliseconds: UInt64 = 20_000, _ plant: (TieredCluster) -> Void
    ) throws {
        for seed in 1...3 as ClosedRange<UInt64> {
            let cluster = try busyCluster(seed: seed, faults: [])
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
