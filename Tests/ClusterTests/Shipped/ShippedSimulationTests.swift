import SimulationSeeds
import Testing

@Suite("The product as shipped")
struct ShippedSimulationTests {
    /// A run of so many seeds must reach each pair of feature and action.
    private static let longRun = 200

    /// They have found a cut queue with evicted segments, two reads from the disk on a lane, and a replica
    /// of a trimmed and compacted log that never caught up.
    @Test("Seeds that have found faults", arguments: [126, 155, 185, 41656] as [UInt64])
    func knownSeeds(_ seed: UInt64) throws {
        #expect(try ShippedCluster(seed: seed, hasLaterFeatures: false).run() == nil)
    }

    @Test("All features keep their promises beside faults and an operator")
    func featuresAndActions() throws {
        let seeds = Seeds.range(debug: 1, release: 25)
        var counts: [ShippedCluster.Action: [ShippedCluster.Feature: Int]] = [:]
        var downloadCount: Int64 = 0
        for seed in seeds {
            let cluster = try ShippedCluster(seed: seed)
            if let failure = cluster.run() {
                let report = cluster.simulation.report(
                    "\(failure); \(cluster.features.map { "\($0)" })",
                    eventCount: seeds.count == 1 ? .max : 40)
                Issue.record("\(report)")
            }
            downloadCount += cluster.relayed?.downloadCount ?? 0
            for action in cluster.reached {
                for feature in cluster.features { counts[action, default: [:]][feature, default: 0] += 1 }
            }
        }
        print("downloads for replication:", downloadCount)
        #expect(seeds.count < 10 || downloadCount > seeds.count)
        for action in ShippedCluster.Action.allCases {
            let row = ShippedCluster.Feature.allCases.map { (feature: $0, count: counts[action]?[$0] ?? 0) }
            print("reached \(action):", row.map { "\($0.feature) \($0.count)" }.joined(separator: ", "))
            #expect(
                seeds.count < Self.longRun || row.allSatisfy { $0.count > 0 },
                "\(action) has missed a feature")
        }
    }
}
