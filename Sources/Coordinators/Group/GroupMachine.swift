internal import Base
public import KafkaProtocol
public import RecordFormat

/// The group coordinator's state machine for one partition of `__consumer_offsets`: groups, members and
/// committed offsets.
public final class GroupMachine: CoordinatorMachine {
    /// The requests that the group coordinator handles.
    public typealias Request = GroupRequest
    /// The records that the group coordinator writes to `__consumer_offsets`.
    public typealias Record = GroupRecord
    /// The group coordinator gives no orders to other components.
    public typealias Order = Never

    /// The coordinator's settings. They may change at any time; running timers keep their deadlines.
    public var settings: GroupSettings
    /// Classic groups by ID, including groups that only store offsets. No ID is also in `consumerGroups`.
    var groups: NameDictionary<ClassicGroup> = [:]
    var consumerGroups: NameDictionary<ConsumerGroup> = [:]
    /// The running time-outs of consumer group members: each one's deadline, and when its timer fires.
    var waits: [WaitKey: (deadline: Int64, timer: Int64)] = [:]
    /// The consumer group members that have been sent their current assignment twice, and need it no more.
    var toldTwice: Set<MemberKey> = []
    let surroundings: any GroupEnvironment
    var offsets = OffsetTable()
    private(set) var deadlines = DeadlineQueue<GroupTimer>()
    private var nextSerial: UInt64 = 0
    /// The groups that the current check for expired offsets has not processed yet.
    var unswept: [String] = []

    /// Creates a coordinator without groups.
    /// - Parameter surroundings: the source of topics and group settings; nil for a cluster without topics.
    public init(_ settings: GroupSettings, surroundings: (any GroupEnvironment)? = nil) {
        self.settings = settings
        self.surroundings = surroundings ?? EmptyGroupEnvironment()
    }

    /// How many groups there are.
    public var groupCount: Int { groups.count + consumerGroups.count }

    /// The total number of members in all groups.
    public var memberCount: Int {
        groups.values.reduce(0) { $0 + $1.members.count }
            + consumerGroups.values.reduce(0) { $0 + $1.members.count }
    }

    /// Calls `body` for each committed offset of each group, in no particular order.
    public func forEachOffset(_ body: (OffsetKey, Offset) -> Void) { offsets.forEach(body) }

    // MARK: Records

    public func replay(
        key: RawSpan, value: RawSpan?, by producer: CoordinatorProducer?
    ) throws(ProtocolError) {
        switch try GroupRecord(key: key, value: value) {
        case .offset(let key, let committed?) where producer != nil:
            if let producer { hold(key, committed, by: producer.id, Self.loading) }
        case .offset(let key, let committed): apply(key, committed, Self.loading)
        case .pendingOffset, .endOfTransaction: break
        case .classicGroup(let id, let value?):
            groups[id] = ClassicGroup(id, value)
            consumerGroups[id] = nil
        case .classicGroup(let id, nil): forget(id, Self.loading)
        case .consumer(let record): apply(record, Self.loading)
        case nil: break
        }
    }

    /// The placeholder time that is used while the log is replayed.
    private static let loading = CoordinatorMoment(monotonicMilliseconds: 0, wallClockMilliseconds: 0)

    public func appended(_ records: [GroupRecord], _ now: CoordinatorMoment) {
        for record in records {
            switch record {
            case .offset(let key, let committed): apply(key, committed, now)
            case .pendingOffset(let key, let committed, let producer):
                hold(key, committed, by: producer.id, now)
            case .endOfTransaction(let end): endTransaction(of: end.producer.id, isCommit: end.isCommit, now)
            case .classicGroup(let id, let value?): note(id, value, now)
            case .classicGroup(let id, nil): forget(id, now)
            case .consumer(let record):
                if case .group(_, .some) = record { surroundings.noteRebalance() }
                apply(record, now)
            }
        }
    }

    private func note(_ id: String, _ value: GroupMetadataValue, _ now: CoordinatorMoment) {
        if let group = groups[id], !group.members.isEmpty || value.members.isEmpty {
            group.isRecorded = true
        } else {
            // The record converts a consumer group into this classic group.
            adopt(ClassicGroup(id, value), now)
        }
    }

