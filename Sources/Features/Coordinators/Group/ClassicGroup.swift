internal import Base
internal import KafkaProtocol

/// The state of a classic group, with Kafka's names.
///
///     from                 to                   when
///     Empty                PreparingRebalance   the first member joins
///     PreparingRebalance   CompletingRebalance  all members have joined, or the rebalance times out
///     PreparingRebalance   Empty                no members are left at the end of the join phase
///     CompletingRebalance  Stable               the leader has sent the assignment
///     CompletingRebalance  PreparingRebalance   a member joins, leaves or times out
///     Stable               PreparingRebalance   a member joins or rejoins, leaves or times out
///     any                  Dead                 the group is deleted
enum ClassicGroupState: String, CaseIterable, Sendable {
    case empty = "Empty"
    case preparingRebalance = "PreparingRebalance"
    case completingRebalance = "CompletingRebalance"
    case stable = "Stable"
    case dead = "Dead"

    func mayBecome(_ next: ClassicGroupState) -> Bool {
        switch (self, next) {
        case (.empty, .preparingRebalance), (.preparingRebalance, .completingRebalance),
            (.preparingRebalance, .empty), (.completingRebalance, .stable),
            (.completingRebalance, .preparingRebalance), (.stable, .preparingRebalance), (_, .dead):
            true
        default: false
        }
    }
}

/// A group of the classic protocol, in which a member assigns the partitions. The coordinator counts
/// generations, selects a common protocol and a group leader, and distributes the leader's assignment.
///
/// A group without a protocol type has never had members, and only stores offsets.
final class ClassicGroup {
    /// The kinds of timer that end the join phase of a rebalance.
    enum JoinTimer {
        /// The initial rebalance delay, which gives more members time to join a group that was empty.
        case initialDelay(milliseconds: Int64, remaining: Int64)
        case completion
    }

    let id: String
    private(set) var state = ClassicGroupState.empty
    /// When the group entered its state, in milliseconds since the Unix epoch; nil if its record had no time.
    private(set) var stateTimestamp: Int64?
    private(set) var protocolType: String?
    private(set) var protocolName: String?
    var leaderID: String?
    private(set) var generation: Int32 = 0
    private(set) var members = ClassicMembers()
    /// IDs of static members by their instance IDs.
    private(set) var staticMembers: NameDictionary<String> = [:]
    /// The member IDs that were handed out with MEMBER_ID_REQUIRED and have not joined yet, each with its
    /// deadline (KIP-394).
    var pendingJoins: NameDictionary<Int64> = [:]
    /// The members of the current generation that have not sent SyncGroup yet.
    var pendingSyncs: NameSet = []
    /// The number of members that support each protocol.
    private var supporterCounts: NameDictionary<Int> = [:]
    /// The number of members with a waiting JoinGroup request.
    private(set) var joiningCount = 0
    /// Whether a member has joined since the initial rebalance delay was last started or extended.
    var hasNewMember = false
    var joinTimer: (serial: UInt64, kind: JoinTimer)?
    var syncTimer: UInt64?
    /// Whether the log has a record of this group. If so, deleting the group requires a tombstone.
    var isRecorded = false
    /// Whether the group needs a rebalance because it was converted from a KIP-848 consumer group. The record
    /// of such a group has members but no leader.
    let isUndivided: Bool

    init(_ id: String, _ now: CoordinatorMoment) {
        self.id = id
        isUndivided = false
        stateTimestamp = now.retentionStart
    }

    /// Restores a group from its record in the log.
    init(_ id: String, _ value: GroupMetadataValue) {
        self.id = id
        isUndivided = value.leader == nil && !value.members.isEmpty
        isRecorded = true
        generation = value.generation
        protocolType = value.protocolType.isEmpty ? nil : value.protocolType
        protocolName = value.protocol
        leaderID = value.leader
        stateTimestamp = value.currentStateTimestamp >= 0 ? value.currentStateTimestamp : nil
        state = value.members.isEmpty ? .empty : .stable
        for member in value.members {
            add(
                ClassicMember(
                    id: member.memberID, instanceID: member.groupInstanceID, clientID: member.clientID,
                    clientHost: member.clientHost, rebalanceTimeout: Int64(member.rebalanceTimeout),
                    sessionTimeout: Int64(member.sessionTimeout),
                    protocols: [
                        ClassicProtocol(name: value.protocol ?? "", metadata: member.subscription)
                    ], assignment: member.assignment), type: value.protocolType)
        }
        if !members.isEmpty && leaderID.map(members.contains) != true { leaderID = members.all.first?.id }
    }

    /// The record that stores the group's current state.
    var record: GroupRecord {
        .classicGroup(
            id,
            GroupMetadataValue(
                protocolType: protocolType ?? "", generation: generation, protocol: protocolName,
                leader: leaderID, currentStateTimestamp: stateTimestamp ?? -1,
                members: members.all.map { member in
                    GroupMetadataValue.MemberMetadata(
                        memberID: member.id, groupInstanceID: member.instanceID, clientID: member.clientID,
                        clientHost: member.clientHost,
                        rebalanceTimeout: Int32(clamping: member.rebalanceTimeout),
                        sessionTimeout: Int32(clamping: member.sessionTimeout),
                        subscription: member.metadata(protocolName), assignment: member.assignment)
                }))
    }

