internal import Base
internal import KafkaProtocol

/// Decides the records and the response for one heartbeat of a member that joins a streams group or stays in
/// it. All checks come first, so a refused heartbeat changes nothing.
struct StreamsHeartbeat {
    private let request: StreamsGroupHeartbeatRequest
    private let group: StreamsGroup
    private let settings: StreamsGroupSettings
    private let owned: TaskSet?
    /// The ID under which the group knows the member so far. A static member returns with another one.
    private let formerID: String
    private let former: StreamsMember?
    private var member: StreamsMember
    private var target: TaskSet
    private var targetEpoch: Int32
    private var statuses: [StreamsStatus] = []
    let plan: TopologyPlan
    private(set) var stores: MemberStores
    private(set) var records: [StreamsGroupRecord] = []
    private(set) var workCount = 0

    init(
        _ request: StreamsGroupHeartbeatRequest, in group: StreamsGroup, _ settings: StreamsGroupSettings,
        _ environment: any GroupEnvironment
    ) throws(GroupRefusal) {
        self.request = request
        self.group = group
        self.settings = settings
        owned = request.ownedTasks
        formerID = try Self.identify(request, in: group)
        former = group.members[formerID]
        member = former ?? StreamsMember()
        stores = group.sessions[request.memberID]?.stores ?? MemberStores()
        target = group.targets[formerID] ?? []
        targetEpoch = group.targetMetadata.assignmentEpoch
        if let topology = try Self.newTopology(request, in: group) {
            plan = TopologyPlan(topology, environment)
            records = [.topology(topology.value)]
        } else if let known = group.plan(in: environment) {
            plan = known
        } else {
            throw GroupRefusal(.fencedMemberEpoch, "The group has no topology. The member must rejoin.")
        }
        if request.isJoining { try checkJoin() } else { try checkEpochAndTasks() }
    }

    // MARK: Checks

    /// Returns the ID under which the group knows the sender, or the sender's own if it is new.
    static func identify(_ request: StreamsGroupHeartbeatRequest, in group: StreamsGroup) throws(GroupRefusal)
        -> String
    {
        let id = request.memberID
        guard let instance = request.instanceID, let holder = group.staticMembers[instance] else {
            if request.isJoining || request.instanceID == nil && group.members[id] != nil { return id }
            throw GroupMachine.unknown(id)
        }
        if ExactName(holder) == ExactName(id) { return id }
        let isReleased = group.members[holder]?.current.epoch == ConsumerMember.pausingEpoch
        if request.isJoining, isReleased, group.members[id] == nil { return holder }
        throw GroupRefusal(
            request.isJoining ? .unreleasedInstanceID : .fencedInstanceID,
            "Instance ID \(instance) belongs to member \(holder).")
    }

    /// Returns the request's topology if it replaces the group's.
    private static func newTopology(_ request: StreamsGroupHeartbeatRequest, in group: StreamsGroup)
        throws(GroupRefusal) -> StreamsTopology?
    {
        guard let sent = request.topology.map({ StreamsTopology($0) }) else { return nil }
        if let defect = sent.defect { throw GroupRefusal(.streamsInvalidTopology, defect) }
        if sent.value == group.topology?.value { return nil }
        guard let stored = group.topology, !group.isEmpty else { return sent }
        if sent.value.epoch < stored.value.epoch { return nil }
        throw GroupRefusal(
            .invalidRequest,
            "The group's members run another topology. Stop them all, and wait until the group is empty.")
    }

    private func checkJoin() throws(GroupRefusal) {
        if plan.isInvalid, let obstacle = plan.obstacle {
            throw GroupRefusal(.streamsInvalidTopology, obstacle.text)
        }
        if former == nil, group.members.count >= settings.maximumSize {
            throw GroupRefusal(
                .groupMaxSizeReached,
                "The streams group has reached its maximum size of \(settings.maximumSize).")
        }
    }

