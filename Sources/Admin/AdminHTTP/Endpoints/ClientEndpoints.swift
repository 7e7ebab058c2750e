internal import AdminViews
internal import Base
internal import KafkaProtocol
internal import TextFormats

/// The clients of the cluster, and their load.
enum ClientEndpoints {
    private typealias Query = ClientListing.Query

    static let all = [
        Endpoint(
            "GET", "/api/v1/clients", "listClients",
            "The connections to all brokers with their load, and the settings that cost the most.",
            waiting: measure,
            parameters: [
                ClientSurvey.intervalParameter,
                .query(
                    "by", .choice(ClientListing.Grouping.allCases.map(\.rawValue)),
                    standard: Query().grouping.rawValue, "what the connections of a row have in common"),
                .query(
                    "sort", .choice(ClientListing.Order.allCases.map(\.rawValue)),
                    standard: Query().order.rawValue, "the figure of which the largest comes first"),
                .query(
                    "limit", .integer(0...10_000), standard: "\(Query.defaultLimit)", "the most rows"),
                .query("client", .text, "only this client ID"), .query("user", .text, "only this user"),
                .query("address", .text, "only from this IP address"),
                .query("topic", .text, "only clients that have written or read this topic"),
            ], answer: .json(.named("ClientListing")))
    ]

    private static let names = Schema.named("ClientNames")

    private static let listing = [
        SchemaField("intervalMs", .count), SchemaField("isComplete", .boolean, "all brokers are counted"),
        SchemaField("rowCount", .count, "including the rows beyond the limit"),
        SchemaField("clients", .list(.named("ClientRow"))),
        SchemaField("unnamed", .named("ClientLoad"), "the clients that brokers have had no room to name"),
        SchemaField("total", .named("ClientLoad")),
        SchemaField(
            "advice", .list(.named("ClientAdvice")), "the most costly first; none without an interval"),
        SchemaField("brokers", .list(.named("ClientBroker"))),
    ]

    private static let row = [
        SchemaField("clientIds", names), SchemaField("users", names), SchemaField("addresses", names),
        SchemaField("libraries", names), SchemaField("topics", names),
        SchemaField("codecs", .list(.text), "the most used first"), SchemaField("acks", .list(.text)),
        SchemaField("errorCodes", .map(.count), "by Kafka's names"),
        SchemaField(
            "throttledMs", .count, "for how long a quota has paused some connection; the highest of all lanes"
        ),
        SchemaField("throttledShare", .number, "the same, as a share of the period"),
        SchemaField("quota", .orNull(.text), "the one that has paused it last"),
    ]

    private static let load = [
        SchemaField("connections", .count, "those that are open"),
        SchemaField("bytesPerBatch", .orNull(.number), "the mean of produced batches"),
        SchemaField("recordsPerBatch", .orNull(.number)),
        SchemaField("counts", .object(ClientFigure.allCases.map { SchemaField($0.rawValue, .count) })),
        SchemaField("perSecond", .object(ClientFigure.allCases.map { SchemaField($0.rawValue, .number) })),
    ]

    private static let advice = [
        SchemaField("code", .choice(ClientAdvice.Kind.allCases.map(\.rawValue))),
        SchemaField("client", .text, "the client ID; * stands for the numbers in which several differ"),
        SchemaField("users", names), SchemaField("addresses", names),
        SchemaField("setting", .orNull(.text), "of the client, or a quota; null if its code has to change"),
        SchemaField("message", .text), SchemaField("remedy", .text),
    ]

    private static let someNames = [
        SchemaField("names", .list(.text), "the first ones"),
        SchemaField("count", .count, "of the known ones"),
        SchemaField("hasMore", .boolean),
    ]

    private static let broker = [
        SchemaField("brokerId", .count),
        SchemaField("state", .choice(ClientSurvey.State.allCases.map(\.rawValue))),
        SchemaField("detail", .orNull(.text), "what the figures lack, in words"),
    ]

    static let schemas: [(String, Schema)] = [
        ("ClientListing", .object(listing)), ("ClientRow", .object(row + load)),
        ("ClientLoad", .object(load)),
        ("ClientNames", .object(someNames)), ("ClientAdvice", .object(advice)),
        ("ClientBroker", .object(broker)),
    ]

    @Sendable private static func measure(_ call: Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        try ClientSurvey.measure(DescribeClientsRequest(), call) { survey throws(RequestRefusal) in
            // Other brokers have answered this node, not the caller.
            let visible = try call.describable(topics: survey.topicNames)
            let query = Query(limit: Int(call.integer("limit")), text: call.textIfGiven)
            let listing = ClientListing(survey, query) { visible.contains($0) }
            return HTTPAnswer.json { listing.write(&$0) }
        }
    }
}