    // MARK: States

    func transition(to next: ClassicGroupState, _ now: CoordinatorMoment) {
        invariant(state.mayBecome(next), "group \(id): \(state) to \(next)")
        state = next
        stateTimestamp = now.retentionStart
    }

    /// Starts the next generation with the current members. Without members, the group becomes empty.
    func beginGeneration(_ now: CoordinatorMoment) {
        generation = SerialNumber.next(after: generation)
        pendingSyncs.removeAll()
        if members.isEmpty {
            protocolName = nil
            transition(to: .empty, now)
        } else {
            protocolName = selectedProtocol
            transition(to: .completingRebalance, now)
        }
    }

    var hasAllJoined: Bool { joiningCount == members.count && pendingJoins.isEmpty }

    /// The group's rebalance time-out: the largest one among its members.
    var rebalanceTimeout: Int64 { members.all.reduce(0) { max($0, $1.rebalanceTimeout) } }

    var usesConsumerProtocol: Bool { protocolType == "consumer" }

    // MARK: Members

    /// Adds a member.
    /// - Parameter type: the member's protocol type. The first member's type becomes the group's.
    func add(_ member: ClassicMember, type: String) {
        if members.isEmpty { protocolType = type }
        if let instance = member.instanceID { staticMembers[instance] = member.id }
        if leaderID == nil { leaderID = member.id }
        for one in member.protocols { supporterCounts[one.name, default: 0] += 1 }
        if member.joining != nil { joiningCount += 1 }
        pendingJoins[member.id] = nil
        members.add(member)
    }

    /// Removes a member, and chooses another group leader if necessary.
    /// - Returns: the removed member, whose JoinGroup or SyncGroup may still need a response.
    @discardableResult
    func remove(_ id: String) -> ClassicMember? {
        pendingSyncs.remove(id)
        guard let member = members.remove(id) else { return nil }
        if let instance = member.instanceID, staticMembers[instance] == id { staticMembers[instance] = nil }
        withdraw(member.protocols)
        if member.joining != nil { joiningCount -= 1 }
        if leaderID == id { leaderID = members.all.first?.id }
        return member
    }

    /// Gives the static member at index `place` the new member ID with which it has rejoined.
    func rename(_ place: Int, to id: String) {
        let old = members[place].id
        if let instance = members[place].instanceID { staticMembers[instance] = id }
        if leaderID == old { leaderID = id }
        pendingSyncs.remove(old)
        members.rename(place, id)
    }

    func setProtocols(_ protocols: [ClassicProtocol], of place: Int) {
        withdraw(members[place].protocols)
        members[place].protocols = protocols
        for one in protocols { supporterCounts[one.name, default: 0] += 1 }
    }

    private func withdraw(_ protocols: [ClassicProtocol]) {
        for one in protocols {
            let left = (supporterCounts[one.name] ?? 0) - 1
            supporterCounts[one.name] = left > 0 ? left : nil
        }
    }

    /// Stores a member's JoinGroup request, which waits until the other members have joined.
    func park(_ token: ReplyToken, joining place: Int) {
        if members[place].joining == nil { joiningCount += 1 }
        members[place].joining = token
    }

    /// Removes a member's waiting JoinGroup request, and returns the handle for responding to it. Returns nil
    /// if the member at index `place` has no waiting request.
    func takeJoining(_ place: Int) -> ReplyToken? {
        guard let token = members[place].joining else { return nil }
        members[place].joining = nil
        joiningCount -= 1
        return token
    }

    func update(_ place: Int, _ body: (inout ClassicMember) -> Void) { body(&members[place]) }

    /// Validates the member ID and instance ID of a request. Returns the error code, or nil if they are
    /// valid.
    func problem(_ memberID: String, _ instanceID: String?) -> ErrorCode? {
        if let instanceID {
            guard let known = staticMembers[instanceID] else { return .unknownMemberID }
            if known != memberID { return .fencedInstanceID }
        }
        return members.contains(memberID) ? nil : .unknownMemberID
    }

    // MARK: Protocols

    /// Whether a member with these protocols can join: the protocol type must be the group's, and all members
    /// must support at least one of the protocols.
    func supports(_ type: String, _ protocols: [ClassicProtocol]) -> Bool {
        if type.isEmpty || protocols.isEmpty { return false }
        if members.isEmpty { return true }
        return type == protocolType && protocols.contains { supporterCounts[$0.name] == members.count }
    }

    /// The protocol that most members prefer, among those that all members support.
    var selectedProtocol: String? {
        let candidates = NameSet(supporterCounts.lazy.filter { $0.value == self.members.count }.map(\.key))
        var votes: NameDictionary<Int> = [:]
        for member in members.all {
            if let vote = member.vote(candidates) { votes[vote, default: 0] += 1 }
        }
        // Break ties by name, so that the same members always get the same protocol.
        return votes.max { ($0.value, ExactName($1.key)) < ($1.value, ExactName($0.key)) }?.key
    }
}