    private func apply(_ key: OffsetKey, _ committed: CommittedOffset?, _ now: CoordinatorMoment) {
        if committed != nil { makeSimple(key.group, now) }
        offsets.set(key, committed)
    }

    /// Creates a group that only stores offsets (a "simple" group), unless a group with this ID exists.
    private func makeSimple(_ id: String, _ now: CoordinatorMoment) {
        if groups[id] == nil && consumerGroups[id] == nil { groups[id] = ClassicGroup(id, now) }
    }

    /// Stores an offset as pending until the producer's transaction ends.
    private func hold(
        _ key: OffsetKey, _ committed: CommittedOffset, by producer: ProducerID, _ now: CoordinatorMoment
    ) {
        makeSimple(key.group, now)
        offsets.hold(key, committed, by: producer)
    }

    public func replayMarker(by producer: CoordinatorProducer, isCommit: Bool) {
        endTransaction(of: producer.id, isCommit: isCommit, Self.loading)
    }

    private func endTransaction(of producer: ProducerID, isCommit: Bool, _ now: CoordinatorMoment) {
        for key in offsets.decide(producer, isCommit: isCommit) where isCommit { makeSimple(key.group, now) }
    }

    private func forget(_ id: String, _ now: CoordinatorMoment) {
        guard let group = groups.removeValue(forKey: id) else { return }
        group.transition(to: .dead, now)
        // If offsets remain, keep an empty group for them.
        if offsets.hasAny(of: id) { groups[id] = ClassicGroup(id, now) }
    }

    /// Returns a no-op record if `response` would do harm coming from a deposed coordinator, which cannot
    /// commit the record. It is a tombstone for partition -1, for which no offset is ever committed.
    public func proofOfLeadership(for response: GroupResponse, to request: GroupRequest) -> GroupRecord? {
        let isFinal =
            switch request {
            // An outdated offset would make the consumer repeat the output of committed transactions.
            case .fetch(_, let requireStable): requireStable
            // A deposed coordinator could wrongly report that there is nothing to delete.
            case .delete, .deleteOffsets: true
            default: Self.fencesStaticMember(response)
            }
        return isFinal ? .offset(OffsetKey(group: "", topic: "", partition: -1), nil) : nil
    }

    /// Whether the response fences a static member. That is fatal for the client, which would rejoin after
    /// other errors.
    private static func fencesStaticMember(_ response: GroupResponse) -> Bool {
        let code: ErrorCode? =
            switch response {
            case .join(let body): body.errorCode
            case .sync(let body): body.errorCode
            case .heartbeat(let body): body.errorCode
            case .consumerHeartbeat(let body): body.errorCode
            case .commit(let body): body.topics.first?.partitions.first?.errorCode
            case .transactionalCommit(let body): body.topics.first?.partitions.first?.errorCode
            default: nil
            }
        return code == .fencedInstanceID || code == .unreleasedInstanceID
    }

    public func refused(_ records: [GroupRecord], _ now: CoordinatorMoment, _ effects: inout Effects) {
        var refused: NameSet = []
        for record in records {
            if case .consumer(let record) = record, refused.insert(record.group).inserted,
                let group = consumerGroups[record.group]
            {
                group.forgetDecisions()
                beginSessions(group, now)
            }
            guard case .classicGroup(let id, _?) = record, let group = groups[id] else { continue }
            // The assignment was not stored and a restart would lose it, so rebalance rather than use it.
            if group.state == .stable { prepareRebalance(group, now, &effects) }
        }
    }

    // MARK: Requests

