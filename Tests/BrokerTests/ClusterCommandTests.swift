import ClusterMetadata
import KafkaProtocol
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("What clients ask of the controller about replicas, features and voters")
struct ClusterCommandTests {
    @Test("leaders are elected, and replicas stay where they are until they can be copied")
    func replicas() throws {
        let node = try TestNode([("num.partitions", "2")])
        let client = try node.client()
        try client.metadata(["events"])
        let elected = try client.ask(
            ElectLeadersRequest(
                topicPartitions: [
                    .init(topic: "events", partitions: [0, 5]), .init(topic: "none", partitions: [0]),
                ]),
            version: 2)
        #expect(elected.errorCode == .none)
        #expect(elected.replicaElectionResults.map(\.topic) == ["events", "none"])
        #expect(
            elected.replicaElectionResults.flatMap(\.partitionResult).map(\.errorCode) == [
                .electionNotNeeded, .unknownTopicOrPartition, .unknownTopicOrPartition,
            ])
        // Of all partitions none needs one.
        #expect(
            try client.ask(ElectLeadersRequest(topicPartitions: nil), version: 1).replicaElectionResults == []
        )
        #expect(
            try client.ask(ElectLeadersRequest(electionType: 9), version: 2).errorCode == .invalidRequest)

        let moved = try client.ask(
            AlterPartitionReassignmentsRequest(topics: [
                .init(
                    name: "events",
                    partitions: [
                        .init(partitionIndex: 0, replicas: [1]), .init(partitionIndex: 0, replicas: [1]),
                        .init(partitionIndex: 1, replicas: [7]), .init(partitionIndex: 1, replicas: nil),
                    ])
            ]), version: 1)
        #expect(
            moved.responses.flatMap(\.partitions).map(\.errorCode) == [
                .none, .invalidRequest, .invalidReplicaAssignment, .invalidRequest,
            ])
        let ongoing = try client.ask(ListPartitionReassignmentsRequest(), version: 0)
        #expect(ongoing.errorCode == .none)
        #expect(ongoing.topics == [])
    }

    @Test("a leader says who is in sync, and a broker where its replicas lie, if they know their epochs")
    func brokers() throws {
        let node = try TestNode()
        let client = try node.client()
        let topic = try client.metadata(["events"]).topics[0].topicID
        let epoch = try #require(
            node.node.controllerStatus()?.brokers[node.node.configuration.nodeID]?.epoch)
        func alter(_ brokerEpoch: Int64, partitionEpoch: Int32 = 0) throws -> AlterPartitionResponse {
            try client.ask(
                AlterPartitionRequest(
                    brokerID: 1, brokerEpoch: brokerEpoch,
                    topics: [
                        .init(
                            topicID: topic,
                            partitions: [
                                .init(
                                    partitionIndex: 0, newInSyncReplicasWithEpochs: [.init(brokerID: 1)],
                                    partitionEpoch: partitionEpoch)
                            ])
                    ]), version: 3)
        }
        #expect(try alter(epoch - 1).errorCode == .staleBrokerEpoch)
        let altered = try alter(epoch).topics[0].partitions[0]
        #expect(altered.errorCode == .none)
        #expect(altered.inSyncReplicas == [1])
        // The same replicas as before are no change.
        #expect(altered.partitionEpoch == 0)
        let early = try alter(epoch, partitionEpoch: 1).topics[0].partitions[0]
        #expect(early.errorCode == .notController)

        let directory = UniqueID(high: 4, low: 5)
        let assigned = try client.ask(
            AssignReplicasToDirsRequest(
                brokerID: 1, brokerEpoch: epoch,
                directories: [
                    .init(
                        id: directory,
                        topics: [
                            .init(topicID: topic, partitions: [.init(partitionIndex: 3)]),
                            .init(
                                topicID: TopicID(UniqueID(high: 3, low: 3)),
                                partitions: [.init(partitionIndex: 0)]),
                        ])
                ]), version: 0)
        #expect(
            assigned.directories.flatMap(\.topics).flatMap(\.partitions).map(\.errorCode) == [
                .unknownTopicOrPartition, .unknownTopicID,
            ])
    }

    @Test("features are told, checked and changed, all of them or none", arguments: [0, 1, 2] as [Int16])
    func features(version: Int16) throws {
        let node = try TestNode([("dmq.new.cluster.features", "kafka-3.9")])
        let client = try node.client()
        func told() throws -> [String: Int16] {
            let answer = try client.ask(
                APIVersionsRequest(clientSoftwareName: "test", clientSoftwareVersion: "1"), version: 4)
            #expect(
                answer.supportedFeatures.map(\.name) == [
                    "kraft.version", "metadata.version", "transaction.version",
                    "eligible.leader.replicas.version", "share.version", "streams.version", "group.version",
                ])
            return Dictionary(
                uniqueKeysWithValues: answer.finalizedFeatures.map { ($0.name, $0.maxVersionLevel) })
        }
        func update(_ levels: [(String, Int16)], validateOnly: Bool = false) throws -> UpdateFeaturesResponse
        {
            try client.ask(
                UpdateFeaturesRequest(
                    featureUpdates: levels.map { .init(feature: $0.0, maxVersionLevel: $0.1) },
                    validateOnly: validateOnly), version: version)
        }
        #expect(try told() == ["kraft.version": 1, "metadata.version": 21])
        if version > 0 {
            #expect(try update([("metadata.version", 30)], validateOnly: true).errorCode == .none)
            #expect(try told()["metadata.version"] == 21)
        }
        let refused = try update([("metadata.version", 30), ("no.such", 1)])
        #expect(refused.errorCode == .invalidUpdateVersion)
        #expect(refused.errorMessage?.contains("no.such") == true)
        #expect(refused.results.count == (version < 2 ? 2 : 0))
        #expect(try told()["metadata.version"] == 21)
        #expect(try update([("metadata.version", 30)]).errorCode == .none)
        #expect(try told()["metadata.version"] == 30)
        // Version 3 has no way to say that a feature may be off.
        let older = try client.ask(
            APIVersionsRequest(clientSoftwareName: "test", clientSoftwareVersion: "1"), version: 3)
        #expect(older.supportedFeatures.map(\.name) == ["metadata.version"])
    }

    @Test("the quorum is described, and its voters are changed only where that can be")
    func quorum() throws {
        let node = try TestNode(timeSource: SystemClock())
        let client = try node.client()
        let described = try client.ask(
            DescribeQuorumRequest(topics: [
                .init(topicName: "__cluster_metadata", partitions: [.init(partitionIndex: 0)])
            ]), version: 2)
        let partition = try #require(described.topics.first?.partitions.first)
        #expect(partition.leaderID == 1)
        #expect(partition.currentVoters.map(\.replicaID) == [1])
        #expect(partition.currentVoters[0].logEndOffset == partition.highWatermark)
        #expect(described.nodes.map(\.listeners.first?.port) == [node.port])
        let controllers = try client.ask(DescribeClusterRequest(endpointType: 2), version: 1)
        #expect(controllers.errorCode == .none)
        #expect(controllers.controllerID == 1)
        #expect(controllers.brokers.map(\.port) == [Int32(node.port)])

        let disk = DirectoryID(UniqueID(high: 5, low: 5))
        func add(_ id: Int32, cluster: String?, _ listeners: [AddRaftVoterRequest.Listener]) throws
            -> ErrorCode
        {
            try client.ask(
                AddRaftVoterRequest(
                    clusterID: cluster, timeoutMilliseconds: 1, voterID: id, voterDirectoryID: disk,
                    listeners: listeners), version: 1
            ).errorCode
        }
        let listener = AddRaftVoterRequest.Listener(name: "CONTROLLER", host: "localhost", port: 1)
        #expect(try add(2, cluster: "another", [listener]) == .inconsistentClusterID)
        #expect(try add(2, cluster: nil, []) == .invalidRequest)
        // No node responds at that address.
        #expect(try add(2, cluster: nil, [listener]) == .requestTimedOut)
        #expect(
            try client.ask(UnregisterBrokerRequest(brokerID: 1), version: 0).errorCode == .invalidRequest)
        #expect(
            try client.ask(UnregisterBrokerRequest(brokerID: 9), version: 0).errorCode
                == .brokerIDNotRegistered)
    }

    @Test("a cordoned broker takes no new topics, and is told of with its directories")
    func cordon() throws {
        let node = try TestNode()
        let client = try node.client()
        try client.metadata(["before"])
        func cordon(_ value: String?) throws -> ErrorCode? {
            try client.ask(
                IncrementalAlterConfigsRequest(resources: [
                    .init(
                        resourceType: 4, resourceName: "1",
                        configs: [
                            .init(
                                name: "cordoned.log.dirs", configOperation: value == nil ? 1 : 0, value: value
                            )
                        ])
                ]), version: 1
            ).responses.first?.errorCode
        }
        func areCordoned() throws -> [Bool] {
            try client.ask(DescribeLogDirsRequest(topics: nil), version: 5).results.map(\.isCordoned)
        }
        #expect(try areCordoned() == [false])
        #expect(try cordon("*") == ErrorCode.none)
        #expect(try areCordoned() == [true])
        #expect(try client.metadata(["after"]).topics[0].errorCode == .invalidReplicationFactor)
        #expect(try client.produce("before", TestBatches.batch()).errorCode == .none)
        #expect(try cordon(nil) == ErrorCode.none)
        #expect(try client.metadata(["after"]).topics[0].errorCode == .none)
    }
}
