internal import Base
internal import KafkaProtocol
internal import NodeLinks
public import RecordFormat

/// A group in a list of groups.
public struct GroupListing: Hashable, Sendable {
    public let id: String
    /// `Stable`, `Empty`, ...; empty if the broker is too old to send it, like the type.
    public let state: String
    /// `classic`, `consumer`, `share` or `streams`.
    public let type: String
    /// `consumer` for groups of consumers; empty for groups that only store offsets.
    public let protocolType: String
    /// The broker that manages it.
    public let coordinator: Int32
}

/// A group with its members.
public struct GroupDescription: Sendable {
    /// A member of a group.
    public struct Member: Hashable, Sendable {
        public let id: String
        /// `group.instance.id` of a static member.
        public let instanceID: String?
        public let clientID: String
        public let host: String
        /// Its assigned partitions; nil if the group is not one of consumers.
        public let partitions: [TopicPartition]?
        /// The member epoch in a consumer-protocol group (KIP-848); nil in classic groups.
        public var epoch: Int32?
        /// The partitions that it will have after the rebalance; nil in classic groups.
        public var target: [TopicPartition]?
        /// Nil unless the group is a streams group.
        public var tasks: Tasks?
    }

    /// The epochs of a consumer-protocol group (KIP-848).
    public struct Epochs: Hashable, Sendable {
        /// Grows with each change of members or subscriptions.
        public let group: Int32
        /// The group epoch that the target assignment was computed for.
        public let assignment: Int32
    }

    public let id: String
    /// `Dead` if the group does not exist.
    public let state: String
    public let protocolType: String
    /// The assignor that distributes the partitions: `range`, ...
    public let assignor: String
    public let members: [Member]
    public let coordinator: Int32
    /// Nil for a classic group.
    public var epochs: Epochs?
    /// Why a streams group is in the state `NotReady`. Only brokers of dmq tell that.
    public var problem: String?
}

/// A committed offset.
public struct GroupOffset: Hashable, Sendable {
    public var offset: Offset
    /// The leader epoch of the record before it.
    public var leaderEpoch: LeaderEpoch
    public var metadata: String

    public init(offset: Offset, leaderEpoch: LeaderEpoch = .none, metadata: String = "") {
        self.offset = offset
        self.leaderEpoch = leaderEpoch
        self.metadata = metadata
    }
}

extension Admin {
    // MARK: Coordinators

    func coordinator(of key: CoordinatorKey) async throws(ClientError) -> Int32 {
        let (limits, preferred) = (limits, preferredBroker)
        return try await client.perform { core, completion in
            core.findCoordinator(of: key, asking: preferred, limits: limits) { result in
                completion(result.map { $0.body.nodeID })
            }
        }
    }

    /// Sends a request to the coordinator of a group, and to the new one if the coordinator has changed.
    // Not specialized, for the build time: decision 0020.
    @_semantics("optimize.sil.specialize.generic.never")
    func askCoordinator<Request: RequestMessage, Value: Sendable>(
        of group: String, _ request: Request,
        versions: ClosedRange<Int16> = Request.versions,
        adapt: (@Sendable (inout Request, Int16) -> Void)? = nil,
        code: @escaping @Sendable (Request.Response) -> ErrorCode,
        _ read: @escaping @Sendable (Request.Response, String) -> Value
    ) async throws(ClientError) -> Value {
        try await ask(
            request, to: .coordinator(of: .group(group), asking: preferredBroker), versions: versions,
            adapt: adapt,
            refusal: { response, broker in
                Self.failure(Request.apiKey, broker, "group \(group)", code(response), nil)
            }, read)
    }

    /// The first code which says that a coordinator is starting or has moved; `.none` if there is none.
    static func absentCoordinator(among codes: [ErrorCode]) -> ErrorCode {
        let passing: [ErrorCode] = [.notCoordinator, .coordinatorLoadInProgress, .coordinatorNotAvailable]
        return codes.first(where: passing.contains) ?? .none
    }

    // MARK: Groups

    /// All groups of the cluster, by ID.
    /// - Parameter states: only groups in one of these states; empty for all.
    public func listGroups(
        states: [String] = []
    ) async throws(ClientError) -> BrokerAnswers<GroupListing> {
        let brokers = try await describeCluster().brokers.filter { !$0.isFenced }.map(\.id)
        var answers = try await collect(from: brokers) { (admin, broker) throws(ClientError) in
            do throws(ClientError) {
                return try await admin.listGroups(states, at: broker)
            } catch {
                guard case .link(.unsupportedAPI) = error, !states.isEmpty else { throw error }
                // Before Kafka 2.6 brokers cannot filter.
                return try await admin.describeStates(of: try await admin.listGroups([], at: broker), broker)
                    .filter { states.contains($0.state) }
            }
        }
        answers.found.sort { $0.id < $1.id }
        return answers
    }

