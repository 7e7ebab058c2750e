internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// A JoinGroup request in a form that is the same for all request versions, with the client that sent it and
/// the handle for responding to it.
struct Joiner {
    let groupID: String
    let memberID: String
    let instanceID: String?
    let protocolType: String
    let protocols: [ClassicProtocol]
    let sessionTimeout: Int64
    let rebalanceTimeout: Int64
    let caller: GroupCaller
    let token: ReplyToken
    private let random: UniqueID

    init(_ request: JoinGroupRequest, _ caller: GroupCaller, _ token: ReplyToken, _ random: UniqueID) {
        groupID = request.groupID
        memberID = request.memberID
        instanceID = request.groupInstanceID
        protocolType = request.protocolType
        var names: NameSet = []
        protocols = request.protocols.compactMap {
            names.insert($0.name).inserted ? ClassicProtocol(name: $0.name, metadata: $0.metadata) : nil
        }
        sessionTimeout = Int64(request.sessionTimeoutMilliseconds)
        // JoinGroup version 0 has no rebalance time-out, so the session time-out is used instead.
        rebalanceTimeout =
            caller.version == 0 ? sessionTimeout : Int64(max(request.rebalanceTimeoutMilliseconds, 0))
        self.caller = caller
        self.token = token
        self.random = random
    }

    /// A new unique member ID: the instance ID or client ID, followed by a random UUID.
    var newID: String { "\(instanceID ?? caller.clientID)-\(random.hyphenated)" }

    /// Whether the client expects a join in two steps (KIP-394). Its first JoinGroup then fails with
    /// MEMBER_ID_REQUIRED and returns a member ID, and the client joins again with that ID.
    var knowsPendingJoins: Bool { caller.version >= 4 && instanceID == nil }

    func member(_ id: String) -> ClassicMember {
        ClassicMember(
            id: id, instanceID: instanceID, clientID: caller.clientID, clientHost: caller.clientHost,
            rebalanceTimeout: rebalanceTimeout, sessionTimeout: sessionTimeout, protocols: protocols,
            isNew: true, joining: token)
    }

    func refusal(_ code: ErrorCode, memberID: String? = nil) -> JoinGroupResponse {
        JoinGroupResponse(errorCode: code, memberID: memberID ?? self.memberID)
    }
}

extension UniqueID {
    /// The ID in the standard UUID format of 36 characters (RFC 4122).
    var hyphenated: String { Hexadecimal.uuid(UInt128(high) << 64 | UInt128(low)) }
}

/// Handling of JoinGroup for classic groups.
extension GroupMachine {
    /// The session time-out, in milliseconds, that applies to a new member until it gets its first JoinGroup
    /// response. It is long because the member cannot send heartbeats before that response.
    static let newMemberTimeout: Int64 = 300_000

    /// Handles a JoinGroup request.
    /// - Returns: the response for the caller to send. Nil if the response goes out through `effects`
    ///   instead, either now or when the other members have joined.
    func join(
        _ joiner: Joiner, _ now: CoordinatorMoment, _ effects: inout Effects
    ) -> JoinGroupResponse? {
        if joiner.groupID.isEmpty { return joiner.refusal(.invalidGroupID) }
        let bounds = settings.minimumSession...max(settings.minimumSession, settings.maximumSession)
        guard bounds.contains(joiner.sessionTimeout) else { return joiner.refusal(.invalidSessionTimeout) }
        if joiner.protocolType.isEmpty || joiner.protocols.isEmpty {
            return joiner.refusal(.inconsistentGroupProtocol)
        }
        if let group = consumerGroups[joiner.groupID], !group.isEmpty {
            return join(joiner, into: group, now, &effects)
        }
        let isUnknown = joiner.memberID.isEmpty
        if isUnknown,
            let deletion = consumerGroups[joiner.groupID]?.deletion ?? streamsGroups[joiner.groupID]?.deletion
        {
            // A new classic group takes the ID and the offsets of the empty group.
            effects.records += deletion
            consumerGroups[joiner.groupID] = nil
            streamsGroups.forget(joiner.groupID)
        }
        guard let group = groups[joiner.groupID] ?? (isUnknown ? make(joiner.groupID, now) : nil) else {
            return joiner.refusal(.unknownMemberID)
        }
        guard hasRoom(group, joiner) else {
            group.pendingJoins[joiner.memberID] = nil
            // After `group.max.size` was lowered, the rebalance must not wait for a surplus member.
            if group.members.contains(joiner.memberID) { expel(group, joiner.memberID, now, &effects) }
            return joiner.refusal(.groupMaxSizeReached, memberID: "")
        }
        guard group.supports(joiner.protocolType, joiner.protocols) else {
            return joiner.refusal(.inconsistentGroupProtocol)
        }
        return isUnknown
            ? joinForTheFirstTime(group, joiner, now, &effects) : joinAgain(group, joiner, now, &effects)
    }

    private func make(_ id: String, _ now: CoordinatorMoment) -> ClassicGroup {
        let group = ClassicGroup(id, now)
        groups[id] = group
        return group
    }

    private func hasRoom(_ group: ClassicGroup, _ joiner: Joiner) -> Bool {
        let known = group.members[joiner.memberID]
        return switch group.state {
        case .empty, .dead: true
        case .preparingRebalance: known?.joining != nil || group.joiningCount < settings.maximumSize
        case .completingRebalance, .stable: known != nil || group.members.count < settings.maximumSize
        }
    }

