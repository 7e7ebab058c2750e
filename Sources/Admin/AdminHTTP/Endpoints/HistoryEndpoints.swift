internal import Base
internal import KafkaProtocol
internal import TextFormats

/// The last hour of the cluster, added up from the histories of its brokers.
enum HistoryEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/history", "getHistory",
            "Throughput, produce latency, lag and disk use of the cluster in the last hour.",
            parameters: [
                .query("since", .integer(0...Int64.max, .time), "only points after this time"),
                .query("broker", .integer(0...Int64(Int32.max)), "only this broker"),
            ], answer: .json(.named("History")), refusals: [404], run: history)
    ]

    static let schemas: [(String, Schema)] = [
        (
            "History",
            .object([
                SchemaField("intervalMs", .count), SchemaField("timestamp", .count, "now"),
                SchemaField("brokers", .list(.count), "those that are added up"),
                SchemaField("missingBrokers", .list(.count), "offline or silent, and left out of all points"),
                SchemaField(
                    "unsupportedBrokers", .list(.count), "keep no history: Kafka, or no HTTP"),
                SchemaField("points", .list(.named("HistoryPoint")), "oldest first"),
            ])
        ),
        (
            "HistoryPoint",
            .object([
                SchemaField("timestamp", .count, "end of the interval, in milliseconds since 1970"),
                SchemaField("brokerCount", .count, "brokers that have a sample for it"),
                SchemaField("bytesInPerSecond", .number, "from producers"),
                SchemaField("bytesOutPerSecond", .number, "to consumers"),
                SchemaField("recordsInPerSecond", .number), SchemaField("recordsOutPerSecond", .number),
                SchemaField("produceCount", .count, "produce requests"),
                SchemaField("produceP50Ms", .orNull(.number), "null without requests"),
                SchemaField("produceP95Ms", .orNull(.number)), SchemaField("produceP99Ms", .orNull(.number)),
                SchemaField("lag", .orNull(.count), "of all groups, in offsets; null: unknown"),
                SchemaField("logBytes", .count, "of all replicas"),
                SchemaField("diskUsedBytes", .orNull(.count), "of the volumes of the log directories"),
                SchemaField("diskTotalBytes", .orNull(.count)),
            ])
        ),
    ]

    /// A point is held back for so long, until all brokers have their samples and their lags.
    private static let settlingMilliseconds: Int64 = 2_000

    private static func history(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        try call.checkMayDescribeCluster()
        let type = try call.node().historyType
        return try sum(of: type, call)
    }

    private static func sum<Point: HistoryPoint>(of type: Point.Type, _ call: Call) throws(RequestRefusal)
        -> HTTPAnswer
    {
        let now = call.timestamp
        let since = max(call.integerIfGiven("since") ?? 0, now - Point.keptMilliseconds)
        let (answers, silent) = try askBrokers(since: since, call)
        var points: [Int64: Point] = [:]
        var (included, unsupported, missing) = ([Int32](), [Int32](), silent)
        for (broker, response) in answers {
            guard let numbers = HistoryField.numbers(in: response.unknownTaggedFields),
                let samples = Point.samples(in: numbers)
            else {
                if response.errorCode == .none { unsupported.append(broker) } else { missing.append(broker) }
                continue
            }
            included.append(broker)
            for var sample in samples where sample.timestamp <= now - settlingMilliseconds {
                if let known = points[sample.timestamp] { sample.merge(known) }
                points[sample.timestamp] = sample
            }
        }
        return HTTPAnswer.json { json in
            json.field("intervalMs", Point.intervalMilliseconds)
            json.field("timestamp", now)
            json.array("brokers") { json in for id in included.sorted() { json.value(id) } }
            json.array("missingBrokers") { json in for id in missing.sorted() { json.value(id) } }
            json.array("unsupportedBrokers") { json in for id in unsupported.sorted() { json.value(id) } }
            json.array("points") { json in
                for point in points.values.sorted(by: { $0.timestamp < $1.timestamp }) {
                    json.object { write(point, &$0) }
                }
            }
        }
    }

    private static func askBrokers(
        since: Int64, _ call: Call
    ) throws(RequestRefusal) -> ([(broker: Int32, response: DescribeClusterResponse)], missing: [Int32]) {
        var request = DescribeClusterRequest()
        request.unknownTaggedFields = [HistorySinceField.make(since)]
        let wanted = call.integerIfGiven("broker").map { Int32($0) }
        let others = try call.askOthers(version: 0) { [request] broker -> DescribeClusterRequest? in
            wanted == nil || wanted == broker ? request : nil
        }
        var answers = others.answers
        let own = try call.node()
        if own.isBroker, wanted == nil || wanted == own.nodeID {
            answers.append((own.nodeID, try call.ask(request, version: 0)))
        }
        if let wanted, answers.isEmpty, others.missing.isEmpty {
            throw .notFound(
                "There is no broker \(wanted).", hint: "GET /api/v1/metadata/brokers lists all brokers.")
        }
        return (answers, others.missing)
    }

    private static func write<Point: HistoryPoint>(_ point: Point, _ json: inout JSONText) {
        let seconds = Double(Point.intervalMilliseconds) / 1000
        json.field("timestamp", point.timestamp)
        json.field("brokerCount", point.partCount)
        json.field("bytesInPerSecond", Double(point.bytesIn) / seconds)
        json.field("bytesOutPerSecond", Double(point.bytesOut) / seconds)
        json.field("recordsInPerSecond", Double(point.recordsIn) / seconds)
        json.field("recordsOutPerSecond", Double(point.recordsOut) / seconds)
        json.field("produceCount", point.produceCount)
        for percentile in [50, 95, 99] {
            let rounded: Double? = point.produceMilliseconds(percentile: percentile).map {
                ($0 * 1000).rounded() / 1000
            }
            json.field("produceP\(percentile)Ms", rounded)
        }
        json.field("lag", point.lag)
        json.field("logBytes", point.logBytes)
        json.field("diskUsedBytes", point.diskTotalBytes > 0 ? point.diskUsedBytes : nil)
        json.field("diskTotalBytes", point.diskTotalBytes > 0 ? point.diskTotalBytes : nil)
    }
}
