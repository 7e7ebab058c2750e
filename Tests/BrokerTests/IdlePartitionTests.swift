import Base
import KafkaProtocol
import RecordFormat
import Security
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

/// A consumer whose fetch session has all records of 50 partitions.
private final class SessionConsumer {
    let node: TestNode
    let producer: BrokerClient
    private let client: BrokerClient
    private let id: Int32
    private var epoch: Int32 = 0

    init(lanes: Int, _ settings: [(key: String, value: String)] = [], _ entries: [AccessControlEntry] = [])
        throws
    {
        node = try TestNode(lanes: lanes, [("num.partitions", "50")] + settings)
        if !entries.isEmpty { node.allow(entries) }
        producer = try node.client()
        client = try node.client()
        try client.metadata(["events"])
        try client.send(BrokerClient.fetch("events", (0..<50).map { ($0, 0) }, session: (0, 0)), version: 12)
        id = try client.fetched().0.sessionID
    }

    /// Sends the next fetch of the session. The clock stands still, so one that waits ends only on a change.
    func send(
        _ partitions: [(partition: Int32, offset: Int64)] = [], waits: Bool = true, minBytes: Int32 = 1,
        isCommitted: Bool = false
    ) throws {
        epoch += 1
        let before = node.requestCount
        try client.send(
            BrokerClient.fetch(
                "events", partitions, wait: waits ? .max : 0, minBytes: minBytes, isCommitted: isCommitted,
                session: (id, epoch)), version: 12)
        while node.requestCount == before {}
    }

    func receive() throws -> [(FetchResponse.PartitionData, [UInt8])] { try client.fetched().1 }

    func end() throws { _ = try client.fetch(BrokerClient.fetch("events", [], session: (id, -1))) }

    /// The partitions that the next fetch would read.
    var active: [Int32] {
        collect { $0.service(FetchService.self).sessions[self.id]?.active.map(\.part.asked.index) ?? [] }
    }

    /// How many fetches and sessions wait at partitions.
    var waitingCount: Int { collect { $0.core.replicas.leaders.map(\.waitingFetchCount) }.reduce(0, +) }

    private func collect<Value: Sendable>(_ read: @escaping (BrokerLane) -> [Value]) -> [Value] {
        nonisolated(unsafe) let read = read
        let values = Locked<[Value]>([])
        node.node.lanes.performAndWait { lane in
            let found = read(lane)
            values.withLock { $0 += found }
        }
        return values.withLock { $0 }
    }
}

@Suite("Idle partitions of a fetch session")
struct IdlePartitionTests {
    @Test("a partition is read from its first new record until the client has all", arguments: [1, 3])
    func cycle(lanes: Int) throws {
        let consumer = try SessionConsumer(lanes: lanes)
        #expect(consumer.active == [])
        for (partition, offset) in [(7, 0), (8, 0), (7, 1)] as [(Int32, Int64)] {
            try consumer.send()
            try consumer.producer.produce("events", TestBatches.batch(), partition: partition)
            let updates = try consumer.receive()
            #expect(updates.map(\.0.partitionIndex) == [partition])
            #expect(try offsets(updates.flatMap(\.1)) == [offset])
            #expect(consumer.active == [partition])
            try consumer.send([(partition, offset + 1)], waits: false)
            #expect(try consumer.receive().isEmpty)
            #expect(consumer.active == [])
        }
    }

    @Test("records of several idle partitions add up to fetch.min.bytes", arguments: [1, 3])
    func minimum(lanes: Int) throws {
        let consumer = try SessionConsumer(lanes: lanes)
        try consumer.send(minBytes: Int32(4 * TestBatches.batch().byteCount))
        for partition in [3, 4, 5, 3] as [Int32] {
            try consumer.producer.produce("events", TestBatches.batch(), partition: partition)
        }
        #expect(try consumer.receive().map { try offsets($0.1).count }.sorted() == [1, 1, 2])
    }

    @Test("a client learns that the topic is deleted", arguments: [1, 3])
    func deleted(lanes: Int) throws {
        let consumer = try SessionConsumer(lanes: lanes)
        try consumer.send()
        _ = try consumer.producer.ask(DeleteTopicsRequest(topicNames: ["events"]), version: 5)
        #expect(Set(try consumer.receive().map(\.0.errorCode)) == [.unknownTopicOrPartition])
    }

    @Test("a client that may not read any more gets no new record, and is told so of all partitions")
    func denied() throws {
        let topic = AccessControlEntry.Pattern(.topic, "*")
        let consumer = try SessionConsumer(
            lanes: 2, TestNode.authorizer(), [AccessControlEntry(.everyone, nil, on: topic)])
        try consumer.send()
        consumer.node.allow([AccessControlEntry(.everyone, isDenial: true, .read, on: topic)])
        try consumer.producer.produce("events", TestBatches.batch(), partition: 9)
        let updates = try consumer.receive()
        #expect(updates.map(\.0.errorCode) == [.topicAuthorizationFailed] && updates[0].1.isEmpty)
        try consumer.send(waits: false)
        #expect(try consumer.receive().count { $0.0.errorCode == .topicAuthorizationFailed } == 50)
    }

    @Test("with another isolation level all partitions are read again")
    func isolation() throws {
        let consumer = try SessionConsumer(lanes: 2)
        try consumer.send(waits: false, isCommitted: true)
        #expect(try consumer.receive().count == 50)
        #expect(consumer.waitingCount == 50)
    }

    @Test("a fetch that waits is answered when the next one of its session arrives", arguments: [1, 3])
    func overtaken(lanes: Int) throws {
        let consumer = try SessionConsumer(lanes: lanes)
        try consumer.send()
        try consumer.send()
        #expect(try consumer.receive().isEmpty)
        try consumer.producer.produce("events", TestBatches.batch(), partition: 1)
        #expect(try consumer.receive().map(\.0.partitionIndex) == [1])
    }

    @Test("a session waits once at each partition, until it ends", arguments: [1, 3])
    func ended(lanes: Int) throws {
        let consumer = try SessionConsumer(lanes: lanes)
        try consumer.send([(0, 0)], waits: false)
        _ = try consumer.receive()
        #expect(consumer.waitingCount == 50)
        try consumer.end()
        #expect(consumer.waitingCount == 0)
    }
}
