import Base
import ClusterMetadata
import SimulationSeeds
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("Replication through the bucket")
struct RelaySimulationTests {
    private func run(_ cluster: RelayedCluster, milliseconds: UInt64) {
        let simulation = cluster.simulation
        if let failure = simulation.run(faultMilliseconds: milliseconds, then: cluster.expectCleanBucket) {
            Issue.record("\(simulation.report(failure, eventCount: 60))")
        }
    }

    /// A cluster in which only the bucket fails, and that checks that no replica leaves the ISR.
    private func steadyCluster(_ seed: UInt64) throws -> RelayedCluster {
        let simulation = try ClusterSimulation(seed: seed, faults: [])
        simulation.hasFewClients = true
        simulation.settingChanges["dmq.replica.stream.enable"] = "true"
        simulation.settingChanges["replica.lag.time.max.ms"] = "1200"
        var whole: Set<Int> = []
        simulation.addCheck { [unowned simulation] _ in
            let partitions = simulation.metadata.topics[ClusterSimulation.topic]?.partitions ?? []
            for (index, partition) in partitions.enumerated() {
                if partition.inSyncReplicas.count == 3 {
                    whole.insert(index)
                } else if whole.contains(index) {
                    simulation.fail("a replica of partition \(index) has left the ISR")
                }
            }
        }
        return RelayedCluster(simulation)
    }

    @Test("No record is lost or reordered while the bucket, nodes, disks and links fail")
    func allFaults() throws {
        var downloadCount: Int64 = 0
        for seed in Seeds.range(debug: 1, release: 15) {
            let cluster = RelayedCluster(try ClusterSimulation(seed: seed))
            cluster.slowMilliseconds = 400
            run(cluster, milliseconds: 3000)
            downloadCount += cluster.downloadCount
        }
        #expect(downloadCount > 0)
    }

    @Test("No replica leaves the ISR while only the bucket fails")
    func bucketFaults() throws {
        for seed in Seeds.range(debug: 1, release: 10) {
            let cluster = try steadyCluster(seed)
            cluster.store.faultOdds = 20
            cluster.slowMilliseconds = seed % 2 == 0 ? 5000 : 250
            run(cluster, milliseconds: 6000)
            #expect(cluster.downloadCount > 0)
        }
    }

    @Test("A broker uploads at most once in an interval, and not while it is idle")
    func uploadRate() throws {
        for seed in Seeds.range(debug: 1, release: 4) {
            let cluster = try steadyCluster(seed)
            cluster.store.faultOdds = .max
            cluster.simulation.settingChanges["dmq.replica.bucket.interval.ms"] = "50"
            cluster.simulation.settingChanges["dmq.replica.bucket.object.bytes"] = "4MiB"
            run(cluster, milliseconds: 3000)
            let gaps = cluster.uploadTimes.values.flatMap { times in zip(times.dropFirst(), times).map(-) }
            #expect(gaps.count > 10 && gaps.allSatisfy { $0 >= 50_000_000 })
            let last = try #require(cluster.uploadTimes.values.joined().max())
            #expect(cluster.simulation.clock.monotonicNanoseconds() - last > 2_000_000_000)
        }
    }
}
