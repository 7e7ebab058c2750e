internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// Removal of members from consumer groups (KIP-848), their time-outs, and reactions to topic changes.
extension GroupMachine {
    struct MemberKey: Hashable {
        let group: String
        let member: String
    }

    /// The kinds of time-out that a consumer group member can have. They run independently of each other. The
    /// member is removed when any of them expires.
    enum MemberWait: Hashable {
        /// Waits for the member's next heartbeat (session time-out).
        case session
        /// Waits for the member to revoke partitions (rebalance time-out).
        case revocation
        /// Waits for a classic member's JoinGroup after it got REBALANCE_IN_PROGRESS.
        case join
        /// Waits for a classic member's SyncGroup after it has joined.
        case sync
    }

    struct WaitKey: Hashable {
        let key: MemberKey
        let wait: MemberWait
    }

    // MARK: Leaving

    func leave(
        _ request: ConsumerGroupHeartbeatRequest, _ now: CoordinatorMoment, _ effects: inout Effects
    ) throws(GroupRefusal) -> ConsumerGroupHeartbeatResponse {
        guard let group = consumerGroups[request.groupID] else {
            throw GroupRefusal(.groupIDNotFound, "Consumer group \(request.groupID) not found.")
        }
        var id = request.memberID
        if let instance = request.instanceID {
            guard let known = group.staticMembers[instance] else { throw Self.unknown(id) }
            guard known == id else {
                throw GroupRefusal(
                    .fencedInstanceID,
                    "Static member \(id) with instance id \(instance) was fenced by member \(known).")
            }
            id = known
        }
        guard var member = group.members[id] else { throw Self.unknown(id) }
        if request.memberEpoch == ConsumerMember.pausingEpoch {
            // A static member that leaves temporarily keeps its partitions until its session expires.
            var draft = ConsumerGroupDraft(group)
            member.setEpoch(ConsumerMember.pausingEpoch)
            member.state = .stable
            member.revoking = PartitionSet()
            draft.setCurrent(member)
            effects.records += draft.records
            touch(MemberKey(group: group.id, member: id), now)
            stopWaiting(.revocation, MemberKey(group: group.id, member: id))
        } else {
            remove([id], from: group, now, &effects)
        }
        return ConsumerGroupHeartbeatResponse(
            memberID: request.memberID, memberEpoch: request.memberEpoch)
    }

    /// Removes members and bumps the group epoch; later heartbeats reassign their partitions. If only classic
    /// members remain, converts the group to a classic group where the settings allow it.
    func remove(
        _ ids: [String], from group: ConsumerGroup, _ now: CoordinatorMoment, _ effects: inout Effects
    ) {
        for id in ids { stopWaiting(MemberKey(group: group.id, member: id)) }
        if downgrade(group, without: NameSet(ids), now, &effects) != nil { return }
        var draft = ConsumerGroupDraft(group)
        for id in ids { draft.remove(id) }
        prunePatterns(&draft, now)
        draft.bump()
        effects.records += draft.records
    }

    // MARK: Time

    func session(of group: String) -> Int64 {
        environment.ownSettings(of: group).session ?? settings.consumerSession
    }

    /// Restarts a member's session time-out.
    func touch(_ key: MemberKey, _ now: CoordinatorMoment, timeout: Int64? = nil) {
        wait(.session, key, timeout ?? session(of: key.group), now)
    }

    /// Updates a member's time-outs after a heartbeat or join: restarts the session time-out, and starts or
    /// stops the revocation time-out.
    func note(
        _ member: ConsumerMember, before: ConsumerMember, in group: String, _ now: CoordinatorMoment
    ) {
        let key = MemberKey(group: group, member: member.id)
        touch(key, now)
        stopWaiting(.join, key)
        stopWaiting(.sync, key)
        guard member.state == .unrevoked else { return stopWaiting(.revocation, key) }
        if before.state != .unrevoked || before.revoking != member.revoking {
            wait(.revocation, key, Int64(max(member.rebalanceTimeout, 0)), now)
        }
    }

    /// Starts one of a member's time-outs from now, replacing any earlier deadline of the same kind.
    func wait(_ wait: MemberWait, _ key: MemberKey, _ timeout: Int64, _ now: CoordinatorMoment) {
        let name = WaitKey(key: key, wait: wait)
        let deadline = now.deadline(after: timeout)
        // If the existing timer fires before the new deadline, keep it: it will then reschedule itself for
        // the deadline. Otherwise schedule a new timer, and the old one is ignored when it fires.
        if let timer = waits[name]?.timer, timer <= deadline {
            waits[name]?.deadline = deadline
        } else {
            waits[name] = (deadline, deadline)
            schedule(.consumer(name), at: deadline)
        }
    }

    func stopWaiting(_ wait: MemberWait, _ key: MemberKey) { waits[WaitKey(key: key, wait: wait)] = nil }

    private func stopWaiting(_ key: MemberKey) {
        for wait in [MemberWait.session, .revocation, .join, .sync] { stopWaiting(wait, key) }
        consumerHeartbeats[key] = nil
    }

    func consumerTimer(
        _ name: WaitKey, _ timer: Int64, _ now: CoordinatorMoment, _ effects: inout Effects
    ) {
        guard let waited = waits[name], waited.timer == timer else { return }
        if waited.deadline > now.monotonicMilliseconds {
            waits[name] = (waited.deadline, waited.deadline)
            return schedule(.consumer(name), at: waited.deadline)
        }
        waits[name] = nil
        guard let group = consumerGroups[name.key.group], group.members[name.key.member] != nil else {
            consumerHeartbeats[name.key] = nil
            return
        }
        remove([name.key.member], from: group, now, &effects)
    }

    /// Starts each member's session time-out and, if the member must revoke partitions, its rebalance
    /// time-out. Time-outs that already run are left alone. Called after the group is loaded. Also called
    /// after a failed append, so that a member whose removal was not written times out again.
    func beginSessions(_ group: ConsumerGroup, _ now: CoordinatorMoment) {
        for member in group.members.sortedByID {
            let key = MemberKey(group: group.id, member: member.id)
            if waits[WaitKey(key: key, wait: .session)] == nil {
                touch(key, now, timeout: member.classicSession)
                consumerHeartbeats[key] = ConsumerHeartbeats(order: .init(since: now.monotonicMilliseconds))
            }
            if member.state == .unrevoked && waits[WaitKey(key: key, wait: .revocation)] == nil {
                wait(.revocation, key, Int64(max(member.rebalanceTimeout, 0)), now)
            }
        }
    }

    // MARK: Topics

    /// Reports topics that were created, deleted or given more partitions. Groups that may subscribe to them
    /// update their assignment at the next heartbeat of any member.
    public func topicsChanged(_ names: NameSet) {
        for group in consumerGroups.values {
            if !group.patternCounts.isEmpty {
                group.hasStaleTopics = true
                group.changedNames?.append(names)
                if let count = group.changedNames?.count, count > Self.changedNamesLimit {
                    group.changedNames = nil
                }
            } else if !group.hasStaleTopics, !group.nameCounts.keys(among: names).isEmpty {
                group.hasStaleTopics = true
            }
        }
    }

    /// The maximum number of changes of topics that a group remembers for matching against its regular
    /// expressions. With more changes, the group matches all topics instead, which costs about the same.
    private static let changedNamesLimit = 1_000
}
