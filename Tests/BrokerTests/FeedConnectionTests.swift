import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Security
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("The leader's connection with replication streams")
struct FeedConnectionTests {
    private static let ping: [UInt8] = [5]

    /// Opens a stream to the second lane, and sees that it answers.
    private func openStream(to node: TestNode) throws -> BrokerClient {
        let client = try node.client()
        #expect(try open(stream: 0, lane: 1, client) == .none)
        try expectPong(on: 0, sequence: 1, client)
        return client
    }

    private func open(stream: Int32, lane: Int32, _ client: BrokerClient) throws -> ErrorCode {
        let request = ReplicaStreamRequest(
            replicaID: 2, streamID: stream, lane: lane, windowBytes: 1000, partitionBytes: 1000)
        return try client.ask(request, version: 0).errorCode
    }

    private func expectPong(on stream: UInt8, sequence: Int64, _ client: BrokerClient) throws {
        try send(Self.ping, sequence: sequence, on: Int32(stream), client)
        #expect(try client.exactly(13) == [0, 0, 0, 9, 255, 255, 255, 255, 0, 0, 0, stream, 4])
    }

    private func send(
        _ commands: [UInt8], sequence: Int64, on stream: Int32 = 0, from id: Int32 = 2, _ client: BrokerClient
    ) throws {
        let request = ReplicaStreamRequest(
            replicaID: id, streamID: stream, sequence: sequence, commands: commands)
        try client.send(request, version: 0, isAnswered: false)
    }

    /// How many streams each lane serves, once it has done the work that was submitted to it.
    private func feedCounts(_ node: TestNode) -> [Int]? {
        node.node.lanes.gatherAndWait { $0.service(FeedService.self).feeds.count }
    }

    @Test("it carries streams of several lanes, which end one by one or with it")
    func severalStreams() throws {
        let node = try TestNode(lanes: 3)
        defer { node.stop() }
        let client = try openStream(to: node)
        for lane: Int32 in [0, 2] { #expect(try open(stream: 7 + lane, lane: lane, client) == .none) }
        for stream: UInt8 in [9, 7] { try expectPong(on: stream, sequence: 1, client) }
        #expect(feedCounts(node) == [1, 1, 1])
        try send([], sequence: ReplicaStreamRequest.closingSequence, on: 7, client)
        try expectPong(on: 9, sequence: 2, client)
        #expect(feedCounts(node) == [0, 1, 1])
        try send(Self.ping, sequence: 2, on: 7, client)
        #expect(client.hasEnded())
        // The connection's lane has told the others when it has answered this.
        _ = feedCounts(node)
        #expect(feedCounts(node) == [0, 0, 0])
    }

    @Test("a stream ID that is in use is refused, and so is a stream beyond the limit")
    func refusedStreams() throws {
        let node = try TestNode(lanes: 2)
        defer { node.stop() }
        let client = try openStream(to: node)
        #expect(try open(stream: 0, lane: 0, client) == .invalidRequest)
        for stream: Int32 in 1..<1024 { try #require(try open(stream: stream, lane: 1, client) == .none) }
        #expect(try open(stream: 1024, lane: 1, client) == .invalidRequest)
        try expectPong(on: 0, sequence: 2, client)
    }

    @Test("a follower's fetch does not take it away from its streams")
    func fetchOnSameConnection() throws {
        let node = try TestNode(lanes: 2)
        defer { node.stop() }
        try node.client().metadata(["events"])
        let lane = Int32(node.node.lanes.first.placement.lane(of: .init(topic: "events", partition: 0)))
        let client = try node.client()
        #expect(try open(stream: 0, lane: 1 - lane, client) == .none)
        var request = BrokerClient.fetch("events", [(0, 0)], session: (0, 0))
        request.replicaID = 2
        _ = try client.fetch(request)
        try expectPong(on: 0, sequence: 1, client)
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

    @Test("an unknown command closes it, whichever lane reads that", arguments: [0, 1] as [Int32])
    func unknownCommand(lane: Int32) throws {
        let node = try TestNode(lanes: 2)
        defer { node.stop() }
        let client = try openStream(to: node)
        #expect(try open(stream: 1, lane: lane, client) == .none)
        try send([99] + Self.ping, sequence: 1, on: 1, client)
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
