import ClusterMetadata
import KafkaProtocol
import LogStorage
import RaftController
import RecordFormat
import RemoteLog
import Testing

@testable import Broker
@testable import BrokerCore

/// What clients and operators see of a tiered topic, in a simulated cluster without faults.
@Suite struct TieredTopicTests {
    private let topic = "orders"
    private let tiered = ["remote.storage.enable": "true"]

    private func withCluster(seed: UInt64, _ body: @escaping (TieredCluster) throws -> Void) throws {
        let cluster = try TieredCluster(seed: seed, faults: [], serverCount: 4)
        cluster.simulation.hasFewClients = true
        cluster.epilogue = body
        if let failure = cluster.run(milliseconds: 1200) { Issue.record("\(failure)") }
    }

    /// Creates the topic with six records that are only in the bucket.
    private func fill(_ cluster: TieredCluster) throws {
        #expect(try cluster.create(topic, tiered) == .none)
        #expect(try cluster.offsets(topic, -5, -6) == [-1, 0])
        for time: Int64 in [100, 300, 200] { try cluster.produce(topic, timestamp: time) }
        try cluster.wait("eviction") { try cluster.offsets(topic, -4) == [6] }
    }

    @Test("offsets, DeleteRecords, an outage, a new replica, freezing and switching off")
    func lifeCycle() throws {
        try withCluster(seed: 1) { cluster in
            try fill(cluster)
            #expect(try cluster.offsets(topic, -1, -2, -3, -5, -6, 0, 150, 301) == [6, 0, 2, 5, 6, 0, 2, -1])
            for node in try cluster.image(topic).replicas {
                let (part, bytes) = try cluster.fetch(topic, at: 3, from: node)
                #expect(part.logStartOffset == .zero)
                #expect(Array(bytes.prefix(8)) == [0, 0, 0, 0, 0, 0, 0, 2])
            }
            let deletion = DeleteRecordsRequest(
                topics: [.init(name: topic, partitions: [.init(offset: Offset(3))])],
                timeoutMilliseconds: 2000)
            let deleted = try cluster.ask(deletion, version: 2, of: try cluster.image(topic).leader)
            #expect(deleted.body.topics[0].partitions[0].lowWatermark == 3)
            #expect(try cluster.fetch(topic, at: 2).part.errorCode == .offsetOutOfRange)
            #expect(try cluster.offsets(topic, -2, 0) == [3, 3])
            try outage(cluster)
            try addReplica(cluster)
            try fencing(cluster)
            try switchOff(cluster)
        }
    }

    @Test("retention waits while a change of the broker's settings has not reached all logs")
    func outdatedSettings() throws {
        try withCluster(seed: 1) { cluster in
            try fill(cluster)
            let node = try #require(cluster.simulation.machine(try cluster.image(topic).leader).node)
            // More topics than one turn updates.
            let others = CreateTopicsRequest(
                topics: (0..<95).map { .init(name: "other-\($0)", numPartitions: 1, replicationFactor: 1) },
                timeoutMilliseconds: 1000)
            _ = try cluster.ask(others, version: 5, of: node.id)
            let lane = node.lanes.owner(of: TopicPartition(topic: topic, partition: 0))
            try cluster.wait("the topics") { lane.core.metadata.topics["other-94"] != nil }
            // The second turn never comes.
            node.process.run {
                lane.core.background.end()
                lane.roles.settingsChanged()
            }
            try #require(lane.roles.hasOutdatedSettings)
            #expect(try cluster.alter(topic, ["retention.ms": "1"]) == .none)
            cluster.simulation.run(milliseconds: 300)
            #expect(try cluster.offsets(topic, -2) == [0])
        }
    }

    private func outage(_ cluster: TieredCluster) throws {
        cluster.store.isDown = true
        #expect(try cluster.produce(topic, timestamp: 400).logStartOffset == Offset(3))
        cluster.simulation.run(milliseconds: 700)
        let (log, storage) = try cluster.reports(topic)
        #expect(storage?.failure != nil)
        #expect(try log?.lagByteCount == Int64(cluster.fetch(topic, at: 6).bytes.count))
        #expect(log?.localStartOffset == Offset(6))
        cluster.store.isDown = false
        try cluster.wait("recovery") { try cluster.reports(topic).storage?.failure == nil }
        try cluster.wait("eviction") { try cluster.offsets(topic, -4) == [8] }
    }

