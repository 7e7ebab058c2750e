import Base
import KafkaProtocol
import LogStorage
import RecordFormat
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCoordinators
@testable import BrokerCore
@testable import BrokerMetrics

/// Keeps the samples of metrics by name and labels, as in `dmq_request_errors_total Produce CORRUPT_MESSAGE`.
private struct RecordingWriter: MetricWriter {
    private(set) var values: [String: Double] = [:]
    private(set) var counts: [String: Int] = [:]
    private var name = ""

    mutating func begin(_ family: MetricFamily) { name = "\(family.name)" }

    private func key(_ labels: [MetricLabel]) -> String {
        ([name] + labels.map(\.value)).joined(separator: " ")
    }

    mutating func sample(_ labels: [MetricLabel], _ value: Int) { values[key(labels)] = Double(value) }
    mutating func sample(_ labels: [MetricLabel], _ value: Double) { values[key(labels)] = value }
    mutating func sample(_ labels: [MetricLabel], _ histogram: HistogramTable.Histogram, scale: Double) {
        counts[key(labels)] = histogram.count
        values[key(labels)] = Double(histogram.sum) / scale
    }
}

@Suite("Metrics of a node")
struct MetricsTests {
    private func metrics(_ node: TestNode) throws -> RecordingWriter {
        var writer = RecordingWriter()
        try #require(NodeMetrics(of: node.node)).write(to: &writer)
        return writer
    }

    @Test("records, bytes, batches, requests and errors are counted", arguments: [1, 3])
    func traffic(lanes: Int) throws {
        let node = try TestNode(lanes: lanes)
        let client = try node.client()
        try client.metadata(["events", "others"])
        let batch = TestBatches.batch(count: 10)
        for _ in 0..<3 { try client.produce("events", batch) }
        try client.produce("others", batch, acks: 1)
        let damaged = TestBatches.batch(count: 1)
        damaged.buffer.storeBigEndian(UInt32(7), at: RecordBatchHeader.checksummedFrom - 4)
        #expect(try client.produce("events", damaged).errorCode == .corruptMessage)
        _ = try client.fetch(BrokerClient.fetch("events", [(0, 5)]))
        let found = try metrics(node)
        #expect(found.values["dmq_topic_received_records_total events"] == 30)
        #expect(found.values["dmq_topic_received_bytes_total events"] == Double(3 * batch.byteCount))
        #expect(found.values["dmq_topic_received_records_total others"] == 10)
        #expect(found.values["dmq_topic_sent_records_total events"] == 25)
        #expect(found.values["dmq_topic_sent_bytes_total events"] == Double(3 * batch.byteCount))
        #expect(found.counts["dmq_batch_bytes none"] == 4)
        #expect(found.counts["dmq_request_seconds Produce"] == 5)
        #expect(found.counts["dmq_request_stage_seconds Produce queue"] == 5)
        #expect(found.counts["dmq_request_stage_seconds Produce disk"] == 5)
        #expect(found.counts["dmq_request_stage_seconds Produce replication"] == nil)
        #expect(found.counts["dmq_request_stage_seconds Fetch send"] == 1)
        #expect(found.values["dmq_request_errors_total Produce CORRUPT_MESSAGE"] == 1)
        #expect(found.values["dmq_topic_received_records_total \(TopicNumbers.nameOfOthers)"] == 0)
        node.stop()
    }

    @Test("a topic that is deleted has no metrics, and another gets its number without its counts")
    func deletedTopic() throws {
        let node = try TestNode(lanes: 2)
        let client = try node.client()
        try client.metadata(["events"])
        try client.produce("events", TestBatches.batch(count: 10))
        #expect(try metrics(node).values["dmq_topic_received_records_total events"] == 10)
        _ = try client.ask(
            DeleteTopicsRequest(topicNames: ["events"], timeoutMilliseconds: 10_000), version: 4)
        #expect(try metrics(node).values["dmq_topic_received_records_total events"] == nil)
        try client.metadata(["new"])
        #expect(try metrics(node).values["dmq_topic_received_records_total new"] == 0)
        node.stop()
    }