    private func checkEpochAndTasks() throws(GroupRefusal) {
        let (epoch, current) = (request.memberEpoch, member.current)
        let foreign = owned?.filter { !current.holds($0) }
        let hasMissedResponse =
            SerialNumber.precedes(epoch, current.epoch) && epoch == current.previousEpoch
            && foreign?.isEmpty == true
        guard epoch == current.epoch || hasMissedResponse else {
            throw GroupRefusal(
                .fencedMemberEpoch, "The member's epoch is \(current.epoch), not \(epoch). It must rejoin.")
        }
        if plan.obstacle == nil, foreign?.allSatisfy({ plan.contains($0.task) }) == false {
            throw GroupRefusal(.invalidRequest, "The member reports a task that the topology does not have.")
        }
    }

    // MARK: Decisions

    mutating func run(_ caller: GroupCaller, _ now: CoordinatorMoment) throws(GroupRefusal)
        -> StreamsGroupHeartbeatResponse
    {
        let verdict = try noteOrder(caller)
        if group.isEmpty {
            group.endOfInitialDelay = now.deadline(after: settings.initialDelay)
            group.closedStores.awaitProcesses(for: settings.initialDelay > 0 ? settings.session : 0, now)
        }
        if request.shutdownApplication {
            group.shutdownRequester = group.shutdownRequester ?? request.memberID
        }
        member.metadata.update(request, caller)
        if request.isJoining { group.closedStores.noteJoin(of: member.metadata.processID) }
        updateStores(version: caller.version, now)
        if caller.version > 0 { checkClientTags() }
        let (own, latest) = (member.metadata.topologyEpoch, plan.topology.value.epoch)
        if own < latest {
            statuses.append(
                StreamsStatus(.staleTopology, "The member has topology epoch \(own), the group \(latest)."))
        }
        let epoch = updateGroupEpoch()
        if isSuccessor { records += StreamsGroupRecord.removal(of: formerID) }
        if isSuccessor || member.metadata != former?.metadata {
            records.append(.member(request.memberID, member.metadata))
        }
        if isSuccessor { record(target, for: request.memberID) }
        if SerialNumber.precedes(targetEpoch, epoch) {
            if let reason = reasonToWait(now) {
                statuses.append(StreamsStatus(.assignmentDelayed, reason))
            } else {
                assign(changedTargets(now), epoch: epoch, now)
            }
        } else {
            continueMoves(now)
        }
        reconcile(verdict)
        beginLoading(now)
        return response(report: verdict.report)
    }

    private var isSuccessor: Bool { ExactName(formerID) != ExactName(request.memberID) }

    /// The group's members once the records are applied.
    private var members: NameDictionary<StreamsMember> {
        var all = group.members
        all[formerID] = nil
        all[request.memberID] = member
        return all
    }

    private mutating func updateStores(version: Int16, _ now: CoordinatorMoment) {
        let assigned = member.current.assigned
        let idleCount = StreamsLimits.idleOffsetCount / (group.members.count + 1)
        if stores.takeReport(request, version: version, assigned, plan, idleCount: idleCount) {
            group.hasNewStores = true
        }
        workCount += (request.taskOffsets?.count ?? 0) + stores.loadingCount
        let hasReport = request.taskOffsets != nil || request.taskEndOffsets != nil
        if hasReport { stores.findLaggingCopies(assigned, settings, now) }
        if stores.finishLoading(assigned, settings, now) { group.hasNewStores = true }
    }

    /// Begins to follow the stores of the tasks that the response adds.
    private mutating func beginLoading(_ now: CoordinatorMoment) {
        let before = isSuccessor ? [] : former?.current.assigned ?? []
        if member.current.assigned == before { return }
        for one in member.current.assigned where before.role(of: one.task) == nil {
            guard plan.topology.hasState(one.task) else { continue }
            let reopens =
                one.role == .active && !stores.reportsOffsets
                && group.closedStores.contains(one.task, of: member.metadata.processID)
            if !reopens { stores.beginLoading(one.task, now) }
        }
    }

