internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// Changes of the replicas and leaders of partitions.
enum PlacementEndpoints {
    static let all = [
        Endpoint(
            "POST", "/api/v1/metadata/reassignments", "reassignPartition",
            "Moves the replicas of a partition to other brokers, or cancels that.",
            body: .named("Reassignment"), answer: .json(.named("Reassignment")), refusals: [404, 409],
            run: reassign),
        Endpoint(
            "POST", "/api/v1/metadata/elections", "electLeader", "Elects a leader for a partition.",
            body: .named("Election"),
            answer: .json(
                .object([
                    SchemaField("topic", .text), SchemaField("partition", .count),
                    SchemaField("leader", .integer, "a broker"),
                    SchemaField(
                        "endOffset", .count, isOptional: true,
                        "after an unclean election: the records from this offset on are lost"),
                ])), refusals: [404, 409], run: elect),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "Reassignment",
            .object([
                SchemaField("topic", .text), SchemaField("partition", .count),
                SchemaField(
                    "replicas", .orNull(.list(.count)),
                    "brokers, the preferred leader first; null: cancels a reassignment"),
            ])
        ),
        (
            "Election",
            .object([
                SchemaField("topic", .text), SchemaField("partition", .count),
                SchemaField(
                    "type", .choice(["PREFERRED", "UNCLEAN"]),
                    "UNCLEAN: takes a replica that lacks records if no other is there, which loses them"),
            ])
        ),
    ]

    private static func reassign(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let body = try BodyReader(call.body, fields: ["topic", "partition", "replicas"])
        let topic = try body.text("topic")
        let partition = Int32(try body.integer("partition", 0...Int64(Int32.max)))
        var replicas: [Int32]?
        switch body.valueIfGiven("replicas") {
        case .null?: break
        case .array(let items)?:
            replicas = []
            for item in items {
                guard let id = item.integer, let broker = Int32(exactly: id), broker >= 0 else {
                    throw body.wrong("replicas", "has something other than IDs of brokers")
                }
                replicas?.append(broker)
            }
        default: throw body.wrong("replicas", "is neither a list nor null")
        }
        let subject = "partition \(partition) of topic \(topic)"
        let response = try call.ask(
            AlterPartitionReassignmentsRequest(
                timeoutMilliseconds: call.timeoutMilliseconds,
                topics: [
                    .init(name: topic, partitions: [.init(partitionIndex: partition, replicas: replicas)])
                ]), version: 0)
        try RequestRefusal.check(response.errorCode, response.errorMessage, subject: subject)
        if let result = response.responses.first?.partitions.first {
            try check(result.errorCode, result.errorMessage, subject)
        }
        return HTTPAnswer.json { json in
            json.field("topic", topic)
            json.field("partition", partition)
            guard let replicas else { return json.nullField("replicas") }
            json.array("replicas") { json in for id in replicas { json.value(id) } }
        }
    }

    private static func elect(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let body = try BodyReader(call.body, fields: ["topic", "partition", "type"])
        let topic = try body.text("topic")
        let partition = Int32(try body.integer("partition", 0...Int64(Int32.max)))
        let types = ["PREFERRED", "UNCLEAN"]
        guard let type = types.firstIndex(of: try body.text("type")) else {
            throw body.wrong("type", "is neither PREFERRED nor UNCLEAN")
        }
        let subject = "partition \(partition) of topic \(topic)"
        let place = TopicPartition(topic: topic, partition: partition)
        var logs: [Int32: [TopicPartition: RemovalPreview]] = [:]
        if types[type] == "UNCLEAN" { logs = try logsWithoutLeader(of: place, call) }
        let response = try call.ask(
            ElectLeadersRequest(
                electionType: Int8(type), topicPartitions: [.init(topic: topic, partitions: [partition])],
                timeoutMilliseconds: call.timeoutMilliseconds), version: 2)
        try RequestRefusal.check(response.errorCode, subject: subject)
        if let result = response.replicaElectionResults.first?.partitionResult.first,
            // The right leader leads already.
            result.errorCode != .electionNotNeeded
        {
            try check(result.errorCode, result.errorMessage, subject)
        }
        let leader = try TopicEndpoints.describe(topic, call).partitions
            .first { $0.partitionIndex == partition }?.leaderID
        return HTTPAnswer.json { json in
            json.field("topic", topic)
            json.field("partition", partition)
            json.field("leader", leader ?? -1)
            if let leader, let log = logs[leader]?[place] {
                json.field("endOffset", log.offsets.upperBound.rawValue)
            }
        }
    }

    /// The logs of the running replicas, by broker; empty if the partition has a leader.
    private static func logsWithoutLeader(of place: TopicPartition, _ call: Call) throws(RequestRefusal)
        -> [Int32: [TopicPartition: RemovalPreview]]
    {
        let partitions = try TopicEndpoints.describe(existing: [place.topic], call).first?.partitions ?? []
        var asked: [Int32: [TopicPartition]] = [:]
        for partition in partitions
        where partition.partitionIndex == place.partition && partition.leaderID < 0 {
            for id in partition.replicaNodes { asked[id] = [place] }
        }
        return OffsetQuestion.askReplicas(asked, call)
    }

    /// Errors that mean that the partition is in another state than the request expects.
    private static func check(
        _ code: ErrorCode, _ message: String?, _ subject: String
    ) throws(RequestRefusal) {
        switch code {
        case .noReassignmentInProgress, .preferredLeaderNotAvailable, .eligibleLeadersNotAvailable:
            throw RequestRefusal(
                409, code.name.lowercased(), "\(subject): \(message ?? code.message)",
                hint: "Look at its replicas: GET /api/v1/storage/replication/status?topic=NAME.")
        default: try RequestRefusal.check(code, message, subject: subject)
        }
    }
}