    public func handle(
        _ request: GroupRequest, _ token: ReplyToken, random: UniqueID, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) {
        if let problem = problem(of: request) { return effects.answer(token, request.refusal(problem)) }
        switch request {
        case .join(let request, let caller):
            let joiner = Joiner(request, caller, token, random)
            if let refusal = join(joiner, now, &effects) {
                effects.answer(token, .join(refusal))
            }
        case .sync(let request): sync(request, token, now, &effects)
        case .heartbeat(let request):
            effects.answer(
                token, .heartbeat(HeartbeatResponse(errorCode: heartbeat(request, now, &effects))))
        case .leave(let request, let caller):
            effects.answer(token, .leave(leave(request, caller, now, &effects)))
        case .commit(let request, let caller):
            effects.answer(token, .commit(commit(request, caller, now, &effects)))
        case .fetch(let group, let requireStable):
            effects.answer(token, .fetch(fetch(group, requireStable: requireStable)))
        case .transactionalCommit(let request):
            effects.answer(token, .transactionalCommit(commit(request, now, &effects)))
        case .endTransaction(let end):
            effects.records.append(.endOfTransaction(end))
            effects.answer(token, .transactionEnded(.none))
        case .deleteOffsets(let request):
            effects.answer(token, .deleteOffsets(deleteOffsets(request, &effects)))
        case .forgetTopics(let names):
            forgetTopics(names, &effects)
            effects.answer(token, .topicsForgotten(.none))
        case .describe(let group, let caller): effects.answer(token, .describe(describe(group, caller)))
        case .list(let states, let types): effects.answer(token, .list(list(states: states, types: types)))
        case .delete(let group): effects.answer(token, .delete(delete(group, &effects)))
        case .consumerHeartbeat(let request, let caller):
            let answer = heartbeat(request, caller, random: random, now, &effects)
            effects.answer(token, .consumerHeartbeat(answer))
        case .describeConsumer(let group):
            effects.answer(token, .describeConsumer(describeConsumerGroup(group)))
        }
    }

    // MARK: Time

    /// The timers of the group coordinator.
    enum GroupTimer {
        case session(group: String, member: String)
        case pendingJoin(group: String, member: String)
        case join(group: String, serial: UInt64)
        case sync(group: String, serial: UInt64)
        /// Starts the first rebalance of a classic group that was converted from a consumer group.
        case divide(group: String)
        case consumer(WaitKey)
        case sweep
    }

    func schedule(_ timer: GroupTimer, at deadline: Int64) { deadlines.add(timer, at: deadline) }

    /// Returns a new serial number for a timer, so that a cancelled timer can be recognized when it fires.
    func takeSerial() -> UInt64 {
        nextSerial += 1
        return nextSerial
    }

    public func loaded(_ now: CoordinatorMoment, _ effects: inout Effects) {
        for id in groups.keys.sorted() {
            guard let group = groups[id] else { continue }
            for place in group.members.all.indices {
                touch(group, place, group.members[place].sessionTimeout, now)
            }
            if group.state == .stable && (group.members.count > settings.maximumSize || group.isUndivided) {
                prepareRebalance(group, now, &effects)
            }
        }
        for id in consumerGroups.keys.sorted() {
            if let group = consumerGroups[id] { beginSessions(group, now) }
        }
        schedule(.sweep, at: now.deadline(after: settings.offsetsRetentionCheck))
    }

    public var nextDeadline: Int64? { unswept.isEmpty ? deadlines.first : .min }

    public func expire(_ now: CoordinatorMoment, _ effects: inout Effects) -> Bool {
        if let id = unswept.popLast() {
            sweep(id, now, &effects)
            return true
        }
        guard let due = deadlines.takeDue(now.monotonicMilliseconds) else { return false }
        switch due.element {
        case .session(let id, let member): sessionTimer(id, member, due.deadline, now, &effects)
        case .pendingJoin(let id, let member): pendingJoinTimer(id, member, due.deadline, now, &effects)
        case .join(let id, let serial): joinTimer(id, serial, now, &effects)
        case .sync(let id, let serial): syncTimer(id, serial, now, &effects)
        case .divide(let id):
            if let group = groups[id], group.state == .stable { prepareRebalance(group, now, &effects) }
        case .consumer(let name): consumerTimer(name, due.deadline, now, &effects)
        case .sweep:
            unswept = (Array(groups.keys) + consumerGroups.keys).sorted(by: >)
            schedule(.sweep, at: now.deadline(after: settings.offsetsRetentionCheck))
        }
        return true
    }
}
