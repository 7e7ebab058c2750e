import Foundation
import KafkaProtocol
import RecordFormat
import Security
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore
@testable import BrokerHandlers
@testable import BrokerIntegrity
@testable import BrokerMirrors

@Suite struct AuditTests {
    /// APIs with which no administrator changes anything. A new API is audited, or needs a place here.
    private static let withoutChanges: Set<APIKey> = [
        // They only read.
        .fetch, .listOffsets, .offsetFetch, .findCoordinator, .describeGroups, .listGroups,
        .consumerGroupDescribe, .apiVersions, .offsetForLeaderEpoch, .describeTransactions, .listTransactions,
        .describeProducers, .describeACLs, .describeUserScramCredentials, .describeConfigs,
        .listConfigResources, .describeLogDirs, .describeDelegationToken, .listPartitionReassignments,
        .describeClientQuotas, .describeTopicPartitions, .describeCluster, .describeQuorum, .describeTraffic,
        .describeClients,
        // The traffic of producers and consumers.
        .produce, .joinGroup, .heartbeat, .syncGroup, .consumerGroupHeartbeat, .initProducerID,
        .addPartitionsToTxn, .addOffsetsToTxn, .endTxn, .txnOffsetCommit, .saslHandshake, .saslAuthenticate,
        .getTelemetrySubscriptions, .pushTelemetry,
        // Streams groups. The creation of their internal topics is audited, but the sample has none.
        .streamsGroupHeartbeat, .streamsGroupDescribe,
        // Share groups.
        .shareGroupHeartbeat, .shareGroupDescribe, .shareFetch, .shareAcknowledge, .describeShareGroupOffsets,
        .initializeShareGroupState, .readShareGroupState, .writeShareGroupState, .deleteShareGroupState,
        .readShareGroupStateSummary,
        // Between nodes.
        .commitRemoteLog, .registerLosses, .readReplica, .replicaStream, .readSchemas,
        .vote, .beginQuorumEpoch, .endQuorumEpoch, .fetchSnapshot, .brokerHeartbeat, .allocateProducerIDs,
        .alterPartition, .assignReplicasToDirs, .updateRaftVoter, .envelope, .reportLoad,
        .updateMirror, .mirrorProgress,
    ]

    /// Changes that one intact node without SASL cannot make, with the file of the handler that audits them.
    private static let beyondOneNode: [APIKey: String] = [
        .electLeaders: "ElectionHandler", .addRaftVoter: "VoterHandlers", .removeRaftVoter: "VoterHandlers",
        .createDelegationToken: "DelegationTokenHandlers", .renewDelegationToken: "DelegationTokenHandlers",
        .expireDelegationToken: "DelegationTokenHandlers",
        .manageMirror: "../../Services/BrokerMirrors/MirrorHandlers",
        .setAside: "../../Services/BrokerIntegrity/SetAsideHandler",
    ]

    private struct Sending: RequestVisitor {
        let node: TestNode

        /// Some samples end their connection.
        func visit<Body: RequestMessage>(_ request: Body, version: Int16) throws {
            _ = try? node.client().ask(request, version: version)
        }
    }

    private func auditedNode() throws -> TestNode {
        try TestNode(
            TestNode.authorizer(superUsers: "User:ANONYMOUS")
                + [("group.initial.rebalance.delay.ms", "0"), ("offsets.topic.num.partitions", "1")])
    }

    private func changes(_ node: TestNode) -> [String] {
        node.sink.lines(containing: "component=audit", "event=changed")
    }

    @Test("Every API that an administrator can change something with writes an audit line")
    func everyAPI() throws {
        let node = try auditedNode()
        let client = try node.client()
        let id = try client.metadata(["events", "kept"]).topics[0].topicID
        try client.produce("events", TestBatches.batch())
        try SampleRequests(topicID: id).forEach(Sending(node: node))
        try changeAccess(client)
        try changeGroups(client)
        try changeCluster(client, node)
        let lines = changes(node)
        for api in APITable.served {
            let isAudited = lines.contains { $0.contains("request=\"\(api.key) v") }
            if let file = Self.beyondOneNode[api.key] {
                #expect(try handler(file).contains(/context\.note(Cluster)?Change\(/), "\(api.key)")
            } else {
                #expect(isAudited != Self.withoutChanges.contains(api.key), "\(api.key)")
            }
        }
    }

