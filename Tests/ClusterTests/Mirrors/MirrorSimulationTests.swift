import KafkaProtocol
import RecordFormat
import SimulationSeeds
import Testing

@Suite("Two simulated clusters, of which one mirrors the other")
struct MirrorSimulationTests {
    private let seeds = Seeds.range(debug: 1, release: 3)

    @Test("after a promotion the copy equals the source and the group continues, also after two reversals")
    func promotion() throws {
        for seed in seeds {
            let pair = try MirroredClusters(seed: seed)
            let failure = pair.run(milliseconds: 2_500) {
                var (source, target) = (pair.first, pair.second)
                for generation: Int64 in 1...2 {
                    let ends = try pair.promote(target, from: source)
                    try pair.check(try source.write(as: 9_000 + generation).code == .none, "no record to cut")
                    try pair.reverse(source, to: target, at: ends, generation: generation)
                    swap(&source, &target)
                }
                try pair.promote(target, from: source)
            }
            #expect(failure == nil)
        }
    }

    @Test("a failover under load leaves a prefix of the source without open transactions, and a way back")
    func failover() throws {
        var abortedCount: Int64 = 0
        for seed in seeds {
            let pair = try MirroredClusters(seed: seed)
            pair.failOverUnderLoad(after: 1_500)
            let failure = pair.run(milliseconds: 3_000) {
                let ends = try pair.checkPromoted(pair.second, from: pair.first)
                try pair.reverse(pair.first, to: pair.second, at: ends, generation: 1)
                try pair.promote(pair.first, from: pair.second)
            }
            #expect(failure == nil)
            abortedCount += pair.abortedCount
        }
        #expect(abortedCount > 0 || seeds.count == 1, "no failover has met an open transaction")
    }

    @Test(
        "a planted bug is found",
        arguments: zip(
            MirroredClusters.Bug.allCases, ["the copy differs", "does not continue", "is writable"]))
    func planted(bug: MirroredClusters.Bug, message: String) throws {
        let pair = try MirroredClusters(seed: 2, bug: bug)
        let failure = pair.run(milliseconds: 1_500) { try pair.promote(pair.second, from: pair.first) }
        #expect(failure?.contains(message) == true, "\(failure ?? "nothing")")
    }
}