    @Test("the lag of a group is what it has not read, and how old that is; idle groups have one too")
    func lag() throws {
        let node = try TestNode(lanes: 2)
        let client = try node.client()
        try client.metadata(["events"])
        let start = node.clock.wallClockMilliseconds()
        for number in 0..<4 {
            try client.produce(
                "events", TestBatches.batch(count: 10, timestamp: start + Int64(number) * 1000))
        }
        /// The coordinators of a new cluster have to be made first.
        func commit(_ group: String, _ offset: Int64) throws {
            var code = ErrorCode.notCoordinator
            while [.notCoordinator, .coordinatorLoadInProgress].contains(code) {
                _ = try client.ask(FindCoordinatorRequest(key: group), version: 3)
                let answer = try client.ask(
                    OffsetCommitRequest(
                        groupID: group,
                        topics: [
                            .init(
                                name: "events",
                                partitions: [.init(partitionIndex: 0, committedOffset: Offset(offset))])
                        ]), version: 8)
                code = try #require(answer.topics.first?.partitions.first?.errorCode)
            }
            #expect(code == .none)
        }
        try commit("slow", 15)
        try commit("done", 40)
        node.advance(milliseconds: 9_000)
        let age = Double(node.clock.wallClockMilliseconds() - start - 1000) / 1000
        for _ in 0..<2 {
            let found = try metrics(node)
            #expect(found.values["dmq_consumer_lag_records slow events"] == 25)
            #expect(found.values["dmq_consumer_lag_seconds slow events"] == age)
            #expect(found.values["dmq_consumer_lag_records done events"] == 0)
            #expect(found.values["dmq_consumer_lag_seconds done events"] == 0)
            #expect(found.values["dmq_consumer_lag_unknown_partitions"] == 0)
        }
        node.stop()
    }

    @Test("groups above the limit are added up under one name")
    func manyGroups() {
        let first = UnreadRecords.RecordPlace(offset: Offset(4), timestamp: Timestamp(1_000))
        let positions = (0..<(ConsumerLags.limit + 3)).map { number in
            GroupPosition(
                group: "group-\(10_000 + number)", partition: TopicPartition(topic: "events", partition: 0),
                committed: Offset(4), unread: UnreadRecords(count: 6, first: first))
        }
        let found = ConsumerLags(positions, now: Timestamp(3_500))
        #expect(found.lags.count == ConsumerLags.limit + 1)
        #expect(found.lags.first?.group == "group-10000")
        #expect(found.lags.last?.group == TopicNumbers.nameOfOthers)
        #expect(found.lags.last?.recordCount == 18 && found.lags.last?.milliseconds == 2_500)
    }

    @Test("topics above the limit share a number; a number is free when all lanes have given it back")
    func topicNumbers() {
        let numbers = TopicNumbers()
        func id(_ number: Int) -> TopicID { TopicID(UniqueID(high: 1, low: UInt64(number))) }
        for number in 1...TopicNumbers.limit {
            #expect(numbers.acquireNumber(id(number), "t\(number)") == number)
        }
        #expect(numbers.acquireNumber(id(0), "late") == TopicNumbers.others)
        #expect(numbers.acquireNumber(id(7), "t7") == 7, "another lane")
        numbers.giveBack(id(7))
        #expect(numbers.acquireNumber(id(5_000), "x") == TopicNumbers.others && numbers.names[7] == "t7")
        numbers.giveBack(id(7))
        #expect(numbers.names[7] == nil)
        #expect(numbers.acquireNumber(id(6_000), "new") == 7)
        #expect(
            numbers.acquireNumber(id(0), "late") == TopicNumbers.others,
            "it keeps the number that it was given")
    }

    @Test("the clock is read for a response in the turn of its request, and now and then for requests")
    func turnClock() {
        let time = SimulatedClock()
        var clock = TurnClock(time)
        let turn = time.monotonicNanoseconds()
        #expect(clock.start(turn: turn) == turn)
        time.advance(milliseconds: 3)
        #expect(clock.start(turn: turn) == turn)
        #expect(clock.end(arrival: turn, turn: turn) == turn + 3_000_000)
        #expect(clock.start(turn: turn) == turn + 3_000_000)
        time.advance(milliseconds: 2)
        let starts = (0..<8).map { _ in clock.start(turn: turn) - turn }
        #expect(starts.first == 3_000_000 && starts.last == 5_000_000)
        #expect(clock.end(arrival: turn, turn: turn + 9) == turn + 9)
    }

    @Test("what consumers get next is carried from broker to broker")
    func unreadRecords() throws {
        let offsets = [Offset(0), Offset(1 << 40)]
        #expect(UnreadRecordsField.readOffsets([UnreadRecordsField.make(offsets)]) == offsets)
        let first = UnreadRecords.RecordPlace(offset: Offset(5), timestamp: Timestamp(1 << 41))
        let records = [UnreadRecords.none, UnreadRecords(count: 1 << 40, first: first)]
        #expect(UnreadRecordsField.readRecords([UnreadRecordsField.make(records)]) == records)
        #expect(UnreadRecordsField.readRecords([]) == nil && UnreadRecordsField.readOffsets([]) == [])
        var cut = UnreadRecordsField.make(records)
        cut = UnknownTaggedField(tag: cut.tag, bytes: Array(cut.bytes.dropLast()))
        #expect(UnreadRecordsField.readRecords([cut])?.count == 1)
        let many = [Offset](repeating: .zero, count: 2 * UnreadRecordsField.limit)
        #expect(
            UnreadRecordsField.readOffsets([UnreadRecordsField.make(many)]).count == UnreadRecordsField.limit)
    }
}
