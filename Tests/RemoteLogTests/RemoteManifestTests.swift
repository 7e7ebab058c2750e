import Base
import LogStorage
import RecordFormat
import Testing

@testable import RemoteLog

@Suite struct RemoteManifestTests {
    /// Applies a change to the entries in the metadata, as the controller does.
    private func commit(_ change: RemoteLogChange, to entries: inout [String: String]) -> Bool {
        let old = RemoteManifest(entries: entries)
        guard let new = (old ?? RemoteManifest()).applying(change) else { return false }
        for (name, value) in new.entries(since: old) { entries[name] = value }
        return true
    }

    @Test(
        "the entries follow a plain list, and no sweep takes an object that is committed later",
        arguments: 1...4)
    func model(seed: Int) throws {
        var random = SeededGenerator(seed: UInt64(seed))
        var (entries, list, sweeps) = ([String: String](), [RemoteSegment](), [Sweep]())
        var (start, end) = (0, 0)
        for step in 0..<200 {
            let epoch = Int32(step / 20)
            if random.chance(1, in: 15) {
                start = Int.random(in: start...(end + 5), using: &random)
                end = max(start, end)
                list.removeAll { $0.endOffset.rawValue <= start }
            } else {
                let first = random.chance(1, in: 5) ? Int.random(in: 0...(end + 3), using: &random) : end
                let new = segment(first, first + 3, epoch: epoch, nonce: random.next())
                let results = (0..<2).map { _ in commit(RemoteLogChange(segments: [new]), to: &entries) }
                #expect(results == [first == end, first == end])
                if first == end { (list, end) = (list + [new], end + 3) }
            }
            _ = commit(RemoteLogChange(startOffset: Offset(Int64(start))), to: &entries)
            guard step.isMultiple(of: 7) else { continue }
            let manifest = try #require(RemoteManifest(entries: entries))
            sweeps.append(Sweep(manifest, isFull: true))
            #expect(Array(manifest) == list)
            #expect(Int(manifest.byteCount) == 3 * list.count)
            #expect(entries.count <= list.count / 32 + 3)
            #expect(!sweeps.contains { list.contains(where: $0.isGarbage) })
            let copy = try #require(RemoteManifest(decoding: manifest.encoded()))
            #expect(Array(copy) == list)
            #expect(copy.startOffset..<copy.endOffset == Offset(Int64(start))..<Offset(Int64(end)))
        }
    }

    @Test("100,000 segments take under 70 bytes each, and a commit writes two entries")
    func manySegments() throws {
        var entries: [String: String] = [:]
        _ = commit(RemoteLogChange(segments: (0..<100_000).map { segment($0, $0 + 1) }), to: &entries)
        let byteCount: Int = entries.values.map(\.utf8.count).reduce(0, +)
        #expect(byteCount < 7_000_000)
        let manifest = try #require(RemoteManifest(entries: entries))
        #expect(manifest[manifest.index(containing: Offset(76_543))] == segment(76_543, 76_544))
        let next = manifest.applying(RemoteLogChange(segments: [segment(100_000, 100_001)]))
        #expect(next?.entries(since: manifest).count == 2)
    }

    @Test("a restore takes several commits, and each may come from another leader")
    func restore() throws {
        let segments = (5..<TieringMachine.restoreLength + 10).map { segment(2 * $0, 2 * $0 + 2) }
        let source = try #require(
            RemoteManifest().applying(RemoteLogChange(.restore, startOffset: Offset(11), segments: segments)))
        let tail = try TieredPartition(segments: []).log.tiering.tail(.blocking)
        var (entries, policy, phases) = (
            [String: String](), TieringMachine.Policy(), [RemoteManifest.Phase?]()
        )
        policy.isRestoring = true
        for _ in 0..<3 {
            var machine = TieringMachine(leaderEpoch: LeaderEpoch(0))
            machine.finish(.loadSource, .loaded(source))
            let steps = machine.takeSteps(
                RemoteManifest(entries: entries), tail, policy, now: .none, milliseconds: 0)
            for case .commit(let change) in steps where commit(change, to: &entries) {
                phases.append(RemoteManifest(entries: entries)?.phase)
            }
        }
        #expect(phases == [.restoring, .restored])
        let manifest = try #require(RemoteManifest(entries: entries))
        #expect(manifest.elementsEqual(segments))
        #expect(manifest.startOffset == Offset(11))
    }

    @Test("keys and entries keep the form that is stored")
    func format() {
        let (keys, one) = (PartitionKeys(folder: "a-b", partition: 3), segment(0, 9, epoch: 2, nonce: 255))
        let key = "segments/a-b/3/00000000000000000000-00000000000000000009-2-00000000000000ff.segment"
        #expect(keys.key(of: one) == key)
        #expect(keys.segment(at: key)?.nonce == 255)
        #expect(keys.segment(at: key + ".copy") == nil)
        var entries: [String: String] = [:]
        _ = commit(RemoteLogChange(segments: [one]), to: &entries)
        #expect(
            entries == [
                "head": "0 0 1 0 9 0 9 0 1",
                "0": "AAAAAAAAAAAAAAAAAAAACQAAAAAAAAAAAAAAAAAAAP8AAAAJAAAAAAAAAAL/////",
            ])
    }
}
