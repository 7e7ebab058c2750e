internal import Base
internal import KafkaProtocol

/// A streams group (KIP-1071). Its stored state changes only when a record is applied, so a refused append
/// leaves nothing to undo.
final class StreamsGroup: HeartbeatGroup {
    enum State: String {
        case empty = "Empty"
        case notReady = "NotReady"
        case assigning = "Assigning"
        case reconciling = "Reconciling"
        case stable = "Stable"
    }

    /// What the coordinator knows about a member besides its records.
    struct Session {
        var heartbeatDeadline = Int64.max
        var revocationDeadline = Int64.max
        /// Whether the member has reported that it runs exactly its assignment. Until then every response
        /// repeats the assignment, because responses can be lost.
        var isConfirmed = false
        var order: HeartbeatOrder<TaskSet>
        var stores = MemberStores()

        var deadline: Int64 { min(heartbeatDeadline, revocationDeadline) }
    }

    let id: String
    // Both epochs begin at 1, because a member that waits for the first assignment needs an epoch above 0.
    private(set) var metadata = StreamsGroupMetadataValue(epoch: 1)
    private(set) var targetMetadata = StreamsGroupTargetAssignmentMetadataValue(assignmentEpoch: 1)
    var changeTimestamp: Int64 = 0
    private(set) var topology: StreamsTopology?
    private(set) var members: NameDictionary<StreamsMember> = [:]
    private(set) var targets: NameDictionary<TaskSet> = [:]
    /// Member IDs by instance ID.
    private(set) var staticMembers: NameDictionary<String> = [:]
    /// While a compacted log is replayed, a task may have several active holders.
    private var holders: [StreamsTask: [(member: ExactName, role: TaskCopy.Role)]] = [:]

    // The rest is not stored.
    var endpoints = StreamsEndpoints()
    var sessions: NameDictionary<Session> = [:]
    /// When the timer for the sessions fires.
    var timer: Int64?
    var endOfInitialDelay = Int64.min
    var closedStores = ClosedStores()
    /// Whether stores were reported or have caught up since the last assignment, so that tasks may move.
    var hasNewStores = false
    /// The allowed number of warm-up tasks at the last search for such moves, and when the next is due.
    var lastReview: (warmupCount: Int, nextTime: Int64)?
    /// The member that has asked the whole application to stop.
    var shutdownRequester: String?
    /// Why the last attempt to create the internal topics has failed.
    var creationFailure: String?
    private var lastPlan: TopologyPlan?

    init(_ id: String) { self.id = id }

    var isEmpty: Bool { members.isEmpty }

    var state: State {
        if isEmpty { return .empty }
        if topology?.value.epoch != metadata.validatedTopologyEpoch { return .notReady }
        let epoch = targetMetadata.assignmentEpoch
        if SerialNumber.precedes(epoch, metadata.epoch) { return .assigning }
        return members.values.allSatisfy { $0.current.isReconciled(to: epoch) } ? .stable : .reconciling
    }

    var nextEpoch: Int32 {
        SerialNumber.next(after: SerialNumber.later(metadata.epoch, targetMetadata.assignmentEpoch))
    }

    /// Whether the target is only a step towards an even distribution of the tasks.
    var hasPendingMoves: Bool {
        if targets.values.joined().contains(where: { $0.role == .warmup }) { return true }
        let counts = members.keys.map { targets[$0]?.count { $0.role == .active } ?? 0 }
        return (counts.max() ?? 0) - (counts.min() ?? 0) > 1
    }

    /// The plan for the current topics; nil if the group has no topology.
    func plan(in environment: any GroupEnvironment) -> TopologyPlan? {
        if lastPlan?.version != environment.version {
            lastPlan = topology.map { TopologyPlan($0, environment) }
            if lastPlan?.missingTopics.isEmpty != false { creationFailure = nil }
        }
        return lastPlan
    }

    /// The conditions that keep the whole application from working.
    func obstacles(_ plan: TopologyPlan?) -> [StreamsStatus] {
        var found: [StreamsStatus] = []
        if var obstacle = plan?.obstacle {
            if obstacle.code == .missingInternalTopics, let creationFailure {
                obstacle.text += " " + creationFailure
            }
            found.append(obstacle)
        }
        if let member = shutdownRequester {
            found.append(StreamsStatus(.shutdown, "Member \(member) has asked the application to shut down."))
        }
        return found
    }

