import KafkaProtocol
import Security
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

extension APITable {
    /// The APIs of a node that runs all of its services.
    static let served = core + NodeAssembly.services.flatMap { $0.apis }

    static func api(_ key: Int16) -> ServedAPI? { served.first { $0.key.rawValue == key } }
}

/// What the API table declares. `AccessTests` has the answers to callers without permission.
@Suite struct APITableTests {
    /// The permission for each API, as Kafka's documentation lists them. A new API needs a row.
    private static let rules: [APIKey: AccessRule] = [
        .produce: .topic(.write), .fetch: .topic(.read).or(.cluster(.clusterAction)),
        .listOffsets: .topic(.describe), .metadata: .topic(.describe),
        .offsetCommit: .group(.read), .offsetFetch: .group(.describe), .offsetDelete: .group(.delete),
        .findCoordinator: .group(.describe).or(.transactionalID(.describe)),
        .joinGroup: .group(.read), .heartbeat: .group(.read), .leaveGroup: .group(.read),
        .syncGroup: .group(.read), .describeGroups: .group(.describe),
        .listGroups: .cluster(.describe).or(.group(.describe)), .deleteGroups: .group(.delete),
        .consumerGroupHeartbeat: .group(.read), .consumerGroupDescribe: .group(.describe),
        .streamsGroupHeartbeat: .group(.read), .streamsGroupDescribe: .group(.describe),
        .shareGroupHeartbeat: .group(.read), .shareGroupDescribe: .group(.describe),
        .shareFetch: .group(.read), .shareAcknowledge: .group(.read),
        .describeShareGroupOffsets: .group(.describe), .alterShareGroupOffsets: .group(.read),
        .deleteShareGroupOffsets: .group(.delete), .initializeShareGroupState: .cluster(.clusterAction),
        .readShareGroupState: .cluster(.clusterAction), .writeShareGroupState: .cluster(.clusterAction),
        .deleteShareGroupState: .cluster(.clusterAction),
        .readShareGroupStateSummary: .cluster(.clusterAction),
        .saslHandshake: .everyone, .saslAuthenticate: .everyone, .apiVersions: .everyone,
        .createTopics: .cluster(.create).or(.topic(.create)), .deleteTopics: .topic(.delete),
        .createPartitions: .topic(.alter), .deleteRecords: .topic(.delete),
        .initProducerID: .transactionalID(.write).or(.cluster(.idempotentWrite)).or(.topic(.write)),
        .offsetForLeaderEpoch: .topic(.describe).or(.cluster(.clusterAction)),
        .addPartitionsToTxn: .transactionalID(.write).or(.cluster(.clusterAction)),
        .addOffsetsToTxn: .transactionalID(.write), .endTxn: .transactionalID(.write),
        .writeTxnMarkers: .cluster(.clusterAction).or(.cluster(.alter)),
        .txnOffsetCommit: .transactionalID(.write), .describeTransactions: .transactionalID(.describe),
        .listTransactions: .transactionalID(.describe), .describeProducers: .topic(.read),
        .describeACLs: .cluster(.describe), .createACLs: .cluster(.alter), .deleteACLs: .cluster(.alter),
        .describeUserScramCredentials: .cluster(.describe),
        .alterUserScramCredentials: .cluster(.alter),
        .describeConfigs: .describeConfigurations, .alterConfigs: .alterConfigurations,
        .incrementalAlterConfigs: .alterConfigurations,
        .listConfigResources: .cluster(.describeConfigurations),
        .describeLogDirs: .cluster(.describe), .alterReplicaLogDirs: .cluster(.alter),
        .createDelegationToken: .everyone, .renewDelegationToken: .everyone,
        .expireDelegationToken: .everyone, .describeDelegationToken: .everyone,
        .electLeaders: .cluster(.alter), .alterPartitionReassignments: .cluster(.alter),
        .listPartitionReassignments: .cluster(.describe),
        .balance: .cluster(.describe), .reportLoad: .cluster(.clusterAction),
        .manageMirror: .cluster(.describe), .updateMirror: .cluster(.clusterAction),
        .mirrorProgress: .cluster(.clusterAction),
        .describeClientQuotas: .cluster(.describeConfigurations),
        .alterClientQuotas: .cluster(.alterConfigurations),
        .describeTopicPartitions: .topic(.describe), .describeCluster: .everyone,
        .describeQuorum: .cluster(.describe), .updateFeatures: .cluster(.alter),
        .unregisterBroker: .cluster(.alter), .addRaftVoter: .cluster(.alter),
        .removeRaftVoter: .cluster(.alter), .updateRaftVoter: .cluster(.clusterAction),
        .vote: .cluster(.clusterAction), .beginQuorumEpoch: .cluster(.clusterAction),
        .endQuorumEpoch: .cluster(.clusterAction), .fetchSnapshot: .cluster(.clusterAction),
        .controllerRegistration: .cluster(.clusterAction), .unregisterController: .cluster(.alter),
        .brokerRegistration: .cluster(.clusterAction), .brokerHeartbeat: .cluster(.clusterAction),
        .allocateProducerIDs: .cluster(.clusterAction), .alterPartition: .cluster(.clusterAction),
        .registerLosses: .cluster(.clusterAction), .commitRemoteLog: .cluster(.clusterAction),
        .replicaStream: .cluster(.clusterAction),
        .scrub: .cluster(.clusterAction).or(.cluster(.describe)), .readReplica: .cluster(.clusterAction),
        .setAside: .cluster(.describe), .describeTraffic: .cluster(.describe),
        .describeClients: .cluster(.describe),
        .schemaRegistry: .topic(.describe), .readSchemas: .cluster(.clusterAction),
        .assignReplicasToDirs: .cluster(.clusterAction), .envelope: .cluster(.clusterAction),
        .getTelemetrySubscriptions: .everyone, .pushTelemetry: .everyone, .coordinate: .cluster(.describe),
    ]

