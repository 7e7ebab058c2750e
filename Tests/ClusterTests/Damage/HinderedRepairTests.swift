import Base
import KafkaProtocol
import NodeLinks
import RecordFormat
import RemoteLog
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore
@testable import LogStorage
@testable import Transport

@Suite("Repairs beside removed folders, throttles, purges and copies that cannot be asked")
struct HinderedRepairTests {
    private func segments(_ cluster: ScriptedCluster, on id: Int32) -> [StoredFile] {
        cluster.files(on: id).filter { $0.kind == .log && $0.partition == cluster.partitions[0] }
    }

    private func removeFolder(_ cluster: ScriptedCluster, on id: Int32) throws {
        let (server, log) = (cluster.simulation.machine(id), try cluster.log(cluster.partitions[0], on: id))
        for segment in log.segments.all.dropLast() { segment.files.release() }
        server.disk.erase(log.path)
        server.wasEverDamaged = true
    }

    /// What first needs the removed folder.
    enum Use: CaseIterable { case appends, abort, scrub, compaction }

    @Test(
        "a folder that is removed under a running node is repaired", arguments: Use.allCases,
        [1, 2] as [Int32])
    func removedFolder(_ use: Use, id: Int32) throws {
        try ScriptedCluster.run { cluster in
            let partition = try cluster.create("orders", isCompacted: use == .compaction)[0]
            let writer = try ScriptedWriter(cluster)
            try writer.fill()
            let log = try cluster.log(partition, on: id)
            if use == .abort {
                // The first abort in a segment creates its transaction index.
                let count = log.segmentCount
                while log.segmentCount == count { try writer.write(["a", "b"]) }
                try writer.write(["void"], isTransactional: true)
            }
            try removeFolder(cluster, on: id)
            if use == .abort { try writer.endTransaction(commits: false) }
            if use != .scrub { for number in 0..<8 { try writer.write(["a", "key \(number)"]) } }
            try cluster.repair()
            #expect(try cluster.log(partition, on: id) === log && log.directory.failure == nil)
            try ScriptedReader(writer).expectWhole()
            try cluster.expectNoMoreFindings()
            try writer.repeatLastBatch()
            try ScriptedReader(writer).expectWhole()
        }
    }

    @Test("a topic whose folder was removed can be deleted and created again")
    func deletedWithoutFolder() throws {
        try ScriptedCluster.run { cluster in
            let directory = try cluster.log(cluster.create("orders")[0], on: 1).directory
            try removeFolder(cluster, on: 1)
            let request = DeleteTopicsRequest(topicNames: ["orders"], timeoutMilliseconds: 1000)
            _ = try cluster.site.call(request, 4) { $0.body.responses.first { $0.errorCode == .none } }
            _ = try cluster.create("orders")
            #expect(directory.failure == nil)
        }
    }

    /// Restarts the nodes with a throttle, and node 2 without its first segments.
    private func loseSegments(_ count: Int, _ cluster: ScriptedCluster, side: String, rate: Int) throws {
        try cluster.enter(.stopped)
        cluster.simulation.settingChanges["\(side).replication.throttled.rate"] = "\(rate)"
        for file in segments(cluster, on: 2).prefix(count) { cluster.damage(file, on: 2, .missing) }
        try cluster.startAll()
    }

    @Test("a repair obeys the replication throttles", arguments: ["leader", "follower"])
    func throttled(side: String) throws {
        try ScriptedCluster.run { cluster in
            let partition = try cluster.create("orders", ["\(side).replication.throttled.replicas": "*"])[0]
            let writer = try ScriptedWriter(cluster)
            try writer.fill(roundCount: 8)
            try loseSegments(4, cluster, side: side, rate: 500)
            cluster.simulation.run(milliseconds: 2500)
            #expect(try cluster.log(partition, on: 2).repairs.lacksRecords)
            try cluster.repair()
            try ScriptedReader(writer).expectWhole()
        }
    }

