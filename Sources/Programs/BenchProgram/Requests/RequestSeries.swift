internal import Base
import KafkaProtocol
import RecordFormat

/// The same requests again and again, as a producer and a consumer of one topic send them.
final class RequestSeries {
    private let producer: BlockingConnection
    private let consumer: BlockingConnection
    private let topic: String
    /// One for each partition.
    private let batches: [[UInt8]]
    private let recordCount: Int
    /// Where the consumer goes on in each partition.
    private var fetchOffsets: [Offset]
    private var endOffsets: [Offset]
    /// The partition that `follow` has written to last.
    private var followed = 0
    private var session: (id: Int32, epoch: Int32) = (0, 0)

    private static let produceVersion: Int16 = 9
    private static let fetchVersion: Int16 = 12

    /// Creates the topic.
    init(
        _ topic: String, partitionCount: Int, valueByteCount: Int, recordCount: Int, on node: TestedCluster
    ) throws {
        try node.makeTopic(topic, partitionCount: partitionCount)
        try node.awaitOpenLogs(of: topic, partitionCount: partitionCount)
        producer = try BlockingConnection(port: node.port(of: 0), clientID: "dmq-bench-producer")
        consumer = try BlockingConnection(port: node.port(of: 0), clientID: "dmq-bench-consumer")
        self.topic = topic
        self.recordCount = recordCount
        fetchOffsets = Array(repeating: .zero, count: partitionCount)
        endOffsets = fetchOffsets
        batches = try ProducerTraffic(
            valueByteCount: valueByteCount, recordsPerBatch: recordCount, count: partitionCount
        ).batches
    }

    /// Appends a batch to each partition.
    func produce() throws { try produce(to: batches.indices) }

    /// Reads the next batch of each partition, and the first one after the last.
    func fetch() throws {
        if fetchOffsets == endOffsets { fetchOffsets = endOffsets.map { _ in .zero } }
        let before = fetchOffsets
        try consumer.send(request(for: batches.indices, waitMilliseconds: 0), version: Self.fetchVersion)
        _ = try receiveBatches()
        // The broker leaves out a partition whose pages the kernel has evicted, if others have records.
        for index in batches.indices where fetchOffsets[index] == before[index] {
            try consumer.send(
                request(for: index..<(index + 1), waitMilliseconds: 0), version: Self.fetchVersion)
            try receiveOneBatch()
        }
    }

    /// A fetch of all partitions waits at their ends, and one of them gets a batch. librdkafka fetches so.
    func follow() throws {
        fetchOffsets = endOffsets
        try follow(with: request(for: batches.indices, waitMilliseconds: 30_000))
    }

    /// The same in a session, as Java's consumer does: the fetch names only the partition that has moved.
    func followInSession() throws {
        let changed = session.epoch == 0 ? batches.indices : followed..<(followed + 1)
        var request = request(for: changed, waitMilliseconds: 30_000)
        (request.sessionID, request.sessionEpoch) = session
        session.epoch = SerialNumber.next(after: session.epoch)
        try follow(with: request)
    }

    private func follow(with request: FetchRequest) throws {
        try consumer.send(request, version: Self.fetchVersion)
        try produceToNext()
        try receiveOneBatch()
    }

    /// Appends a batch to one partition, each time to the next.
    func produceToNext() throws {
        followed = (followed + 1) % batches.count
        try produce(to: followed..<(followed + 1))
    }

    private func produce(to partitions: Range<Int>) throws {
        let data = partitions.map {
            ProduceRequest.PartitionProduceData(index: Int32($0), records: .inline(batches[$0]))
        }
        try producer.send(
            ProduceRequest(
                acks: -1, timeoutMilliseconds: 30_000,
                topicData: [ProduceRequest.TopicProduceData(name: topic, partitionData: data)]),
            version: Self.produceVersion)
        let response = try producer.receive(ProduceRequest.self, version: Self.produceVersion)
        for partition in response.responses.flatMap(\.partitionResponses) {
            try check(partition.errorCode)
        }
        for index in partitions {
            endOffsets[index] = Offset(endOffsets[index].rawValue + Int64(recordCount))
        }
    }

    private func request(for partitions: Range<Int>, waitMilliseconds: Int32) -> FetchRequest {
        let asked = partitions.map {
            FetchRequest.FetchPartition(
                partition: Int32($0), fetchOffset: fetchOffsets[$0],
                partitionMaxBytes: Int32(batches[0].count))
        }
        return FetchRequest(
            maxWaitMilliseconds: waitMilliseconds, minBytes: 1,
            topics: [FetchRequest.FetchTopic(topic: topic, partitions: asked)])
    }

    private func receiveOneBatch() throws {
        let count = try receiveBatches()
        if count != 1 { throw BenchmarkError.wrongResult("\(count) partitions had records, not 1") }
    }

    /// Takes the response to a fetch, which has at most one batch for each partition.
    /// - Returns: the number of batches.
    private func receiveBatches() throws -> Int {
        let response = try consumer.receive(FetchRequest.self, version: Self.fetchVersion)
        try check(response.errorCode)
        session.id = response.sessionID
        var foundCount = 0
        for partition in response.responses.flatMap(\.partitions) {
            try check(partition.errorCode)
            if partition.records?.byteCount ?? 0 == 0 { continue }
            let index = Int(partition.partitionIndex)
            fetchOffsets[index] = Offset(fetchOffsets[index].rawValue + Int64(recordCount))
            foundCount += 1
        }
        return foundCount
    }

    private func check(_ code: ErrorCode) throws {
        if code != .none { throw BenchmarkError.broker("\(topic): \(code.message)") }
    }
}
