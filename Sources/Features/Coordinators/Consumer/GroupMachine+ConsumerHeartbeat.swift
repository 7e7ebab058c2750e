internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// The error code and message with which a request about a consumer group is refused.
struct GroupRefusal: Error {
    let code: ErrorCode
    let message: String

    init(_ code: ErrorCode, _ message: String) {
        self.code = code
        self.message = message
    }

    static func notFound(_ id: String, type: String, hasOtherType: Bool) -> Self {
        Self(
            .groupIDNotFound, hasOtherType ? "Group \(id) is not a \(type) group." : "Group \(id) not found.")
    }
}

/// What the coordinator remembers of the heartbeats of one member.
struct ConsumerHeartbeats {
    var order = HeartbeatOrder<PartitionSet>()
    var isToldTwice = false

    /// Whether this response must include the member's assignment. That is sent in two responses in a row,
    /// because the first may answer a request that the client has given up on.
    mutating func tells(anew: Bool) -> Bool {
        defer { isToldTwice = !anew }
        return anew || !isToldTwice
    }
}

/// Handling of ConsumerGroupHeartbeat, with which members join, leave and get their assignments (KIP-848).
extension GroupMachine {
    func heartbeat(
        _ request: ConsumerGroupHeartbeatRequest, _ caller: GroupCaller, random: UniqueID,
        _ now: CoordinatorMoment, _ effects: inout Effects
    ) -> ConsumerGroupHeartbeatResponse {
        do throws(GroupRefusal) {
            try validate(request, caller)
            if request.memberEpoch < ConsumerMember.joiningEpoch {
                return try leave(request, now, &effects)
            }
            return try proceed(request, caller, random, now, &effects)
        } catch {
            return ConsumerGroupHeartbeatResponse(errorCode: error.code, errorMessage: error.message)
        }
    }

    // MARK: Validation

