import Base
import KafkaProtocol
import RecordFormat
import RemoteLog
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore
@testable import BrokerIntegrity
@testable import LogStorage
@testable import Transport

@Suite("Repairs when all replicas are damaged")
struct RepairTests {
    private func segments(_ cluster: ScriptedCluster, on id: Int32) -> [StoredFile] {
        cluster.files(on: id).filter { $0.kind == .log && $0.partition == cluster.partitions[0] }
    }

    @Test(
        "three replicas with three different damaged segments become whole",
        arguments: ScriptedCluster.State.allCases, [false, true])
    func threeSegments(_ state: ScriptedCluster.State, isCompacted: Bool) throws {
        try ScriptedCluster.run { cluster in
            _ = try cluster.create("orders", isCompacted: isCompacted)
            let writer = try ScriptedWriter(cluster)
            try writer.fill(roundCount: isCompacted ? 18 : 6)
            try cluster.enter(state)
            var (end, sizes) = (Offset.zero, [Int]())
            // A running node copies a removed file from its open descriptor, and needs no other replica.
            let loss: FileDamage = state == .running ? .cut : .missing
            for (server, damage) in zip(cluster.servers, [loss, .bodyBit, .zeroedBlock]) {
                // Compaction may have given each replica other segments.
                let files = segments(cluster, on: server.id).filter { $0.baseOffset ?? .zero >= end }
                end = try #require(files.dropFirst().first?.baseOffset)
                sizes.append(server.disk.writtenBytes(files[0].path)?.count ?? 0)
                cluster.damage(files[0], on: server.id, damage)
            }
            try cluster.startAll()
            try cluster.repair()
            for (server, size) in zip(cluster.servers, sizes) {
                let status = try cluster.status(server.id)
                #expect(status.foundCount > 0 && status.repairedCount > 0 && status.copiedByteCount > 0)
                if !isCompacted { #expect(status.copiedByteCount <= size) }
            }
            try ScriptedReader(writer).expectWhole()
            try cluster.expectNoMoreFindings()
        }
    }

    /// What becomes of a transaction that is open where the lost range begins.
    enum Ending: CaseIterable { case commitInside, abortInside, commitBehind, abortBehind, stillOpen }

    /// Writes four segments, with a transaction that begins in the first.
    private func write(_ ending: Ending, _ writer: ScriptedWriter) throws {
        let log = try writer.cluster.log(writer.cluster.partitions[0], on: 1)
        let lastSegment = [.commitInside, .abortInside].contains(ending) ? 1 : 2
        for segment in 0..<3 {
            if segment <= lastSegment { try writer.write(["inside"], isTransactional: true) }
            if segment == lastSegment, ending != .stillOpen {
                try writer.endTransaction(commits: ending == .commitInside || ending == .commitBehind)
            }
            while log.segmentCount == segment + 1 { try writer.write(["a", "b", "c", "d"]) }
        }
        try writer.awaitCheckpoint()
    }

    @Test(
        "without a good copy the rest is served, and the range can be given up",
        arguments: [ScriptedCluster.State.running, .stopped], Ending.allCases)
    func noCopy(_ state: ScriptedCluster.State, _ ending: Ending) throws {
        try ScriptedCluster.run { cluster in
            let partition = try cluster.create("orders")[0]
            let writer = try ScriptedWriter(cluster)
            let reader = ScriptedReader(writer)
            try write(ending, writer)
            try cluster.enter(state)
            let bases = segments(cluster, on: 1).compactMap(\.baseOffset)
            let lost = bases[1]..<bases[2]
            // No image was taken, so the older version is the empty file.
            for id: Int32 in 1...3 { cluster.damage(segments(cluster, on: id)[1], on: id, .olderVersion) }
            try cluster.startAll()
            cluster.simulation.scrub(cluster.servers)
            try cluster.wait("the repairs fail: \(cluster.simulation.remainingDamage)") {
                try (1...3).allSatisfy { try cluster.log(partition, on: $0).integrity.hasNoCopy }
            }
            try writer.write(["beside the damage"])
            try cluster.awaitReplicas()
            let leader = try #require(cluster.image(partition)).leader
            #expect(try cluster.status(leader).damage.map(\.offsets) == [lost])
            if ending != .stillOpen {
                let before = try reader.read([partition], on: leader)[partition]
                #expect(before?.position == lost.lowerBound && before?.code == .corruptMessage)
                let behind = try reader.read([partition], on: leader, from: lost.upperBound)[partition]
                #expect(behind?.position == writer.endOffset)
            }
            #expect(try giveUp(partition, on: leader, cluster) == [lost])
            #expect(try cluster.status(leader).givenUpOffsetCount == lost.upperBound - lost.lowerBound)
            try cluster.repair()
            if ending == .stillOpen { try writer.endTransaction(commits: true) }
            writer.forget(lost)
            try writer.writeRound()
            try reader.expectWhole()
            // The batches alone must show how each transaction has ended.
            try cluster.enter(.stopped)
            for file in cluster.files(on: 2)
            where file.kind == .producerSnapshot || file.kind == .transactionIndex {
                cluster.damage(file, on: 2, .missing)
            }
            try cluster.startAll()
            try cluster.repair()
            try reader.expectWhole()
        }
    }

    private func giveUp(_ partition: TopicPartition, on id: Int32, _ cluster: ScriptedCluster) throws
        -> [Range<Offset>]
    {
        let node = try #require(cluster.simulation.machine(id).node)
        let ranges = Locked<[Range<Offset>]?>(nil)
        node.process.run {
            node.lanes.owner(of: partition).perform { lane in
                lane.service(IntegrityService.self).giveUp(partition) { result in
                    if case .failure(let refusal) = result { Issue.record("\(refusal)") }
                    ranges.withLock { $0 = (try? result.get()) ?? [] }
                }
            }
        }
        try cluster.wait("the range is given up") { ranges.withLock { $0 != nil } }
        return ranges.withLock { $0 ?? [] }
    }

    @Test("a scrub continues after a restart")
    func scrubContinues() throws {
        try ScriptedCluster.run { cluster in
            let partitions = try cluster.create("orders", count: 6)
            try ScriptedWriter(cluster).fill()
            cluster.simulation.settingChanges["dmq.scrub.interval.ms"] = "6000"
            try cluster.stop(2)
            try cluster.startAll()
            try cluster.wait("half of a pass is done") {
                let scrub = try cluster.status(2).scrub
                return scrub.isRunning && scrub.verifiedByteCount * 2 > scrub.totalByteCount
            }
            let before = try cluster.status(2).scrub
            try cluster.stop(2)
            let file = cluster.files(on: 2).first { $0.kind == .log && $0.partition == partitions.last }
            cluster.damage(try #require(file), on: 2, .bodyBit)
            try cluster.startAll()
            try cluster.wait("the pass ends") {
                try cluster.status(2).scrub.finishedMilliseconds ?? 0 > before.finishedMilliseconds ?? 0
            }
            let status = try cluster.status(2)
            #expect(status.foundCount == 1)
            #expect(status.scrubbedByteCount < before.totalByteCount * 3 / 4)
        }
    }

    @Test("a segment that all replicas have lost comes back from the bucket")
    func fromBucket() throws {
        let tiered = try TieredCluster(seed: 1, faults: [], serverCount: 3)
        defer { withExtendedLifetime(tiered) {} }
        tiered.simulation.settingChanges["log.local.retention.bytes"] = nil
        ScriptedCluster.run(tiered.simulation) { cluster in
            let partition = try cluster.create("orders", ["remote.storage.enable": "true"])[0]
            let writer = try ScriptedWriter(cluster)
            for _ in 0..<4 { try writer.writeRound() }
            try cluster.wait("all records are uploaded") {
                CommittedLog(partition, cluster.simulation.metadata)?.manifest.endOffset == writer.endOffset
            }
            try writer.awaitCheckpoint()
            for id: Int32 in 1...3 { cluster.damage(segments(cluster, on: id)[0], on: id, .readError) }
            try cluster.repair()
            #expect(try (1...3).allSatisfy { try cluster.status($0).copiedByteCount > 0 })
            tiered.store.isDown = true
            try ScriptedReader(writer).expectWhole()
        }
    }
}
