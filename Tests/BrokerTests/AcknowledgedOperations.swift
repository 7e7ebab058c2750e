import KafkaProtocol
import RecordFormat
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore

/// An operation that changes something, and what must be true of it after the next start.
struct AcknowledgedOperation: Sendable, CustomTestStringConvertible {
    typealias Check = @Sendable (OperationContext) throws -> Void

    let api: APIKey
    /// Brings about what the operation needs.
    let prepare: @Sendable (OperationContext) throws -> Void
    /// Ends with the response that acknowledges the operation.
    let perform: @Sendable (OperationContext) throws -> Check

    var testDescription: String { "\(api)" }

    init(
        _ api: APIKey, prepare: @escaping @Sendable (OperationContext) throws -> Void = { _ in },
        perform: @escaping @Sendable (OperationContext) throws -> Check
    ) {
        self.api = api
        self.prepare = { context in
            try context.client.metadata(["events"])
            try prepare(context)
        }
        self.perform = perform
    }

    private static func expecting<Value: Equatable & Sendable>(
        _ value: Value, _ read: @escaping @Sendable (OperationContext) throws -> Value
    ) -> Check {
        { context in
            let found = try read(context)
            #expect(found == value)
        }
    }

    static let all = records + topics + groups + transactions + cluster + queues

    /// Reads, and requests whose effect ends with the connection, a member's session or the node.
    static let changesNothing: Set<APIKey> = [
        .fetch, .listOffsets, .metadata, .offsetFetch, .findCoordinator, .joinGroup, .heartbeat, .leaveGroup,
        .shareGroupDescribe, .describeShareGroupOffsets, .readShareGroupStateSummary,
        .describeGroups, .listGroups, .apiVersions, .offsetForLeaderEpoch, .describeConfigs, .describeLogDirs,
        .describeClientQuotas, .describeQuorum, .describeCluster, .describeProducers, .describeTransactions,
        .listTransactions, .consumerGroupDescribe, .listPartitionReassignments, .getTelemetrySubscriptions,
        .pushTelemetry, .listConfigResources, .describeTopicPartitions, .fetchSnapshot, .brokerHeartbeat,
        .envelope, .reportLoad, .readReplica, .replicaStream, .readSchemas, .streamsGroupDescribe,
        .describeTraffic, .describeClients,
        // Without damage. SystemTests/storage/test_damage.py kills a node that has given records up.
        .scrub,
        // Without set-aside records. SetAsideTests cuts the power after a discard.
        .setAside,
        // Without a second cluster. Its commits are those of OffsetCommit.
        .mirrorProgress,
        // Refused while there is no authentication.
        .saslHandshake, .saslAuthenticate, .describeACLs, .createACLs, .deleteACLs, .createDelegationToken,
        .renewDelegationToken, .expireDelegationToken, .describeDelegationToken,
        .describeUserScramCredentials,
    ]

    /// Answered when their records are committed in the metadata log, as for `createTopics`; they need
    /// several nodes. The quorum's own requests have a simulation in RaftControllerTests.
    static let metadataCommands: Set<APIKey> = [
        .commitRemoteLog, .registerLosses,
        .alterUserScramCredentials, .electLeaders, .alterPartitionReassignments, .alterPartition,
        .assignReplicasToDirs, .balance, .manageMirror, .updateMirror,
        .brokerRegistration, .controllerRegistration, .unregisterController,
        .unregisterBroker, .allocateProducerIDs, .addRaftVoter, .removeRaftVoter, .updateRaftVoter, .vote,
        .beginQuorumEpoch, .endQuorumEpoch,
    ]
}

// MARK: Records and topics

extension AcknowledgedOperation {
    /// - Parameter survivors: how many records there are after the power loss.
    static func produce(settings: [String: String] = [:], survivors: Int64) -> AcknowledgedOperation {
        AcknowledgedOperation(.produce) { context in
            if settings.isEmpty { return }
            _ = try context.client.ask(change(settings), version: 1)
        } perform: { context in
            try acknowledged(try context.client.produce("events", TestBatches.batch()).errorCode)
            return expecting(survivors) { try $0.offset(-1) }
        }
    }

    private static func change(_ settings: [String: String]) -> IncrementalAlterConfigsRequest {
        IncrementalAlterConfigsRequest(resources: [
            .init(
                resourceType: 2, resourceName: "events",
                configs: settings.map { .init(name: $0.key, configOperation: 0, value: $0.value) })
        ])
    }

