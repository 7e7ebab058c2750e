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
    /// The type of the tasks that a coordinator hands to the broker. The group coordinator has no such tasks.
    public typealias Order = Never

    /// The coordinator's settings. They may change at any time; running timers keep their deadlines.
    public var settings: GroupSettings
    /// The classic groups by group ID, including groups that only store offsets. A group ID belongs to
    /// one type of group only.
    var groups: NameDictionary<ClassicGroup> = [:]
    var consumerGroups: NameDictionary<ConsumerGroup> = [:]
    var shareGroups: NameDictionary<ShareGroup> = [:]
    let streamsGroups: StreamsGroups
    /// The running time-outs of consumer group members. `deadline` is when the time-out expires. `timer` is
    /// when its scheduled timer fires, which is earlier if the deadline has since been extended.
    var waits: [WaitKey: (deadline: Int64, timer: Int64)] = [:]
    var consumerHeartbeats: [MemberKey: ConsumerHeartbeats] = [:]
    let environment: any GroupEnvironment
    /// The steps that matching an expression against all topics may take. Tests lower it.
    var patternCostLimit = TopicPattern.costLimit
    var offsets = OffsetTable()
    private(set) var deadlines = DeadlineQueue<GroupTimer>()
    private var nextSerial: UInt64 = 0
    /// The groups that the current check for expired offsets has not processed yet.
    var unswept: [String] = []
    public internal(set) var workCount = 0

    /// Creates a coordinator without groups.
    /// - Parameter environment: the source of topics and group settings; nil for a cluster without topics.
    public init(_ settings: GroupSettings, environment: (any GroupEnvironment)? = nil) {
        self.settings = settings
        self.environment = environment ?? EmptyGroupEnvironment()
        streamsGroups = StreamsGroups(self.environment)
    }

    /// How many groups there are.
    public var groupCount: Int {
        groups.count + consumerGroups.count + shareGroups.count + streamsGroups.all.count
    }

    /// The IDs of the groups that can have committed offsets, in no order.
    var committingGroupIDs: [String] { groups.keys + consumerGroups.keys + streamsGroups.all.keys }

    func heartbeatGroup(_ id: String) -> (any HeartbeatGroup)? {
        if let group = consumerGroups[id] { return group }
        return streamsGroups[id]
    }

    /// Whether a group of any type has the ID.
    func hasGroup(_ id: String) -> Bool {
        groups[id] != nil || shareGroups[id] != nil || heartbeatGroup(id) != nil
    }

    /// The refusal of a request for a group of one type, if no group of that type has the ID.
    func notFound(_ id: String, type: String) -> GroupRefusal {
        .notFound(id, type: type, hasOtherType: hasGroup(id))
    }

    private func rival(ofStreamsGroup id: String) -> StreamsGroups.Rival? {
        if let group = groups[id] { return group.state == .empty ? .emptyClassic : .lasting }
        return consumerGroups[id] == nil && shareGroups[id] == nil ? nil : .lasting
    }

    /// The total number of members in all groups.
    public var memberCount: Int {
        let sharing: Int = shareGroups.values.reduce(0) { $0 + $1.members.count }
        return groups.values.reduce(sharing + streamsGroups.memberCount) { $0 + $1.members.count }
            + consumerGroups.values.reduce(0) { $0 + $1.members.count }
    }

    /// The committed offsets of all groups.
    public var committedOffsets: OffsetSnapshot { offsets.snapshot }

    // MARK: Records

    public func replay(
        key: RawSpan, value: RawSpan?, by producer: CoordinatorProducer?, at timestamp: Timestamp
    ) throws(ProtocolError) {
        guard let record = try GroupRecord(key: key, value: value) else { return }
        defer { noteChange(by: record, at: timestamp.rawValue) }
        switch record {
        case .offset(let key, let committed?) where producer != nil:
            if let producer { hold(key, committed, by: producer.id, Self.loading) }
        case .offset(let key, let committed): apply(key, committed, Self.loading)
        case .pendingOffset, .endOfTransaction: break
        case .classicGroup(let id, let value?):
            groups[id] = ClassicGroup(id, value)
            consumerGroups[id] = nil
            streamsGroups.forget(id)
        case .classicGroup(let id, nil): forget(id, Self.loading)
        case .consumer(let record): apply(record, Self.loading)
        case .share(let id, let record): apply(record, toShareGroup: id)
        case .streams(let id, let record):
            streamsGroups.replay(record, of: id)
            handOverOffsets(of: id, Self.loading)
        }
    }

    /// A dummy value for the current time, used while the log is replayed.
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
                if case .group(_, .some) = record { environment.noteRebalance() }
                apply(record, now)
            case .share(let id, let record):
                apply(record, toShareGroup: id)
                if case .member(let member, .some) = record { extendShareSession(of: member, in: id, now) }
            case .streams(let id, let record):
                streamsGroups.appended(record, of: id, now)
                handOverOffsets(of: id, now)
            }
            noteChange(by: record, at: now.retentionStart)
        }
    }

    /// Keeps `HeartbeatGroup.changeTimestamp`. The record of the epoch outlasts compaction. Those of members
    /// count too, because a crash can lose the epoch that follows a member's removal.
    private func noteChange(by record: GroupRecord, at timestamp: Int64) {
        switch record {
        case .consumer(.group(let id, _)), .consumer(.member(let id, _, _)):
            consumerGroups[id]?.changeTimestamp = timestamp
        case .streams(let id, .group), .streams(let id, .member):
            streamsGroups[id]?.changeTimestamp = timestamp
        default: break
        }
    }

    /// A streams group replaces the group that has held its offsets, also if compaction has removed that
    /// group's tombstone (KAFKA-20254). Offsets that outlast a streams group need a simple group again.
    private func handOverOffsets(of id: String, _ now: CoordinatorMoment) {
        if streamsGroups[id] != nil {
            groups[id] = nil
            consumerGroups[id] = nil
        } else if offsets.hasAny(of: id) {
            makeSimple(id, now)
        }
    }

    private func note(_ id: String, _ value: GroupMetadataValue, _ now: CoordinatorMoment) {
        if let group = groups[id], !group.members.isEmpty || value.members.isEmpty {
            group.isRecorded = true
        } else {
            // The record has members that no classic group in memory has, so it was written to convert a
            // consumer group into a classic group.
            adopt(ClassicGroup(id, value), now)
        }
    }

    private func apply(_ key: OffsetKey, _ committed: CommittedOffset?, _ now: CoordinatorMoment) {
        if committed != nil { makeSimple(key.group, now) }
        offsets.set(key, committed)
    }

    /// Creates a group that only stores offsets (a "simple" group), unless a group with this ID exists.
    private func makeSimple(_ id: String, _ now: CoordinatorMoment) {
        if groups[id] == nil && heartbeatGroup(id) == nil { groups[id] = ClassicGroup(id, now) }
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
        // If the deleted group still has offsets, create an empty group to hold them.
        if offsets.hasAny(of: id) { groups[id] = ClassicGroup(id, now) }
    }

    /// Returns a no-op record that must be committed before `response` is sent, or nil if none is needed. The
    /// commit proves that this broker is still the coordinator. That is required for responses that would do
    /// harm if they were based on outdated state. The record is a tombstone for the offset of partition -1,
    /// which never exists.
    public func proofOfLeadership(for response: GroupResponse, to request: GroupRequest) -> GroupRecord? {
        let isFinal =
            switch request {
            // A fetch of stable offsets must be current. With an outdated offset, the consumer would process
            // records again whose transaction has already been committed.
            case .fetch(_, let requireStable): requireStable
            // A former coordinator with outdated state could wrongly report that there is nothing to delete.
            case .delete, .deleteOffsets: true
            default: Self.fencesStaticMember(response)
            }
        return isFinal ? .offset(OffsetKey(group: "", topic: "", partition: -1), nil) : nil
    }

    /// Whether the response rejects a static member because another member has its instance ID. Clients treat
    /// these errors as fatal, whereas they rejoin after other errors.
    private static func fencesStaticMember(_ response: GroupResponse) -> Bool {
        let code: ErrorCode? =
            switch response {
            case .join(let body): body.errorCode
            case .sync(let body): body.errorCode
            case .heartbeat(let body): body.errorCode
            case .consumerHeartbeat(let body): body.errorCode
            case .streamsHeartbeat(let body, _): body.errorCode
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
            // The group's record could not be written, so a restart would lose the new assignment. Start a
            // rebalance instead of letting the members use that assignment.
            if group.state == .stable { prepareRebalance(group, now, &effects) }
        }
    }

    // MARK: Requests

    public func isCostly(_ request: GroupRequest) -> Bool {
        switch request {
        case .join, .leave, .consumerHeartbeat, .shareHeartbeat, .streamsHeartbeat, .list, .delete,
            .forgetTopics:
            true
        default: false
        }
    }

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
        case .describeSubscriptions(let group, let topics):
            effects.answer(token, .describe(describeSubscriptions(of: group, among: topics)))
        case .list(let states, let types): effects.answer(token, .list(list(states: states, types: types)))
        case .delete(let group): effects.answer(token, .delete(delete(group, &effects)))
        case .consumerHeartbeat(let request, let caller):
            let answer = heartbeat(request, caller, random: random, now, &effects)
            effects.answer(token, .consumerHeartbeat(answer))
        case .describeConsumer(let group):
            effects.answer(token, .describeConsumer(describeConsumerGroup(group)))
        case .shareHeartbeat(let request, let caller):
            let answer = heartbeat(request, caller, now, &effects)
            effects.answer(
                token, .shareHeartbeat(answer, added: addedPartitions(ofShareGroup: request.groupID)))
        case .describeShare(let group): effects.answer(token, .describeShare(describeShareGroup(group)))
        case .shareTopics(let group, let action):
            effects.answer(token, .shareTopics(perform(action, onShareGroup: group, &effects)))
        case .streamsHeartbeat(let request, let caller):
            let answer = streamsGroups.heartbeat(
                request, caller, rival: rival(ofStreamsGroup: request.groupID), now, &effects,
                workCount: &workCount)
            effects.answer(token, answer)
        case .describeStreams(let id):
            effects.answer(
                token, .describeStreams(streamsGroups.describe(id, rival: rival(ofStreamsGroup: id))))
        case .streamsTopicFailure(let id, let reason):
            streamsGroups[id]?.creationFailure = reason
            effects.answer(token, .streamsTopicFailureNoted)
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
        case shareSessions(group: String)
        case sweep
    }

    func schedule(_ timer: GroupTimer, at deadline: Int64) { deadlines.add(timer, at: deadline) }

    /// Returns a new serial number for a timer. The group stores the number of its current timer, so a timer
    /// that fires with another number is known to be outdated.
    func takeSerial() -> UInt64 {
        nextSerial += 1
        return nextSerial
    }

    public func loaded(_ now: CoordinatorMoment, _ effects: inout Effects) {
        workCount += groupCount + memberCount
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
        for (id, group) in shareGroups {
            for member in group.members.keys { extendShareSession(of: member, in: id, now) }
        }
        streamsGroups.loaded(now)
        schedule(.sweep, at: now.deadline(after: settings.offsetsRetentionCheck))
    }

    public var nextDeadline: Int64? {
        guard unswept.isEmpty else { return .min }
        guard let streams = streamsGroups.nextDeadline else { return deadlines.first }
        return min(streams, deadlines.first ?? .max)
    }

    public func expire(_ now: CoordinatorMoment, _ effects: inout Effects) -> Bool {
        // Timers come first, because the check for expired offsets can take many turns.
        if streamsGroups.expire(now, &effects, workCount: &workCount) { return true }
        guard let due = deadlines.takeDue(now.monotonicMilliseconds) else {
            guard let id = unswept.popLast() else { return false }
            workCount += offsets.topics(of: id).values.reduce(0) { $0 + $1.count }
            sweep(id, now, &effects)
            return true
        }
        switch due.element {
        case .session(let id, let member): sessionTimer(id, member, due.deadline, now, &effects)
        case .pendingJoin(let id, let member): pendingJoinTimer(id, member, due.deadline, now, &effects)
        case .join(let id, let serial): joinTimer(id, serial, now, &effects)
        case .sync(let id, let serial): syncTimer(id, serial, now, &effects)
        case .divide(let id):
            if let group = groups[id], group.state == .stable { prepareRebalance(group, now, &effects) }
        case .consumer(let name): consumerTimer(name, due.deadline, now, &effects)
        case .shareSessions(let id): shareTimer(id, due.deadline, now, &effects)
        case .sweep:
            if unswept.isEmpty {
                unswept = committingGroupIDs.sorted(by: >)
                workCount += unswept.count
            }
            schedule(.sweep, at: now.deadline(after: settings.offsetsRetentionCheck))
        }
        return true
    }
}
