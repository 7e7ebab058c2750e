internal import Base
internal import KafkaProtocol

/// Rebalances of classic groups: the join phase, the start of a generation, and session time-outs.
extension GroupMachine {
    /// Starts a rebalance, or completes the join phase of the current one if all members have joined.
    func prepareOrComplete(_ group: ClassicGroup, _ now: CoordinatorMoment, _ effects: inout Effects) {
        switch group.state {
        case .empty, .stable, .completingRebalance: prepareRebalance(group, now, &effects)
        case .preparingRebalance: completeIfAllJoined(group, now, &effects)
        case .dead: break
        }
    }

    func prepareRebalance(_ group: ClassicGroup, _ now: CoordinatorMoment, _ effects: inout Effects) {
        // A new rebalance cancels the unfinished one: clear its assignments and fail waiting SyncGroups.
        if group.state == .completingRebalance { takeBackAssignments(group, now, &effects) }
        group.syncTimer = nil
        let isFirst = group.state == .empty
        group.transition(to: .preparingRebalance, now)
        if isFirst {
            group.hasNewMember = false
            let delay = settings.initialRebalanceDelay
            schedule(
                group, .initialDelay(milliseconds: delay, remaining: max(group.rebalanceTimeout - delay, 0)),
                after: delay, now)
        } else if group.hasAllJoined {
            completeJoin(group, now, &effects)
        } else {
            schedule(group, .completion, after: group.rebalanceTimeout, now)
        }
    }

    private func takeBackAssignments(
        _ group: ClassicGroup, _ now: CoordinatorMoment, _ effects: inout Effects
    ) {
        for place in group.members.all.indices {
            group.update(place) { $0.assignment = [] }
            guard let token = group.members[place].syncing else { continue }
            group.update(place) { $0.syncing = nil }
            effects.answer(token, .sync(SyncGroupResponse(errorCode: .rebalanceInProgress)))
            // Restart the member's session time-out. It was suspended while the SyncGroup request waited.
            touch(group, place, group.members[place].sessionTimeout, now)
        }
    }

    private func schedule(
        _ group: ClassicGroup, _ kind: ClassicGroup.JoinTimer, after delay: Int64, _ now: CoordinatorMoment
    ) {
        let serial = takeSerial()
        group.joinTimer = (serial, kind)
        schedule(.join(group: group.id, serial: serial), at: now.deadline(after: delay))
    }

    func joinTimer(_ id: String, _ serial: UInt64, _ now: CoordinatorMoment, _ effects: inout Effects) {
        guard let group = groups[id], let timer = group.joinTimer, timer.serial == serial else { return }
        group.joinTimer = nil
        guard group.state == .preparingRebalance else { return }
        if case .initialDelay(let delay, let remaining) = timer.kind, group.hasNewMember, remaining > 0 {
            // A member joined during the initial delay, so extend the delay: more may follow.
            group.hasNewMember = false
            let next = min(settings.initialRebalanceDelay, remaining)
            schedule(
                group, .initialDelay(milliseconds: next, remaining: max(remaining - delay, 0)), after: next,
                now)
        } else {
            completeJoin(group, now, &effects)
        }
    }

    /// Completes the join phase if all members have joined, but never before the initial rebalance delay
    /// ends.
    func completeIfAllJoined(_ group: ClassicGroup, _ now: CoordinatorMoment, _ effects: inout Effects) {
        if case .initialDelay = group.joinTimer?.kind { return }
        if group.state == .preparingRebalance && group.hasAllJoined { completeJoin(group, now, &effects) }
    }