    private static let records = [
        produce(survivors: 1),
        AcknowledgedOperation(.schemaRegistry) { context in
            let response = try context.client.ask(SampleRequests.registration, version: 0)
            try acknowledged(response.status == 200 ? .none : .unknownServerError)
            return expecting(200) {
                try $0.client.ask(
                    SchemaRegistryRequest(method: "GET", path: ["schemas", "ids", "1"]), version: 0
                ).status
            }
        },
        AcknowledgedOperation(.deleteRecords) { context in
            _ = try context.client.produce("events", TestBatches.batch(count: 3))
        } perform: { context in
            let answer = try context.client.ask(
                DeleteRecordsRequest(topics: [.init(name: "events", partitions: [.init(offset: Offset(2))])]),
                version: 2)
            try acknowledged(answer.topics.first?.partitions.first?.errorCode)
            return expecting(2) { try $0.offset(-2) }
        },
        AcknowledgedOperation(.alterReplicaLogDirs) { context in
            _ = try context.client.produce("events", TestBatches.batch(count: 3))
        } perform: { context in
            let holders = try directories(context)
            let target = try #require(["/first", "/second"].first { $0 != holders.first })
            let answer = try context.client.ask(
                AlterReplicaLogDirsRequest(
                    dirs: [.init(path: target, topics: [.init(name: "events", partitions: [0])])]), version: 2
            )
            try acknowledged(answer.results.first?.partitions.first?.errorCode)
            return { context in
                try context.waitUntil { try directories(context) == [target] }
                #expect(try context.offset(-1) == 3)
            }
        },
    ]

    /// The log directories that hold `events-0` or a copy of it that is being made.
    private static func directories(_ context: OperationContext) throws -> [String] {
        try context.client.ask(DescribeLogDirsRequest(topics: nil), version: 4).results
            .filter { $0.topics.contains { $0.name == "events" } }.map(\.logDir)
    }

    private static let topics = [
        AcknowledgedOperation(.createTopics) { context in
            let answer = try context.client.ask(
                CreateTopicsRequest(topics: [.init(name: "made", numPartitions: 2, replicationFactor: 1)]),
                version: 7)
            try acknowledged(answer.topics.first?.errorCode)
            return expecting(2) {
                try $0.client.metadata(["made"], creating: false).topics[0].partitions.count
            }
        },
        AcknowledgedOperation(.deleteTopics) { context in
            let answer = try context.client.ask(
                DeleteTopicsRequest(
                    topics: [.init(name: "events")], timeoutMilliseconds: 30_000), version: 6)
            try acknowledged(answer.responses.first?.errorCode)
            return {
                let topic = try $0.client.metadata(["events"], creating: false).topics[0]
                #expect(topic.errorCode == .unknownTopicOrPartition)
            }
        },
        AcknowledgedOperation(.createPartitions) { context in
            let answer = try context.client.ask(
                CreatePartitionsRequest(
                    topics: [.init(name: "events", count: 3, assignments: nil)], timeoutMilliseconds: 30_000),
                version: 3)
            try acknowledged(answer.results.first?.errorCode)
            return expecting(3) { try $0.client.metadata(["events"]).topics[0].partitions.count }
        },
        AcknowledgedOperation(.incrementalAlterConfigs) { context in
            let answer = try context.client.ask(change(["retention.ms": "77"]), version: 1)
            try acknowledged(answer.responses.first?.errorCode)
            return expecting("77") { try $0.config("retention.ms") }
        },
        AcknowledgedOperation(.alterConfigs) { context in
            let answer = try context.client.ask(
                AlterConfigsRequest(resources: [
                    .init(
                        resourceType: 2, resourceName: "events",
                        configs: [.init(name: "retention.ms", value: "78")])
                ]), version: 2)
            try acknowledged(answer.responses.first?.errorCode)
            return expecting("78") { try $0.config("retention.ms") }
        },
    ]
}

// MARK: Groups and transactions

