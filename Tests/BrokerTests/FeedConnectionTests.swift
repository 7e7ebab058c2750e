import ClusterMetadata
import KafkaProtocol
import Security
import SystemIO
import Testing

@testable import Broker

@Suite("The leader's connection of a replication stream")
struct FeedConnectionTests {
    private static let ping: [UInt8] = [5]

    /// Opens a stream to the second lane, and sees that it answers.
    private func openStream(to node: TestNode) throws -> BrokerClient {
        let client = try node.client()
        let opening = ReplicaStreamRequest(replicaID: 2, lane: 1, windowBytes: 1000, partitionBytes: 1000)
        #expect(try client.ask(opening, version: 0).errorCode == .none)
        try send(Self.ping, sequence: 1, client)
        let length = try client.exactly(4).reduce(0) { $0 << 8 | Int($1) }
        _ = try client.exactly(length)
        return client
    }

    private func send(_ commands: [UInt8], sequence: Int64, from id: Int32 = 2, _ client: BrokerClient) throws
    {
        let request = ReplicaStreamRequest(replicaID: id, sequence: sequence, commands: commands)
        try client.send(request, version: 0, isAnswered: false)
    }

    @Test(
        "a missing or repeated request, or one of another broker, closes it",
        arguments: [(3, 2), (1, 2), (2, 3)] as [(Int64, Int32)])
    func wrongRequest(sequence: Int64, replicaID: Int32) throws {
        let node = try TestNode(lanes: 2)
        defer { node.stop() }
        let client = try openStream(to: node)
        try send(Self.ping, sequence: sequence, from: replicaID, client)
        #expect(client.hasEnded())
    }

    @Test("an unknown command closes it")
    func unknownCommand() throws {
        let node = try TestNode(lanes: 2)
        defer { node.stop() }
        let client = try openStream(to: node)
        try send([99] + Self.ping, sequence: 2, client)
        #expect(client.hasEnded())
    }

    @Test("it is closed when the follower loses its permission")
    func revokedPermission() throws {
        let node = try TestNode(lanes: 2, TestNode.authorizer())
        defer { node.stop() }
        let cluster = AccessControlEntry.Pattern(.cluster, ResourceType.clusterName)
        let host = HostPattern("127.0.0.1")
        node.allow([AccessControlEntry(.everyone, from: host, nil, on: cluster)])
        let client = try openStream(to: node)
        node.allow([AccessControlEntry(.anonymous, from: host, isDenial: true, nil, on: cluster)])
        // A stream that stayed open would answer.
        try? send(Self.ping, sequence: 2, client)
        #expect(client.hasEnded())
    }
}
