internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// The committed offsets of a group, as one of its members reads and writes them.
struct GroupOffsets {
    private let client: Client
    private let member: any GroupMembership
    private let groupID: String
    private let isolation: IsolationLevel

    init(_ client: Client, _ member: any GroupMembership, _ configuration: GroupConsumerConfiguration) {
        self.client = client
        self.member = member
        groupID = configuration.groupID
        isolation = configuration.fetching.isolation
    }

    /// The committed offsets of these partitions. Partitions without one are missing.
    func committed(_ partitions: Set<TopicPartition>) async throws(ClientError) -> [TopicPartition:
        FetchPosition]
    {
        if partitions.isEmpty { return [:] }
        let topics = NameDictionary(grouping: partitions, by: \.topic).map {
            OffsetFetchRequest.OffsetFetchRequestTopic(name: $0, partitionIndexes: $1.map(\.partition))
        }
        // Offsets of a transaction that is not over may still be taken back.
        let isStable = isolation == .readCommitted
        let request = OffsetFetchRequest(groupID: groupID, topics: topics)
        let (coordinator, groupID) = (member.coordinator, groupID)
        return try await client.perform { _, completion in
            func code(_ response: OffsetFetchResponse) -> ErrorCode {
                if response.errorCode != .none { return response.errorCode }
                let codes = response.topics.lazy.flatMap(\.partitions).map(\.errorCode)
                return codes.first { $0 != .none } ?? .none
            }
            coordinator.call(
                request, versions: 2...7,
                adapt: { request, version in request.requireStable = isStable && version >= 7 }, code: code
            ) { result in
                completion(
                    result.flatMap { answer in
                        let code = code(answer.body)
                        if code != .none {
                            return .failure(
                                .refused(
                                    broker: answer.node, api: .offsetFetch, subject: "group \(groupID)",
                                    code: code,
                                    message: nil))
                        }
                        var offsets: [TopicPartition: FetchPosition] = [:]
                        for topic in answer.body.topics {
                            for found in topic.partitions where found.committedOffset >= .zero {
                                let place = TopicPartition(topic: topic.name, partition: found.partitionIndex)
                                offsets[place] = FetchPosition(
                                    offset: found.committedOffset, epoch: found.committedLeaderEpoch)
                            }
                        }
                        return .success(offsets)
                    })
            }
        }
    }

    /// A member epoch can change while a commit is under way. Each attempt waits for one response.
    private static let attempts = 5

    /// - Throws: also if the member has lost the partitions, with the coordinator's error code.
    func commit(_ offsets: [TopicPartition: GroupOffset]) async throws(ClientError) {
        if offsets.isEmpty { return }
        for attempt in 1... {
            do throws(ClientError) {
                return try await commit(offsets, member.identity)
            } catch {
                if error.code != .staleMemberEpoch || attempt == Self.attempts { throw error }
            }
        }
    }

    private func commit(
        _ offsets: [TopicPartition: GroupOffset], _ identity: GroupMemberIdentity
    ) async throws(ClientError) {
        if identity.generation < 0 {
            // Without a generation the offsets would be taken for those of a program that is no member.
            throw .refused(
                broker: "", api: .offsetCommit, subject: "group \(groupID)", code: .unknownMemberID,
                message: nil)
        }
        let topics = NameDictionary(grouping: offsets, by: \.key.topic).sorted { $0.key < $1.key }
        let request = OffsetCommitRequest(
            groupID: groupID, generationIDOrMemberEpoch: identity.generation, memberID: identity.memberID,
            groupInstanceID: identity.instanceID,
            topics: topics.map { topic, offsets in
                .init(
                    name: topic,
                    partitions: offsets.sorted { $0.key.partition < $1.key.partition }.map {
                        .init(
                            partitionIndex: $0.key.partition, committedOffset: $0.value.offset,
                            committedLeaderEpoch: $0.value.leaderEpoch, committedMetadata: $0.value.metadata)
                    })
            })
        let (coordinator, groupID) = (member.coordinator, groupID)
        let _: Bool = try await client.perform { _, completion in
            func code(_ response: OffsetCommitResponse) -> ErrorCode {
                let codes = response.topics.lazy.flatMap(\.partitions).map(\.errorCode)
                return codes.first { $0 != .none } ?? .none
            }
            coordinator.call(request, versions: 2...9, code: code) { result in
                completion(
                    result.flatMap { answer in
                        let code = code(answer.body)
                        if code == .none { return .success(true) }
                        return .failure(
                            .refused(
                                broker: answer.node, api: .offsetCommit, subject: "group \(groupID)",
                                code: code,
                                message: nil))
                    })
            }
        }
    }
}