    @Test("the repair of a compacted log ends although its source has ever more tombstones to purge")
    func purgingSource() throws {
        try ScriptedCluster.run { cluster in
            let throttled = ["follower.replication.throttled.replicas": "*"]
            let partition = try cluster.create("orders", isCompacted: true, throttled)[0]
            let writer = try ScriptedWriter(cluster)
            try writer.fill(roundCount: 12)
            try loseSegments(0, cluster, side: "follower", rate: 800)
            try cluster.settle()
            cluster.damage(segments(cluster, on: 2)[0], on: 2, .bodyBit)
            cluster.simulation.scrub(cluster.servers)
            let (source, log) = (try cluster.log(partition, on: 1), try cluster.log(partition, on: 2))
            #expect(log.repairs.lacksRecords && source.compaction.purgedEndOffset > .zero)
            // These records count against the throttle too.
            for _ in 0..<60 where log.repairs.lacksRecords {
                try writer.write(["a", "b", "c", "d"], deleting: "gone \(writer.endOffset)")
                cluster.simulation.run(milliseconds: 600)
            }
            try #require(!log.repairs.lacksRecords)
            try ScriptedReader(writer).expectWhole()
        }
    }

    private func giveUp(_ operation: ScrubOperation, _ cluster: ScriptedCluster) throws -> ScrubResponse {
        try cluster.site.call(ScrubRequest(operation: operation.rawValue, topic: "orders"), 0, of: 1) {
            $0.body
        }
    }

    @Test("while a replica is down, a node gives records up only by force")
    func replicaDown() throws {
        try ScriptedCluster.run { cluster in
            _ = try cluster.create("orders")
            try ScriptedWriter(cluster).fill()
            try cluster.stop(3)
            for id: Int32 in [1, 2] { cluster.damage(segments(cluster, on: id)[1], on: id, .olderVersion) }
            cluster.simulation.scrub(cluster.servers)
            #expect(try giveUp(.giveUp, cluster).errorMessage?.contains("broker 3 is down") == true)
            #expect(try giveUp(.giveUpByForce, cluster).givenUp.count == 1)
        }
    }

    enum Bucket: CaseIterable { case down, another, withoutFirstObject }

    @Test("only what the bucket is known to lack is given up", arguments: Bucket.allCases)
    func bucket(_ bucket: Bucket) throws {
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
            let committed = try #require(CommittedLog(partition, cluster.simulation.metadata))
            let (objects, first) = (tiered.store.objects, committed.manifest[0])
            switch bucket {
            case .down: tiered.store.isDown = true
            case .another: tiered.store.objects = [:]
            case .withoutFirstObject: tiered.store.objects[committed.keys.key(of: first)] = nil
            }
            for id: Int32 in 1...3 {
                cluster.damage(segments(cluster, on: id)[0], on: id, .olderVersion)
                let log = try cluster.log(partition, on: id)
                cluster.simulation.machine(id).node?.process.run { log.repairs.suspectSegment(at: .zero) }
            }
            cluster.simulation.run(milliseconds: 100)
            let response = try giveUp(.giveUp, cluster)
            if bucket == .withoutFirstObject {
                #expect(response.givenUp.map(\.endOffset) == [first.endOffset])
                return
            }
            #expect(response.errorMessage?.contains("the bucket cannot be asked") == true)
            (tiered.store.isDown, tiered.store.objects) = (false, objects)
            try cluster.repair()
            try ScriptedReader(writer).expectWhole()
        }
    }

    @Test("a producer state that lacks batches is not described")
    func doubtfulProducers() throws {
        try ScriptedCluster.run { cluster in
            _ = try cluster.create("orders")
            try ScriptedWriter(cluster).fill()
            try cluster.enter(.stopped)
            for id: Int32 in 1...3 {
                cluster.damage(segments(cluster, on: id)[1], on: id, .missing)
                for file in cluster.files(on: id) where file.kind == .producerSnapshot {
                    cluster.damage(file, on: id, .missing)
                }
            }
            try cluster.startAll()
            try cluster.awaitReplicas()
            let request = DescribeProducersRequest(topics: [.init(name: "orders", partitionIndexes: [0])])
            let code = try cluster.site.call(request, 0, of: 1) {
                $0.body.topics.first?.partitions.first?.errorCode
            }
            #expect(code == .kafkaStorageError)
        }
    }
}
