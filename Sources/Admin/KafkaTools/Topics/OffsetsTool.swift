import Base
import DMQClient
import RecordFormat

/// `kafka-get-offsets`: prints `TOPIC:PARTITION:OFFSET` for each chosen partition.
enum OffsetsTool {
    static let tool = KafkaTool(
        name: "kafka-get-offsets", equivalent: "dmq topic describe",
        syntax: ToolSyntax(
            flags: ["exclude-internal-topics"],
            values: ToolConnection.options + ["topic", "partitions", "topic-partitions", "time"],
            aliases: ["broker-list": "bootstrap-server"]), body: run)

    private typealias Rule = (topics: TopicFilter, includes: (Int32) -> Bool)

    private static func run(_ arguments: ToolArguments) async throws {
        let rules = try rules(arguments)
        let query = try query(arguments.text("time") ?? "latest")
        try await ToolConnection(arguments).run { client in
            let topics = try await Admin(client).sortedTopics(
                excludesInternal: arguments.has("exclude-internal-topics"))
            let partitions = topics.flatMap { topic in
                let matching = rules.filter { $0.topics.matches(topic.name) }
                return topic.partitions.map(\.partition).filter { number in
                    matching.contains { $0.includes(number) }
                }
                .map { TopicPartition(topic: topic.name, partition: $0) }
            }
            if partitions.isEmpty { throw ToolError.failed("no partition matches the options") }
            // Kafka sorts the names as text, so that partition 10 comes before partition 2.
            for (partition, result) in try await client.availableOffsets(partitions, query).sorted(by: {
                "\($0.key)" < "\($1.key)"
            }) {
                switch result {
                case .failure(let error): ToolOutput.log(error)
                case .success(let found) where found.offset < .zero: break
                case .success(let found):
                    try ToolOutput.line("\(partition.topic):\(partition.partition):\(found.offset)")
                }
            }
        }
    }

    private static func rules(_ arguments: ToolArguments) throws -> [Rule] {
        try arguments.forbid("topic-partitions", with: ["topic", "partitions"])
        if let list = try arguments.text("topic-partitions") { return try list.fields(",").map(rule) }
        let numbers: [Int32] = try (arguments.text("partitions") ?? "").listElements.map {
            try $0.integer(for: "--partitions")
        }
        return [(try TopicFilter(arguments.text("topic")), { numbers.isEmpty || numbers.contains($0) })]
    }

    /// Reads `TOPIC:NUMBER` or `TOPIC:START-END`, of which each part may be missing.
    private static func rule(_ text: String) throws -> Rule {
        func number(_ text: String) throws -> Int32? {
            text.isEmpty ? nil : try text.integer(for: "--topic-partitions") as Int32
        }
        let (topic, partitions) = text.pair(":")
        let filter = try TopicFilter(topic.isEmpty ? nil : topic)
        let (first, second) = (partitions ?? "").pair("-")
        let start = try number(first)
        guard let second else { return (filter, { start == nil || $0 == start }) }
        let end = try number(second) ?? .max
        return (filter, { $0 >= start ?? 0 && $0 < end })
    }

    private static func query(_ text: String) throws(ToolError) -> OffsetQuery {
        switch text {
        case "latest", "-1": return .latest
        case "earliest", "-2": return .earliest
        case "max-timestamp", "-3": return .largestTimestamp
        default:
            guard let time = Int64(text), time >= 0 else {
                throw .usage("dmq serves --time latest, earliest, max-timestamp, or milliseconds since 1970")
            }
            return .timestamp(Timestamp(time))
        }
    }
}