    private func validate(
        _ request: ConsumerGroupHeartbeatRequest, _ caller: GroupCaller
    ) throws(GroupRefusal) {
        func require(_ holds: Bool, _ message: String) throws(GroupRefusal) {
            if !holds { throw GroupRefusal(.invalidRequest, message) }
        }
        try require(!request.groupID.isEmpty, "GroupId can't be empty.")
        try require(request.instanceID != "", "InstanceId can't be empty.")
        try require(request.rackID != "", "RackId can't be empty.")
        let epoch = request.memberEpoch
        // The member ID may be empty only when joining with request version 0. From version 1 on, the client
        // generates its own member ID.
        try require(
            !request.memberID.isEmpty || epoch == ConsumerMember.joiningEpoch && caller.version == 0,
            "MemberId can't be empty.")
        try require(epoch >= ConsumerMember.pausingEpoch, "MemberEpoch \(epoch) is invalid.")
        try require(
            epoch != ConsumerMember.pausingEpoch || request.instanceID != nil, "InstanceId can't be null.")
        if epoch == ConsumerMember.joiningEpoch {
            // Epoch 0 means a join, but this request lacks the fields of a join: the client believes that it
            // is still a member. librdkafka does this if it subscribes again before it gets the response to
            // its leave. Return FENCED_MEMBER_EPOCH, which makes it rejoin. INVALID_REQUEST would be fatal
            // for it.
            if request.rebalanceTimeoutMilliseconds == -1 && request.topicPartitions == nil {
                throw GroupRefusal(
                    .fencedMemberEpoch,
                    "Member \(request.memberID) has left the group. It must rejoin with a full request.")
            }
            try require(
                request.rebalanceTimeoutMilliseconds > 0,
                "RebalanceTimeoutMs must be provided in first request.")
            try require(
                request.topicPartitions?.isEmpty == true,
                "TopicPartitions must be empty when (re-)joining.")
            // An empty subscription is valid, but a missing one is not.
            try require(
                request.subscribedTopicNames != nil || request.subscribedTopicRegex != nil,
                "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
        }
        if let name = request.serverAssignor {
            let known = settings.consumerAssignors.map(\.rawValue)
            if !known.contains(name) {
                throw GroupRefusal(
                    .unsupportedAssignor,
                    "ServerAssignor \(name) is not supported. Supported assignors: "
                        + known.joined(separator: ", ") + ".")
            }
        }
    }

    // MARK: Members

    private func proceed(
        _ request: ConsumerGroupHeartbeatRequest, _ caller: GroupCaller, _ random: UniqueID,
        _ now: CoordinatorMoment, _ effects: inout Effects
    ) throws(GroupRefusal) -> ConsumerGroupHeartbeatResponse {
        let isJoining = request.memberEpoch == ConsumerMember.joiningEpoch
        let id = request.memberID.isEmpty ? Self.newConsumerID(random) : request.memberID
        let owned = request.topicPartitions.map { PartitionSet($0.map { ($0.topicID, $0.partitions) }) }
        var draft = try draft(of: request.groupID, isJoining: isJoining, now, &effects)
        let isMember =
            draft.group.members[id] != nil
            || request.instanceID.map { draft.group.staticMembers[$0] != nil } ?? false
        if !isMember && draft.group.members.count >= settings.consumerMaximumSize {
            throw GroupRefusal(
                .groupMaxSizeReached,
                "The consumer group has reached its maximum capacity of \(settings.consumerMaximumSize).")
        }
        let member = try member(
            id, request.instanceID, request.memberEpoch, owned, isJoining: isJoining, &draft)
        var updated = member
        updated.applyHeartbeat(request, caller)
        // Resolve the regular expression first, so that an invalid one leaves the group unchanged.
        if let pattern = updated.pattern { try resolve(pattern, draft) }
        let key = MemberKey(group: request.groupID, member: id)
        // The report may be kept, so the client must not decide its size.
        let held = owned?.filter { member.assigned.contains($0, $1) || member.revoking.contains($0, $1) }
        let verdict = try consumerHeartbeats[key, default: .init()].order.note(
            epoch: request.memberEpoch, held, from: caller,
            stored: (member.epoch, member.previousEpoch, member.state == .unrevoked))
        let isNewSubscription = draft.set(updated)
        if isNewSubscription { draft.group.matches.forget(id) }
        let hasNewMatches = checkPermissions(of: updated, caller, &draft, now)
        bringUpToDate(&draft, isNewSubscription || hasNewMatches, now)
        let mayBeLate = SerialNumber.precedes(request.memberEpoch, verdict.highestEpoch)
        // librdkafka does not confirm an empty assignment in the response to a join. So a member that would
        // keep nothing gets its partitions back, and revokes them after its next heartbeat.
        let isPostponed =
            mayBeLate && !isNewSubscription && !hasNewMatches && !updated.assigned.isEmpty
            && !updated.assigned.intersects(draft.target(of: id))
        let next = isPostponed ? updated : draft.reconcile(updated, owned: verdict.owned)
        note(next, before: member, in: request.groupID, now)
        // If the records create or convert the group, write them atomically, so that a crash cannot leave
        // half a group.
        effects.isAtomic = consumerGroups[request.groupID] == nil
        effects.records += draft.records
        // Send the assignment only if the member may not have it: the member is joining, the assignment has
        // changed, the request has all fields set, as it does after an error, or it names revoked partitions.
        let isWhole =
            request.rebalanceTimeoutMilliseconds != -1 && owned != nil
            && (request.subscribedTopicNames != nil || request.subscribedTopicRegex != nil)
        let isAssignmentNew =
            isJoining
            ? !next.assigned.isEmpty : member.epoch != request.memberEpoch || next.assigned != member.assigned
        let isDue = consumerHeartbeats[key, default: .init()].tells(
            anew: isAssignmentNew || verdict.isOnOldConnection)
        let isTold = isDue || isJoining || isWhole || held?.intersects(next.revoking) == true
        return ConsumerGroupHeartbeatResponse(
            memberID: id, memberEpoch: next.epoch,
            heartbeatIntervalMilliseconds: Int32(clamping: heartbeatInterval(of: request.groupID)),
            assignment: isTold ? next.assigned.heartbeatAssignment : nil)
    }

    /// Formats 16 random bytes as a member ID, in the same way as Kafka's clients.
    private static func newConsumerID(_ random: UniqueID) -> String { random.description }

    /// Returns the member that sent the heartbeat, or a new one if it is joining. Throws if it is unknown or
    /// fenced, or if its instance ID is in use.
    private func member(
        _ id: String, _ instance: String?, _ epoch: Int32, _ owned: PartitionSet?, isJoining: Bool,
        _ draft: inout ConsumerGroupDraft
    ) throws(GroupRefusal) -> ConsumerMember {
        if let instance {
            let known = draft.group.staticMembers[instance].flatMap { draft[$0] }
            guard let known else {
                guard isJoining else { throw Self.unknown(id) }
                let other = draft[id]
                if let other { try fence(other, epoch, owned) }
                return other ?? ConsumerMember(id: id)
            }
            if known.id != id {
                guard isJoining else {
                    throw GroupRefusal(
                        .fencedInstanceID,
                        "Static member \(id) with instance id \(instance) was fenced by member \(known.id).")
                }
                // A classic static member stops without leaving, so it never releases its instance ID.
                guard known.isPausing || known.isClassic else {
                    throw GroupRefusal(
                        .unreleasedInstanceID,
                        "Static member \(id) with instance id \(instance) cannot join the group because "
                            + "the instance id is owned by member \(known.id).")
                }
            }
            if isJoining, known.isPausing || known.id != id {
                let successor = known.successor(id)
                draft.replace(known, by: successor)
                return successor
            }
            try fence(known, epoch, owned)
            return known
        }
        guard let known = draft[id] else {
            guard isJoining else { throw Self.unknown(id) }
            return ConsumerMember(id: id)
        }
        try fence(known, epoch, owned)
        return known
    }

    static func unknown(_ id: String) -> GroupRefusal {
        GroupRefusal(.unknownMemberID, "Member \(id) is not a member of the group.")
    }

    /// Throws FENCED_MEMBER_EPOCH unless `epoch` is the member's current epoch.
    ///
    /// The previous epoch is accepted too if all partitions in `owned` are still assigned to the member. In
    /// that case the member has only missed a response. A static member that has left temporarily is stored
    /// with epoch -2, so its heartbeats are always fenced and it must rejoin.
    private func fence(
        _ member: ConsumerMember, _ epoch: Int32, _ owned: PartitionSet?
    ) throws(GroupRefusal) {
        if epoch == member.epoch { return }
        // A fenced member gives up its partitions, and joins again under the same ID. It would not confirm
        // a revocation that is under way, so then its session has to end first.
        let mayRejoin = !member.isClassic && !member.isPausing && member.revoking.isEmpty
        if epoch == ConsumerMember.joiningEpoch, mayRejoin { return }
        let isOlder = SerialNumber.precedes(epoch, member.epoch)
        if isOlder, epoch == member.previousEpoch, let owned,
            owned.isSubset(of: member.assigned)
        {
            return
        }
        throw GroupRefusal(
            .fencedMemberEpoch,
            "The consumer group member has a \(isOlder ? "smaller" : "greater") member epoch "
                + "(\(epoch)) than the one known by the group coordinator (\(member.epoch)). The member "
                + "must abandon all its partitions and rejoin.")
    }

    // MARK: The group

    /// Returns a draft for the existing consumer group, for a new one, or for one converted from a classic
    /// group.
    private func draft(
        of id: String, isJoining: Bool, _ now: CoordinatorMoment, _ effects: inout Effects
    ) throws(GroupRefusal) -> ConsumerGroupDraft {
        if let group = consumerGroups[id] { return ConsumerGroupDraft(group) }
        guard let classic = groups[id], classic.state != .empty || !classic.pendingJoins.isEmpty else {
            guard isJoining else {
                throw GroupRefusal(.groupIDNotFound, "Consumer group \(id) not found.")
            }
            let isRecorded = groups[id]?.isRecorded == true
            return ConsumerGroupDraft(ConsumerGroup(id), isRecorded ? [.classicGroup(id, nil)] : [])
        }
        guard isJoining else { throw notFound(id, type: Self.consumerType) }
        return try upgrade(classic, now, &effects)
    }

    /// Brings the pending changes in `draft` up to date. Looks up the subscribed topics, bumps the group
    /// epoch if topics or subscriptions have changed, and computes a new target assignment if one is due.
    func bringUpToDate(
        _ draft: inout ConsumerGroupDraft, _ isNewSubscription: Bool, _ now: CoordinatorMoment
    ) {
        let group = draft.group
        let isDue = isNewSubscription || draft.epoch == 0 || draft.needsAssignment
        if isDue || group.hasStaleTopics {
            prunePatterns(&draft, now)
            let hasChanged = draft.updateTopics(environment)
            workCount += draft.topics.count
            if hasChanged || isNewSubscription || draft.epoch == 0 { draft.bump() }
            group.hasStaleTopics = false
        }
        if draft.needsAssignment && mayAssign(group, now) {
            draft.assign(settings.consumerAssignors)
            workCount += draft.topics.values.reduce(group.members.count) { $0 + Int($1.partitionCount) }
            group.lastAssignment = now.monotonicMilliseconds
        }
    }

    /// Whether enough time has passed to compute the group's target assignment again. The computation is
    /// costly for a large group, so such a group pauses between computations, and one computation covers
    /// several joins and leaves. A new member has no partitions until the next computation.
    func mayAssign(_ group: ConsumerGroup, _ now: CoordinatorMoment) -> Bool {
        guard let last = group.lastAssignment else { return true }
        let excess = Int64(group.members.count - settings.promptConsumerCount)
        return now.monotonicMilliseconds >= last.addingSaturated(min(excess, heartbeatInterval(of: group.id)))
    }

    func heartbeatInterval(of group: String) -> Int64 {
        environment.ownSettings(of: group).heartbeat ?? settings.consumerHeartbeat
    }
}

extension ConsumerMember {
    /// Updates the member from a heartbeat. Fields that the request omits keep their values.
    mutating func applyHeartbeat(_ request: ConsumerGroupHeartbeatRequest, _ caller: GroupCaller) {
        if let instance = request.instanceID { instanceID = instance }
        if let rack = request.rackID { rackID = rack }
        if request.rebalanceTimeoutMilliseconds != -1 {
            rebalanceTimeout = request.rebalanceTimeoutMilliseconds
        }
        if let name = request.serverAssignor { assignor = name }
        if let names = request.subscribedTopicNames { topicNames = NameSet(names).sorted() }
        if let regex = request.subscribedTopicRegex { pattern = regex.isEmpty ? nil : regex }
        clientID = caller.clientID
        clientHost = caller.clientHost
        classic = nil
    }
}

extension PartitionSet {
    var heartbeatAssignment: ConsumerGroupHeartbeatResponse.Assignment {
        ConsumerGroupHeartbeatResponse.Assignment(
            topicPartitions: sorted.map {
                ConsumerGroupHeartbeatResponse.TopicPartitions(topicID: $0.topic, partitions: $0.partitions)
            })
    }
}