    private func listGroups(
        _ states: [String], at broker: Int32
    ) async throws(ClientError) -> [GroupListing] {
        try await ask(
            ListGroupsRequest(statesFilter: states), to: .node(broker),
            versions: (states.isEmpty ? 0 : 4)...ListGroupsRequest.versions.upperBound,
            refusal: { response, name in
                Self.failure(.listGroups, name, "groups", response.errorCode, nil)
            },
            { response, _ in
                response.groups.map {
                    GroupListing(
                        id: $0.groupID, state: $0.groupState, type: $0.groupType,
                        protocolType: $0.protocolType, coordinator: broker)
                }
            })
    }

    /// The groups with their states, which old brokers do not list.
    private func describeStates(
        of groups: [GroupListing], _ broker: Int32
    ) async throws(ClientError) -> [GroupListing] {
        if groups.isEmpty { return [] }
        return try await ask(DescribeGroupsRequest(groups: groups.map(\.id)), to: .node(broker)) {
            response, _ in
            response.groups.map {
                GroupListing(
                    id: $0.groupID, state: $0.groupState, type: "", protocolType: $0.protocolType,
                    coordinator: broker)
            }
        }
    }

    /// A group and its members, of any type.
    public func describeGroup(_ id: String) async throws(ClientError) -> GroupDescription {
        let node = try await coordinator(of: .group(id))
        let classic = try await describeClassicGroup(id, node)
        guard classic.state == Self.deadState else { return classic }
        do {
            if let group = try await describeConsumerGroup(id, node) { return group }
            if let group = try await describeShareGroup(id, node) { return group }
            return try await describeStreamsGroup(id, node) ?? classic
        } catch .link(.unsupportedAPI) {
            return classic
        }
    }

    private static let deadState = "Dead"

    /// Nil if there is no such group with the consumer protocol.
    private func describeConsumerGroup(
        _ id: String, _ node: Int32
    ) async throws(ClientError) -> GroupDescription? {
        try await askCoordinator(
            of: id, ConsumerGroupDescribeRequest(groupIDs: [id]),
            code: { Self.failure(ofDescription: $0.groups.first?.errorCode) },
            { response, _ in
                guard let group = response.groups.first, group.errorCode == .none else { return nil }
                return GroupDescription(
                    id: id, state: group.groupState, protocolType: "consumer", assignor: group.assignorName,
                    members: group.members.map { GroupDescription.Member($0) }, coordinator: node,
                    epochs: GroupDescription.Epochs(
                        group: group.groupEpoch, assignment: group.assignmentEpoch))
            })
    }

    private func describeClassicGroup(
        _ id: String, _ node: Int32
    ) async throws(ClientError) -> GroupDescription {
        try await askCoordinator(
            of: id, DescribeGroupsRequest(groups: [id]),
            code: { response in
                // The state tells that the group does not exist.
                let code = response.groups.first?.errorCode ?? .unknownServerError
                return code == .groupIDNotFound ? .none : code
            },
            { response, _ in
                let group = response.groups.first
                return GroupDescription(
                    id: id, state: group?.groupState ?? "", protocolType: group?.protocolType ?? "",
                    assignor: group?.protocolData ?? "",
                    members: (group?.members ?? []).map { GroupDescription.Member($0) }, coordinator: node)
            })
    }

    /// A group of another kind, or a broker without this kind, is no failure: the caller tries the next kind.
    static func failure(ofDescription code: ErrorCode?) -> ErrorCode {
        code == .groupIDNotFound || code == .unsupportedVersion ? ErrorCode.none : code ?? .unknownServerError
    }

    /// Deletes a group without members, and its committed offsets.
    public func deleteGroup(_ id: String) async throws(ClientError) {
        let _: Bool = try await askCoordinator(
            of: id, DeleteGroupsRequest(groupsNames: [id]),
            code: { $0.results.first?.errorCode ?? .unknownServerError }, { _, _ in true })
    }

    /// Removes a static member from a group, so that the others get its partitions before its session ends.
    public func removeMember(instanceID: String, from group: String) async throws(ClientError) {
        let _: Bool = try await askCoordinator(
            of: group, LeaveGroupRequest(groupID: group, members: [.init(groupInstanceID: instanceID)]),
            versions: 3...LeaveGroupRequest.versions.upperBound,
            code: { $0.errorCode == .none ? $0.members.first?.errorCode ?? .none : $0.errorCode },
            { _, _ in true })
    }

    // MARK: Offsets

