internal import Base
internal import ClusterRules
internal import KafkaProtocol
internal import RecordFormat
internal import TextFormats

/// The HTTP endpoints for consumer groups: their members and their offsets.
enum GroupEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/groups", "listGroups", "All groups of the cluster, by name.",
            answer: .json(
                .object([
                    SchemaField("groups", .list(.named("GroupSummary"))),
                    SchemaField(
                        "missingBrokers", .list(.count),
                        "brokers that are offline or have not answered: the groups that they keep are missing"
                    ),
                ])), run: list),
        Endpoint(
            "GET", "/api/v1/groups/{id}", "getGroup", "A group with its members, offsets and lag.",
            parameters: [.path("id", .text, "the group")], answer: .json(.named("Group")), refusals: [404],
            run: describe),
        Endpoint(
            "DELETE", "/api/v1/groups/{id}", "deleteGroup",
            "Deletes a group without members, with its offsets.",
            parameters: [.path("id", .text, "the group")],
            answer: .json(.object([SchemaField("groupId", .text)])), refusals: [404, 409], run: delete),
    ]

    static let schemas: [(String, Schema)] = [
        ("GroupSummary", .object(summaryFields)),
        (
            "Group",
            .object(
                summaryFields + [
                    SchemaField("members", .list(.named("GroupMember"))),
                    SchemaField("offsets", .list(.named("GroupOffset"))),
                    SchemaField("totalLag", .count, "of all partitions whose lag is known"), problemField,
                ])
        ),
        (
            "GroupMember",
            .object([
                SchemaField("memberId", .text), SchemaField("instanceId", .orNull(.text)),
                SchemaField("clientId", .text), SchemaField("host", .text),
                SchemaField(
                    "partitions", .orNull(.list(.named("GroupPartition"))),
                    "what it reads; null where the members divide that themselves"),
                tasksField,
            ])
        ),
        ("GroupPartition", .object([SchemaField("topic", .text), SchemaField("partition", .count)])),
        (
            "GroupOffset",
            .object([
                SchemaField("topic", .text), SchemaField("partition", .count),
                SchemaField("offset", .count, "the next that the group reads"),
                SchemaField(
                    "endOffset", .orNull(.count), "behind the last record; null: there is no such partition"),
                SchemaField("lag", .orNull(.count), "records that the group has not read"),
            ])
        ),
    ]

    static let summaryFields = [
        SchemaField("groupId", .text),
        SchemaField(
            "type", .text, "classic, share, streams, or consumer where the coordinator divides the partitions"
        ),
        SchemaField("protocolType", .text, "consumer; empty where there are offsets only"),
        SchemaField("state", .text, "Stable, Empty, ..."),
    ]

    static let problemField = SchemaField("problem", .orNull(.text), "why a streams group is not ready")
    static let tasksField = SchemaField(
        "tasks",
        .orNull(
            .object([
                SchemaField("processId", .text, "the instance of the application"),
                SchemaField("active", .list(.text), "1_3 is partition 3 of subtopology 1"),
                SchemaField("standby", .list(.text)),
            ])), "null except in streams groups")

    /// All groups that the caller may describe, by name, and the brokers that have not answered.
    static func findAll(
        _ call: Call
    ) throws(RequestRefusal) -> (groups: [ListGroupsResponse.ListedGroup], missingBrokers: [Int32]) {
        let response = try call.ask(ListGroupsRequest(), version: 5)
        try RequestRefusal.check(response.errorCode, subject: "groups")
        let others = try call.askOthers(ListGroupsRequest(), version: 5)
        let known = others.answers.filter { $0.response.errorCode == .none }
        let missing = others.missing + others.answers.filter { $0.response.errorCode != .none }.map(\.broker)
        let elsewhere = known.flatMap(\.response.groups)
        let shown = try call.describable(groups: elsewhere.map(\.groupID))
        // A group that is moving between brokers may be listed by both.
        let groups = NameDictionary(
            (response.groups + elsewhere.filter { shown.contains($0.groupID) }).map { ($0.groupID, $0) },
            uniquingKeysWith: { first, _ in first })
        return (groups.values.sorted { $0.groupID < $1.groupID }, missing.sorted())
    }

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let (groups, missing) = try findAll(call)
        return HTTPAnswer.json { json in
            json.array("missingBrokers") { json in for id in missing { json.value(id) } }
            json.array("groups") { json in
                for group in groups { json.object { writeSummary(group, &$0) } }
            }
        }
    }

    static func writeSummary(_ group: ListGroupsResponse.ListedGroup, _ json: inout JSONText) {
        json.field("groupId", group.groupID)
        json.field("type", group.groupType)
        json.field("protocolType", group.protocolType)
        json.field("state", group.groupState)
    }

    // MARK: One group

    private static func delete(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let id = call.text("id")
        let response = try call.askCoordinator(
            of: id, DeleteGroupsRequest(groupsNames: [id]), version: 2
        ) { $0.results.first?.errorCode }
        switch response.results.first?.errorCode ?? .unknownServerError {
        // Before the first group comes no node coordinates any.
        case .notCoordinator: throw RequestRefusal(.groupIDNotFound, nil, subject: "group \(id)")
        case .nonEmptyGroup:
            throw RequestRefusal(
                409, "non_empty_group", "Group \(id) has members.",
                hint: "Stop its consumers, then try again.")
        case let code: try RequestRefusal.check(code, subject: "group \(id)")
        }
        return HTTPAnswer.json { $0.field("groupId", id) }
    }

    private static func describe(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let id = call.text("id")
        let group = try GroupDescription(id, call)
        let queue = group.type == GroupDescription.shareType ? try QueueProgress(of: id, call) : nil
        let offsets = queue == nil ? try CommittedOffsets.ask(of: id, call) : []
        let ends = try OffsetQuestion.askForGroups(offsets.map(\.partition), OffsetQuestion.latest, call)
        return HTTPAnswer.json { json in
            json.field("groupId", id)
            json.field("type", group.type)
            json.field("protocolType", group.protocolType)
            json.field("state", group.state)
            json.field("problem", group.problem)
            json.array("members") { json in
                for member in group.members { json.object { write(member, group, &$0) } }
            }
            var total = queue?.total.lag ?? 0
            json.array("offsets") { json in
                for committed in offsets {
                    let end = ends[committed.partition]
                    let lag = end.map { GroupLag.recordCount(committed: Offset(committed.offset), end: $0) }
                    total = total.addingSaturated(lag ?? 0)
                    json.object { json in
                        json.field("topic", committed.partition.topic)
                        json.field("partition", committed.partition.partition)
                        json.field("offset", committed.offset)
                        json.field("endOffset", end?.rawValue)
                        json.field("lag", lag)
                    }
                }
            }
            json.field("totalLag", total)
        }
    }

    static func write(
        _ member: GroupDescription.Member, _ group: GroupDescription, _ json: inout JSONText
    ) {
        json.field("memberId", member.id)
        json.field("instanceId", member.instanceID)
        json.field("clientId", member.clientID)
        json.field("host", member.host)
        writeTasks(of: member, &json)
        // The assignment of a classic group is the clients' own business here; see LagEndpoints.
        guard group.epoch != nil else { return json.nullField("partitions") }
        write(member.partitions, "partitions", &json)
    }

    static func writeTasks(of member: GroupDescription.Member, _ json: inout JSONText) {
        guard let (processID, assignment) = member.tasks else { return json.nullField("tasks") }
        json.object("tasks") { json in
            json.field("processId", processID)
            json.array("active") { json in for name in assignment.activeTaskNames { json.value(name) } }
            json.array("standby") { json in for name in assignment.standbyTaskNames { json.value(name) } }
        }
    }

    static func write(_ partitions: [TopicPartition], _ name: String, _ json: inout JSONText) {
        json.array(name) { json in
            for partition in partitions {
                json.object { json in
                    json.field("topic", partition.topic)
                    json.field("partition", partition.partition)
                }
            }
        }
    }
}
