import Base
import KafkaProtocol
import RecordFormat
import SimulationKit
import Testing
import Transport

@testable import Broker
@testable import BrokerCore

@Suite("Requests in the memory of earlier ones")
struct RequestMemoryTests {
    @Test("A fetch waits for its own partitions, whatever an earlier one waited for", arguments: [1, 3])
    func earlierWaits(lanes: Int) throws {
        let node = try TestNode(lanes: lanes, [("num.partitions", "6")])
        let (producer, consumer) = (try node.client(), try node.client())
        try producer.metadata(["events"])
        func wait(for partitions: [(partition: Int32, offset: Int64)]) throws {
            let count = node.requestCount
            try consumer.send(BrokerClient.fetch("events", partitions, wait: 60_000), version: 12)
            while node.requestCount == count {}
            for _ in 0..<2 { node.node.lanes.performAndWait { _ in } }
        }
        // Two partitions keep this fetch among their waiters after it was answered.
        try wait(for: [(0, 0), (1, 0), (2, 0)])
        try producer.produce("events", TestBatches.batch(), partition: 2)
        #expect(try consumer.fetched().1.map(\.1.isEmpty) == [true, true, false])

        try wait(for: [(3, 0)])
        try #require(partitionsWithWaiters(node) == [3])
        for partition: Int32 in [0, 1] {
            try producer.produce("events", TestBatches.batch(), partition: partition)
        }
        try producer.produce("events", TestBatches.batch(count: 2), partition: 3)
        let answers = try consumer.fetched().1
        #expect(answers.map(\.0.partitionIndex) == [3])
        #expect(try offsets(answers[0].1) == [0, 1])
    }

    private func partitionsWithWaiters(_ node: TestNode) -> Set<Int32> {
        let partitions = Locked<Set<Int32>>([])
        node.node.lanes.performAndWait { lane in
            let waited = lane.core.replicas.leaders.filter { $0.waitingFetchCount > 0 }.map(
                \.partition.partition)
            partitions.withLock { $0.formUnion(waited) }
        }
        return partitions.withLock { $0 }
    }

    @Test("Errors and sizes of one request do not show in the next", arguments: [1, 3])
    func earlierErrors(lanes: Int) throws {
        let node = try TestNode(lanes: lanes, [("num.partitions", "3")])
        let client = try node.client()
        try client.metadata(["events"])
        for round in Int64(0)..<3 {
            let unknown = BrokerClient.produce("events", (3..<9).map { ($0, TestBatches.batch()) })
            let refused = try client.ask(unknown, version: 9).responses.flatMap(\.partitionResponses)
            #expect(refused.map(\.errorCode) == Array(repeating: .unknownTopicOrPartition, count: 6))
            let appended = try client.produce("events", TestBatches.batch(), partition: 1)
            #expect(appended.errorCode == .none && appended.errorMessage == nil)
            #expect(appended.index == 1 && appended.baseOffset == Offset(round))

            let failed = try client.fetch(BrokerClient.fetch("events", [(0, 99), (1, 0), (7, 0)]))
            #expect(failed.map(\.0.errorCode) == [.offsetOutOfRange, .none, .unknownTopicOrPartition])
            let empty = try client.fetch(BrokerClient.fetch("events", [(2, 0), (0, 0)]))
            #expect(empty.map(\.0.errorCode) == [.none, .none] && empty.allSatisfy(\.1.isEmpty))
        }
    }

    @Test("A node that has stopped is freed: neither timers nor the objects of requests hold its lanes")
    func release() throws {
        weak var lane: Lane?
        do {
            let node = try TestNode(lanes: 2, [("num.partitions", "2")])
            lane = node.node.lanes.first.core.lane
            let client = try node.client()
            try client.metadata(["events"])
            try client.produce("events", TestBatches.batch())
            #expect(try client.fetch(BrokerClient.fetch("events", [(0, 0), (1, 0)])).count == 2)
        }
        // A failed comparison would describe the lane, and follow references that are no longer valid.
        let isFreed = lane == nil
        #expect(isFreed)
    }

    @Test("Spares keep no more memory than they may")
    func limit() {
        final class Object {}
        var spares = Spares<Object>(byteCount: 100)
        let (first, second) = (Object(), Object())
        spares.keep(first, byteCount: 60)
        spares.keep(Object(), byteCount: 41)
        spares.keep(second, byteCount: 40)
        let taken = [spares.popLast(), spares.popLast(), spares.popLast()]
        #expect(taken[0] === second && taken[1] === first && taken[2] === nil)
        spares.keep(first, byteCount: 100)
        let again = spares.popLast()
        #expect(again === first)
    }
}
