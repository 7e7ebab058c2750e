internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// Support for members of a KIP-848 consumer group that still use the classic protocol: JoinGroup, SyncGroup,
/// Heartbeat and LeaveGroup.
///
/// Such a member is given its member epoch as the generation. When it must give up or receive partitions, its
/// Heartbeat response tells it to rejoin. Each join moves it one step towards its target assignment. The
/// member is never made group leader, because the coordinator computes the assignment.
extension GroupMachine {
    // MARK: JoinGroup

    func join(
        _ joiner: Joiner, into group: ConsumerGroup, _ now: CoordinatorMoment, _ effects: inout Effects
    ) -> JoinGroupResponse {
        let inconsistent = joiner.refusal(.inconsistentGroupProtocol, memberID: "")
        guard joiner.protocolType == Self.consumerType, isSupported(joiner, group) else {
            return inconsistent
        }
        let known = joiner.instanceID.flatMap { group.staticMembers[$0] }
        let isMember = group.members[joiner.memberID] != nil || known != nil
        guard isMember || group.members.count < settings.consumerMaximumSize else {
            return joiner.refusal(.groupMaxSizeReached, memberID: "")
        }
        if joiner.memberID.isEmpty && joiner.knowsPendingJoins {
            return joiner.refusal(.memberIDRequired, memberID: joiner.newID)
        }
        guard let favourite = joiner.protocols.first, let said = Self.subscription(favourite) else {
            return inconsistent
        }
        let id = joiner.memberID.isEmpty ? joiner.newID : joiner.memberID
        if let known, known != id, !joiner.memberID.isEmpty { return joiner.refusal(.fencedInstanceID) }
        if joiner.instanceID != nil && known == nil && !joiner.memberID.isEmpty {
            return joiner.refusal(.unknownMemberID)
        }
        // Refuse a JoinGroup that names the ID of a member that uses the KIP-848 protocol. JoinGroup carries
        // no member epoch, so nothing else would stop it from taking over that member.
        if group.members[id]?.isClassic == false { return joiner.refusal(.unknownMemberID) }
        var draft = ConsumerGroupDraft(group)
        var member = draft[id] ?? ConsumerMember(id: id)
        if let known, known != id, let old = draft[known] {
            member = old.successor(id)
            draft.replace(old, by: member)
        }
        let before = member
        member.applyClassicJoin(joiner, said)
        if let known, !before.isClassic,
            let name = downgrade(group, without: [known], successors: [member], now, &effects)
        {
            return JoinGroupResponse(
                generationID: group.epoch, protocolType: Self.consumerType, protocolName: name, leader: "",
                memberID: id)
        }
        bringUpToDate(&draft, draft.set(member), now)
        let owned = partitions(said.ownedPartitions.map { ($0.topic, $0.partitions) })
        let next = draft.reconcile(member, owned: owned)
        effects.records += draft.records
        note(next, before: before, in: group.id, now)
        let key = MemberKey(group: group.id, member: id)
        touch(key, now, timeout: joiner.sessionTimeout)
        stopWaiting(.revocation, key)
        wait(.sync, key, joiner.rebalanceTimeout, now)
        return JoinGroupResponse(
            generationID: next.epoch, protocolType: Self.consumerType, protocolName: favourite.name,
            leader: "", memberID: id)
    }

    /// Whether the joining member has a protocol that all other classic members support.
    private func isSupported(_ joiner: Joiner, _ group: ConsumerGroup) -> Bool {
        let own = group.members[joiner.memberID]?.classic
        let others = group.classicCount - (own == nil ? 0 : 1)
        if others == 0 { return !joiner.protocols.isEmpty }
        return joiner.protocols.contains { one in
            let isOwn = own?.supportedProtocols.contains { $0.name == one.name } ?? false
            return (group.classicProtocolCounts[one.name] ?? 0) - (isOwn ? 1 : 0) == others
        }
    }

    // MARK: SyncGroup and Heartbeat

    /// Returns the classic member that sent a request. Throws if it is unknown or its instance ID is fenced.
    private func classicMember(
        _ id: String, _ instance: String?, _ group: ConsumerGroup
    ) throws(GroupRefusal) -> ConsumerMember {
        let found = try member(id, instance, group)
        guard found.isClassic else { throw Self.unknown(id) }
        return found
    }

    /// Returns a member of either protocol: administrators remove both kinds with LeaveGroup.
    private func member(
        _ id: String, _ instance: String?, _ group: ConsumerGroup
    ) throws(GroupRefusal) -> ConsumerMember {
        if let instance, let known = group.staticMembers[instance], known != id {
            throw GroupRefusal(.fencedInstanceID, "Instance id \(instance) belongs to another member.")
        }
        guard let member = group.members[id], instance == nil || member.instanceID == instance
        else { throw Self.unknown(id) }
        return member
    }

