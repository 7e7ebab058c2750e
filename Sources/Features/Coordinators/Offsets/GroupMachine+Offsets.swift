internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// The group and member that commit offsets, from an OffsetCommit or a TxnOffsetCommit request.
struct Committer {
    let group: String
    let member: String
    let instance: String?
    /// The generation (classic group) or member epoch (consumer group); negative if the client sent none.
    let epoch: Int32
    /// The API version of OffsetCommit; nil for TxnOffsetCommit.
    let version: Int16?
    /// The partitions of the commit, by topic. They are listed only if their owner is checked.
    let topics: () -> [(name: String, partitions: [Int32])]

    init(_ request: OffsetCommitRequest, _ caller: GroupCaller) {
        group = request.groupID
        member = request.memberID
        instance = request.groupInstanceID
        epoch = request.generationIDOrMemberEpoch
        version = caller.version
        topics = { request.topics.map { ($0.name, $0.partitions.map(\.partitionIndex)) } }
    }

    init(_ request: TxnOffsetCommitRequest) {
        group = request.groupID
        member = request.memberID
        instance = request.groupInstanceID
        epoch = request.generationID
        version = nil
        topics = { request.topics.map { ($0.name, $0.partitions.map(\.partitionIndex)) } }
    }

    var isInTransaction: Bool { version == nil }

    /// Whether the commit's epoch is `other` or a later one; false for nil.
    func hasReached(_ other: Int32?) -> Bool { other.map { !SerialNumber.precedes(epoch, $0) } ?? false }

    /// Whether the request identifies a member, by epoch, member ID or instance ID.
    var isNamed: Bool { epoch >= 0 || !member.isEmpty || instance != nil }
}

/// Handling of OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete.
extension GroupMachine {
    // MARK: OffsetCommit

    func commit(
        _ request: OffsetCommitRequest, _ caller: GroupCaller, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) -> OffsetCommitResponse {
        if let problem = commitProblem(Committer(request, caller), now) { return request.refused(problem) }
        let timestamp = now.retentionStart
        let retention = request.retentionTimeMilliseconds
        // Only old clients send a retention time. -1 means that the broker's retention applies.
        let expires = retention >= 0 ? timestamp.addingSaturated(retention) : nil
        return OffsetCommitResponse(
            topics: request.topics.map { topic in
                let topicID = topicID(topic.name)
                return OffsetCommitResponse.OffsetCommitResponseTopic(
                    name: topic.name, topicID: topic.topicID,
                    partitions: topic.partitions.map { partition in
                        let index = partition.partitionIndex
                        var committed = CommittedOffset(
                            offset: partition.committedOffset,
                            leaderEpoch: expires == nil ? partition.committedLeaderEpoch : .none,
                            metadata: partition.committedMetadata ?? "",
                            commitTimestamp: partition.commitTimestamp >= 0
                                ? partition.commitTimestamp : timestamp, expireTimestamp: expires,
                            topicID: topicID)
                        committed.isMirrored = caller.isMirror
                        let key = OffsetKey(group: request.groupID, topic: topic.name, partition: index)
                        return OffsetCommitResponse.OffsetCommitResponsePartition(
                            partitionIndex: index,
                            errorCode: appendOffsetRecord(committed, key, by: nil, &effects))
                    })
            })
    }

    // MARK: TxnOffsetCommit

    /// Handles TxnOffsetCommit. The offsets stay pending until the transaction's marker arrives.
    func commit(
        _ request: TxnOffsetCommitRequest, _ now: CoordinatorMoment, _ effects: inout Effects
    ) -> TxnOffsetCommitResponse {
        if request.groupID.isEmpty { return request.refused(.invalidGroupID) }
        let count = request.topics.reduce(0) { $0 + $1.partitions.count }
        // Refuse with a retriable error, because pending offsets are freed when transactions end.
        if offsets.pendingCount + count > settings.maximumPendingOffsets {
            return request.refused(.coordinatorNotAvailable)
        }
        if let problem = commitProblem(Committer(request), now) { return request.refused(problem) }
        let producer = CoordinatorProducer(id: request.producerID, epoch: request.producerEpoch)
        return TxnOffsetCommitResponse(
            topics: request.topics.map { topic in
                // The topic may have been recreated while the transaction was verified.
                let topicID = topic.topicID == .none ? topicID(topic.name) : topic.topicID
                return TxnOffsetCommitResponse.TxnOffsetCommitResponseTopic(
                    name: topic.name, topicID: topic.topicID,
                    partitions: topic.partitions.map { partition in
                        let index = partition.partitionIndex
                        let committed = CommittedOffset(
                            offset: partition.committedOffset, leaderEpoch: partition.committedLeaderEpoch,
                            metadata: partition.committedMetadata ?? "",
                            commitTimestamp: now.retentionStart, topicID: topicID)
                        let key = OffsetKey(group: request.groupID, topic: topic.name, partition: index)
                        return TxnOffsetCommitResponse.TxnOffsetCommitResponsePartition(
                            partitionIndex: index,
                            errorCode: appendOffsetRecord(committed, key, by: producer, &effects))
                    })
            })
    }

    // MARK: Validation of commits

    private func topicID(_ name: String) -> TopicID { environment.topic(named: name)?.id ?? .none }

    /// Adds the record for one committed offset to `effects`. Returns an error code instead if the offset's
    /// metadata is too large.
    /// - Parameter producer: the producer of a transactional commit; nil for a commit that applies at once.
    private func appendOffsetRecord(
        _ committed: CommittedOffset, _ key: OffsetKey, by producer: CoordinatorProducer?,
        _ effects: inout Effects
    ) -> ErrorCode {
        if committed.metadata.utf8.count > settings.offsetMetadataByteCount { return .offsetMetadataTooLarge }
        effects.records.append(
            producer.map { .pendingOffset(key, committed, by: $0) } ?? .offset(key, committed))
        return .none
    }