    @Test("No API that needs a permission of administrators is exempt from the audit log")
    func exemptions() {
        let changing: [AccessOperation] = [.create, .delete, .alter, .alterConfigurations]
        for api in APITable.served where Self.withoutChanges.contains(api.key) {
            #expect(!api.access.alternatives.contains { changing.contains($0.operation) }, "\(api.key)")
        }
    }

    @Test("Audit lines name users and keys, and have no passwords and no values")
    func withoutSecrets() throws {
        let node = try auditedNode()
        let client = try node.client()
        try client.metadata(["kept"])
        try changeAccess(client)
        _ = try client.ask(
            IncrementalAlterConfigsRequest(resources: [
                .init(
                    resourceType: 2, resourceName: "kept",
                    configs: [
                        .init(name: "segment.ms", configOperation: 1, value: nil),
                        .init(name: "retention.ms", configOperation: 0, value: "987654321"),
                    ])
            ]), version: 1)
        let text = changes(node).joined(separator: "\n")
        for expected in [
            "setPasswordOf=alice mechanism=SCRAM-SHA-256", "removedPasswordOf=alice",
            "keys=retention.ms,segment.ms", "keys=producer_byte_rate", "setKey=database",
        ] {
            #expect(text.contains(expected), "\(expected) in \(text)")
        }
        #expect(!text.contains("987654321") && !text.contains("secret") && !text.contains("=absent"))
    }

    @Test("A time-out of 0 does not keep a change out of the audit log")
    func withoutWaiting() throws {
        let node = try auditedNode()
        let client = try node.client()
        var creation = CreateTopicsRequest(topics: [
            .init(name: "quiet", numPartitions: 1, replicationFactor: 1)
        ])
        creation.timeoutMilliseconds = 0
        _ = try client.ask(creation, version: 5)
        _ = try client.ask(
            CreatePartitionsRequest(topics: [.init(name: "quiet", count: 2, assignments: nil)]), version: 3)
        _ = try client.ask(DeleteTopicsRequest(topicNames: ["quiet"], timeoutMilliseconds: 0), version: 5)
        #expect(changes(node).count { $0.contains("resource=Topic:quiet") } == 3)
    }

    @Test("Commits from outside a group have one audit line in a minute for each connection")
    func repeatedCommits() throws {
        let node = try auditedNode()
        let client = try node.client()
        try client.metadata(["kept"])
        for _ in 0..<3 { try commit(client) }
        try commit(node.client())
        #expect(changes(node).count { $0.contains("offsetsOf=kept") } == 2)
    }

    @Test("The audit line of OffsetDelete names the topics, unlike that of a deleted group")
    func deletedOffsets() throws {
        let node = try auditedNode()
        let client = try node.client()
        try client.metadata(["kept"])
        try changeGroups(client)
        func namesTopic(_ key: APIKey) -> [Bool] {
            changes(node).filter { $0.contains("request=\"\(key) v") }.map { $0.contains("offsetsOf=kept") }
        }
        #expect(namesTopic(.offsetDelete) == [true])
        #expect(namesTopic(.deleteGroups) == [false])
    }

    // MARK: Changes that succeed