    func sync(
        _ request: SyncGroupRequest, in group: ConsumerGroup, _ now: CoordinatorMoment
    ) -> SyncGroupResponse {
        let member: ConsumerMember
        do throws(GroupRefusal) {
            member = try classicMember(request.memberID, request.groupInstanceID, group)
        } catch {
            return SyncGroupResponse(errorCode: error.code)
        }
        if request.generationID != member.epoch { return SyncGroupResponse(errorCode: .illegalGeneration) }
        let favourite = member.classic?.supportedProtocols.first
        guard request.protocolType == nil || request.protocolType == Self.consumerType,
            request.protocolName == nil || request.protocolName == favourite?.name
        else { return SyncGroupResponse(errorCode: .inconsistentGroupProtocol) }
        let key = MemberKey(group: group.id, member: member.id)
        stopWaiting(.sync, key)
        touch(key, now, timeout: member.classicSession)
        return SyncGroupResponse(
            protocolType: Self.consumerType, protocolName: favourite?.name,
            assignment: assignmentBytes(member.assigned, Self.version(favourite?.metadata ?? [])))
    }

    func heartbeat(
        _ request: HeartbeatRequest, in group: ConsumerGroup, _ now: CoordinatorMoment
    ) -> ErrorCode {
        let member: ConsumerMember
        do throws(GroupRefusal) {
            member = try classicMember(request.memberID, request.groupInstanceID, group)
        } catch {
            return error.code
        }
        if request.generationID != member.epoch { return .illegalGeneration }
        let key = MemberKey(group: group.id, member: member.id)
        touch(key, now, timeout: member.classicSession)
        guard hasToJoin(member, group, now) else { return .none }
        if waits[WaitKey(key: key, wait: .join)] == nil {
            wait(.join, key, Int64(max(member.rebalanceTimeout, 0)), now)
        }
        return .rebalanceInProgress
    }

    /// Whether a member that uses the classic protocol must rejoin. It must if the target assignment has
    /// changed or is about to change, if it has partitions to revoke, or if another member has released
    /// partitions that it waits for.
    private func hasToJoin(
        _ member: ConsumerMember, _ group: ConsumerGroup, _ now: CoordinatorMoment
    ) -> Bool {
        if SerialNumber.precedes(member.epoch, group.targetEpoch) || group.hasStaleTopics { return true }
        if SerialNumber.precedes(group.targetEpoch, group.epoch) && mayAssign(group, now) { return true }
        switch member.state {
        case .stable: return false
        case .unrevoked, .unknown: return true
        case .unreleased:
            let missing = (group.targets[member.id] ?? PartitionSet()).subtracting(member.assigned)
            return missing.filter { group.owner($0, $1) != nil }.count < missing.count
        }
    }

    // MARK: LeaveGroup

    func leave(
        _ leaving: [LeaveGroupRequest.MemberIdentity], _ group: ConsumerGroup, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) -> [LeaveGroupResponse.MemberResponse] {
        var gone: [String] = []
        let answers = leaving.map { one in
            var code = ErrorCode.none
            do throws(GroupRefusal) {
                if one.memberID.isEmpty, let instance = one.groupInstanceID {
                    // An administrator removes a static member of either protocol by its instance ID.
                    guard let id = group.staticMembers[instance] else { throw Self.unknown(instance) }
                    gone.append(id)
                } else {
                    gone.append(try member(one.memberID, one.groupInstanceID, group).id)
                }
            } catch {
                code = error.code
            }
            return LeaveGroupResponse.MemberResponse(
                memberID: one.memberID, groupInstanceID: one.groupInstanceID, errorCode: code)
        }
        if !gone.isEmpty { remove(NameSet(gone).sorted(), from: group, now, &effects) }
        return answers
    }
}

extension ConsumerMember {
    var classicSession: Int64? { classic.map { Int64($0.sessionTimeoutMilliseconds) } }

    mutating func applyClassicJoin(_ joiner: Joiner, _ said: ConsumerProtocolSubscription) {
        if let instance = joiner.instanceID { instanceID = instance }
        rackID = said.rackID
        clientID = joiner.caller.clientID
        clientHost = joiner.caller.clientHost
        rebalanceTimeout = Int32(clamping: joiner.rebalanceTimeout)
        topicNames = NameSet(said.topics).sorted()
        pattern = nil
        assignor = nil
        classic = Classic(
            sessionTimeoutMilliseconds: Int32(clamping: joiner.sessionTimeout),
            supportedProtocols: joiner.protocols.map { .init(name: $0.name, metadata: $0.metadata) })
    }
}
