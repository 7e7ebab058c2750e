import Base
import KafkaProtocol
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("Partitions that move between the lanes of a real node", .timeLimit(.minutes(5)))
struct MovingPartitionTests {
    private static let partition = TopicPartition(topic: "events", partition: 0)

    /// A producer with five requests in flight to one partition.
    private final class Producer {
        private let client: BrokerClient
        private let partition: Int32
        private let transactionalID: String?
        private let id: ProducerID
        private var epoch: ProducerEpoch
        private var sequence: Int32 = 0
        /// Where the next record must be appended.
        private(set) var endOffset: Int64 = 0

        init(_ node: TestNode, partition: Int32, transactionalID: String? = nil) throws {
            let client = try node.client()
            if let transactionalID {
                _ = try client.ask(
                    FindCoordinatorRequest(keyType: 1, coordinatorKeys: [transactionalID]), version: 4)
            }
            let request = InitProducerIDRequest(
                transactionalID: transactionalID, transactionTimeoutMilliseconds: 600_000)
            var answer = try client.ask(request, version: 4)
            while answer.errorCode.isRetriable { answer = try client.ask(request, version: 4) }
            try #require(answer.errorCode == .none)
            (self.client, self.partition, self.transactionalID) = (client, partition, transactionalID)
            (id, epoch) = (answer.producerID, answer.producerEpoch)
        }

        /// - Parameter between: called after each request is sent.
        func write(between: () -> Void) throws {
            var leftCount: Int32 = 5
            while leftCount > 0 {
                for number in 0..<leftCount {
                    try send(sequence + number)
                    between()
                }
                var hasFailed = false
                for _ in 0..<leftCount {
                    let answer = try client.receive(ProduceRequest.self, version: 12)
                    let part = try #require(answer.responses.first?.partitionResponses.first)
                    // The markers of the previous transaction may take longer than the broker waits for them.
                    hasFailed = hasFailed || part.errorCode == .concurrentTransactions
                    if hasFailed && part.errorCode != .none { continue }
                    try #require(part.errorCode == .none && part.baseOffset.rawValue == endOffset, "\(part)")
                    (sequence, endOffset, leftCount) = (sequence + 1, endOffset + 1, leftCount - 1)
                }
            }
            if let transactionalID { try commit(transactionalID) }
        }

        private func send(_ sequence: Int32) throws {
            let batch = TestBatches.batch(
                producerID: id.rawValue, producerEpoch: epoch.rawValue, sequence: sequence,
                isTransactional: transactionalID != nil)
            var request = BrokerClient.produce("events", [(partition, batch)])
            request.transactionalID = transactionalID
            try client.send(request, version: 12)
        }

        private func commit(_ transactionalID: String) throws {
            let answer = try client.ask(
                EndTxnRequest(
                    transactionalID: transactionalID, producerID: id, producerEpoch: epoch, committed: true),
                version: 5)
            try #require(answer.errorCode == .none)
            (epoch, sequence, endOffset) = (answer.producerEpoch, 0, endOffset + 1)
        }
    }

    /// Reads all partitions, and expects each offset once and in order.
    private final class Consumer {
        private let client: BrokerClient
        private var session: (id: Int32, epoch: Int32)
        private(set) var positions: [Int64]

        init(_ node: TestNode, partitionCount: Int, hasSession: Bool) throws {
            client = try node.client()
            session = (0, hasSession ? 0 : -1)
            positions = Array(repeating: 0, count: partitionCount)
        }

        func ask() throws {
            let wanted = positions.enumerated().map { (partition: Int32($0.offset), offset: $0.element) }
            try client.send(
                BrokerClient.fetch("events", wanted, wait: 600_000, isCommitted: true, session: session),
                version: 12)
        }

        /// - Returns: the errors of partitions.
        func receive() throws -> [ErrorCode] {
            let (response, parts) = try client.fetched()
            try #require(response.errorCode == .none)
            if session.epoch >= 0 { session = (response.sessionID, session.epoch + 1) }
            for (data, bytes) in parts {
                for offset in try offsets(bytes) {
                    try #require(offset == positions[Int(data.partitionIndex)])
                    positions[Int(data.partitionIndex)] += 1
                }
            }
            return parts.map(\.0.errorCode).filter { $0 != .none }
        }
    }

    private func lanes(with partition: TopicPartition, _ node: TestNode) -> [Int] {
        let found = Locked<[Int]>([])
        node.node.lanes.performAndWait { lane in
            if lane.core.logs[partition] != nil { found.withLock { $0.append(lane.index) } }
        }
        return found.withLock { $0 }
    }

    /// A move that finds the log busy looks again by a timer, which never fires while the clock stands still.
    private func waitUntilMovable(_ partition: TopicPartition, _ node: TestNode) {
        let isMovable = Locked(false)
        while !isMovable.withLock({ $0 }) {
            node.node.lanes.performAndWait { lane in
                let logs = lane.core.logs
                guard logs[partition] != nil, logs.isAtRest(partition) else { return }
                isMovable.withLock { $0 = logs.prepareToLeaveLane(partition, cleaner: lane.core.cleaner) }
            }
        }
    }

