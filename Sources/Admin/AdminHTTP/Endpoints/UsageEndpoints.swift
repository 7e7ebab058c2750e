internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import TextFormats

/// The size of topics, and what retention deletes next.
enum UsageEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/storage/usage", "listTopicUsage",
            "Size of topics, and what retention deletes next.",
            parameters: [.query("topics", .text, "names of topics, separated by commas; else all topics")],
            answer: .json(.object([SchemaField("topics", .list(.named("TopicUsage")))])), run: list),
        Endpoint(
            "GET", "/api/v1/storage/usage/{topic}", "getTopicUsage",
            "Size of each partition of a topic, and what retention deletes next.",
            parameters: [.path("topic", .text, "the topic")],
            answer: .json(
                .object([
                    SchemaField("topicName", .text),
                    SchemaField("partitions", .list(.named("PartitionUsage"))),
                ])), refusals: [404], run: describe),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "TopicUsage",
            .object([
                SchemaField("topicName", .text),
                SchemaField("sizeBytes", .count, "of the logs of all leaders"),
                SchemaField("recordCount", .count, "offsets from log start to log end"),
                SchemaField(
                    "writtenCount", .count,
                    "sum of the log end offsets: the difference of two answers is what was written between"),
                SchemaField("missingPartitions", .count, "their leaders have not answered"),
                SchemaField("nextDeletion", .orNull(.named("Deletion")), "null: retention deletes nothing"),
            ])
        ),
        (
            "PartitionUsage",
            .object([
                SchemaField("partition", .count),
                SchemaField("leader", .integer, "-1: none"),
                SchemaField("logStartOffset", .orNull(.count), "null: the leader has not answered"),
                SchemaField("logEndOffset", .orNull(.count)),
                SchemaField("sizeBytes", .orNull(.count)),
                SchemaField("nextDeletion", .orNull(.named("Deletion")), "null: retention deletes nothing"),
            ])
        ),
        (
            "Deletion",
            .object([
                SchemaField("partition", .count),
                SchemaField("firstOffset", .count),
                SchemaField("lastOffset", .integer),
                SchemaField("sizeBytes", .count),
                SchemaField("newestTimestamp", .integer, "of the youngest record that goes"),
                SchemaField(
                    "time", .orNull(.integer),
                    "when retention.ms is over for all of them, in milliseconds since 1970; null: never"),
                SchemaField(
                    "remainingBytes", .orNull(.count),
                    "bytes that can be written until retention.bytes deletes them; null: any number"),
            ])
        ),
    ]

    private typealias Report = OffsetQuestion.LeaderReport

    private static func places(_ topic: TopicEndpoints.Topic) -> [TopicPartition] {
        topic.partitions.filter { $0.leaderID >= 0 }.map {
            TopicPartition(topic: topic.name ?? "", partition: $0.partitionIndex)
        }
    }

    // MARK: All topics

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let names = call.textIfGiven("topics")?.split(separator: ",").map(String.init)
        let topics =
            if let names { try TopicEndpoints.describe(existing: names, call) } else {
                try TopicEndpoints.describeAll(call)
            }
        let reports = try OffsetQuestion.askLeaders(of: topics.flatMap(places), call)
        return HTTPAnswer.json { json in
            json.array("topics") { json in
                for topic in topics { json.object { write(topic, reports, &$0) } }
            }
        }
    }

    private static func write(
        _ topic: TopicEndpoints.Topic, _ reports: [TopicPartition: Report], _ json: inout JSONText
    ) {
        let known = places(topic).compactMap { place in reports[place].map { (place.partition, $0) } }
        var (size, records, written): (Int64, Int64, Int64) = (0, 0, 0)
        for (_, report) in known {
            size += report.retention?.byteCount ?? 0
            let (start, end) = (report.followers.logStartOffset, report.followers.logEndOffset)
            records += max(end.rawValue - start.rawValue, 0)
            written += end.rawValue
        }
        json.field("topicName", topic.name ?? "")
        json.field("sizeBytes", size)
        json.field("recordCount", records)
        json.field("writtenCount", written)
        json.field("missingPartitions", topic.partitions.count - known.count)
        let next = known.compactMap { partition, report in
            report.retention?.next.map { (partition: partition, deletion: $0) }
        }.min { isEarlier($0.deletion, $1.deletion) }
        write(next?.deletion, next?.partition ?? 0, &json)
    }

    /// By time first: when a size is reached depends on producers.
    static func isEarlier(_ one: RetentionReport.Deletion, _ other: RetentionReport.Deletion) -> Bool {
        let (time, otherTime) = (one.time?.rawValue ?? .max, other.time?.rawValue ?? .max)
        if time != otherTime { return time < otherTime }
        return one.remainingByteCount ?? .max < other.remainingByteCount ?? .max
    }

    // MARK: One topic

    private static func describe(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let topic = try TopicEndpoints.describe(call.text("topic"), call)
        let reports = try OffsetQuestion.askLeaders(of: places(topic), call)
        return HTTPAnswer.json { json in
            json.field("topicName", topic.name ?? "")
            json.array("partitions") { json in
                for partition in topic.partitions.sorted(by: { $0.partitionIndex < $1.partitionIndex }) {
                    let place = TopicPartition(
                        topic: topic.name ?? "", partition: partition.partitionIndex)
                    let report = reports[place]
                    json.object { json in
                        json.field("partition", partition.partitionIndex)
                        json.field("leader", partition.leaderID)
                        json.field("logStartOffset", report?.followers.logStartOffset.rawValue)
                        json.field("logEndOffset", report?.followers.logEndOffset.rawValue)
                        json.field("sizeBytes", report?.retention?.byteCount)
                        write(report?.retention?.next, place.partition, &json)
                    }
                }
            }
        }
    }

    private static func write(
        _ deletion: RetentionReport.Deletion?, _ partition: Int32, _ json: inout JSONText
    ) {
        guard let deletion else { return json.nullField("nextDeletion") }
        json.object("nextDeletion") { json in
            json.field("partition", partition)
            json.field("firstOffset", deletion.baseOffset.rawValue)
            json.field("lastOffset", deletion.endOffset.rawValue - 1)
            json.field("sizeBytes", deletion.byteCount)
            json.field("newestTimestamp", deletion.largestTimestamp.rawValue)
            json.field("time", deletion.time?.rawValue)
            json.field("remainingBytes", deletion.remainingByteCount)
        }
    }
}
