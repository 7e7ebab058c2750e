import Foundation
import KafkaProtocol
import RecordFormat
import SimulationKit
import SimulationSeeds
import Testing

@Suite("Damage or an operator's mistake, together with a second event")
struct PairTests {
    /// `DMQ_PAIRS` is `all`, or a regular expression for names such as `oldBit/crashAll-213`.
    private func selection(seed: UInt64) throws -> [EventPair] {
        guard let pattern = ProcessInfo.processInfo.environment["DMQ_PAIRS"] else {
            return EventPair.sample(seed: seed)
        }
        let regex = try Regex(pattern == "all" ? "." : pattern)
        return EventPair.all.filter { $0.name.contains(regex) }
    }

    @Test("each acknowledged record that a disk had intact is served, or set aside and reported")
    func pairs() throws {
        for seed in Seeds.range(1, cost: 1000) {
            let pairs = try selection(seed: seed)
            #expect(!pairs.isEmpty, "DMQ_PAIRS matches no pair")
            for pair in pairs {
                let replay = "DMQ_FIRST_SEED=\(seed) DMQ_PAIRS='^\(pair.name)$'"
                // A violated invariant ends the process, so the name is written first, without a buffer.
                FileHandle.standardError.write(Data("\(replay)\n".utf8))
                let (problems, trace) = try pair.run(seed: seed)
                if problems.isEmpty { continue }
                let events =
                    pairs.count > 1
                    ? [] : trace.filter { Seeds.requestedCount == 1 || !$0.contains("level=info") }
                Issue.record("\(([replay] + problems + events).joined(separator: "\n"))")
            }
        }
    }

    @Test(
        "pairs that once failed pass",
        arguments: [
            // Records above the compacted part are given up after that part was copied from a shorter log.
            "copiedLive/peer-folderRemoved",
            // A scrub must not take the missing end of a compacted segment for Kafka's work.
            "recentSegmentRemoved/also-inventoryRemoved",
            // Summaries that a full disk has refused are written when it has room again.
            "earlierSnapshot-1/fullDisk",
            // The report stays when its records make room for appends.
            "journalCut/retentionOnFullDisk",
        ])
    func formerFailure(_ name: String) throws {
        let pair = try #require(EventPair.all.first { $0.name == name })
        #expect(try pair.run(seed: 1).problems == [])
    }

    @Test("deleted records, a false report of loss and a folder that outlasts its topic are found")
    func plantedFaults() throws {
        let (problems, _) = try EventPair(first: .nothing, second: .crashAll([1, 2, 3])).run(seed: 1) { run in
            let request = DeleteRecordsRequest(
                topics: [.init(name: "plain1", partitions: [.init(partitionIndex: 0, offset: Offset(3))])],
                timeoutMilliseconds: 1000)
            try run.cluster.site.insist(request, 2)
            // The folder is outside the log directory, so that no node removes it.
            let folder = "/other/plain1-0.\(String(repeating: "7", count: 32))-stray"
            run.simulation.machine(1).disk.plant("\(folder)/set-aside.properties", Array("loss=true\n".utf8))
            run.simulation.settleMilliseconds = 500
        }
        let expected = [
            "plain1: b1 does not serve [0-2]", "reports a loss without damage",
            "plain1: at the end, health is silent about [0-2]", "go with their topics",
        ]
        #expect(
            problems.count == expected.count && zip(problems, expected).allSatisfy { $0.contains($1) },
            "\(problems)")
    }

    @Test("only records after a hole above the recovery point may be set aside, and only with a report")
    func exception() {
        let batches = (0..<4 as Range<Int64>).flatMap { offset in
            let batch = TestBatches.batch(baseOffset: offset)
            return FoundBatch.all(in: [UInt8](copying: batch.bytes))
        }
        func problems(recoveryPoint: Int64, kept: Range<Int>, reportsLoss: Bool) -> [String] {
            let copy = FoundCopy(
                node: 1, segments: [0, 2, 3].map { batches[$0] }, recoveryPoint: recoveryPoint)
            let owed = OwedRecords(
                TopicShape.all[0], committed: batches.flatMap(\.entries), original: batches, copies: [copy],
                unbrokenEnd: copy.unbrokenEnd(replaysJournal: true))
            let folder = FoundSetAside(
                name: "", partition: nil, reportsLoss: reportsLoss, batches: Array(batches[kept]))
            return owed.problems(
                in: .init(position: Offset(1), entries: batches[0].entries), setAside: [folder])
        }
        #expect(problems(recoveryPoint: 1, kept: 2..<4, reportsLoss: true).isEmpty)
        #expect(problems(recoveryPoint: 2, kept: 2..<4, reportsLoss: true) == ["does not serve [2-3]"])
        #expect(
            problems(recoveryPoint: 1, kept: 2..<3, reportsLoss: true) == [
                "neither serves nor has set aside [3]"
            ])
        #expect(
            problems(recoveryPoint: 1, kept: 2..<4, reportsLoss: false) == [
                "reports no loss for the set-aside [2-3]"
            ])
    }
}
