internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// Asks for offsets by time, or for the first and the next one.
enum OffsetQuestion {
    /// In the place of a timestamp: of the first record there is, and of the next that will be.
    static let earliest: Int64 = -2
    static let latest: Int64 = -1

    /// Looks up the partitions' offsets for a timestamp with ListOffsets.
    /// - Parameter everywhere: whether to query other brokers for the partitions that they lead. Partitions
    ///   for which no broker answers are left out.
    /// - Returns: an offset for each existing partition; -1 if no record has that timestamp or a later one.
    static func ask(
        _ partitions: [TopicPartition], _ timestamp: Int64, _ call: Call, everywhere: Bool = false,
        isolationLevel: Int8 = RecordEndpoints.committed
    ) throws(RequestRefusal) -> [(partition: TopicPartition, offset: Offset)] {
        if partitions.isEmpty { return [] }
        let request = request(partitions, timestamp, replicaID: consumerID, isolationLevel: isolationLevel)
        var found: [(partition: TopicPartition, offset: Offset)] = []
        var answers = try call.ask(request, version: 7).topics
        if everywhere, answers.contains(where: { $0.partitions.contains { isElsewhere($0.errorCode) } }) {
            answers += try call.askOthers(request, version: 7).answers.flatMap(\.response.topics)
        }
        for topic in answers {
            for partition in topic.partitions {
                // A new leader may not know its latest offset yet.
                if everywhere, isElsewhere(partition.errorCode) || partition.errorCode == .offsetNotAvailable
                {
                    continue
                }
                let place = TopicPartition(topic: topic.name, partition: partition.partitionIndex)
                if partition.errorCode == .unknownTopicOrPartition { continue }
                try RequestRefusal.check(
                    partition.errorCode, subject: "partition \(place.partition) of topic \(place.topic)")
                found.append((place, partition.offset))
            }
        }
        return found
    }

    /// Offsets to compare with those of a group. The latest one is the high watermark, as in Kafka's tools:
    /// a consumer with `read_uncommitted` commits offsets after the last stable offset. Partitions whose
    /// leader does not respond are missing.
    static func askForGroups(
        _ partitions: some Sequence<TopicPartition>, _ timestamp: Int64, _ call: Call
    ) throws(RequestRefusal) -> [TopicPartition: Offset] {
        let found = try ask(Array(partitions), timestamp, call, everywhere: true, isolationLevel: uncommitted)
        return Dictionary(found.map { ($0.partition, $0.offset) }, uniquingKeysWith: { first, _ in first })
    }

    /// Asks the leader of one partition, whichever broker it is.
    /// - Returns: -1 if no record is as young as `timestamp`.
    static func ask(
        _ partition: TopicPartition, _ timestamp: Int64, _ call: Call
    ) throws(RequestRefusal) -> Offset {
        let request = request([partition], timestamp, replicaID: consumerID)
        let (response, _) = try LeaderQuestion(partition: partition, request: request, version: 7, call: call)
        {
            $0.topics.first?.partitions.first?.errorCode == .notLeaderOrFollower
        }.ask().waitHere()
        let found = response.topics.first?.partitions.first
        try RequestRefusal.check(
            found?.errorCode ?? .unknownServerError,
            subject: "partition \(partition.partition) of topic \(partition.topic)")
        return found?.offset ?? .zero
    }

    /// What the leader of a partition tells tools about it.
    struct LeaderReport {
        let followers: FollowerReport
        let retention: RetentionReport?
        let endangered: EndangeredRecords?
    }

    /// Asks the leaders of partitions about their logs and followers. Partitions whose leader does not
    /// answer are left out.
    static func askLeaders(
        of partitions: [TopicPartition], about proposal: ProposedSettings? = nil, _ call: Call
    ) throws(RequestRefusal) -> [TopicPartition: LeaderReport] {
        if partitions.isEmpty { return [:] }
        var request = request(partitions, latest, replicaID: FollowerReport.replicaID)
        if let proposal { request.unknownTaggedFields = [proposal.field] }
        let own = try call.ask(request, version: 7).topics
        let others = try call.askOthers(request, version: 7).answers.flatMap(\.response.topics)
        var found: [TopicPartition: LeaderReport] = [:]
        for topic in own + others {
            for partition in topic.partitions {
                let fields = partition.unknownTaggedFields
                if let followers = FollowerReport(fields) {
                    found[TopicPartition(topic: topic.name, partition: partition.partitionIndex)] =
                        LeaderReport(
                            followers: followers, retention: RetentionReport(fields),
                            endangered: EndangeredRecords(fields))
                }
            }
        }
        return found
    }

    /// Asks brokers which offsets their replicas have, also without a leader and of deleted topics. A broker
    /// that does not respond is left out, because a failure to count must not stop a deletion or an election.
    /// - Parameter asked: the partitions by broker.
    static func askReplicas(_ asked: [Int32: [TopicPartition]], _ call: Call)
        -> [Int32: [TopicPartition: RemovalPreview]]
    {
        let requests: [Int32: ListOffsetsRequest] = asked.mapValues {
            request(
                $0, latest, replicaID: FollowerReport.replicaID, fields: [RemovalQuestionField.make(.max)])
        }
        var answers = (try? call.askOthers(version: 7, { requests[$0] }))?.answers ?? []
        if let id = try? call.node().nodeID, let own = requests[id],
            let response = try? call.ask(own, version: 7)
        {
            answers.append((broker: id, response: response))
        }
        var found: [Int32: [TopicPartition: RemovalPreview]] = [:]
        for (broker, response) in answers {
            for topic in response.topics {
                for partition in topic.partitions {
                    let place = TopicPartition(topic: topic.name, partition: partition.partitionIndex)
                    found[broker, default: [:]][place] = RemovalPreview(partition.unknownTaggedFields)
                }
            }
        }
        return found
    }

    private static let consumerID: Int32 = -1
    private static let uncommitted: Int8 = 0

    private static func request(
        _ partitions: [TopicPartition], _ timestamp: Int64, replicaID: Int32,
        isolationLevel: Int8 = RecordEndpoints.committed, fields: [UnknownTaggedField] = []
    ) -> ListOffsetsRequest {
        let topics = NameDictionary(grouping: partitions, by: \.topic).sorted { $0.key < $1.key }
        return ListOffsetsRequest(
            replicaID: replicaID, isolationLevel: isolationLevel,
            topics: topics.map { topic, partitions in
                ListOffsetsRequest.ListOffsetsTopic(
                    name: topic,
                    partitions: partitions.map {
                        var asked = ListOffsetsRequest.ListOffsetsPartition(
                            partitionIndex: $0.partition, timestamp: timestamp)
                        asked.unknownTaggedFields = fields
                        return asked
                    })
            })
    }

    private static func isElsewhere(_ code: ErrorCode) -> Bool {
        code == .notLeaderOrFollower || code == .leaderNotAvailable
    }
}
