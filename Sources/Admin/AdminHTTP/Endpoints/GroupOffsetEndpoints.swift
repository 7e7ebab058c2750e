internal import Base
internal import ClusterRules
internal import KafkaProtocol
internal import RecordFormat
internal import TextFormats

/// Changes of committed offsets, first as a preview.
enum GroupOffsetEndpoints {
    private static let id = Parameter.path("id", .text, "the group")

    static let all = [
        Endpoint(
            "POST", "/api/v1/groups/{id}/offsets/preview", "previewGroupOffsets",
            "Finds new offsets for a group and tells what they mean. Changes nothing.", parameters: [id],
            body: .named("OffsetTarget"), answer: .json(.named("OffsetPreview")), refusals: [404],
            run: preview),
        Endpoint(
            "POST", "/api/v1/groups/{id}/offsets", "changeGroupOffsets",
            "Commits offsets for a group without members, as a preview has listed them.", parameters: [id],
            body: .named("OffsetChanges"), answer: .json(.named("OffsetChanges")), refusals: [404, 409],
            run: change),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "OffsetTarget",
            .object([
                SchemaField("to", .choice(Target.allCases.map(\.rawValue))),
                SchemaField(
                    "value", .oneOf([.integer, .text]), isOptional: true,
                    "the offset, the time in milliseconds since 1970, or the number of records to skip"),
                SchemaField("topic", .text, isOptional: true, "else all topics with committed offsets"),
                SchemaField("partition", .count, isOptional: true, "else all partitions of the topic"),
            ])
        ),
        (
            "OffsetPreview",
            .object([
                SchemaField("changes", .list(.named("PreviewedOffset"))),
                SchemaField(
                    "missingPartitions",
                    .list(.object([SchemaField("topic", .text), SchemaField("partition", .count)])),
                    "have no change, because they have no leader or it does not respond"),
                SchemaField(
                    "obstacle", .orNull(.text), "why the change cannot be made now; null: it can be made"),
            ])
        ),
        (
            "PreviewedOffset",
            .object(
                changeFields + [
                    SchemaField("repeatedCount", .count, "records that the group reads once more"),
                    SchemaField("skippedCount", .count, "records that the group never reads"),
                ])
        ),
        ("OffsetChanges", .object([SchemaField("changes", .list(.object(changeFields)))])),
    ]

    private static let changeFields = [
        SchemaField("topic", .text), SchemaField("partition", .count),
        SchemaField(
            "from", .orNull(.count), "the committed offset; null: none. Another one now refuses the change"),
        SchemaField("to", .count),
    ]

    /// Where to move offsets to.
    enum Target: String, CaseIterable {
        case earliest = "EARLIEST"
        case latest = "LATEST"
        case offset = "OFFSET"
        case time = "TIME"
        case shift = "SHIFT"

        func with(_ value: Int64) -> OffsetResetTarget {
            switch self {
            case .earliest: .earliest
            case .latest: .latest
            case .offset: .offset(Offset(value))
            case .time: .time(Timestamp(value))
            case .shift: .shift(value)
            }
        }
    }

    struct Change {
        let place: TopicPartition
        let from: Int64?
        let to: Int64
    }

    // MARK: Preview

    private static func preview(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let id = call.text("id")
        let body = try BodyReader(call.body, fields: ["to", "value", "topic", "partition"])
        let word = try body.text("to")
        guard let target = Target(rawValue: word) else {
            let known = Target.allCases.map(\.rawValue).joined(separator: ", ")
            throw body.wrong("to", "is none of \(known)")
        }
        let value = try body.integerIfGiven(
            "value", Int64.min...Int64.max, target == .time ? .time : .items, now: call.timestamp)
        let needsValue = target == .offset || target == .time || target == .shift
        if needsValue != (value != nil) {
            throw body.wrong("value", needsValue ? "is missing" : "has no meaning with \(word)")
        }
        let committed = try currentOffsets(of: id, call)
        let places = try places(committed, body, call)
        let changes = try changes(places, committed, target.with(value ?? 0), call)
        let obstacle = try obstacle(id, call)
        let changed = Set(changes.map { $0.place })
        return HTTPAnswer.json { json in
            json.array("missingPartitions") { json in
                for place in places where !changed.contains(place) {
                    json.object { json in
                        json.field("topic", place.topic)
                        json.field("partition", place.partition)
                    }
                }
            }
            json.array("changes") { json in
                for (place, change) in changes {
                    json.object { json in
                        write(
                            Change(place: place, from: change.from?.rawValue, to: change.to.rawValue), &json)
                        json.field("repeatedCount", change.repeatedCount)
                        json.field("skippedCount", change.skippedCount)
                    }
                }
            }
            json.field("obstacle", obstacle)
        }
    }

    /// The partitions of the topic in the request, or all that have committed offsets.
    private static func places(
        _ committed: [CommittedOffsets.Entry], _ body: BodyReader, _ call: Call
    ) throws(RequestRefusal) -> [TopicPartition] {
        let number = try body.integerIfGiven("partition", 0...Int64(Int32.max))
        guard let name = try body.textIfGiven("topic") else {
            if number != nil { throw body.wrong("partition", "is there without a topic") }
            if committed.isEmpty {
                throw .badRequest(
                    "Group \(call.text("id")) has no committed offsets.",
                    hint: "Name a topic to give it some.")
            }
            return committed.map(\.partition)
        }
        let topic = try TopicEndpoints.describe(name, call)
        let places = topic.partitions.map(\.partitionIndex).filter { number == nil || Int64($0) == number }
            .sorted().map { TopicPartition(topic: name, partition: $0) }
        if places.isEmpty {
            throw RequestRefusal(
                .unknownTopicOrPartition, nil, subject: "partition \(number ?? 0) of topic \(name)")
        }
        return places
    }

    /// Partitions whose leader does not respond are missing.
    private static func changes(
        _ places: [TopicPartition], _ committed: [CommittedOffsets.Entry], _ target: OffsetResetTarget,
        _ call: Call
    ) throws(RequestRefusal) -> [(place: TopicPartition, change: OffsetChange)] {
        let starts = try OffsetQuestion.askForGroups(places, OffsetQuestion.earliest, call)
        let ends = try OffsetQuestion.askForGroups(places, OffsetQuestion.latest, call)
        var timed: [TopicPartition: Offset] = [:]
        if let time = target.lookupTimestamp {
            timed = try OffsetQuestion.askForGroups(places, time.rawValue, call)
        }
        let old = Dictionary(
            committed.map { ($0.partition, Offset($0.offset)) }, uniquingKeysWith: { first, _ in first })
        if target.isRelative, let missing = places.first(where: { old[$0] == nil }) {
            throw .badRequest(
                "\(missing) has no committed offset that a shift could start from.",
                hint: "Name a partition that has one.")
        }
        return places.compactMap { place in
            target.change(
                committed: old[place], start: starts[place], end: ends[place], lookedUp: timed[place]
            )
            .map { (place, $0) }
        }
    }

    /// Why the coordinator would refuse a change.
    private static func obstacle(_ id: String, _ call: Call) throws(RequestRefusal) -> String? {
        let group: GroupDescription
        do throws(RequestRefusal) {
            group = try GroupDescription(id, call)
        } catch {
            // Offsets make a group.
            if error.status == 404 { return nil }
            throw error
        }
        if group.members.isEmpty { return nil }
        let names = NameSet(group.members.map { "\($0.clientID) (\($0.host))" }).sorted()
        let shown = names.prefix(3).joined(separator: ", ") + (names.count > 3 ? ", ..." : "")
        return "The group has members, which would overwrite the offsets. Stop them first: \(shown)."
    }

    private static func write(_ change: Change, _ json: inout JSONText) {
        json.field("topic", change.place.topic)
        json.field("partition", change.place.partition)
        json.field("from", change.from)
        json.field("to", change.to)
    }

    // MARK: Change

    private static func change(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let id = call.text("id")
        let body = try BodyReader(call.body, fields: ["changes"])
        guard case .array(let items)? = body.valueIfGiven("changes"), !items.isEmpty else {
            throw body.wrong("changes", "is not a list with changes")
        }
        var changes: [Change] = []
        for (number, item) in items.enumerated() {
            let fields = try BodyReader(
                item, at: "changes[\(number)]", fields: ["topic", "partition", "from", "to"])
            changes.append(
                Change(
                    place: TopicPartition(
                        topic: try fields.text("topic"),
                        partition: Int32(try fields.integer("partition", 0...Int64(Int32.max)))),
                    from: try fields.integerIfGiven("from", 0...Int64.max),
                    to: try fields.integer("to", 0...Int64.max)))
        }
        let committed = Dictionary(
            try currentOffsets(of: id, call).map { ($0.partition, $0.offset) },
            uniquingKeysWith: { first, _ in first })
        for change in changes where committed[change.place] != change.from {
            throw RequestRefusal(
                409, "offset_changed",
                "The offset of \(change.place) has changed since the preview.",
                hint: "Make a new preview.")
        }
        try commit(changes, id, call)
        return HTTPAnswer.json { json in
            json.array("changes") { json in
                for change in changes { json.object { write(change, &$0) } }
            }
        }
    }

    private static func currentOffsets(of id: String, _ call: Call) throws(RequestRefusal)
        -> [CommittedOffsets.Entry]
    {
        // For the first group of a cluster, the look-up creates the topic of the coordinators.
        _ = try call.ask(FindCoordinatorRequest(key: id), version: 3)
        return try CommittedOffsets.ask(of: id, call)
    }

    private static func commit(
        _ changes: [Change], _ id: String, _ call: Call
    ) throws(RequestRefusal) {
        let topics = NameDictionary(grouping: changes, by: \.place.topic).sorted { $0.key < $1.key }
        let request = OffsetCommitRequest(
            groupID: id, generationIDOrMemberEpoch: -1,
            topics: topics.map { topic, changes in
                OffsetCommitRequest.OffsetCommitRequestTopic(
                    name: topic,
                    partitions: changes.map {
                        OffsetCommitRequest.OffsetCommitRequestPartition(
                            partitionIndex: $0.place.partition, committedOffset: Offset($0.to))
                    })
            })
        func refusal(_ response: OffsetCommitResponse, ignoring code: ErrorCode) -> RequestRefusal? {
            for topic in response.topics {
                for partition in topic.partitions where ![.none, code].contains(partition.errorCode) {
                    return Self.refusal(
                        partition.errorCode, id,
                        TopicPartition(topic: topic.name, partition: partition.partitionIndex))
                }
            }
            return nil
        }
        // This node checks the caller's permissions, which another coordinator cannot.
        let own = try call.ask(request, version: 9)
        if let refusal = refusal(own, ignoring: .notCoordinator) { throw refusal }
        guard own.topics.flatMap(\.partitions).contains(where: { $0.errorCode == .notCoordinator }) else {
            return
        }
        let answer = try call.askCoordinator(of: id, request, version: 9) {
            $0.topics.first?.partitions.first?.errorCode
        }
        if let refusal = refusal(answer, ignoring: .none) { throw refusal }
    }

    private static func refusal(_ code: ErrorCode, _ id: String, _ place: TopicPartition) -> RequestRefusal {
        switch code {
        case .unknownMemberID, .rebalanceInProgress, .illegalGeneration, .staleMemberEpoch:
            RequestRefusal(
                409, "group_not_empty", "Group \(id) has members, which would overwrite the offsets.",
                hint: "Stop the consumers of the group, then try again.")
        default: RequestRefusal(code, nil, subject: "offset of group \(id) in \(place)")
        }
    }
}
