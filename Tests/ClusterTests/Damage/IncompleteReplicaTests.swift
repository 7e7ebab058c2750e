import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore
@testable import LogStorage
@testable import Replication
@testable import Transport

@Suite("Nothing relies on an incomplete replica")
struct IncompleteReplicaTests {
    private let partition = TopicPartition(topic: "orders", partition: 0)
    private let folder = "/data/orders-0"

    private func fill(_ cluster: ScriptedCluster, minimum: Int = 2) throws -> ScriptedWriter {
        _ = try cluster.create(partition.topic, ["min.insync.replicas": "\(minimum)"])
        let writer = try ScriptedWriter(cluster)
        for _ in 0..<6 { try writer.writeRound() }
        try writer.awaitCheckpoint()
        return writer
    }

    private func segments(_ cluster: ScriptedCluster, on id: Int32) -> [StoredFile] {
        cluster.files(on: id).filter { $0.kind == .log && $0.partition == partition }
    }

    private func erase(_ path: String, on id: Int32, _ cluster: ScriptedCluster) {
        cluster.simulation.machine(id).disk.erase(path)
        cluster.simulation.machine(id).wasEverDamaged = true
    }

    private func start(_ order: [Int32], _ cluster: ScriptedCluster) {
        for server in cluster.servers { server.awayUntil = .max }
        for server in order.map(cluster.simulation.machine) {
            server.awayUntil = 0
            cluster.simulation.start(server)
            cluster.simulation.run(milliseconds: 2500)
        }
    }

    @Test("a replica without its folder is never in sync unmarked, and a move waits for its repair")
    func reassignment() throws {
        try ScriptedCluster.run { cluster in
            _ = try fill(cluster, minimum: 3)
            try cluster.stop(1)
            erase(folder, on: 1, cluster)
            let request = AlterPartitionReassignmentsRequest(
                timeoutMilliseconds: 1000,
                topics: [.init(name: partition.topic, partitions: [.init(partitionIndex: 0, replicas: [1])])])
            _ = try cluster.site.call(request, 0) { $0.body.errorCode == .none ? true : nil }
            let (simulation, server) = (cluster.simulation, cluster.simulation.machine(1))
            server.awayUntil = 0
            simulation.start(server)
            var isUnmarked = false
            simulation.run(milliseconds: 10_000) {
                guard let image = cluster.image(partition) else { return true }
                isUnmarked =
                    simulation.metadata.brokers[1]?.isActive == true
                    && simulation.metadata.completeness(of: image).isComplete(1)
                    && server.node?.log(of: partition)?.repairs.lacksRecords != false
                return isUnmarked || image.replicas == [1]
            }
            #expect(!isUnmarked && cluster.image(partition)?.replicas == [1])
        }
    }

    enum Loss: CaseIterable { case folder, folderAndInventory, olderDirectory }

    @Test(
        "a log that is lost or restored during a stop of the cluster does not win",
        arguments: Loss.allCases, [(1, [1, 3, 2]), (2, [1, 3, 2]), (1, [2, 3, 1])] as [(Int, [Int32])])
    func orderlyStop(_ loss: Loss, _ variant: (minimum: Int, order: [Int32])) throws {
        try ScriptedCluster.run { cluster in
            let writer = try fill(cluster, minimum: variant.minimum)
            let disk = cluster.simulation.machine(1).disk
            try cluster.stop(1)
            let older = cluster.files(on: 1).map { ($0.path, disk.writtenBytes($0.path) ?? []) }
            try cluster.startAll()
            try cluster.settle()
            try writer.write(["after the copy"])
            for id: Int32 in [3, 2, 1] { try cluster.stop(id) }
            erase(folder, on: 1, cluster)
            switch loss {
            case .folder: break
            case .folderAndInventory: erase("/data/.dmq_inventory", on: 1, cluster)
            case .olderDirectory:
                for file in cluster.files(on: 1) { disk.erase(file.path) }
                for (path, bytes) in older { disk.plant(path, bytes) }
            }
            start(variant.order, cluster)
            try cluster.repair()
            try ScriptedReader(writer).expectWhole()
            #expect(cluster.image(partition)?.reports == [])
        }
    }

    @Test("after a crash, a log with a hole and one that was cut lose nothing", arguments: [false, true])
    func crash(losesFolder: Bool) throws {
        try ScriptedCluster.run { cluster in
            let writer = try fill(cluster)
            cluster.simulation.settingChanges["log.flush.offset.checkpoint.interval.ms"] = "600000"
            cluster.simulation.settingChanges["replica.high.watermark.checkpoint.interval.ms"] = "600000"
            try cluster.enter(.stopped)
            try cluster.startAll()
            try cluster.settle()
            try writer.write(["after the checkpoint"])
            try cluster.stop(3)
            try cluster.enter(.crashed)
            for id: Int32 in [1, 2] {
                for file in cluster.files(on: id) where file.kind == .journal {
                    erase(file.path, on: id, cluster)
                }
            }
            erase(losesFolder ? folder : segments(cluster, on: 1)[0].path, on: 1, cluster)
            let (disk, last) = (
                cluster.simulation.machine(2).disk, try #require(segments(cluster, on: 2).last)
            )
            disk.overwrite(
                last.path,
                with: Array(StoredFile.usedBytes(of: disk.writtenBytes(last.path) ?? []).dropLast(5)))
            start([1, 2, 3], cluster)
            try cluster.repair()
            try ScriptedReader(writer).expectWhole()
        }
    }

    @Test("a hole that no copy can fill leaves a leader, and is shown to those who ask")
    func noCopy() throws {
        try ScriptedCluster.run { cluster in
            _ = try fill(cluster)
            try cluster.enter(.crashed)
            for id: Int32 in 1...3 { erase(segments(cluster, on: id)[1].path, on: id, cluster) }
            start([1, 2, 3], cluster)
            try cluster.awaitReplicas()
            var request = MetadataRequest(topics: [.init(name: partition.topic)])
            for expected: [Int32] in [[], [1, 2, 3]] {
                let named = try cluster.site.call(request, 12) { $0.body.topics.first?.partitions.first }
                #expect(named.incompleteReplicas == expected)
                request.unknownTaggedFields = [IncompleteQuestionField.make()]
            }
        }
    }

    @Test("a new replica does not copy a compacted part that is half repaired")
    func halfRepairedLeader() throws {
        try ScriptedCluster.run { cluster in
            _ = try cluster.create(partition.topic, isCompacted: true)
            try ScriptedWriter(cluster).fill()
            let leader = try #require(cluster.simulation.machine(1).node?.leader(of: partition))
            leader.log.integrity.leftovers.isPartlyCopied = true
            let empty = FollowerProgress(
                nodeID: 2, brokerEpoch: .max, fetchOffset: .zero, syncedEndOffset: nil, logStartOffset: .zero,
                lastFetchedEpoch: .none)
            #expect(throws: ReplicaError.self) { try leader.takeProgress(empty, now: .zero) }
        }
    }
}
