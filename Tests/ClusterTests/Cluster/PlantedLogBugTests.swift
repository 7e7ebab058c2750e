import RecordFormat
import Replication
import SimulationKit
import Testing

@testable import LogStorage

/// Each test undoes a protection of the storage engine from outside.
@Suite("Bugs of the storage engine in whole nodes")
struct PlantedLogBugTests {
    private func expectFinding(_ text: String, _ fault: ClusterFault, _ plant: (ClusterSimulation) -> Void)
        throws
    {
        for seed in 1...20 as ClosedRange<UInt64> {
            let simulation = try ClusterSimulation(seed: seed, faults: [fault])
            plant(simulation)
            guard let failure = simulation.run(faultMilliseconds: 3000) else { continue }
            #expect(failure.contains(text), "seed \(seed)")
            return
        }
        Issue.record("not found: \(text)")
    }

    @Test("a deleted key is found on a follower if logs forget their purges")
    func forgetsPurges() throws {
        try expectFinding("whose key was deleted", .deleteKeys) { simulation in
            // The scrubber rightly reports that the file has another offset than the log.
            for server in simulation.servers { server.wasEverDamaged = true }
            // Only leaders forget: a follower would write the offset again and again instead of appending.
            simulation.plantInNode = { node in
                let partition = KeyWriter.Topic.state.partition
                guard node.replicas(with: partition).role(of: partition) == .leader else {
                    return
                }
                node.log(of: partition)?.cleaning.purgedEndOffset = .zero
            }
        }
    }

    @Test("records that are not on the disk are found if recovery reads the page cache")
    func readsPageCache() throws {
        try expectFinding("from the page cache", .failSync) { simulation in
            for server in simulation.servers { server.disk.keepsLostPages = true }
        }
    }
}
