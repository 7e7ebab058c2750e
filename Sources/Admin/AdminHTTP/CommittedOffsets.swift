internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// The committed offsets of groups.
struct CommittedOffsets {
    struct Entry {
        let partition: TopicPartition
        /// The next record that the group reads.
        let offset: Int64
        /// When it was committed, in milliseconds since 1970; nil if the coordinator does not tell.
        let milliseconds: Int64?
    }

    private typealias Group = OffsetFetchResponse.OffsetFetchResponseGroup

    private static func request(_ groups: [String]) -> OffsetFetchRequest {
        OffsetFetchRequest(
            groups: groups.map {
                var question = OffsetFetchRequest.OffsetFetchRequestGroup(groupID: $0, topics: nil)
                question.unknownTaggedFields = [CommitTime.question]
                return question
            })
    }

    /// Asks for the offsets of one group, in the order of topics and partitions.
    static func ask(of id: String, _ call: Call) throws(RequestRefusal) -> [Entry] {
        let response = try call.askCoordinator(of: id, request([id]), version: 9) {
            $0.groups.first?.errorCode
        }
        guard let group = response.groups.first else { return [] }
        try RequestRefusal.check(group.errorCode, subject: "group \(id)")
        let shown = try call.describable(topics: group.topics.map(\.name))
        return entries(group, shown)
    }

    /// Asks for the offsets of several groups, with one request to each broker. Groups whose coordinator does
    /// not answer are missing.
    static func ask(of ids: [String], _ call: Call) throws(RequestRefusal) -> NameDictionary<[Entry]> {
        if ids.isEmpty { return [:] }
        let own = try call.ask(request(ids), version: 9).groups
        let elsewhere = own.filter { $0.errorCode == .notCoordinator }.map(\.groupID)
        var groups = own
        if !elsewhere.isEmpty {
            groups += try call.askOthers(request(elsewhere), version: 9).answers.flatMap(\.response.groups)
        }
        let known = groups.filter { $0.errorCode == .none }
        let shown = try call.describable(topics: NameSet(known.flatMap(\.topics).map(\.name)))
        return NameDictionary(
            known.map { ($0.groupID, entries($0, shown)) }, uniquingKeysWith: { first, _ in first })
    }

    private static func entries(_ group: Group, _ shown: NameSet) -> [Entry] {
        group.topics.filter { shown.contains($0.name) }.flatMap { topic in
            topic.partitions.filter { $0.errorCode == .none && $0.committedOffset.rawValue >= 0 }.map {
                Entry(
                    partition: TopicPartition(topic: topic.name, partition: $0.partitionIndex),
                    offset: $0.committedOffset.rawValue,
                    milliseconds: CommitTime.read($0.unknownTaggedFields))
            }
        }.sorted {
            ($0.partition.topic, $0.partition.partition) < ($1.partition.topic, $1.partition.partition)
        }
    }
}