extension AcknowledgedOperation {
    private static let groups = [
        AcknowledgedOperation(.offsetCommit) { context in
            try context.commitOffset(0)
        } perform: { context in
            try context.commitOffset(5)
            return expecting(5) { try $0.committedOffset() }
        },
        AcknowledgedOperation(.offsetDelete) { context in
            try context.commitOffset(5)
        } perform: { context in
            let answer = try context.client.ask(
                OffsetDeleteRequest(
                    groupID: "group",
                    topics: [.init(name: "events", partitions: [.init(partitionIndex: 0)])]), version: 0)
            try acknowledged(answer.topics.first?.partitions.first?.errorCode)
            return expecting(-1) { try $0.committedOffset() }
        },
        AcknowledgedOperation(.deleteGroups) { context in
            try context.commitOffset(5)
        } perform: { context in
            let answer = try context.client.ask(DeleteGroupsRequest(groupsNames: ["group"]), version: 2)
            try acknowledged(answer.results.first?.errorCode)
            return expecting(-1) { try $0.committedOffset() }
        },
        AcknowledgedOperation(.syncGroup) { context in
            try context.commitOffset(0)
        } perform: { context in
            let join = JoinGroupRequest(
                groupID: "group", sessionTimeoutMilliseconds: 10_000, rebalanceTimeoutMilliseconds: 60_000,
                protocolType: "consumer", protocols: [.init(name: "range", metadata: [1])])
            // Version 3 does not ask for a second request with the member's ID.
            let joined = try context.client.ask(join, version: 3)
            try acknowledged(joined.errorCode)
            let answer = try context.client.ask(
                SyncGroupRequest(
                    groupID: "group", generationID: joined.generationID, memberID: joined.memberID,
                    assignments: [.init(memberID: joined.memberID, assignment: [7])]), version: 3)
            try acknowledged(answer.errorCode)
            return { context in
                let group = try context.described()
                #expect(group.groupState == "Stable" && group.members.map(\.memberAssignment) == [[7]])
            }
        },
        AcknowledgedOperation(.streamsGroupHeartbeat) { context in
            _ = try context.client.ask(FindCoordinatorRequest(coordinatorKeys: ["app"]), version: 4)
            try context.commitOffset(0)
        } perform: { context in
            let request = StreamsGroupHeartbeatRequest.joining("app")
            let answer = try context.settled({ $0.errorCode }) { try context.client.ask(request, version: 0) }
            try acknowledged(answer.errorCode)
            return { context in
                _ = try context.client.ask(FindCoordinatorRequest(coordinatorKeys: ["app"]), version: 4)
                let group = try context.settled({ $0.errorCode }) {
                    try context.client.ask(StreamsGroupDescribeRequest(groupIDs: ["app"]), version: 0).groups[
                        0]
                }
                #expect(group.members.map(\.memberID) == ["member"])
            }
        },
        AcknowledgedOperation(.consumerGroupHeartbeat) { context in
            _ = try context.client.ask(FindCoordinatorRequest(coordinatorKeys: ["new"]), version: 4)
            try context.commitOffset(0)
        } perform: { context in
            let request = ConsumerGroupHeartbeatRequest(
                groupID: "new", memberID: "member", rebalanceTimeoutMilliseconds: 60_000,
                subscribedTopicNames: ["events"], topicPartitions: [])
            let answer = try context.settled({ $0.errorCode }) { try context.client.ask(request, version: 0) }
            try acknowledged(answer.errorCode)
            return { context in
                _ = try context.client.ask(FindCoordinatorRequest(coordinatorKeys: ["new"]), version: 4)
                let group = try context.settled({ $0.errorCode }) {
                    try #require(
                        context.client.ask(ConsumerGroupDescribeRequest(groupIDs: ["new"]), version: 0).groups
                            .first)
                }
                #expect(group.members.map(\.memberID) == ["member"])
            }
        },
    ]

    private static let transactions = [
        AcknowledgedOperation(.initProducerID) { context in
            _ = try context.beginProducer()
        } perform: { context in
            let known = try context.beginProducer()
            return { context in
                let next = try context.beginProducer()
                #expect(next.producerID == known.producerID && next.producerEpoch > known.producerEpoch)
            }
        },
        AcknowledgedOperation(.addPartitionsToTxn) { context in
            _ = try context.beginProducer()
        } perform: { context in
            try context.addPartition(try context.beginProducer())
            return { context in
                let state = try context.transactionState()
                #expect(state.transactionState == "Ongoing" && state.topics.map(\.topic) == ["events"])
            }
        },
        AcknowledgedOperation(.addOffsetsToTxn) { context in
            try context.commitOffset(0)
            _ = try context.beginProducer()
        } perform: { context in
            let producer = try context.beginProducer()
            let answer = try context.client.ask(
                AddOffsetsToTxnRequest(
                    transactionalID: "t", producerID: producer.producerID,
                    producerEpoch: producer.producerEpoch,
                    groupID: "group"), version: 3)
            try acknowledged(answer.errorCode)
            return { context in
                let state = try context.transactionState()
                #expect(state.topics.map(\.topic) == ["__consumer_offsets"])
            }
        },
        AcknowledgedOperation(.txnOffsetCommit) { context in
            try context.commitOffset(0)
            _ = try context.beginProducer()
        } perform: { context in
            let producer = try context.beginProducer()
            _ = try context.client.ask(
                AddOffsetsToTxnRequest(
                    transactionalID: "t", producerID: producer.producerID,
                    producerEpoch: producer.producerEpoch,
                    groupID: "group"), version: 3)
            let answer = try context.client.ask(
                TxnOffsetCommitRequest(
                    transactionalID: "t", groupID: "group", producerID: producer.producerID,
                    producerEpoch: producer.producerEpoch,
                    topics: [.init(name: "events", partitions: [.init(committedOffset: Offset(9))])]),
                version: 3)
            try acknowledged(answer.topics.first?.partitions.first?.errorCode)
            return { context in
                _ = try context.transactionState()
                try context.endTransaction(producer)
                try context.waitUntil { try context.committedOffset() == 9 }
            }
        },
        AcknowledgedOperation(.endTxn) { context in
            _ = try context.beginProducer()
        } perform: { context in
            let producer = try context.beginProducer()
            try context.addPartition(producer)
            try context.write(producer)
            try context.endTransaction(producer)
            return { context in
                // The record and its marker, which may be there twice.
                _ = try context.transactionState()
                try context.waitUntil { try context.offset(-1, isCommitted: true) >= 2 }
            }
        },
        AcknowledgedOperation(.writeTxnMarkers) { context in
            _ = try context.beginProducer()
        } perform: { context in
            let producer = try context.beginProducer()
            try context.addPartition(producer)
            try context.write(producer)
            let answer = try context.client.ask(
                WriteTxnMarkersRequest(markers: [
                    .init(
                        producerID: producer.producerID, producerEpoch: producer.producerEpoch,
                        topics: [.init(name: "events", partitionIndexes: [0])])
                ]), version: 1)
            try acknowledged(answer.markers.first?.topics.first?.partitions.first?.errorCode)
            return expecting(2) { try $0.offset(-1, isCommitted: true) }
        },
    ]
}

