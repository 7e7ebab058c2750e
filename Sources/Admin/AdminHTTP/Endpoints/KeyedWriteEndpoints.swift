internal import AdminViews
internal import Base
internal import DMQClient
internal import KafkaProtocol
internal import RecordForm
internal import RecordFormat
internal import SystemIO
internal import TextFormats

/// Writing records to the partitions that their keys select.
enum KeyedWriteEndpoints {
    private static let parameters: [Parameter] = [
        .path("topic", .text, "the topic"), PostedRecords.keepIDs,
        .query(
            "repartition", .choice(["true", "false"]), standard: "false",
            "true: ignores the partitions that records name"),
    ]

    static let all = [
        Endpoint(
            "POST", "/api/v1/storage/topics/{topic}/records", "writeRecordsByKey",
            "Appends records to the partitions that Kafka's Java producer chooses for their keys.",
            waiting: write, parameters: parameters,
            body: .oneOf([.named("NewRecord"), .named("NewRecords")]), status: 201,
            answer: .json(.named("PlacedRecords")), refusals: [404, 413, 429]),
        Endpoint(
            "POST", "/api/v1/storage/topics/{topic}/records/preview", "previewRecords",
            "Encodes records and chooses their partitions, without writing them.", parameters: parameters,
            body: .oneOf([.named("NewRecord"), .named("NewRecords")]),
            answer: .json(
                .object([
                    SchemaField("topic", .text), SchemaField("records", .list(.named("PlannedRecord"))),
                    PostedRecords.warningField,
                ])), refusals: [404], run: preview),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "PlacedRecords",
            .object([
                SchemaField("topic", .text), SchemaField("count", .count), PostedRecords.warningField,
                SchemaField(
                    "records",
                    .list(.object([SchemaField("partition", .count), SchemaField("offset", .count)])),
                    "in the order of the request"),
            ])
        )
    ]

    private typealias Batch = (key: Int32, value: [Record])
    /// The offset of the first record in each partition.
    private typealias Offsets = [Int32: Int64]

    private static func write(_ call: Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        let posted = try PostedRecords(call)
        let (chosen, keyless) = try choosePartitions(for: posted, call)
        let (records, partitions) = (posted.records, chosen.map { $0 ?? keyless })
        var batches: [Int32: [Record]] = [:]
        for (partition, record) in zip(partitions, records) { batches[partition, default: []].append(record) }
        let ordered: [Batch] = batches.sorted { $0.key < $1.key }
        return try append(ordered[...], after: [:], call).map {
            (first: Offsets) throws(RequestRefusal) -> HTTPAnswer in
            var next = first
            return HTTPAnswer.json(201) { json in
                json.field("topic", call.text("topic"))
                json.field("count", partitions.count)
                posted.writeWarning(&json)
                json.objects("records", partitions) { partition, json in
                    json.field("partition", partition)
                    json.field("offset", next[partition])
                    next[partition]? += 1
                }
            }
        }
    }

    private static func preview(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let posted = try PostedRecords(call)
        let partitions = try choosePartitions(for: posted, call).chosen
        let decoder = CallDecoder(topic: call.text("topic"), call)
        return HTTPAnswer.json { json in
            json.field("topic", call.text("topic"))
            posted.writeWarning(&json)
            json.objects("records", Array(partitions.indices)) { index, json in
                RecordJSON.writePlanned(posted.records[index], partitions[index], decoder, &json)
            }
        }
    }

    /// Records without a partition and a key stay together, in any partition that has a leader.
    private static func choosePartitions(for posted: PostedRecords, _ call: Call) throws(RequestRefusal)
        -> (chosen: [Int32?], keyless: Int32)
    {
        let all = try TopicEndpoints.describe(call.text("topic"), call).partitions
        var random = SeededGenerator(seed: SystemRandom.seed())
        let keyless = all.filter { $0.leaderID >= 0 }.randomElement(using: &random)?.partitionIndex ?? 0
        let repartitions = call.text("repartition") == "true"
        var chosen: [Int32?] = []
        for (record, named) in zip(posted.records, posted.partitions) {
            if let named, !repartitions {
                guard named < all.count else {
                    let fault = RecordFault(
                        "it is for partition \(named), and the topic's last is \(all.count - 1); add "
                            + "partitions, or use repartition=true")
                    throw RequestRefusal(fault, record: chosen.count)
                }
                chosen.append(named)
            } else if let key = record.key {
                chosen.append(
                    Int32(Murmur2.partition(ofKey: key.span.bytes, partitionCount: max(all.count, 1))))
            } else {
                chosen.append(nil)
            }
        }
        return (chosen, keyless)
    }

    /// Appends one batch after the other, and stops at the first error.
    private static func append(
        _ batches: ArraySlice<Batch>, after written: Offsets, _ call: Call
    ) throws(RequestRefusal) -> CallStep<Offsets> {
        guard let batch = batches.first else { return .done(written) }
        let place = TopicPartition(topic: call.text("topic"), partition: batch.key)
        let step = try CallStep<Offset>.mappingRefusals { () throws(RequestRefusal) -> CallStep<Offset> in
            try RecordEndpoints.append(batch.value, to: place, call)
        } with: { refusal in
            written.isEmpty ? refusal : refusal.afterAppend
        }
        return try step.then { (first: Offset) throws(RequestRefusal) -> CallStep<Offsets> in
            var written = written
            written[place.partition] = first.rawValue
            return try append(batches.dropFirst(), after: written, call)
        }
    }
}