    /// Ends the join phase and starts the next generation. Dynamic members that have not rejoined are
    /// removed; static members stay until their sessions expire.
    private func completeJoin(_ group: ClassicGroup, _ now: CoordinatorMoment, _ effects: inout Effects) {
        group.joinTimer = nil
        for member in group.members.all where member.joining == nil && member.instanceID == nil {
            group.remove(member.id)
        }
        if !group.members.isEmpty && !electLeader(group) {
            // Only static members remain and none has rejoined. Keep waiting until their sessions expire.
            return schedule(group, .completion, after: group.rebalanceTimeout, now)
        }
        group.beginGeneration(now)
        environment.noteRebalance()
        if group.state == .empty {
            effects.records.append(group.record)
            return
        }
        for place in group.members.all.indices {
            let id = group.members[place].id
            if let token = group.takeJoining(place) {
                effects.answer(token, .join(generation(of: group, for: id)))
            }
            group.update(place) { $0.isNew = false }
            group.pendingSyncs.insert(id)
            touch(group, place, group.members[place].sessionTimeout, now)
        }
        let serial = takeSerial()
        group.syncTimer = serial
        schedule(
            .sync(group: group.id, serial: serial), at: now.deadline(after: group.rebalanceTimeout))
    }

    /// Makes sure that the group leader is a member that has rejoined. Returns false if there is none.
    private func electLeader(_ group: ClassicGroup) -> Bool {
        if let leader = group.leaderID, group.members[leader]?.joining != nil { return true }
        guard let other = group.members.all.first(where: { $0.joining != nil }) else { return false }
        group.leaderID = other.id
        return true
    }

    /// Handles the SyncGroup time-out: removes the members that have not sent SyncGroup, and rebalances.
    func syncTimer(_ id: String, _ serial: UInt64, _ now: CoordinatorMoment, _ effects: inout Effects) {
        guard let group = groups[id], group.syncTimer == serial else { return }
        group.syncTimer = nil
        guard group.state == .completingRebalance || group.state == .stable, !group.pendingSyncs.isEmpty
        else { return }
        for member in group.pendingSyncs.sorted() { group.remove(member) }
        prepareRebalance(group, now, &effects)
    }

    // MARK: Sessions

    /// Restarts a member's session, which then expires after `timeout` milliseconds.
    func touch(_ group: ClassicGroup, _ place: Int, _ timeout: Int64, _ now: CoordinatorMoment) {
        let deadline = now.deadline(after: timeout)
        var isNeeded = false
        group.update(place) {
            $0.deadline = deadline
            isNeeded = $0.timer.map { $0 > deadline } ?? true
            if isNeeded { $0.timer = deadline }
        }
        // Schedule a timer only if there is none that fires by the deadline. An earlier timer is enough,
        // because it reschedules itself when it finds that the deadline has moved.
        if isNeeded { schedule(.session(group: group.id, member: group.members[place].id), at: deadline) }
    }

    func sessionTimer(
        _ id: String, _ memberID: String, _ deadline: Int64, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) {
        guard let group = groups[id], let place = group.members.place(of: memberID),
            group.members[place].timer == deadline
        else { return }
        let member = group.members[place]
        group.update(place) { $0.timer = nil }
        if member.deadline > now.monotonicMilliseconds {
            group.update(place) { $0.timer = member.deadline }
            return schedule(.session(group: id, member: memberID), at: member.deadline)
        }
        // A member with a waiting JoinGroup or SyncGroup does not expire. Its session restarts at the
        // response.
        if !member.isNew && (member.joining != nil || member.syncing != nil) { return }
        expel(group, memberID, now, &effects)
    }

    func pendingJoinTimer(
        _ id: String, _ memberID: String, _ deadline: Int64, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) {
        guard let group = groups[id], group.pendingJoins[memberID] == deadline else { return }
        group.pendingJoins[memberID] = nil
        completeIfAllJoined(group, now, &effects)
    }

    /// Removes a member, fails its waiting requests, and rebalances the remaining members.
    func expel(
        _ group: ClassicGroup, _ memberID: String, _ now: CoordinatorMoment, _ effects: inout Effects
    ) {
        guard let member = group.remove(memberID) else { return }
        if let token = member.joining {
            effects.answer(
                token, .join(JoinGroupResponse(errorCode: .unknownMemberID, memberID: memberID)))
        }
        if let token = member.syncing {
            effects.answer(token, .sync(SyncGroupResponse(errorCode: .unknownMemberID)))
        }
        switch group.state {
        case .stable, .completingRebalance: prepareRebalance(group, now, &effects)
        case .preparingRebalance: completeIfAllJoined(group, now, &effects)
        case .empty, .dead: break
        }
    }
}
