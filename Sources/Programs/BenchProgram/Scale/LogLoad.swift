import Base
import KafkaProtocol
import RecordFormat
import SystemIO

/// Topics in which every partition has records.
struct LogLoad: ScaleLoad {
    enum Batches {
        case plain
        /// Each fills a segment. All partitions are on the first node alone.
        case segments
        /// Each comes from a producer of its own.
        case producers
    }

    let partitionCount: Int
    let perTopic: Int
    /// In each partition.
    var batchCount = 1
    var batches = Batches.plain

    let command = ["topic", "list"]
    let route = "/api/v1/metadata/topics"

    /// The partitions of one request.
    private struct Share {
        let node: Int
        let topics: [(key: String, value: [TopicPartition])]
    }

    private static let prefix = "scale-"

    private var topics: [CreateTopicsRequest.CreatableTopic] {
        stride(from: 0, to: partitionCount, by: perTopic).map { first in
            var topic = CreateTopicsRequest.CreatableTopic(
                Self.prefix + "\(first)", partitionCount: Int32(min(perTopic, partitionCount - first)),
                onlyOn: batches == .segments ? 0 : nil)
            if batches == .segments { topic.configs = [.init(name: "segment.bytes", value: "100")] }
            return topic
        }
    }

    private var topicsPerRequest: Int { max(500 / perTopic, 1) }

    static func batch(of producer: ProducerID) -> [UInt8] {
        var builder = RecordBatchBuilder(producerID: producer)
        if producer != .none {
            (builder.producerEpoch, builder.baseSequence) = (ProducerEpoch(0), SequenceNumber(0))
        }
        builder.append(timestamp: Timestamp(SystemClock().wallClockMilliseconds()), key: nil, value: nil)
        return builder.finishUncompressed()
    }

    /// - Returns: nil unless the metadata have all partitions.
    private func shares(of size: Int, in cluster: TestedCluster) throws -> [Share]? {
        var led = [[TopicPartition]](repeating: [], count: cluster.count)
        for topic in try cluster.metadata(of: cluster.runningNode, topics: nil).topics {
            guard let name = topic.name, name.hasPrefix(Self.prefix) else { continue }
            for partition in topic.partitions where partition.leaderID > 0 {
                led[Int(partition.leaderID) - 1].append(
                    .init(topic: name, partition: partition.partitionIndex))
            }
        }
        guard led.joined().count == partitionCount else { return nil }
        return led.enumerated().flatMap { node, partitions in
            partitions.chunks(of: size).map {
                Share(node: node, topics: Array(Dictionary(grouping: $0, by: \.topic)))
            }
        }
    }

    func create(in cluster: TestedCluster) throws {
        for some in topics.chunks(of: topicsPerRequest) { try cluster.create(some) }
        try cluster.wait(for: "the logs") { try hasRecords(0, in: cluster) }
        let shares = try shares(of: 50, in: cluster) ?? []
        let route: () -> (Int) -> Int = { { shares[$0 % shares.count].node } }
        try cluster.sendAll(
            shares.count * batchCount, version: 9, width: batches == .producers ? 48 : 4, route: route
        ) { number in request(shares[number % shares.count], round: number / shares.count) }
    }

    private func request(_ share: Share, round: Int) -> ProduceRequest {
        let topics = share.topics.map { name, partitions in
            ProduceRequest.TopicProduceData(
                name: name,
                partitionData: partitions.map {
                    let producer = ProducerID(Int64(round * partitionCount) + Int64($0.partition))
                    let batch = Self.batch(of: batches == .producers ? producer : .none)
                    return .init(index: $0.partition, records: .inline(batch))
                })
        }
        return ProduceRequest(acks: -1, timeoutMilliseconds: 60_000, topicData: topics)
    }

    func isComplete(in cluster: TestedCluster) throws -> Bool {
        if batches == .segments, cluster.child(of: 0) == nil { return true }
        return try hasRecords(batchCount, in: cluster) && (batches != .producers || hasProducers(in: cluster))
    }

    private func hasRecords(_ count: Int, in cluster: TestedCluster) throws -> Bool {
        try shares(of: 1_000, in: cluster)?.reversed().allSatisfy { share in
            let topics = share.topics.map { name, partitions in
                ListOffsetsRequest.ListOffsetsTopic(
                    name: name,
                    partitions: partitions.map { .init(partitionIndex: $0.partition, timestamp: -1) })
            }
            let request = ListOffsetsRequest(replicaID: -1, topics: topics)
            let ends = try cluster.demand(of: share.node, request, version: 7).topics.flatMap(\.partitions)
            return ends.allSatisfy { $0.offset.rawValue >= count }
        } ?? false
    }

    private func hasProducers(in cluster: TestedCluster) throws -> Bool {
        try shares(of: 1, in: cluster)?.allSatisfy { share in
            let request = DescribeProducersRequest(
                topics: share.topics.map { .init(name: $0.key, partitionIndexes: $0.value.map(\.partition)) })
            let response = try cluster.demand(of: share.node, request, version: 0)
            return response.topics[0].partitions[0].activeProducers.count == batchCount
        } ?? false
    }

    func delete(in cluster: TestedCluster) throws {
        for names in topics.map(\.name).chunks(of: topicsPerRequest) {
            let request = DeleteTopicsRequest(topicNames: names, timeoutMilliseconds: 60_000)
            try cluster.demand(of: 0, request, version: 5)
        }
        try cluster.wait(for: "the deletion of the logs") {
            try (0..<cluster.count).allSatisfy { node in
                try cluster.logPaths(of: node, prefix: Self.prefix).allSatisfy { $0.hasSuffix("-delete") }
            }
        }
    }

    func victim(in cluster: TestedCluster) throws -> Int {
        batches == .segments ? 0 : try cluster.activeController()
    }
}
