internal import Base
internal import KafkaProtocol

/// Describing, listing and deleting consumer groups (KIP-848), and the checks and expiry of their offsets.
extension GroupMachine {
    /// The group type and protocol type of consumer groups (KIP-848), as in ListGroups.
    static let consumerType = "consumer"

    /// The member type in ConsumerGroupDescribe responses: which protocol a member uses.
    private enum MemberType: Int8 { case classic = 0, consumer }

    func describeConsumerGroup(_ id: String) -> ConsumerGroupDescribeResponse.DescribedGroup {
        typealias Described = ConsumerGroupDescribeResponse.DescribedGroup
        guard let group = consumerGroups[id] else {
            return Described(
                errorCode: .groupIDNotFound,
                errorMessage: groups[id] == nil
                    ? "Group \(id) not found." : "Group \(id) is not a consumer group.", groupID: id)
        }
        let assignor = group.preferredAssignor ?? settings.consumerAssignors.first?.rawValue
        return Described(
            groupID: id, groupState: group.state.rawValue, groupEpoch: group.epoch,
            assignmentEpoch: group.targetEpoch, assignorName: assignor ?? "",
            members: group.members.sortedByID.map { member in
                ConsumerGroupDescribeResponse.Member(
                    memberID: member.id, instanceID: member.instanceID, rackID: member.rackID,
                    memberEpoch: member.epoch, clientID: member.clientID, clientHost: member.clientHost,
                    subscribedTopicNames: member.topicNames, subscribedTopicRegex: member.pattern,
                    assignment: described(member.held),
                    targetAssignment: described(group.targets[member.id] ?? PartitionSet()),
                    memberType: (member.isClassic ? MemberType.classic : .consumer).rawValue)
            })
    }

    private func described(_ partitions: PartitionSet) -> ConsumerGroupDescribeResponse.Assignment {
        ConsumerGroupDescribeResponse.Assignment(
            topicPartitions: partitions.sorted.compactMap { topic, numbers in
                // Omit deleted topics, whose names are no longer known.
                environment.topic(id: topic).map {
                    ConsumerGroupDescribeResponse.TopicPartitions(
                        topicID: topic, topicName: $0.name, partitions: numbers)
                }
            })
    }

    func listConsumerGroups(
        states: NameSet, types: NameSet
    ) -> [ListGroupsResponse.ListedGroup] {
        if !types.isEmpty && !types.contains(Self.consumerType) { return [] }
        return consumerGroups.values.compactMap { group in
            let state = group.state.rawValue
            if !states.isEmpty && !states.contains(state.lowercased()) { return nil }
            return ListGroupsResponse.ListedGroup(
                groupID: group.id, protocolType: Self.consumerType, groupState: state,
                groupType: Self.consumerType)
        }
    }

    func delete(
        _ group: ConsumerGroup, _ effects: inout Effects
    ) -> DeleteGroupsResponse.DeletableGroupResult {
        guard group.members.isEmpty else {
            return DeleteGroupsResponse.DeletableGroupResult(groupID: group.id, errorCode: .nonEmptyGroup)
        }
        effects.isAtomic = false
        effects.records += offsets.allKeys(of: group.id).map { .offset($0, nil) }
        effects.records += group.tombstones.map { .consumer($0) }
        return DeleteGroupsResponse.DeletableGroupResult(groupID: group.id)
    }

    // MARK: Offsets

    /// Validates the member and epoch of an offset commit, transactional or not. Returns nil if it is
    /// allowed.
    func commitProblem(_ group: ConsumerGroup, _ one: Committer) -> ErrorCode? {
        // Two kinds of commit need no member: an administrator's commit to an empty group, and a
        // transactional commit that names no member.
        if one.epoch < 0 && group.members.isEmpty || one.isInTransaction && !one.isNamed { return nil }
        guard let member = group.members[one.member] else { return .unknownMemberID }
        if let version = one.version, version < 9, !member.isClassic { return .unsupportedVersion }
        if one.epoch < member.epoch, hasHeldAll(member, of: one) { return nil }
        return epochProblem(member, one.epoch)
    }

    /// A commit may cross the heartbeat that raises the member's epoch, as after each change of the group. It
    /// counts if the member has held its partitions ever since (KIP-1251).
    private func hasHeldAll(_ member: ConsumerMember, of one: Committer) -> Bool {
        one.topics().allSatisfy { name, partitions in
            let since = environment.topic(named: name).flatMap { member.heldSince[$0.id] } ?? [:]
            return partitions.allSatisfy { since[$0] ?? .max <= one.epoch }
        }
    }

    private func epochProblem(_ member: ConsumerMember, _ epoch: Int32) -> ErrorCode? {
        if epoch == member.epoch { return nil }
        return member.isClassic ? .illegalGeneration : .staleMemberEpoch
    }

    /// Validates the member and epoch of an OffsetFetch request. A request without a member is always
    /// allowed.
    func fetchProblem(_ request: OffsetFetchRequest.OffsetFetchRequestGroup) -> ErrorCode? {
        guard let group = consumerGroups[request.groupID] else { return nil }
        if request.memberID == nil && request.memberEpoch < 0 { return nil }
        guard let member = group.members[request.memberID ?? ""] else { return .unknownMemberID }
        return epochProblem(member, request.memberEpoch)
    }

    /// Deletes a consumer group's expired offsets and its offsets of deleted topics. An offset does not
    /// expire while a member subscribes to its topic. Also deletes the group if it has no members and no
    /// offsets left.
    func sweep(_ group: ConsumerGroup, _ now: CoordinatorMoment, _ effects: inout Effects) {
        effects.isAtomic = false
        let all = offsets.sorted(of: group.id)
        let expired = all.filter { key, committed in
            if offsets.hasPending(key) { return false }
            if isLeftOver(key, committed) { return true }
            if group.isSubscribed(to: key.topic) || isMirrored(key) { return false }
            if let own = committed.expireTimestamp { return now.wallClockMilliseconds >= own }
            return now.age(of: committed.commitTimestamp) >= settings.offsetsRetention
        }
        for (key, _) in expired { effects.records.append(.offset(key, nil)) }
        guard expired.count == all.count, group.members.isEmpty, !offsets.hasPending(of: group.id) else {
            return
        }
        effects.records += group.tombstones.map { .consumer($0) }
    }
}
