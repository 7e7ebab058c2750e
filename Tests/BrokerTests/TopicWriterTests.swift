import Base
import KafkaProtocol
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

/// On one node. `TopicWriterSimulationTests` has other brokers and faults.
@Suite struct TopicWriterTests {
    private static let events = TopicPartition(topic: "events", partition: 0)

    /// Appends values of these sizes with one writer in one turn, and waits for all outcomes.
    private func write(
        _ sizes: [Int], to partition: TopicPartition = events, on node: TestNode,
        bufferByteCount: Int = 1 << 20, deliveryMilliseconds: Int64 = 60_000
    ) -> [TopicWriter.Outcome] {
        BlockingCall.wait { done in
            node.node.lanes.first.perform { lane in
                let writer = TopicWriter(
                    lane, bufferByteCount: bufferByteCount, deliveryMilliseconds: deliveryMilliseconds)
                let outcomes = GatheredAnswers<TopicWriter.Outcome>(count: sizes.count, done)
                for (number, size) in sizes.enumerated() {
                    writer.append(value: [UInt8](repeating: 7, count: size), to: partition) {
                        outcomes.recordAnswer($0, number)
                    }
                }
            }
        }
    }

    @Test("Records reach the partitions of all lanes in order, in batches that the topic accepts")
    func inOrder() throws {
        let node = try TestNode(lanes: 2, [("num.partitions", "2"), ("message.max.bytes", "1000")])
        let client = try node.client()
        try client.metadata(["events"])
        for number in 0..<2 as Range<Int32> {
            let partition = TopicPartition(topic: "events", partition: number)
            let outcomes = write([Int](repeating: 300, count: 7), to: partition, on: node)
            #expect(outcomes == (0..<7).map { .success(Offset($0)) })
            let fetched = try client.fetch(BrokerClient.fetch("events", [(number, 0)]))
            #expect(try offsets(fetched[0].1) == Array(0..<7))
        }
    }

    @Test("A record that the leader refuses does not hold up the next one")
    func refused() throws {
        let node = try TestNode([("message.max.bytes", "1000")])
        try node.client().metadata(["events"])
        #expect(
            write([10, 2000, 10], on: node)
                == [.success(Offset(0)), .failure(.refused(.messageTooLarge)), .success(Offset(1))])
    }

    @Test("Records fail when the buffer is full, when their time is over, and for internal topics")
    func limits() throws {
        let node = try TestNode()
        #expect(
            write([600, 600], on: node, bufferByteCount: 1000, deliveryMilliseconds: 0)
                == [.failure(.timedOut(.unknownTopicOrPartition)), .failure(.bufferFull)])
        let offsets = TopicPartition(topic: InternalTopic.consumerOffsets.name, partition: 0)
        #expect(write([1], to: offsets, on: node) == [.failure(.refused(.invalidTopicException))])
    }

    // MARK: The audit topic

    private func poll(until isDone: () throws -> Bool) throws {
        for _ in Attempts() { if try isDone() { return } }
        Issue.record("the condition has not become true")
    }

    @Test("The audit topic is created with the first line, and has the lines of all lanes in their order")
    func auditTopic() throws {
        let node = try TestNode(lanes: 2, [("dmq.audit.topic", "audit")])
        let clients = [try node.client(), try node.client()]
        #expect(try clients[0].metadata(["audit"], creating: false).topics[0].errorCode != .none)
        for number in 0..<4 { try clients[number % 2].metadata(["topic\(number)"]) }
        var bytes: [UInt8] = []
        try poll {
            bytes = try clients[0].fetch(BrokerClient.fetch("audit", [(0, 0)]))[0].1
            return try offsets(bytes).count == 4
        }
        let lines = String(decoding: bytes, as: UTF8.self).matches(
            of: /\{"node":1,[^}]*Topic:topic(\d)[^}]*\}/)
        #expect(lines.map { String($0.1) } == ["0", "1", "2", "3"])
        #expect(node.node.droppedAuditLineCount == 0)
    }

    @Test("A line that the audit topic does not take is counted")
    func droppedLine() throws {
        let node = try TestNode([("dmq.audit.topic", "audit"), ("message.max.bytes", "100")])
        let client = try node.client()
        try client.metadata(["events"])
        try poll {
            try client.metadata([])
            return node.node.droppedAuditLineCount == 1
        }
        #expect(try TestNode().node.droppedAuditLineCount == nil)
    }
}