// MARK: The cluster

extension AcknowledgedOperation {
    private static let cluster = [
        AcknowledgedOperation(.alterClientQuotas) { context in
            let answer = try context.client.ask(
                AlterClientQuotasRequest(entries: [
                    .init(
                        entity: [.init(entityType: "user", entityName: "a")],
                        ops: [.init(key: "producer_byte_rate", value: 1000)])
                ]), version: 1)
            try acknowledged(answer.entries.first?.errorCode)
            return {
                let known = try $0.client.ask(DescribeClientQuotasRequest(), version: 1)
                #expect(known.entries?.first?.values.map(\.value) == [1000])
            }
        },
        AcknowledgedOperation(.updateFeatures) { context in
            let answer = try context.client.ask(
                UpdateFeaturesRequest(featureUpdates: [
                    .init(feature: "metadata.version", maxVersionLevel: 26, upgradeType: 1)
                ]), version: 1)
            try acknowledged(answer.errorCode)
            return {
                let known = try $0.client.ask(
                    APIVersionsRequest(clientSoftwareName: "test", clientSoftwareVersion: "1"), version: 3)
                let feature = known.finalizedFeatures.first { $0.name == "metadata.version" }
                #expect(feature?.maxVersionLevel == 26)
            }
        },
        AcknowledgedOperation(.coordinate) { context in
            let answer = try context.client.ask(
                CoordinateRequest(
                    operation: CoordinateOperation.putKey.rawValue, name: "k", value: "v", expectedVersion: -1
                ),
                version: 0)
            try acknowledged(answer.errorCode)
            return {
                let known = try $0.client.ask(
                    CoordinateRequest(operation: CoordinateOperation.readKey.rawValue, name: "k"), version: 0)
                #expect(known.keys.map(\.value) == ["v"])
            }
        },
    ]
}