    private func handler(_ name: String) throws -> String {
        let root = URL(fileURLWithPath: #filePath + "/../../..").standardized
        return try String(
            contentsOfFile: "\(root.path)/Sources/Node/BrokerHandlers/\(name).swift", encoding: .utf8)
    }

    private func changeAccess(_ client: BrokerClient) throws {
        let password = Array(String(repeating: "secret", count: 6).utf8.prefix(32))
        _ = try client.ask(
            AlterUserScramCredentialsRequest(upsertions: [
                .init(name: "alice", mechanism: 1, iterations: 4096, salt: [1], saltedPassword: password)
            ]), version: 0)
        _ = try client.ask(
            AlterUserScramCredentialsRequest(deletions: [
                .init(name: "alice", mechanism: 1), .init(name: "absent", mechanism: 1),
            ]), version: 0)
        _ = try client.ask(
            CreateACLsRequest(creations: [
                .init(
                    resourceType: 2, resourceName: "kept", resourcePatternType: 3, principal: "User:alice",
                    host: "*", operation: 3, permissionType: 3)
            ]), version: 3)
        _ = try client.ask(
            DeleteACLsRequest(filters: [
                .init(
                    resourceTypeFilter: 1, resourceNameFilter: nil, patternTypeFilter: 1,
                    principalFilter: nil,
                    hostFilter: nil, operation: 1, permissionType: 1)
            ]), version: 3)
        _ = try client.ask(
            AlterClientQuotasRequest(entries: [
                .init(
                    entity: [.init(entityType: "user", entityName: "alice")],
                    ops: [.init(key: "producer_byte_rate", value: 987_654_321)])
            ]), version: 1)
        var key = CoordinateRequest(name: "database", value: "secret")
        key.operation = CoordinateOperation.putKey.rawValue
        key.expectedVersion = -1
        _ = try client.ask(key, version: 0)
    }

    /// Repeats it while the coordinator loads.
    private func commit(_ client: BrokerClient) throws {
        let request = OffsetCommitRequest(
            groupID: "reset", topics: [.init(name: "kept", partitions: [.init(committedOffset: .zero)])])
        for _ in 0..<1000 {
            _ = try client.ask(FindCoordinatorRequest(key: "reset"), version: 3)
            let response = try client.ask(request, version: 8)
            if response.topics.first?.partitions.first?.errorCode == ErrorCode.none { return }
        }
        Issue.record("the offset was not committed")
    }

    private func changeGroups(_ client: BrokerClient) throws {
        try commit(client)
        _ = try client.ask(
            OffsetDeleteRequest(
                groupID: "reset", topics: [.init(name: "kept", partitions: [.init(partitionIndex: 0)])]),
            version: 0)
        _ = try client.ask(DeleteGroupsRequest(groupsNames: ["reset"]), version: 2)
        _ = try client.ask(AlterShareGroupOffsetsRequest(groupID: "queue"), version: 0)
        _ = try client.ask(DeleteShareGroupOffsetsRequest(groupID: "queue"), version: 0)
        _ = try client.ask(
            JoinGroupRequest(
                groupID: "static", sessionTimeoutMilliseconds: 10_000, rebalanceTimeoutMilliseconds: 10_000,
                groupInstanceID: "one",
                protocolType: "consumer", protocols: [.init(name: "range")]), version: 5)
        _ = try client.ask(
            LeaveGroupRequest(groupID: "static", members: [.init(memberID: "", groupInstanceID: "one")]),
            version: 3)
    }

    private func changeCluster(_ client: BrokerClient, _ node: TestNode) throws {
        _ = try client.ask(
            WriteTxnMarkersRequest(markers: [
                .init(producerID: ProducerID(5), topics: [.init(name: "kept", partitionIndexes: [0])])
            ]), version: 1)
        _ = try client.ask(
            AlterPartitionReassignmentsRequest(topics: [
                .init(name: "kept", partitions: [.init(partitionIndex: 0, replicas: [1])])
            ]), version: 0)
        _ = try client.ask(
            AlterReplicaLogDirsRequest(dirs: [
                .init(path: node.directory.path + "/data", topics: [.init(name: "kept", partitions: [0])])
            ]), version: 2)
        let versions = try client.ask(
            APIVersionsRequest(clientSoftwareName: "test", clientSoftwareVersion: "1"), version: 4)
        let feature = try #require(versions.supportedFeatures.first { $0.name == "metadata.version" })
        _ = try client.ask(
            UpdateFeaturesRequest(featureUpdates: [
                .init(feature: feature.name, maxVersionLevel: feature.maxVersion)
            ]), version: 1)
        var registration = BrokerRegistrationRequest(
            brokerID: 9, clusterID: try client.ask(DescribeClusterRequest(), version: 0).clusterID)
        registration.incarnationID = UniqueID(high: 1, low: 2)
        registration.listeners = [.init(name: "PLAINTEXT", host: "127.0.0.1", port: node.port)]
        registration.logDirs = [DirectoryID(UniqueID(high: 3, low: 4))]
        registration.features = versions.supportedFeatures.map {
            .init(name: $0.name, minSupportedVersion: $0.minVersion, maxSupportedVersion: $0.maxVersion)
        }
        #expect(try client.ask(registration, version: 4).errorCode == .none)
        _ = try client.ask(UnregisterBrokerRequest(brokerID: 9), version: 0)
        _ = try client.ask(UnregisterControllerRequest(controllerID: 8), version: 0)
    }
}
