internal import AdminViews
internal import Base
internal import ClusterRules
internal import KafkaProtocol
internal import RecordFormat
internal import TextFormats

/// The groups that read a topic.
enum TopicGroupEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/metadata/topics/{name}/groups", "listTopicGroups",
            "The groups that have committed offsets or assigned partitions in a topic.",
            parameters: [.path("name", .text, "the topic")],
            answer: .json(
                .object([
                    SchemaField("groups", .list(.named("TopicGroup"))),
                    SchemaField("missingBrokers", .list(.count), "the groups that they keep are missing"),
                    SchemaField("isComplete", .boolean, "false: not all groups could be examined"),
                ])), refusals: [404], run: list)
    ]

    static let schemas: [(String, Schema)] = [
        (
            "TopicGroup",
            .object(
                GroupEndpoints.summaryFields + [
                    SchemaField("memberCount", .count, "members with partitions of the topic"),
                    SchemaField("lag", .orNull(.count), "in the topic; null: no commit, or no leader"),
                ])
        )
    ]

    /// Groups that one request examines: each one with members takes requests of its own.
    private static let groupLimit = 1000
    /// Members are looked up for so long. Afterwards only committed offsets count.
    private static let memberNanoseconds: UInt64 = 5_000_000_000

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let name = call.text("name")
        let partitions = try TopicEndpoints.describe(name, call).partitions.map {
            TopicPartition(topic: name, partition: $0.partitionIndex)
        }
        let (all, missing) = try GroupEndpoints.findAll(call)
        let groups = all.prefix(groupLimit)
        let committed = try CommittedOffsets.ask(of: groups.filter { !$0.isShareGroup }.map(\.groupID), call)
        let ends = try OffsetQuestion.askForGroups(partitions, OffsetQuestion.latest, call)
        let deadline = call.server.timeSource.monotonicNanoseconds() + memberNanoseconds
        var isComplete = committed.count + groups.count(where: \.isShareGroup) == all.count
        var readers: [(group: ListGroupsResponse.ListedGroup, memberCount: Int, lag: Int64?)] = []
        for group in groups {
            let members = memberCount(of: group, reading: name, until: deadline, call)
            if members == nil { isComplete = false }
            if group.isShareGroup {
                let hasTime = call.server.timeSource.monotonicNanoseconds() < deadline
                let queue = hasTime ? try? QueueProgress(of: group.groupID, call).limited(to: name) : nil
                if queue == nil { isComplete = false }
                if let queue, !queue.entries.isEmpty {
                    readers.append((group, members ?? 0, queue.total.lag))
                }
                continue
            }
            let entries = (committed[group.groupID] ?? []).filter { $0.partition.topic == name }
            if entries.isEmpty, (members ?? 0) == 0 { continue }
            var lag: Int64?
            for entry in entries {
                guard let end = ends[entry.partition] else { continue }
                lag = GroupLag.recordCount(committed: Offset(entry.offset), end: end).addingSaturated(
                    lag ?? 0)
            }
            readers.append((group, members ?? 0, lag))
        }
        return HTTPAnswer.json { json in
            json.objects("groups", readers) { reader, json in
                GroupEndpoints.writeSummary(reader.group, &json)
                json.field("memberCount", reader.memberCount)
                json.field("lag", reader.lag)
            }
            json.array("missingBrokers") { json in for id in missing { json.value(id) } }
            json.field("isComplete", isComplete)
        }
    }

    /// Nil if the group cannot be described in time.
    private static func memberCount(
        of group: ListGroupsResponse.ListedGroup, reading topic: String, until deadline: UInt64, _ call: Call
    ) -> Int? {
        if group.groupState == "Empty" { return 0 }
        guard call.server.timeSource.monotonicNanoseconds() < deadline,
            let described = try? GroupDescription(group.groupID, call)
        else { return nil }
        return described.members.count { member in member.partitions.contains { $0.topic == topic } }
    }
}
