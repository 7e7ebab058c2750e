import ClusterMetadata
import KafkaProtocol
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

/// A broker of a cluster whose other broker is what the tests make of it.
@Suite("Partitions that other brokers lead")
struct PeerTests {
    private func registration(_ node: TestNode, port: UInt16) -> BrokerRegistrationRequest {
        let features = ClusterFeature.supported.map {
            BrokerRegistrationRequest.Feature(
                name: $0.key, minSupportedVersion: $0.value.lowerBound,
                maxSupportedVersion: $0.value.upperBound)
        }
        return BrokerRegistrationRequest(
            brokerID: 2, clusterID: node.node.clusterID, incarnationID: UniqueID(high: 2, low: 2),
            listeners: [.init(name: "PLAINTEXT", host: "127.0.0.1", port: port)], features: features,
            logDirs: [DirectoryID(UniqueID(high: 2, low: 3))])
    }

    /// Makes broker 2 known to the cluster, and counted on.
    private func registerPeer(_ node: TestNode, _ client: BrokerClient, port: UInt16) throws {
        let registered = try client.ask(registration(node, port: port), version: 3)
        try #require(registered.errorCode == .none)
        let heard = try client.ask(
            BrokerHeartbeatRequest(
                brokerID: 2, brokerEpoch: registered.brokerEpoch, currentMetadataOffset: Offset(.max)),
            version: 1)
        try #require(heard.errorCode == .none && !heard.isFenced)
    }

    /// Makes a topic, each partition on one of the brokers.
    private func create(_ name: String, on brokers: [Int32], _ client: BrokerClient) throws {
        let created = try client.ask(
            CreateTopicsRequest(topics: [
                .init(
                    name: name, numPartitions: -1, replicationFactor: -1,
                    assignments: brokers.enumerated().map {
                        .init(partitionIndex: Int32($0.offset), brokerIDs: [$0.element])
                    })
            ]), version: 7)
        try #require(created.topics.map(\.errorCode) == [.none])
    }

    @Test("a registration is refused if it names an older epoch, and not if it names none")
    func lateRegistration() throws {
        let node = try TestNode()
        let client = try node.client()
        try registerPeer(node, client, port: 9)
        var request = registration(node, port: 9)
        request.incarnationID = UniqueID(high: 2, low: 1)
        request.unknownTaggedFields = [KnownEpochField.make(-1)]
        #expect(try client.ask(request, version: 3).errorCode == .staleBrokerEpoch)
        request.unknownTaggedFields = []
        #expect(try client.ask(request, version: 3).errorCode == .none)
    }

    @Test("who asks for one is told to look for its leader, not that there is none", arguments: [1, 3])
    func notLeader(lanes: Int) throws {
        let node = try TestNode(lanes: lanes)
        let client = try node.client()
        try registerPeer(node, client, port: 9)
        try create("events", on: [1, 2], client)

        #expect(try client.produce("events", TestBatches.batch(), partition: 0).errorCode == .none)
        #expect(
            try client.produce("events", TestBatches.batch(), partition: 1).errorCode == .notLeaderOrFollower)
        #expect(
            try client.produce("events", TestBatches.batch(), partition: 2).errorCode
                == .unknownTopicOrPartition)
        let fetched = try client.fetch(BrokerClient.fetch("events", [(1, 0), (2, 0)]))
        #expect(fetched.map(\.0.errorCode) == [.notLeaderOrFollower, .unknownTopicOrPartition])
        let listed = try client.ask(
            ListOffsetsRequest(
                replicaID: -1,
                topics: [
                    .init(
                        name: "events",
                        partitions: [.init(partitionIndex: 1), .init(partitionIndex: 2)])
                ]), version: 7)
        #expect(
            listed.topics.flatMap(\.partitions).map(\.errorCode)
                == [.notLeaderOrFollower, .unknownTopicOrPartition])
    }

    @Test("a producer is told the leader and its address (KIP-951)")
    func leaderHint() throws {
        let node = try TestNode()
        let client = try node.client()
        try registerPeer(node, client, port: 9)
        try create("events", on: [2], client)

        let answer = try client.ask(BrokerClient.produce("events", [(0, TestBatches.batch())]), version: 10)
        let partition = try #require(answer.responses.first?.partitionResponses.first)
        #expect(partition.errorCode == .notLeaderOrFollower && partition.currentLeader.leaderID == 2)
        #expect(answer.nodeEndpoints.map { "\($0.nodeID)@\($0.host):\($0.port)" } == ["2@127.0.0.1:9"])
    }

    @Test("a coordinator that does not answer keeps a producer waiting for five seconds, not forever")
    func silentCoordinator() throws {
        let node = try TestNode([(key: "transaction.state.log.replication.factor", value: "1")])
        let client = try node.client()
        let silent = try Socket.listen()
        try registerPeer(node, client, port: try silent.port())
        try create("__transaction_state", on: [2], client)
        try create("events", on: [1], client)

        let batch = TestBatches.batch(producerID: 5, producerEpoch: 0, sequence: 0, isTransactional: true)
        var request = BrokerClient.produce("events", [(0, batch)])
        request.transactionalID = "t"
        try client.send(request, version: 12)
        // The time runs since before the node has tried to connect.
        let connection = try silent.accept()
        node.advance(milliseconds: 5_000)
        let answer = try client.receive(ProduceRequest.self, version: 12)
        #expect(answer.responses.flatMap(\.partitionResponses).map(\.errorCode) == [.notEnoughReplicas])
        withExtendedLifetime(connection) {}
    }
}