    /// Validates the member and generation of an offset commit. Returns nil if the commit is allowed.
    private func commitProblem(_ one: Committer, _ now: CoordinatorMoment) -> ErrorCode? {
        if let group = heartbeatGroup(one.group) { return group.commitProblem(one, in: environment) }
        guard let group = groups[one.group] else {
            if one.epoch < 0 { return nil }
            return one.isInTransaction || one.version ?? 0 >= 9 ? .groupIDNotFound : .illegalGeneration
        }
        // Allow commits to an empty group by consumers with manual assignment, and by administrators.
        if one.epoch < 0 && group.state == .empty { return nil }
        // TxnOffsetCommit before version 3 has no member fields, so it is accepted without them.
        if !one.isNamed { return one.isInTransaction ? nil : .unknownMemberID }
        if let problem = group.problem(one.member, one.instance) { return problem }
        if one.epoch != group.generation { return .illegalGeneration }
        // Refuse the commit while the group waits for its new assignment. The member's offsets are for the
        // partitions that it had in the previous generation.
        if !one.isInTransaction && group.state == .completingRebalance { return .rebalanceInProgress }
        if let place = group.members.place(of: one.member) {
            touch(group, place, group.members[place].sessionTimeout, now)
        }
        return nil
    }

    // MARK: OffsetFetch

    /// Handles OffsetFetch for one group.
    /// - Parameter requireStable: returns UNSTABLE_OFFSET_COMMIT instead of the old offset for partitions
    ///   with a pending transactional commit (KIP-447).
    func fetch(
        _ request: OffsetFetchRequest.OffsetFetchRequestGroup, requireStable: Bool
    ) -> OffsetFetchResponse.OffsetFetchResponseGroup {
        typealias Topics = OffsetFetchResponse.OffsetFetchResponseTopics
        typealias Partitions = OffsetFetchResponse.OffsetFetchResponsePartitions
        let id = request.groupID
        let tellsTime = CommitTime.isAsked(request.unknownTaggedFields)
        func answer(_ topic: String, _ partition: Int32, _ found: CommittedOffset?) -> Partitions {
            // Ignore offsets of an earlier topic with the same name: a recreated topic starts without any.
            let committed = found.flatMap { found in
                environment.topic(named: topic).map { isOfAnother($0, found) } == true ? nil : found
            }
            if requireStable,
                offsets.hasPending(OffsetKey(group: id, topic: topic, partition: partition))
            {
                return Partitions(
                    partitionIndex: partition, committedOffset: Offset(-1), metadata: "",
                    errorCode: .unstableOffsetCommit)
            }
            guard let committed else {
                return Partitions(partitionIndex: partition, committedOffset: Offset(-1), metadata: "")
            }
            var told = Partitions(
                partitionIndex: partition, committedOffset: committed.offset,
                committedLeaderEpoch: committed.leaderEpoch, metadata: committed.metadata)
            if tellsTime { told.unknownTaggedFields = [CommitTime.field(committed.commitTimestamp)] }
            if tellsTime, committed.isMirrored { told.unknownTaggedFields.append(MirroredCommitField.make()) }
            return told
        }
        if let problem = heartbeatGroup(id)?.fetchProblem(request) {
            return OffsetFetchResponse.OffsetFetchResponseGroup(groupID: id, errorCode: problem)
        }
        guard let asked = request.topics else {
            let all = offsets.topics(of: id).sorted { $0.key < $1.key }
            return OffsetFetchResponse.OffsetFetchResponseGroup(
                groupID: id,
                topics: all.map { name, partitions in
                    Topics(
                        name: name,
                        partitions: partitions.sorted { $0.key < $1.key }.map { answer(name, $0, $1) })
                })
        }
        return OffsetFetchResponse.OffsetFetchResponseGroup(
            groupID: id,
            topics: asked.map { topic in
                Topics(
                    name: topic.name, topicID: topic.topicID,
                    partitions: topic.partitionIndexes.map {
                        answer(topic.name, $0, offsets[id, topic.name, $0])
                    })
            })
    }

    // MARK: OffsetDelete

    func deleteOffsets(_ request: OffsetDeleteRequest, _ effects: inout Effects) -> OffsetDeleteResponse {
        if request.groupID.isEmpty { return OffsetDeleteResponse(errorCode: .invalidGroupID) }
        let isSubscribed: (String) -> Bool
        if let group = heartbeatGroup(request.groupID) {
            isSubscribed = group.isSubscribed
        } else if let group = groups[request.groupID] {
            if group.state != .empty && !group.usesConsumerProtocol {
                return OffsetDeleteResponse(errorCode: .nonEmptyGroup)
            }
            isSubscribed = group.subscribedTopics.contains
        } else {
            return OffsetDeleteResponse(errorCode: .groupIDNotFound)
        }
        return OffsetDeleteResponse(
            topics: request.topics.map { topic in
                let isUsed = isSubscribed(topic.name)
                return OffsetDeleteResponse.OffsetDeleteResponseTopic(
                    name: topic.name,
                    partitions: topic.partitions.map { partition in
                        let index = partition.partitionIndex
                        let key = OffsetKey(group: request.groupID, topic: topic.name, partition: index)
                        let isKnown =
                            offsets[request.groupID, topic.name, index] != nil || offsets.hasPending(key)
                        if !isUsed && isKnown { effects.records.append(.offset(key, nil)) }
                        return OffsetDeleteResponse.OffsetDeleteResponsePartition(
                            partitionIndex: index, errorCode: isUsed ? .groupSubscribedToTopic : .none)
                    })
            })
    }
}