    private mutating func checkClientTags() {
        let missing = settings.rackTags.filter { key in !member.metadata.clientTags.contains { $0.key == key }
        }
        if missing.isEmpty { return }
        let names = missing.map { "client.tag.\($0)" }.joined(separator: ", ")
        statuses.append(
            StreamsStatus(
                .missingClientTags, "Standbys are placed by tags that the member lacks. Set \(names)."))
    }

    private mutating func updateGroupEpoch() -> Int32 {
        var metadata = group.metadata
        metadata.metadataHash = plan.topicsHash
        metadata.validatedTopologyEpoch = plan.obstacle == nil ? plan.topology.value.epoch : -1
        metadata.lastAssignmentConfigs = settings.recorded
        if metadata != group.metadata || member.metadata.placement != former?.metadata.placement {
            metadata.epoch = group.nextEpoch
            records.append(.group(metadata))
        }
        return metadata.epoch
    }

    private func reasonToWait(_ now: CoordinatorMoment) -> String? {
        if now.monotonicMilliseconds < group.endOfInitialDelay {
            return "The first assignment waits for more members (streams.initial.rebalance.delay.ms)."
        }
        if group.closedStores.isAwaitingProcesses(now) {
            return "The first assignment waits for instances that have stopped with their stores"
                + " (streams.session.timeout.ms)."
        }
        let last = group.targetMetadata.assignmentTimestamp
        guard last > 0, (0..<settings.assignmentInterval).contains(now.age(of: last)) else { return nil }
        return "The next assignment is not due yet (streams.assignment.interval.ms)."
    }

    /// Computes the target assignment, and returns the parts that differ from the present one.
    private mutating func changedTargets(_ now: CoordinatorMoment) -> [(member: String, tasks: TaskSet)] {
        let all = members.sorted { ExactName($0.key) < ExactName($1.key) }
        var previous = group.targets
        if isSuccessor { previous[request.memberID] = target }
        var map = StoreMap(memberCount: all.count)
        for (number, (id, one)) in all.enumerated() {
            let isSender = ExactName(id) == ExactName(request.memberID)
            let own = isSender ? stores : group.sessions[id]?.stores ?? MemberStores()
            map.add(own, running: one.current.assigned, of: number)
            workCount += own.offsets.count
        }
        let processes = all.map(\.value.metadata.processID)
        if plan.obstacle == nil { group.closedStores.noteAssignment(to: NameSet(processes), plan, now) }
        map.add(group.closedStores, processes: processes)
        let targets = StickyTaskAssignor.assign(
            plan, to: all.map(\.value.metadata), previous: all.map { previous[$0.key] ?? [] }, stores: map,
            settings)
        workCount += targets.reduce(0) { $0 + 1 + $1.count }
        return zip(all.map(\.key), targets).filter { $1 != previous[$0] }
    }

    private mutating func assign(
        _ changes: [(member: String, tasks: TaskSet)], epoch: Int32, _ now: CoordinatorMoment
    ) {
        for (id, tasks) in changes {
            record(tasks, for: id)
            if ExactName(id) == ExactName(request.memberID) { target = tasks }
        }
        targetEpoch = epoch
        records.append(
            .targetEpoch(.init(assignmentEpoch: epoch, assignmentTimestamp: now.wallClockMilliseconds)))
    }

