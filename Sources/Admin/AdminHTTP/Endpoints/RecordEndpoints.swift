internal import Base
internal import KafkaProtocol
internal import RecordForm
internal import RecordFormat
internal import SystemIO

/// Records of a partition: writing and reading them.
enum RecordEndpoints {
    private static let path = "/api/v1/storage/topics/{topic}/partitions/{partition}"
    private static let place = [
        Parameter.path("topic", .text, "the topic"),
        Parameter.path("partition", .integer(0...Int64(Int32.max)), "its number"),
    ]

    /// For all endpoints that return fetched records.
    static let readParameters: [Parameter] = [
        .query(
            "maxBytes", .integer(1...(8 << 20), .bytes), standard: "1048576",
            "how many bytes of batches at most, unless the first is longer"),
        .query(
            "waitMs", .integer(0...30_000, .milliseconds), standard: "0",
            "how long to wait for a record where there is none"),
        .query(
            "encoding", .choice(["auto", "base64"]), standard: "auto",
            "auto: as text what is UTF-8; base64: everything in base64"),
        CallDecoder.parameter,
    ]

    static let all = [
        Endpoint(
            "POST", path, "writeRecords", "Appends one record or several, all or none of them.",
            waiting: write, parameters: place + [PostedRecords.keepIDs],
            body: .oneOf([.named("NewRecord"), .named("NewRecords")]),
            status: 201,
            answer: .json(.named("WrittenRecords")), refusals: [404, 413, 429]),
        Endpoint(
            "GET", path, "readRecords", "Reads records, without those of aborted transactions.",
            waiting: read,
            parameters: place + [
                .query(
                    "offset", .integer(0...Int64.max), "where to begin; else at the first record there is"),
                .query(
                    "timestamp", .integer(0...Int64.max, .time),
                    "begins at the first record of this time or later, in milliseconds since 1970"),
                .query("limit", .integer(1...10_000), standard: "100", "how many records at most"),
            ] + readParameters, answer: .json(.named("ReadRecords")), refusals: [404]),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "WrittenRecords",
            .object([
                SchemaField("topic", .text), SchemaField("partition", .count),
                SchemaField("offset", .count, "of the first"),
                SchemaField("lastOffset", .count, "of the last"),
                SchemaField("count", .count), PostedRecords.warningField,
            ])
        ),
        (
            "ReadRecords",
            .object([
                SchemaField("topic", .text), SchemaField("partition", .count),
                SchemaField("logStartOffset", .integer, "of the first record there is"),
                SchemaField(
                    "highWatermark", .integer,
                    "the offset behind the last record that all in-sync replicas have"),
                SchemaField("nextOffset", .count, "where to go on"),
                SchemaField("records", .list(.named("Record"))),
            ])
        ),
    ]

    // MARK: Writing

    private static func write(_ call: Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        let place = TopicPartition(topic: call.text("topic"), partition: Int32(call.integer("partition")))
        let posted = try PostedRecords(call)
        let count = Int64(posted.records.count)
        return try append(posted.records, to: place, call).map { first throws(RequestRefusal) in
            HTTPAnswer.json(201) { json in
                json.field("topic", place.topic)
                json.field("partition", place.partition)
                json.field("offset", first.rawValue)
                json.field("lastOffset", first.rawValue + count - 1)
                json.field("count", count)
                posted.writeWarning(&json)
            }
        }
    }

    /// Appends records as one batch.
    /// - Returns: the offset of the first, when all in-sync replicas have them.
    static func append(
        _ records: [Record], to place: TopicPartition, codec: CompressionCodec = .none, _ call: Call
    ) throws(RequestRefusal)
        -> CallStep<Offset>
    {
        var builder = RecordBatchBuilder(codec: codec)
        for (number, record) in records.enumerated() {
            var placed = record
            placed.offset = Offset(Int64(number))
            builder.append(placed)
        }
        let batch: [UInt8]
        do throws(CompressionError) {
            batch = try builder.finish(compressor: Compressor())
        } catch {
            throw .bodyTooLong
        }
        let request = ProduceRequest(
            acks: -1, timeoutMilliseconds: call.timeoutMilliseconds,
            topicData: [
                ProduceRequest.TopicProduceData(
                    name: place.topic,
                    partitionData: [
                        ProduceRequest.PartitionProduceData(index: place.partition, records: .inline(batch))
                    ])
            ])
        // The batch has no producer ID, so a leader could not recognize a repetition.
        let question = LeaderQuestion(partition: place, request: request, version: 9, call: call) {
            $0.responses.first?.partitionResponses.first?.isRefusedBeforeAppend ?? false
        }
        return try question.ask().map { answer throws(RequestRefusal) in
            try firstOffset(answer.0, subject: subject(place))
        }
    }

    /// - Throws: the error of the append. Those of the broker count as "may be written", unless they are
    ///   known to come before it.
    static func firstOffset(_ response: ProduceResponse, subject: String) throws(RequestRefusal) -> Offset {
        guard let result = response.responses.first?.partitionResponses.first else {
            throw RequestRefusal(.unknownServerError, nil, subject: subject).afterAppend
        }
        if result.errorCode == .none { return result.baseOffset }
        let message = result.errorMessage ?? result.recordErrors.first?.batchIndexErrorMessage
        let refusal = RequestRefusal(result.errorCode, message, subject: subject)
        let isBeforeAppend =
            refusal.status < 500 || result.errorCode == .notEnoughReplicas || result.isRefusedBeforeAppend
        throw isBeforeAppend ? refusal : refusal.afterAppend
    }

    // MARK: Reading

    private static func read(_ call: Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        let place = TopicPartition(topic: call.text("topic"), partition: Int32(call.integer("partition")))
        let begin = try begin(place, call)
        return try fetch(
            place, from: begin, byteCount: Int32(call.integer("maxBytes")),
            waitMilliseconds: min(Int32(call.integer("waitMs")), call.timeoutMilliseconds), call
        ).map { fetched throws(RequestRefusal) in try page(fetched, of: place, from: begin, call) }
    }

    private static func page(
        _ fetched: Fetched, of place: TopicPartition, from begin: Offset, _ call: Call
    ) throws(RequestRefusal) -> HTTPAnswer {
        let (found, frame) = fetched
        let decoder = CallDecoder(call)
        var decodedParts: [[DecodedPart]] = []
        let read = try FetchedBatches(
            frame, found, from: begin, limit: Int(call.integer("limit")), subject: subject(place),
            decoder: decoder
        ) { record in
            decodedParts.append(decoder?.decode(record) ?? [])
            return true
        }
        let asBase64 = call.text("encoding") == "base64"
        return HTTPAnswer.json { json in
            json.field("topic", place.topic)
            json.field("partition", place.partition)
            json.field("logStartOffset", found.logStartOffset.rawValue)
            json.field("highWatermark", found.highWatermark.rawValue)
            json.field("nextOffset", read.nextOffset.rawValue)
            json.array("records") { json in
                for (record, decoded) in zip(read.records, decodedParts) {
                    json.object { RecordJSON.write(record, decoded: decoded, asBase64: asBase64, &$0) }
                }
            }
        }
    }

    static func subject(_ place: TopicPartition) -> String {
        "partition \(place.partition) of topic \(place.topic)"
    }

    /// What the leader says of a partition, and the bytes that it was read from.
    typealias Fetched = (FetchResponse.PartitionData, BufferSlice)

    /// Reads batches of one partition from its leader.
    static func fetch(
        _ place: TopicPartition, from begin: Offset, byteCount: Int32, waitMilliseconds: Int32 = 0,
        isolationLevel: Int8 = committed,
        _ call: Call
    ) throws(RequestRefusal) -> CallStep<Fetched> {
        let request = FetchRequest(
            maxWaitMilliseconds: waitMilliseconds, minBytes: 1, maxBytes: byteCount,
            isolationLevel: isolationLevel, sessionEpoch: -1,
            topics: [
                FetchRequest.FetchTopic(
                    topic: place.topic,
                    partitions: [
                        FetchRequest.FetchPartition(
                            partition: place.partition, fetchOffset: begin, partitionMaxBytes: byteCount)
                    ])
            ])
        // From version 11 on followers answer too, and may not have yet what the leader has acknowledged.
        let question = LeaderQuestion(partition: place, request: request, version: 10, call: call) {
            $0.responses.first?.partitions.first?.errorCode == .notLeaderOrFollower
        }
        return try question.ask().map { answer throws(RequestRefusal) in
            let (response, frame) = answer
            try RequestRefusal.check(response.errorCode, subject: subject(place))
            guard let found = response.responses.first?.partitions.first else {
                throw RequestRefusal(.unknownServerError, nil, subject: subject(place))
            }
            try RequestRefusal.check(found.errorCode, subject: subject(place))
            return (found, frame)
        }
    }

    /// What of open and aborted transactions is seen: nothing.
    static let committed: Int8 = 1

    private static func begin(_ partition: TopicPartition, _ call: Call) throws(RequestRefusal) -> Offset {
        let timestamp = call.integerIfGiven("timestamp")
        if let offset = call.integerIfGiven("offset") {
            if timestamp != nil {
                throw .badRequest(
                    "There are both an offset and a timestamp.", hint: "Give the one or the other.")
            }
            return Offset(offset)
        }
        let offset = try OffsetQuestion.ask(partition, timestamp ?? OffsetQuestion.earliest, call)
        if offset.rawValue >= 0 { return offset }
        // Nothing is as young as that: what comes next will be.
        return try OffsetQuestion.ask(partition, OffsetQuestion.latest, call)
    }
}
