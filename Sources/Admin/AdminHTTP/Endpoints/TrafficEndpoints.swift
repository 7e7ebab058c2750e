internal import AdminViews
internal import Base
internal import KafkaProtocol
internal import TextFormats

/// The traffic between racks.
enum TrafficEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/traffic", "getTraffic",
            "The bytes of records between racks, and the settings that would reduce them.", waiting: measure,
            parameters: [
                TrafficSurvey.intervalParameter,
                .query(
                    "topics", .integer(0...10_000), standard: "\(TrafficSurvey.defaultTopicCount)",
                    "the most topics to list"),
            ], answer: .json(.named("RackTraffic")))
    ]

    private static let amount = Schema.named("TrafficAmount")

    private static let sums: [SchemaField] =
        TrafficKind.direct.map { SchemaField($0.rawValue, .named("TrafficByReach")) } + [
            SchemaField("bucket", amount, "what followers download; not a part of replication")
        ]

    private static let report = [
        SchemaField("intervalMs", .count), SchemaField("isComplete", .boolean, "all brokers are counted"),
        SchemaField("flows", .list(.named("TrafficFlow"))),
        SchemaField("topics", .list(.named("TrafficTopic")), "those with most traffic between racks first"),
        SchemaField("unlistedCrossRackBytes", .count, "of further, hidden and deleted topics"),
        SchemaField("brokers", .list(.named("TrafficBroker"))),
        SchemaField("findings", .list(.named("TrafficFinding"))),
        SchemaField("unadvisedTopics", .list(.text), "topics whose settings the caller cannot read"),
    ]

    private static let flow: [SchemaField] =
        [
            SchemaField(
                "from", .orNull(.text), "a rack; null: not known; (other): one that the cluster lacks"),
            SchemaField("to", .orNull(.text)),
        ] + TrafficKind.allCases.map { SchemaField($0.rawValue, amount) }

    private static let broker = [
        SchemaField("brokerId", .count), SchemaField("rack", .orNull(.text)),
        SchemaField("state", .choice(TrafficSurvey.State.allCases.map(\.rawValue))),
        SchemaField("detail", .orNull(.text), "what the figures lack, in words"),
    ]

    private static let finding = [
        SchemaField("setting", .text, "of brokers, topics or clients"),
        SchemaField("value", .orNull(.text), "null if it cannot be derived"),
        SchemaField("topics", .list(.text)),
        SchemaField("bytes", .count, "the most that the setting can change"),
        SchemaField("bytesPerSecond", .count),
        SchemaField("message", .text), SchemaField("remedy", .text),
    ]

    static let schemas: [(String, Schema)] = [
        ("RackTraffic", .object(sums + report)),
        ("TrafficAmount", .object([SchemaField("bytes", .count), SchemaField("bytesPerSecond", .count)])),
        ("TrafficByReach", .object(TrafficReach.allCases.map { SchemaField($0.rawValue, amount) })),
        ("TrafficFlow", .object(flow)), ("TrafficTopic", .object([SchemaField("topic", .text)] + sums)),
        ("TrafficBroker", .object(broker)), ("TrafficFinding", .object(finding)),
    ]

    @Sendable private static func measure(_ call: Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        try TrafficSurvey.measure(DescribeTrafficRequest(), call) { survey throws(RequestRefusal) in
            try answer(survey, call)
        }
    }

    private static func answer(_ survey: TrafficSurvey, _ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let visible = try call.describable(topics: survey.topicNames)
        var traffic = ClusterTraffic(survey) { visible.contains($0) }
        traffic.advise(try? call.ask(traffic.settingsRequest, version: 4))
        return HTTPAnswer.json { traffic.write(&$0, topicCount: Int(call.integer("topics"))) }
    }
}
