import RecordFormat
import SimulationSeeds
import Testing

@testable import LogStorage

@Suite("Whole nodes with damaged files and disks that are rolled back")
struct DamageSimulationTests {
    @Test("the last intact copy of a record stays, and all copies become whole")
    func keepsIntactCopies() throws {
        let seeds = Seeds.range(debug: 2, release: 24)
        var (damagedCount, rolledBackCount) = (0, 0)
        for seed in seeds {
            let cluster = try DamageSimulation(seed: seed)
            if let failure = cluster.run() {
                Issue.record(
                    "\(cluster.simulation.report(failure, eventCount: seeds.count == 1 ? .max : 80))")
            }
            damagedCount += cluster.counts.damaged
            rolledBackCount += cluster.counts.rolledBack
        }
        print("\(seeds.count) seeds: \(damagedCount) damaged files, \(rolledBackCount) disks rolled back")
        if seeds.count > 20 { #expect(damagedCount > seeds.count && rolledBackCount > 0) }
    }

    /// - Parameter plant: changes a log of the topic after each turn of its node.
    private func expectFinding(_ text: String, _ plant: @escaping (PartitionLog, SimulatedNode) -> Void)
        throws
    {
        var others: [String] = []
        for seed in 1...20 as ClosedRange<UInt64> {
            let cluster = try DamageSimulation(seed: seed, hasOtherFaults: false)
            cluster.simulation.plantInNode = { node in
                for log in TieredCluster.partitions.compactMap(node.log) { plant(log, node) }
            }
            guard let failure = cluster.run() else { continue }
            if failure.contains(text) { return }
            others.append(failure)
        }
        Issue.record("not found: \(text); instead: \(others)")
    }

    @Test("a leader that moves its log start behind its damage is found")
    func plantedLogStart() throws {
        try expectFinding("the last intact copy") { log, node in
            guard let end = log.repairs.damagedRanges.last?.upperBound, node.leader(of: log.partition) != nil
            else {
                return
            }
            try? log.advanceLogStart(to: min(end, log.highWatermark))
        }
    }

    @Test("a node that forgets the damage that it has found is found")
    func plantedForgetting() throws {
        try expectFinding("still damaged") { log, _ in
            for segment in log.segments.all where segment.health.isDamaged {
                (segment.health.faults, segment.health.defect) = ([], nil)
                log.cleaning.cancelRound()
            }
        }
    }

    @Test("a wrong checksum of an intact index is found")
    func plantedFalseAlarm() throws {
        try expectFinding("false alarm") { log, _ in
            if log.segmentCount > 1 { log.segments[0].health.digests?.times.checksum = 1 }
        }
    }
}
