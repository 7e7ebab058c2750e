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
                .query(
                    "intervalMs", .integer(0...60_000), standard: "\(TrafficSurvey.defaultMilliseconds)",
                    "how long to measure; 0: all since each broker's start"),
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
        try call.checkMayDescribeCluster()
        let first = try read(begin(call), call)
        if first.milliseconds == 0 { return .done(try answer(first, call)) }
        return .waiting(CallWait(for: nil, atMostMilliseconds: first.milliseconds)) {
            (end: CallWait.End) throws(RequestRefusal) -> CallStep<HTTPAnswer> in
            if end == .stopping { throw .stopping }
            return .done(try answer(read(first, call), call))
        }
    }

    private static func begin(_ call: Call) throws(RequestRefusal) -> TrafficSurvey {
        let brokers = try ClusterEndpoints.describe(call).brokers.map {
            TrafficSurvey.Broker(id: $0.brokerID, rack: $0.rack, isFenced: $0.isFenced)
        }
        var survey = TrafficSurvey(brokers, milliseconds: call.integer("intervalMs"))
        // Otherwise a broker without the API would look like a silent one.
        let question = APIVersionsRequest(clientSoftwareName: "dmq", clientSoftwareVersion: Release.version)
        for (id, response) in try askOthers(question, version: 3, &survey, call) {
            let isServed = response.apiKeys.contains { $0.apiKey == WireAPI.describeTraffic.rawValue }
            if !isServed { survey.exclude(id, .unsupported) }
        }
        return survey
    }

    private static func read(_ survey: TrafficSurvey, _ call: Call) throws(RequestRefusal) -> TrafficSurvey {
        var survey = survey
        let (request, own) = (DescribeTrafficRequest(), try call.node().nodeID)
        if survey.countedIDs.contains(own) { survey.add(try call.ask(request, version: 0), of: own) }
        for (id, reading) in try askOthers(request, version: 0, &survey, call) { survey.add(reading, of: id) }
        return survey
    }

    /// Asks the other brokers that are still counted, and excludes those that do not answer.
    private static func askOthers<Request: RequestMessage>(
        _ request: Request, version: Int16, _ survey: inout TrafficSurvey, _ call: Call
    ) throws(RequestRefusal) -> [(broker: Int32, response: Request.Response)] {
        let ids = Set(survey.countedIDs).subtracting([try call.node().nodeID])
        let answers = try call.askOthers(version: version) { ids.contains($0) ? request : nil }.answers
        for id in ids.subtracting(answers.map(\.broker)) { survey.exclude(id, .silent) }
        return answers
    }

    private static func answer(_ survey: TrafficSurvey, _ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let visible = try call.describable(topics: survey.topicNames)
        var traffic = ClusterTraffic(survey) { visible.contains($0) }
        traffic.advise(try? call.ask(traffic.settingsRequest, version: 4))
        return HTTPAnswer.json { traffic.write(&$0, topicCount: Int(call.integer("topics"))) }
    }
}