    /// It copies nothing, and when it leads the others keep their local records.
    private func addReplica(_ cluster: TieredCluster) throws {
        #expect(try cluster.alter(topic, ["local.retention.bytes": "-2"]) == .none)
        try cluster.produce(topic, timestamp: 500)
        try cluster.wait("upload") { try cluster.offsets(topic, -4, -6) == [8, 10] }
        let old = try cluster.image(topic)
        let replicas =
            cluster.simulation.servers.map(\.id).filter { !old.replicas.contains($0) }
            + old.replicas.filter { $0 != old.leader }
        let request = AlterPartitionReassignmentsRequest(
            timeoutMilliseconds: 500,
            topics: [.init(name: topic, partitions: [.init(partitionIndex: 0, replicas: replicas)])])
        _ = try cluster.ask(request, version: 0, of: 1)
        try cluster.wait("the move") { try cluster.image(topic).leader == replicas[0] }
        cluster.simulation.run(milliseconds: 500)
        #expect(try cluster.offsets(topic, -2, -4) == [3, 10])
        let follower = cluster.simulation.servers[Int(replicas[1]) - 1].node
        #expect(
            try #require(follower?.log(of: TopicPartition(topic: topic, partition: 0))).logStartOffset
                <= Offset(8))
    }

    private func fencing(_ cluster: TieredCluster) throws {
        let (image, partition) = (cluster.simulation.metadata, try cluster.image(topic))
        let controller = try #require(
            cluster.simulation.servers.first { $0.node?.host?.controller.isActive == true })
        var request = CommitRemoteLogRequest(
            brokerID: partition.leader, brokerEpoch: image.brokers[partition.leader]?.epoch ?? -1,
            topicID: image.topics.id(named: topic) ?? .none, leaderEpoch: partition.leaderEpoch)
        func answer() throws -> ErrorCode {
            try cluster.ask(request, version: 0, of: controller.id).body.errorCode
        }
        #expect(try answer() == .none)
        request.folder = "earlier"
        #expect(try answer() == .invalidUpdateVersion)
        request.leaderEpoch = LeaderEpoch(partition.leaderEpoch.rawValue - 1)
        #expect(try answer() == .fencedLeaderEpoch)
        request.brokerEpoch -= 1
        #expect(try answer() == .staleBrokerEpoch)
    }

    private func switchOff(_ cluster: TieredCluster) throws {
        let refused: [[String: String]] = [
            ["remote.storage.enable": "false"], ["cleanup.policy": "compact"],
            ["dmq.remote.restore.folder": "a"],
            ["retention.ms": "5", "local.retention.ms": "6"],
            ["remote.log.copy.disable": "true", "local.retention.ms": "6"],
        ]
        for settings in refused {
            #expect(try cluster.alter(topic, settings) == .invalidConfig, "\(settings)")
        }
        #expect(try cluster.alter(topic, ["remote.log.copy.disable": "true"]) == .none)
        try cluster.produce(topic, timestamp: 600)
        cluster.simulation.run(milliseconds: 600)
        #expect(try cluster.offsets(topic, -6, -3, 400) == [10, 10, 6])
        let keys = try #require(
            CommittedLog(TopicPartition(topic: topic, partition: 0), cluster.simulation.metadata)
        ).keys
        #expect(
            try cluster.alter(
                topic, ["remote.storage.enable": "false", "remote.log.delete.on.disable": "true"]) == .none)
        #expect(try cluster.offsets(topic, -2, -5, -6) == [10, -1, -1])
        #expect(
            try cluster.alter(topic, ["remote.storage.enable": "true", "remote.log.copy.disable": "false"])
                == .none)
        try cluster.wait("the old folder is purged") { cluster.store.keys(keys.segmentPrefix).isEmpty }
        try cluster.wait("uploads begin again") { try cluster.offsets(topic, -2, -6) == [10, 12] }
    }

    @Test("another cluster continues a topic from the bucket with the same offsets, and deletes it")
    func restore() throws {
        var (objects, batch) = ([String: [UInt8]](), [UInt8]())
        var described: ClusterDescription.Topic?
        try withCluster(seed: 2) { lost in
            try fill(lost)
            batch = try lost.fetch(topic, at: 4).bytes
            lost.simulation.run(milliseconds: 200)
            let description = try #require(try BucketReader(lost.store).clusters().first)
            let offsets = try BucketReader(lost.store).groupOffsets(archive: description.archive)
            #expect(
                offsets.sorted { $0.partition < $1.partition }.map(\.offset)
                    == lost.simulation.committedOffsets)
            (objects, described) = (lost.store.objects, description.topics.last)
        }
        var settings = try #require(described?.settings)
        #expect(settings == ["remote.storage.enable": "true", "retention.ms": "-1"])
        let folder = try #require(described?.folder)
        settings["dmq.remote.restore.folder"] = folder
        try withCluster(seed: 3) { cluster in
            cluster.store.objects.merge(objects) { own, _ in own }
            cluster.store.isDown = true
            #expect(try cluster.create(topic, settings, partitions: 2) == .none)
            #expect(try cluster.produce(topic, timestamp: 1).errorCode == .notLeaderOrFollower)
            cluster.store.isDown = false
            try cluster.wait("the restore") { try cluster.offsets(topic, -2, -1) == [0, 6] }
            #expect(try cluster.fetch(topic, at: 4).bytes == batch)
            #expect(try cluster.produce(topic, timestamp: 400).baseOffset == Offset(6))
            #expect(try cluster.create("twin", settings) == .invalidConfig)
            try cluster.wait("an upload") { try cluster.offsets(topic, -6) == [8] }
            _ = try cluster.ask(
                DeleteTopicsRequest(topicNames: [topic], timeoutMilliseconds: 500), version: 5, of: 1)
            try cluster.wait("the folder is forgotten") {
                cluster.simulation.metadata.remoteLogs.logs.count == ClusterSimulation.partitionCount
            }
            #expect(!cluster.store.objects.keys.contains { $0.contains(folder) })
            #expect(objects.keys.allSatisfy { $0.contains(folder) || cluster.store.objects[$0] != nil })
        }
    }
}