    /// Whether a member may start a task. A task is active on one member at most. A process runs at most one
    /// copy of it in any role, because its threads share the task's state directory.
    func isFree(_ one: TaskCopy, for member: String, in process: String) -> Bool {
        (holders[one.task] ?? []).allSatisfy { holder in
            if holder.member == ExactName(member) { return true }
            if holder.role == .active, one.role == .active { return false }
            return members[holder.member.text].map { ExactName($0.metadata.processID) } != ExactName(process)
        }
    }

    /// Notes the stores that a member will close when it has only the `kept` tasks.
    func closeStores(of id: String, keeping kept: TaskSet, _ now: CoordinatorMoment) {
        guard let member = members[id], let stores = sessions[id]?.stores else { return }
        for one in member.current.assigned where kept.role(of: one.task) == nil {
            guard topology?.hasState(one.task) == true, !stores.isLoading(one.task) else { continue }
            closedStores.add(one.task, of: member.metadata.processID, now)
        }
    }

    // MARK: Records

    func apply(_ record: StreamsGroupRecord) {
        switch record {
        case .group(let value): metadata = value ?? metadata
        case .targetEpoch(let value): targetMetadata = value ?? .init(assignmentEpoch: 1)
        case .topology(let value):
            topology = value.map { StreamsTopology($0) }
            lastPlan = nil
        case .target(let id, let value):
            targets[id] = value.map {
                TaskSet(active: $0.activeTasks, standby: $0.standbyTasks, warmup: $0.warmupTasks)
            }
        case .member(let id, let value):
            replace(
                id, with: value.map { StreamsMember(metadata: $0, current: members[id]?.current ?? .init()) })
        case .current(let id, let value):
            // After compaction, a member's assignment may precede its metadata.
            guard var member = members[id] ?? (value == nil ? nil : StreamsMember()) else { return }
            member.current = value.map(TaskAssignment.init) ?? TaskAssignment()
            replace(id, with: member)
        }
    }

    private func replace(_ id: String, with member: StreamsMember?) {
        let (name, old) = (ExactName(id), members[id])
        if let instance = old?.metadata.instanceID, staticMembers[instance].map(ExactName.init) == name {
            staticMembers[instance] = nil
        }
        if let instance = member?.metadata.instanceID { staticMembers[instance] = id }
        let before = old.map { $0.current.assigned.union($0.current.revoking) } ?? []
        let after = member.map { $0.current.assigned.union($0.current.revoking) } ?? []
        for one in before.subtracting(after) {
            holders[one.task]?.removeAll { $0.member == name && $0.role == one.role }
            if holders[one.task]?.isEmpty == true { holders[one.task] = nil }
        }
        for one in after.subtracting(before) { holders[one.task, default: []].append((name, one.role)) }
        endpoints.replace(old, with: member)
        members[id] = member
        if member == nil { sessions[id] = nil }
        // The next members may bring a topology in which the same tasks read other topics.
        if isEmpty { (shutdownRequester, creationFailure, endpoints) = (nil, nil, StreamsEndpoints()) }
    }

    /// The records that remove members. The epoch comes first, in case only a part of them is written.
    func removal(of ids: [String]) -> [StreamsGroupRecord] {
        var bumped = metadata
        bumped.epoch = nextEpoch
        var records: [StreamsGroupRecord] = [.group(bumped)] + ids.flatMap(StreamsGroupRecord.removal)
        if ids.count == members.count { records.append(.targetEpoch(.init(assignmentEpoch: bumped.epoch))) }
        return records
    }

    /// Kafka does not load a log that has these tombstones in another order.
    var deletion: [GroupRecord] {
        var records: [StreamsGroupRecord] = targets.keys.sorted().map { .target(member: $0, nil) }
        records += [.targetEpoch(nil), .group(nil), .topology(nil)]
        return records.map { .streams(id, $0) }
    }

    // MARK: Offsets

    /// A report from before a task's start can equal the one that confirms its end. If the task is freed
    /// too early for that reason, only its new owner may complete transactions.
    var limitsTransactionsToOwners: Bool { true }

    func isSubscribed(to topic: String) -> Bool { !isEmpty && topology?.readers[topic] != nil }

    func standing(of member: String) -> (epoch: Int32, isClassic: Bool)? {
        members[member].map { ($0.current.epoch, false) }
    }

    func hasHeldAll(of one: Committer, in environment: any GroupEnvironment) -> Bool {
        guard let topology, let since = members[one.member]?.current.heldSince else { return false }
        return one.topics().allSatisfy { name, partitions in
            // Kafka Streams lets only one subtopology read a topic.
            guard let place = topology.readers[name]?.first else { return false }
            let id = topology.parts[place].subtopologyID
            return partitions.allSatisfy { one.hasReached(since[StreamsTask(id, $0)]) }
        }
    }
}