    /// The committed offsets of a group.
    public func groupOffsets(
        of group: String
    ) async throws(ClientError) -> [TopicPartition: GroupOffset] {
        // Version 8 and later can contain several groups, which is not needed.
        try await askCoordinator(
            of: group, OffsetFetchRequest(groupID: group, topics: nil), versions: 2...7,
            code: { $0.errorCode },
            { response, _ in
                var offsets: [TopicPartition: GroupOffset] = [:]
                for topic in response.topics {
                    for found in topic.partitions where found.errorCode == .none {
                        let partition = TopicPartition(topic: topic.name, partition: found.partitionIndex)
                        offsets[partition] = GroupOffset(
                            offset: found.committedOffset, leaderEpoch: found.committedLeaderEpoch,
                            metadata: found.metadata ?? "")
                    }
                }
                return offsets
            })
    }

    /// Commits offsets for a group without members, or as one of its members.
    public func setGroupOffsets(
        of group: String, _ offsets: [TopicPartition: GroupOffset]
    ) async throws(ClientError) -> [TopicPartition: Result<Void, ClientError>] {
        try await commit(offsets, of: group, nil)
    }

    /// - Parameter member: the member ID and the generation of the group that it belongs to.
    func commit(
        _ offsets: [TopicPartition: GroupOffset], of group: String, _ member: (id: String, generation: Int32)?
    ) async throws(ClientError) -> [TopicPartition: Result<Void, ClientError>] {
        typealias Partition = OffsetCommitRequest.OffsetCommitRequestPartition
        let byTopic = NameDictionary(grouping: offsets, by: \.key.topic).sorted { $0.key < $1.key }
        let request = OffsetCommitRequest(
            groupID: group, generationIDOrMemberEpoch: member?.generation ?? -1, memberID: member?.id ?? "",
            topics: byTopic.map { topic, offsets in
                OffsetCommitRequest.OffsetCommitRequestTopic(
                    name: topic,
                    partitions: offsets.sorted { $0.key.partition < $1.key.partition }.map {
                        Partition(
                            partitionIndex: $0.key.partition, committedOffset: $0.value.offset,
                            committedLeaderEpoch: $0.value.leaderEpoch,
                            committedMetadata: $0.value.metadata)
                    })
            })
        return try await askCoordinator(
            of: group, request, versions: 2...9,
            code: { Self.absentCoordinator(among: $0.topics.flatMap(\.partitions).map(\.errorCode)) },
            { response, broker in
                Self.results(
                    response.topics.flatMap { topic in
                        topic.partitions.map { (topic.name, $0.partitionIndex, $0.errorCode) }
                    }, .offsetCommit, broker)
            })
    }

    /// Deletes committed offsets of partitions that no member of the group reads.
    public func deleteGroupOffsets(
        of group: String, _ partitions: [TopicPartition]
    ) async throws(ClientError) -> [TopicPartition: Result<Void, ClientError>] {
        let byTopic = NameDictionary(grouping: partitions, by: \.topic).sorted { $0.key < $1.key }
        let request = OffsetDeleteRequest(
            groupID: group,
            topics: byTopic.map { topic, partitions in
                OffsetDeleteRequest.OffsetDeleteRequestTopic(
                    name: topic,
                    partitions: partitions.map {
                        OffsetDeleteRequest.OffsetDeleteRequestPartition(partitionIndex: $0.partition)
                    })
            })
        return try await askCoordinator(
            of: group, request, code: { $0.errorCode },
            { response, broker in
                Self.results(
                    response.topics.flatMap { topic in
                        topic.partitions.map { (topic.name, $0.partitionIndex, $0.errorCode) }
                    }, .offsetDelete, broker)
            })
    }

    static func results(
        _ codes: [(topic: String, partition: Int32, code: ErrorCode)], _ api: APIKey, _ broker: String
    ) -> [TopicPartition: Result<Void, ClientError>] {
        var results: [TopicPartition: Result<Void, ClientError>] = [:]
        for one in codes {
            let partition = TopicPartition(topic: one.topic, partition: one.partition)
            results[partition] = outcome(api, broker, "\(partition)", one.code, nil)
        }
        return results
    }
}

extension GroupDescription.Member {
    init(_ member: ConsumerGroupDescribeResponse.Member) {
        func flat(_ assignment: ConsumerGroupDescribeResponse.Assignment) -> [TopicPartition] {
            assignment.topicPartitions.sorted { $0.topicName < $1.topicName }.flatMap { topic in
                topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
            }
        }
        self.init(
            id: member.memberID, instanceID: member.instanceID, clientID: member.clientID,
            host: member.clientHost, partitions: flat(member.assignment), epoch: member.memberEpoch,
            target: flat(member.targetAssignment))
    }

    init(_ member: DescribeGroupsResponse.DescribedGroupMember) {
        let assignment = try? ConsumerProtocolAssignment(
            decodingVersioned: member.memberAssignment.span.bytes)
        self.init(
            id: member.memberID, instanceID: member.groupInstanceID, clientID: member.clientID,
            host: member.clientHost,
            partitions: assignment?.assignedPartitions.flatMap { topic in
                topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
            })
    }
}