    /// Moves the tasks whose copies have caught up. The group epoch rises only together with the new target,
    /// because Java's members stop processing while their status says that an assignment is delayed.
    private mutating func continueMoves(_ now: CoordinatorMoment) {
        guard group.hasNewStores || group.lastReview?.warmupCount != settings.warmupCount, !isSuccessor,
            plan.obstacle == nil, reasonToWait(now) == nil
        else { return }
        if now.monotonicMilliseconds < group.lastReview?.nextTime ?? .min { return }
        group.lastReview = (settings.warmupCount, now.deadline(after: settings.assignmentInterval))
        workCount += group.targets.values.reduce(0) { $0 + 1 + $1.count }
        let changes = group.hasPendingMoves ? changedTargets(now) : []
        // The flag stays until the new target is appended.
        group.hasNewStores = !changes.isEmpty
        if changes.isEmpty { return }
        var metadata = group.metadata
        metadata.epoch = group.nextEpoch
        records.append(.group(metadata))
        assign(changes, epoch: metadata.epoch, now)
    }

    private mutating func record(_ tasks: TaskSet, for id: String) {
        let value = StreamsGroupTargetAssignmentMemberValue(
            activeTasks: tasks.lists(.active), standbyTasks: tasks.lists(.standby),
            warmupTasks: tasks.lists(.warmup))
        records.append(.target(member: id, value))
    }

    private func noteOrder(_ caller: GroupCaller) throws(GroupRefusal) -> HeartbeatOrder<TaskSet>.Verdict {
        let current = member.current
        // The report may be kept, so the client must not decide its size.
        let verdict = try group.sessions[request.memberID]?.order.note(
            epoch: request.memberEpoch, owned?.filter(current.holds), from: caller,
            stored: (current.epoch, current.previousEpoch, current.state == .unrevoked))
        return verdict ?? .init(highestEpoch: request.memberEpoch, report: owned, owned: owned)
    }

    private mutating func reconcile(_ verdict: HeartbeatOrder<TaskSet>.Verdict) {
        var current = member.current
        let hasMoved = member.metadata.processID != former?.metadata.processID
        if request.isJoining, hasMoved || current.epoch == ConsumerMember.pausingEpoch {
            // The member has restarted, perhaps in another process, so each task is checked again.
            current.assigned = []
            current.state = .unreleased
        }
        if !current.isReconciled(to: targetEpoch) { workCount += target.count }
        current.reconcile(to: target, epoch: targetEpoch, owned: verdict.owned) {
            group.isFree($0, for: formerID, in: member.metadata.processID)
        }
        if current == former?.current { return }
        current.previousEpoch = verdict.highestEpoch
        member.current = current
        records.append(.current(member: request.memberID, current.value))
    }

    private mutating func response(report: TaskSet?) -> StreamsGroupHeartbeatResponse {
        let (id, assigned) = (request.memberID, member.current.assigned)
        var response = StreamsGroupHeartbeatResponse(member: id, epoch: member.current.epoch)
        response.heartbeatIntervalMilliseconds = Int32(clamping: settings.heartbeat)
        response.acceptableRecoveryLag = settings.acceptableLag
        // While stores are loading, each heartbeat should bring the offsets.
        let interval = stores.loadingCount > 0 ? max(settings.heartbeat / 2, 1) : .max
        response.taskOffsetIntervalMilliseconds = Int32(clamping: min(interval, settings.taskOffsetInterval))
        response.status = (statuses + group.obstacles(plan)).map {
            .init(statusCode: $0.code.rawValue, statusDetail: $0.text)
        }
        let isNews = request.isJoining || assigned != former?.current.assigned
        let running = owned ?? report
        if isNews || running != nil {
            group.sessions[id]?.isConfirmed = !isNews && report != nil && running == assigned
        }
        if group.sessions[id]?.isConfirmed != true {
            response.activeTasks = assigned.lists(.active)
            response.standbyTasks = assigned.lists(.standby)
            response.warmupTasks = assigned.lists(.warmup)
            workCount += assigned.count
        }
        let epoch = group.endpoints.epoch(replacing: former, with: member, plan)
        response.endpointInformationEpoch = epoch
        if epoch != request.endpointInformationEpoch {
            response.partitionsByUserEndpoint = group.endpoints.rows(epoch: epoch, plan) {
                for one in group.members.values { workCount += 1 + one.current.assigned.count }
                return members
            }
        }
        return response
    }
}