    private func joinForTheFirstTime(
        _ group: ClassicGroup, _ joiner: Joiner, _ now: CoordinatorMoment, _ effects: inout Effects
    ) -> JoinGroupResponse? {
        let id = joiner.newID
        if let instance = joiner.instanceID, let old = group.staticMembers[instance],
            let place = group.members.place(of: old)
        {
            return replace(group, place, id, joiner, now, &effects)
        }
        if joiner.knowsPendingJoins {
            if group.pendingJoins.count >= settings.maximumPendingJoins {
                return joiner.refusal(.groupMaxSizeReached)
            }
            let deadline = now.deadline(after: joiner.sessionTimeout)
            group.pendingJoins[id] = deadline
            schedule(.pendingJoin(group: group.id, member: id), at: deadline)
            return joiner.refusal(.memberIDRequired, memberID: id)
        }
        add(group, id, joiner, now, &effects)
        return nil
    }

    private func joinAgain(
        _ group: ClassicGroup, _ joiner: Joiner, _ now: CoordinatorMoment, _ effects: inout Effects
    ) -> JoinGroupResponse? {
        if group.pendingJoins[joiner.memberID] != nil {
            // This member ID was handed out with MEMBER_ID_REQUIRED. Static members never get that error, so
            // a static member cannot own the ID.
            if joiner.instanceID != nil { return joiner.refusal(.unknownMemberID) }
            add(group, joiner.memberID, joiner, now, &effects)
            return nil
        }
        if let problem = group.problem(joiner.memberID, joiner.instanceID) { return joiner.refusal(problem) }
        guard let place = group.members.place(of: joiner.memberID) else {
            return joiner.refusal(.unknownMemberID)
        }
        let isUnchanged = group.members[place].protocols == joiner.protocols
        let isLeader = group.leaderID == joiner.memberID
        switch group.state {
        case .completingRebalance where isUnchanged:
            // The member has probably missed its JoinGroup response, so send the same one again.
            return generation(of: group, for: joiner.memberID)
        case .stable where isUnchanged && !isLeader:
            return generation(of: group, for: joiner.memberID)
        case .preparingRebalance, .completingRebalance, .stable:
            renew(group, place, joiner, &effects)
            prepareOrComplete(group, now, &effects)
            return nil
        case .empty, .dead: return joiner.refusal(.unknownMemberID)
        }
    }

    /// Updates a rejoining member's protocols and time-outs, and lets its request wait for the rebalance. An
    /// earlier JoinGroup of the member that still waits gets REBALANCE_IN_PROGRESS.
    private func renew(_ group: ClassicGroup, _ place: Int, _ joiner: Joiner, _ effects: inout Effects) {
        if let old = group.takeJoining(place) {
            effects.answer(old, .join(joiner.refusal(.rebalanceInProgress)))
        }
        group.setProtocols(joiner.protocols, of: place)
        group.update(place) {
            $0.rebalanceTimeout = joiner.rebalanceTimeout
            $0.sessionTimeout = joiner.sessionTimeout
        }
        group.park(joiner.token, joining: place)
    }

    private func add(
        _ group: ClassicGroup, _ id: String, _ joiner: Joiner, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) {
        if group.state == .preparingRebalance, case .initialDelay = group.joinTimer?.kind {
            group.hasNewMember = true
        }
        group.add(joiner.member(id), type: joiner.protocolType)
        touch(group, group.members.count - 1, Self.newMemberTimeout, now)
        prepareOrComplete(group, now, &effects)
    }

    /// Replaces a static member that rejoins with a new member ID (KIP-345). A stable group does not
    /// rebalance, unless the member's protocols change the group's selected protocol.
    private func replace(
        _ group: ClassicGroup, _ place: Int, _ id: String, _ joiner: Joiner, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) -> JoinGroupResponse? {
        let old = group.members[place]
        let oldLeader = group.leaderID ?? ""
        // If a JoinGroup or SyncGroup of the old member ID is still waiting, fail it with FENCED_INSTANCE_ID.
        if let token = group.takeJoining(place) {
            effects.answer(token, .join(JoinGroupResponse(errorCode: .fencedInstanceID, memberID: old.id)))
        }
        if let token = old.syncing {
            effects.answer(token, .sync(SyncGroupResponse(errorCode: .fencedInstanceID)))
        }
        group.rename(place, to: id)
        group.setProtocols(joiner.protocols, of: place)
        group.update(place) {
            $0.syncing = nil
            $0.timer = nil
            $0.isNew = false
            $0.rebalanceTimeout = joiner.rebalanceTimeout
            $0.sessionTimeout = joiner.sessionTimeout
        }
        touch(group, place, joiner.sessionTimeout, now)
        if group.state == .stable, group.selectedProtocol == group.protocolName {
            effects.records.append(group.record)
            var response = generation(of: group, for: id)
            if joiner.caller.version >= 9 {
                response.skipAssignment = group.leaderID == id
            } else {
                // Before version 9, the response cannot tell a leader to skip the assignment. Name the
                // leader's old member ID instead. The member then does not take itself for the leader, and
                // computes no assignment, which the stable group would ignore.
                response.leader = oldLeader
                response.members = []
            }
            return response
        }
        group.park(joiner.token, joining: place)
        prepareOrComplete(group, now, &effects)
        return nil
    }

    /// The JoinGroup response for the current generation. Only the leader's response lists the members.
    func generation(of group: ClassicGroup, for memberID: String) -> JoinGroupResponse {
        let isLeader = group.leaderID == memberID
        return JoinGroupResponse(
            generationID: group.generation, protocolType: group.protocolType,
            protocolName: group.protocolName, leader: group.leaderID ?? "", memberID: memberID,
            members: isLeader
                ? group.members.all.map {
                    JoinGroupResponse.JoinGroupResponseMember(
                        memberID: $0.id, groupInstanceID: $0.instanceID,
                        metadata: $0.metadata(group.protocolName))
                } : [])
    }
}