    @Test("Every API has the access rule that Kafka documents")
    func rules() {
        #expect(Set(APITable.served.map(\.key)).count == APITable.served.count)
        for api in APITable.served { #expect(Self.rules[api.key] == api.access, "\(api.key)") }
        #expect(Set(Self.rules.keys) == Set(APITable.served.map(\.key)))
    }

    @Test("A principal travels between nodes in the bytes that Kafka's brokers write")
    func principals() throws {
        let alice = Principal(name: "alice")
        let data = DefaultPrincipalData(type: "User", name: "alice", tokenAuthenticated: true)
        #expect(data.serialized == [0, 0, 5] + Array("User".utf8) + [6] + Array("alice".utf8) + [1, 0])
        #expect(try DefaultPrincipalData(serialized: #require(data.serialized)) == data)
        #expect(
            DefaultPrincipalData(serialized: [0, 9, 5]) == nil && DefaultPrincipalData(serialized: []) == nil)
        let sender = Caller(host: .ipv4Loopback, clientID: "node")
        let host = try #require(HostAddress("192.0.2.7"))
        let envelope = EnvelopeRequest(
            requestData: [], requestPrincipal: data.serialized, clientHostAddress: host.bytes)
        let caller = try #require(Caller(envelope, clientID: "app", sender: sender))
        #expect(caller.principal == alice && caller.host == host && caller.clientID == "app")
        #expect(caller.usesDelegationToken && caller.serializedPrincipal == data.serialized)
        #expect(Caller(EnvelopeRequest(clientHostAddress: [1, 2]), clientID: nil, sender: sender) == nil)
        // A node that asks on its own behalf names neither.
        let broker = Caller(principal: Principal(name: "broker"), host: .ipv4Loopback, clientID: "node")
        #expect(Caller(EnvelopeRequest(requestPrincipal: nil), clientID: nil, sender: broker) == nil)
        #expect(Caller(EnvelopeRequest(requestPrincipal: nil), clientID: nil, sender: sender) == nil)
        let own = try #require(Caller(EnvelopeRequest(), clientID: nil, sender: broker))
        #expect(own.host == broker.host && own.principal == broker.principal)
    }
}
