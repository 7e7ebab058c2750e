internal import Base
public import KafkaProtocol
internal import NodeLinks
public import RecordFormat

/// How far a share group has come in a partition.
public struct ShareGroupOffset: Hashable, Sendable {
    /// All records before it are finished. Nil if the group has not begun to read the partition.
    public let startOffset: Offset?
    /// The number of unfinished records; nil if it is unknown.
    public let lag: Int64?
    /// The records by state. Nil if the leader has not responded, and with other brokers than dmq's.
    public let figures: QueueFigures?
}

extension GroupListing {
    /// Whether its members share records, and not partitions.
    public var isShareGroup: Bool { protocolType == "share" }
    @_spi(Commands) public var isQueue: Bool { isShareGroup && isQueueName(id) }
}

extension GroupDescription {
    /// Whether its members share records, and not partitions.
    public var isShareGroup: Bool { protocolType == "share" }
    @_spi(Commands) public var isQueue: Bool { isShareGroup && isQueueName(id) }
}

extension Admin {
    /// Nil if there is no such share group.
    func describeShareGroup(_ id: String, _ node: Int32) async throws(ClientError) -> GroupDescription? {
        try await askCoordinator(
            of: id, ShareGroupDescribeRequest(groupIDs: [id]),
            code: { Self.failure(ofDescription: $0.groups.first?.errorCode) },
            { response, _ in
                guard let group = response.groups.first, group.errorCode == .none else { return nil }
                let members = group.members.map { member in
                    let partitions = member.assignment.topicPartitions.flatMap { topic in
                        topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
                    }
                    return GroupDescription.Member(
                        id: member.memberID, instanceID: nil, clientID: member.clientID,
                        host: member.clientHost, partitions: partitions)
                }
                return GroupDescription(
                    id: id, state: group.groupState, protocolType: "share", assignor: group.assignorName,
                    members: members, coordinator: node)
            })
    }

    /// The progress of a share group in each partition of its topics. Empty if there is no such group.
    public func shareGroupOffsets(
        of group: String
    ) async throws(ClientError) -> [TopicPartition: Result<ShareGroupOffset, ClientError>] {
        try await shareGroupOffsets(of: group, countsLetters: false)
    }

    /// - Parameter countsLetters: the figures have `deadLetters`, for which brokers read the dead-letter
    ///   topic.
    package func shareGroupOffsets(
        of group: String, countsLetters: Bool
    ) async throws(ClientError) -> [TopicPartition: Result<ShareGroupOffset, ClientError>] {
        var request = DescribeShareGroupOffsetsRequest(groups: [.init(groupID: group, topics: nil)])
        if countsLetters { request.unknownTaggedFields = [DeadLetterQuestionField.make()] }
        return try await askCoordinator(
            of: group, request,
            code: { $0.groups.first?.errorCode ?? .unknownServerError },
            { response, broker in
                var results: [TopicPartition: Result<ShareGroupOffset, ClientError>] = [:]
                for topic in response.groups.flatMap(\.topics) {
                    for found in topic.partitions {
                        let partition = TopicPartition(
                            topic: topic.topicName, partition: found.partitionIndex)
                        let offset = ShareGroupOffset(
                            startOffset: found.startOffset < .zero ? nil : found.startOffset,
                            lag: found.lag < 0 ? nil : found.lag,
                            figures: QueueFigures(found.unknownTaggedFields))
                        results[partition] = outcome(
                            .describeShareGroupOffsets, broker, "\(partition)", found.errorCode,
                            found.errorMessage
                        ).map { offset }
                    }
                }
                return results
            })
    }

    /// Sets the start offsets of a share group without members, and creates the group if needed. All records
    /// from these offsets on are delivered as new ones.
    public func setShareGroupOffsets(
        of group: String, _ offsets: [TopicPartition: Offset]
    ) async throws(ClientError) -> [TopicPartition: Result<Void, ClientError>] {
        try await setShareGroupOffsets(of: group, offsets, despiteMembers: false)
    }

    /// - Parameter despiteMembers: members lose the records that they hold. Only dmq's brokers allow that.
    @_spi(Commands)
    public func setShareGroupOffsets(
        of group: String, _ offsets: [TopicPartition: Offset], despiteMembers: Bool
    ) async throws(ClientError) -> [TopicPartition: Result<Void, ClientError>] {
        var request = AlterShareGroupOffsetsRequest(groupID: group)
        if despiteMembers { request.unknownTaggedFields = [DespiteMembersField.make()] }
        for (topic, entries) in NameDictionary(grouping: offsets, by: \.key.topic) {
            request.topics.append(
                .init(
                    topicName: topic,
                    partitions: entries.map { .init(partitionIndex: $0.key.partition, startOffset: $0.value) }
                ))
        }
        // Each partition also has a share coordinator, which may be absent.
        let (response, broker) = try await askAboutItems(
            request, to: .coordinator(of: .group(group), asking: preferredBroker),
            obstacle: { response in
                if response.errorCode != .none { return response.errorCode }
                return Self.absentCoordinator(
                    among: response.responses.flatMap(\.partitions).map(\.errorCode))
            }, { ($0, $1) })
        try outcome(.alterShareGroupOffsets, broker, "group \(group)", response.errorCode, nil).get()
        return Self.results(
            response.responses.flatMap { topic in
                topic.partitions.map { (topic.topicName, $0.partitionIndex, $0.errorCode) }
            }, .alterShareGroupOffsets, broker)
    }

    /// Deletes all that a share group without members has stored about a topic.
    public func deleteShareGroupOffsets(of group: String, topic: String) async throws(ClientError) {
        let result: Result<Void, ClientError> = try await askCoordinator(
            of: group, DeleteShareGroupOffsetsRequest(groupID: group, topics: [.init(topicName: topic)]),
            code: {
                $0.errorCode == .none
                    ? Self.absentCoordinator(among: $0.responses.map(\.errorCode)) : $0.errorCode
            },
            { response, broker in
                let found = response.responses.first
                return outcome(
                    .deleteShareGroupOffsets, broker, "topic \(topic)",
                    found?.errorCode ?? .unknownServerError,
                    found?.errorMessage)
            })
        try result.get()
    }
}
