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

    /// The groups whose offsets are in memory at a time.
    private static let batchCount = 1000
    /// Offsets are looked up for so long.
    private static let offsetNanoseconds: UInt64 = 10_000_000_000
    /// Members are looked up for so long. Afterwards only committed offsets count.
    private static let memberNanoseconds: UInt64 = 5_000_000_000

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let name = call.text("name")
        let partitions = try TopicEndpoints.describe(name, call).partitions.map {
            TopicPartition(topic: name, partition: $0.partitionIndex)
        }
        let (groups, missing) = try GroupEndpoints.findAll(call)
        let committed = try offsets(of: groups.filter { !$0.isShareGroup }.map(\.groupID), in: name, call)
        let ends = try OffsetQuestion.askForGroups(partitions, OffsetQuestion.latest, call)
        let deadline = call.server.timeSource.monotonicNanoseconds() + memberNanoseconds
        var isComplete = committed.count + groups.count(where: \.isShareGroup) == groups.count
        var readers: [(group: ListGroupsResponse.ListedGroup, memberCount: Int, lag: Int64?)] = []
        // Known readers come first, so that thousands of other groups do not use up their time.
        var memberCounts: NameDictionary<Int> = [:]
        for group in groups where committed[group.groupID]?.isEmpty == false {
            memberCounts[group.groupID] = memberCount(of: group, reading: name, until: deadline, call)
        }
        for group in groups {
            let members =
                memberCounts[group.groupID] ?? memberCount(of: group, reading: name, until: deadline, call)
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
            let entries = committed[group.groupID] ?? []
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

    /// Groups that cannot be asked in time are missing.
    private static func offsets(
        of groups: [String], in topic: String, _ call: Call
    ) throws(RequestRefusal) -> NameDictionary<[CommittedOffsets.Entry]> {
        let deadline = call.server.timeSource.monotonicNanoseconds() + offsetNanoseconds
        var found: NameDictionary<[CommittedOffsets.Entry]> = [:]
        for start in stride(from: 0, to: groups.count, by: batchCount)
        where call.server.timeSource.monotonicNanoseconds() < deadline {
            let batch = Array(groups[start...].prefix(batchCount))
            for (group, entries) in try CommittedOffsets.ask(of: batch, call) {
                found[group] = entries.filter { $0.partition.topic == topic }
            }
        }
        return found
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