    @Test("under load no record is refused, lost, repeated or reordered, and the node stops in the middle")
    func load() throws {
        let settings = [
            (key: "num.partitions", value: "3"), ("transaction.state.log.num.partitions", "1"),
            ("log.flush.offset.checkpoint.interval.ms", "50"),
        ]
        let node = try TestNode(lanes: 3, settings, timeSource: SystemClock())
        try node.client().metadata(["events"])
        let producers = [
            try Producer(node, partition: 0), try Producer(node, partition: 1),
            try Producer(node, partition: 2, transactionalID: "t"),
        ]
        let consumers = try [true, false].map { try Consumer(node, partitionCount: 3, hasSession: $0) }
        var random = SeededGenerator(seed: 1)
        func move() {
            let partition = TopicPartition(topic: "events", partition: Int32(random.next() % 3))
            let target = Int(random.next() % 3)
            node.node.lanes.all[Int(random.next() % 3)].perform { $0.moveToLane(partition, target) }
        }
        func receive(_ consumer: Consumer) throws {
            // On an overloaded machine a move can take longer than a fetch is held.
            #expect(try consumer.receive().allSatisfy { $0 == .notLeaderOrFollower })
        }
        while node.node.lanes.transfers.endedCount < 150 {
            for consumer in consumers { try consumer.ask() }
            for producer in producers { try producer.write(between: move) }
            for consumer in consumers { try receive(consumer) }
        }
        let ends = producers.map(\.endOffset)
        for consumer in consumers {
            while consumer.positions != ends {
                try consumer.ask()
                try receive(consumer)
            }
        }
        for _ in 0..<10 { move() }
        node.stop()
        #expect(node.sink.lines(atLeast: .error) == [])

        let restarted = try TestNode(lanes: 3, settings, in: node.directory)
        let fetched = try restarted.client().fetch(
            BrokerClient.fetch("events", ends.indices.map { (Int32($0), ends[$0]) }))
        #expect(fetched.map(\.0.highWatermark.rawValue) == ends)
    }

    /// The clock stands still, so only a wake-up can end the fetch.
    @Test("a fetch that waits follows its partition without an error", arguments: [true, false])
    func waitingFetch(hasSession: Bool) throws {
        let node = try TestNode(lanes: 3)
        let client = try node.client()
        try client.metadata(["events"])
        let consumer = try Consumer(node, partitionCount: 1, hasSession: hasSession)
        for round in 1...4 as ClosedRange<Int64> {
            waitUntilMovable(Self.partition, node)
            let target = (try #require(lanes(with: Self.partition, node).first) + 1) % 3
            try consumer.ask()
            // A second request lets the fetch begin to wait, in most runs.
            try client.metadata(["events"])
            node.node.lanes.first.perform { $0.moveToLane(Self.partition, target) }
            while lanes(with: Self.partition, node) != [target] {}
            #expect(try client.produce("events", TestBatches.batch()).errorCode == .none)
            #expect(try consumer.receive() == [] && consumer.positions == [round])
        }
    }

    @Test("orders that make no sense are ignored")
    func ignored() throws {
        let node = try TestNode(lanes: 2)
        try node.client().metadata(["events", "__own"])
        let own = TopicPartition(topic: "__own", partition: 0)
        let (lane, ownLane) = (lanes(with: Self.partition, node)[0], lanes(with: own, node)[0])
        let begunCount = Locked(0)
        node.node.lanes.performAndWait { broker in
            for target in [-1, 2, lane] { broker.moveToLane(Self.partition, target) }
            broker.moveToLane(own, 1 - ownLane)
            for target in 0..<2 { broker.moveToLane(TopicPartition(topic: "events", partition: 9), target) }
            if broker.index == lane {
                broker.handover.begin(isPending: broker.serviceHoldsRecords) {}
                broker.moveToLane(Self.partition, 1 - lane)
            }
            begunCount.withLock { $0 += broker.outgoing.count }
        }
        #expect(begunCount.withLock { $0 } == 0)
    }

    @Test("requests for a partition that does not arrive get an error that clients retry")
    func neverArrives() throws {
        let node = try TestNode(lanes: 2)
        let (reader, writer) = (try node.client(), try node.client())
        try reader.metadata(["events"])
        let source = node.node.lanes.all[lanes(with: Self.partition, node)[0]]
        node.node.lanes.performAndWait { if $0 !== source { $0.expect(Self.partition, from: source) } }
        node.node.lanes.performAndWait { _ in }
        let (requestCount, responseCount) = (node.requestCount, node.responseCount)
        try reader.send(BrokerClient.fetch("events", [(0, 0)]), version: 12)
        try writer.send(BrokerClient.produce("events", [(0, TestBatches.batch())]), version: 9)
        while node.requestCount < requestCount + 2 { node.node.lanes.performAndWait { _ in } }
        #expect(node.responseCount == responseCount)
        node.advance(milliseconds: 250)
        #expect(try reader.fetched().1.map(\.0.errorCode) == [.notLeaderOrFollower])
        node.advance(milliseconds: 5_000)
        let answer = try writer.receive(ProduceRequest.self, version: 9)
        #expect(answer.responses.first?.partitionResponses.first?.errorCode == .notLeaderOrFollower)
    }
}
