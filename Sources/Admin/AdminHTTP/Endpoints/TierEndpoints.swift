internal import Base
internal import Broker
internal import KafkaProtocol
internal import RecordFormat
internal import TextFormats

/// The local and the remote part of a tiered topic.
enum TierEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/storage/usage/{topic}/tiers", "getTopicTiers",
            "Sizes per tier and upload lag of a topic, and its leaders' requests to the object store.",
            parameters: [.path("topic", .text, "the topic")],
            answer: .json(
                .object([
                    SchemaField("tiers", .list(tier), "the tiered partitions whose leaders have answered"),
                    SchemaField("stores", .list(store), "the leaders that have an object store"),
                ])), refusals: [404], run: describe)
    ]

    private static let tier = Schema.object([
        SchemaField("partition", .count), SchemaField("localBytes", .count, "on the leader's disk"),
        SchemaField("remoteBytes", .count), SchemaField("remoteSegments", .count),
        SchemaField("localStartOffset", .count, "earlier records are read from the store"),
        SchemaField("remoteEndOffset", .count, "the first offset that is not uploaded"),
        SchemaField("uploadLagBytes", .count, "of closed segments that wait for their upload"),
        SchemaField("uploadLagMs", .integer, "for how long the oldest of them has waited"),
    ])

    private static let store = Schema.object([
        SchemaField("broker", .count), SchemaField("requests", .count, "for all topics, since its start"),
        SchemaField("errors", .count), SchemaField("failure", .orNull(.text), "null: the store works"),
    ])

    private typealias Partition = DescribeLogDirsResponse.DescribeLogDirsPartition

    private static func describe(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let topic = try TopicEndpoints.describe(call.text("topic"), call)
        let name = topic.name ?? ""
        let requests: [Int32: DescribeLogDirsRequest] = Dictionary(grouping: topic.partitions, by: \.leaderID)
            .mapValues {
                DescribeLogDirsRequest(topics: [.init(topic: name, partitions: $0.map(\.partitionIndex))])
            }
        // This node checks the caller's permission, also if it leads nothing.
        let node = try call.node().configuration.nodeID
        let own = try call.ask(requests[node] ?? DescribeLogDirsRequest(topics: []), version: 4)
        try RequestRefusal.check(own.errorCode, subject: "the cluster")
        var responses: [Int32: DescribeLogDirsResponse] = requests[node] == nil ? [:] : [node: own]
        let others = try call.askOthers(version: 4) { requests[$0] }
        for (broker, response) in others.answers { responses[broker] = response }
        let partitions: [Partition] = responses.values.flatMap(\.results).flatMap(\.topics).flatMap(
            \.partitions)
        return HTTPAnswer.json { json in
            json.array("tiers") { json in
                for partition in partitions.sorted(by: { $0.partitionIndex < $1.partitionIndex }) {
                    write(partition, &json)
                }
            }
            json.array("stores") { json in
                for (broker, response) in responses.sorted(by: { $0.key < $1.key }) {
                    guard let report = RemoteStorageReport(response.unknownTaggedFields) else { continue }
                    json.object { json in
                        json.field("broker", broker)
                        json.field("requests", report.requestCount)
                        json.field("errors", report.errorCount)
                        json.field("failure", report.failure)
                    }
                }
            }
        }
    }

    private static func write(_ partition: Partition, _ json: inout JSONText) {
        guard let report = RemoteLogReport(partition.unknownTaggedFields) else { return }
        json.object { json in
            json.field("partition", partition.partitionIndex)
            json.field("localBytes", partition.partitionSize)
            json.field("remoteBytes", report.byteCount)
            json.field("remoteSegments", report.segmentCount)
            json.field("localStartOffset", report.localStartOffset.rawValue)
            json.field("remoteEndOffset", report.endOffset.rawValue)
            json.field("uploadLagBytes", report.lagByteCount)
            json.field("uploadLagMs", report.lagMilliseconds)
        }
    }
}
