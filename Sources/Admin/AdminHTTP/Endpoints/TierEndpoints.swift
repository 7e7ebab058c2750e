internal import AdminViews
internal import Base
@_spi(Commands) internal import DMQClient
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

    private static func describe(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let topic = try TopicEndpoints.describe(call.text("topic"), call)
        let name = topic.name ?? ""
        let led = Dictionary(grouping: topic.partitions, by: \.leaderID).mapValues {
            $0.map(\.partitionIndex)
        }
        let requests = led.mapValues { DescribeLogDirsRequest(topics: [.init(topic: name, partitions: $0)]) }
        // This node checks the caller's permission, also if it leads nothing.
        let node = try call.node().nodeID
        let own = try call.ask(requests[node] ?? DescribeLogDirsRequest(topics: []), version: 4)
        try RequestRefusal.check(own.errorCode, subject: "the cluster")
        let others = try call.askOthers(version: 4) { requests[$0] }
        let directories = (others.answers + [(node, own)]).flatMap {
            LogDirectoryDescription.all(in: $0.response, broker: $0.broker)
        }
        return HTTPAnswer.json { TopicTiers(of: name, led: led, in: directories).write(&$0) }
    }
}
