import Base
import ClusterMetadata
import RecordFormat
import Testing

@testable import RaftController

@Suite("Voters that have gone on from older volumes")
struct SecondHistoryTests {
    /// Runs with the same seed are equal up to the first kill, like a volume and its snapshot.
    private func history(seed: UInt64, elections: Int, without absent: [Int32]) throws -> QuorumSimulation {
        let simulation = try QuorumSimulation.formed(seed: seed, observerCount: 1)
        for _ in 0..<elections {
            for node in simulation.nodes {
                node.kill()
                node.restartAt = absent.contains(node.id) ? .max : simulation.now + UInt64(absent.count) << 20
            }
            try simulation.run(atMost: 10_000) { simulation.active != nil }
            try simulation.run(300)
        }
        try simulation.run(300)
        return simulation
    }

    @Test("a voter and an observer of the first history halt unchanged", arguments: [0, 1, 2, 8], [1, 2])
    func survivors(firstElections: Int, secondElections: Int) throws {
        let seed = UInt64(firstElections * 2 + secondElections)
        let first = try history(seed: seed, elections: firstElections, without: [])
        let second = try history(seed: seed, elections: secondElections, without: [1, 4])
        let epoch = second.active?.process?.controller.epoch
        second.checker.exemptNodes = [1, 4]
        for index in [0, 3] {
            // The voter then knows the elections only from its snapshot.
            if index == 0 { first.nodes[index].process?.controller.writeSnapshot() }
            first.nodes[index].kill()
            second.nodes[index].takeDisk(of: first.nodes[index])
            try second.nodes[index].start()
            let survivor = try #require(second.nodes[index].process?.controller)
            let end = survivor.endOffset
            try second.run(atMost: 10_000) { survivor.failure != nil }
            #expect(survivor.hasOutdatedMajority && survivor.endOffset == end)
        }
        #expect(second.active?.process?.controller.epoch == epoch)
    }

    @Test("a snapshot of an earlier release gets its elections from the log")
    func earlierSnapshot() throws {
        // The election must be so recent that the log has not been trimmed beyond it.
        let simulation = try history(seed: 1, elections: 0, without: [])
        try #require(simulation.active).kill()
        try simulation.run(atMost: 10_000) { simulation.active != nil }
        try simulation.run(50)
        let node = try #require(simulation.active)
        let before = try #require(node.process?.controller)
        let (known, end) = (
            before.committed.elections, try #require(before.place(of: before.committedOffset))
        )
        try before.quorum.log.snapshots.write(
            before.image, voters: before.quorum.voters.records, MetadataSnapshotID(end),
            lastTimestamp: Timestamp(1),
            now: Timestamp(1))
        node.kill()
        try node.start()
        let found = try #require(node.process?.controller.committed)
        #expect(found.snapshot == MetadataSnapshotID(end) && found.elections.suffix(1) == known.suffix(1))
    }

    /// The checksum of an election is its epoch, except in the epoch `foreign`.
    private func elections(_ starts: [Int64: Int64], end: Int64, foreign: Int64 = 0) -> ElectionHistory {
        var numbers = [end]
        for (epoch, offset) in starts.sorted(by: <) {
            numbers += [offset, epoch << 32 | (epoch == foreign ? 0xffff_ffff : epoch)]
        }
        let history = ElectionHistory(numbers: numbers)
        #expect(history.numbers == numbers)
        return history
    }

    @Test("histories contradict each other only where both are known")
    func comparison() {
        let own = elections([3: 10, 5: 20], end: 30)
        let cases = [
            (elections([1: 0, 3: 10], end: 20), false), (elections([5: 20, 6: 30], end: 90), false),
            (elections([1: 0], end: 10), false), (elections([9: 80], end: 90), false),
            (ElectionHistory(), false),
            (elections([3: 10, 5: 20], end: 30, foreign: 5), true), (elections([3: 10], end: 21), true),
            (elections([6: 29], end: 90), true), (elections([5: 80], end: 90), true),
            (elections([3: 10, 4: 15], end: 16), true), (elections([7: 2], end: 3), true),
        ]
        for (other, contradicts) in cases {
            #expect(
                own.contradicts(other) == contradicts && other.contradicts(own) == contradicts, "\(other)")
        }
    }

    @Test("malformed numbers are no history", arguments: [[], [5], [5, 1], [5, 5, 1], [5, 2, 1, 1, 1]])
    func malformed(numbers: [Int64]) { #expect(ElectionHistory(numbers: numbers) == ElectionHistory()) }

    @Test("a full history forgets its oldest election, and stays valid")
    func limit() throws {
        let full = elections(Dictionary(uniqueKeysWithValues: (1...1000).map { ($0, $0) }), end: 2000)
        let bytes = MetadataBatch.encode(
            control: [.snapshotFooter], timestamp: Timestamp(1), baseOffset: Offset(2000),
            leaderEpoch: LeaderEpoch(1001))
        var longer = full
        longer.addElection(try RecordBatchHeader(parsing: bytes.span.bytes))
        #expect(longer.numbers?.prefix(2) == [2001, 2] && !longer.contradicts(full))
        #expect(ElectionHistory(numbers: longer.numbers) == longer)
    }
}
