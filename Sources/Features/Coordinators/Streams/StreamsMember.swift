internal import Base
internal import KafkaProtocol

/// A member of a streams group, which is one thread of an application, as its records describe it.
struct StreamsMember: Equatable {
    var metadata = StreamsGroupMemberMetadataValue()
    var current = TaskAssignment()
}

/// The tasks that a member has now, and its progress towards the target assignment.
struct TaskAssignment: Equatable {
    enum State: Int8 {
        case stable = 1
        /// The member has yet to confirm that it has stopped the tasks in `revoking`.
        case unrevoked
        /// The member waits for tasks that other members still hold.
        case unreleased
    }

    var epoch: Int32 = 0
    var previousEpoch: Int32 = 0
    var state = State.stable
    var assigned: TaskSet = []
    var revoking: TaskSet = []
    /// The epoch in which the member got each of its active tasks.
    private(set) var heldSince: [StreamsTask: Int32] = [:]

    init() {}

    init(_ value: StreamsGroupCurrentMemberAssignmentValue) {
        epoch = value.memberEpoch
        previousEpoch = value.previousMemberEpoch
        assigned = TaskSet(active: value.activeTasks, standby: value.standbyTasks, warmup: value.warmupTasks)
        revoking = TaskSet(
            active: value.activeTasksPendingRevocation, standby: value.standbyTasksPendingRevocation,
            warmup: value.warmupTasksPendingRevocation)
        state = State(rawValue: value.state) ?? .unreleased
        for list in value.activeTasks + value.activeTasksPendingRevocation {
            let epochs = list.assignmentEpochs ?? []
            for (place, partition) in list.partitions.enumerated() {
                heldSince[StreamsTask(list.subtopologyID, partition)] =
                    place < epochs.count ? epochs[place] : epoch
            }
        }
    }

    var value: StreamsGroupCurrentMemberAssignmentValue {
        typealias List = StreamsGroupCurrentMemberAssignmentValue.TaskIDs
        func dated(_ list: List) -> List {
            var result = list
            result.assignmentEpochs = list.partitions.map {
                heldSince[StreamsTask(list.subtopologyID, $0)] ?? epoch
            }
            return result
        }
        return StreamsGroupCurrentMemberAssignmentValue(
            memberEpoch: epoch, previousMemberEpoch: previousEpoch, state: state.rawValue,
            activeTasks: assigned.lists(.active).map(dated), standbyTasks: assigned.lists(.standby),
            warmupTasks: assigned.lists(.warmup),
            activeTasksPendingRevocation: revoking.lists(.active).map(dated),
            standbyTasksPendingRevocation: revoking.lists(.standby),
            warmupTasksPendingRevocation: revoking.lists(.warmup))
    }

    /// Whether the member may run a task in this role. It is not told to stop a copy whose role changes, so
    /// it may have a standby or warm-up of each of its tasks.
    func holds(_ one: TaskCopy) -> Bool {
        if one.role == .active { return assigned.contains(one) || revoking.contains(one) }
        return assigned.role(of: one.task) != nil || revoking.role(of: one.task) != nil
    }

    func isReconciled(to targetEpoch: Int32) -> Bool { state == .stable && epoch == targetEpoch }

    /// Takes the next step towards the target. The member first stops the tasks that it loses. Then it gets
    /// the target's epoch, and each new task as soon as that is free. A task changes its role in one step,
    /// because the member would close its stores after an assignment without it.
    ///
    /// - Parameter owned: the tasks that the member runs; nil if it has not reported them.
    mutating func reconcile(
        to target: TaskSet, epoch targetEpoch: Int32, owned: TaskSet?, isFree: (TaskCopy) -> Bool
    ) {
        if isReconciled(to: targetEpoch) || awaitsRevocation(owned) { return }
        // The new epoch fences late commits for the tasks that the member has just released.
        if !revoking.isEmpty, SerialNumber.precedes(epoch, targetEpoch) {
            epoch = SerialNumber.next(after: epoch)
        }
        revoking = []
        for one in assigned.subtracting(target) {
            let role = target.role(of: one.task)
            // The copy goes on reading the changelog until the active task is free.
            if role == .active { continue }
            assigned.remove(one)
            if let role { assigned.insert(TaskCopy(task: one.task, role: role)) }
            if role == nil || one.role == .active { revoking.insert(one) }
        }
        if awaitsRevocation(owned) {
            state = .unrevoked
            return
        }
        revoking = []
        epoch = SerialNumber.later(epoch, targetEpoch)
        for one in target.subtracting(assigned) where isFree(one) {
            assigned.insert(one)
            guard one.role == .active else { continue }
            heldSince[one.task] = epoch
            for role in [TaskCopy.Role.standby, .warmup] {
                assigned.remove(TaskCopy(task: one.task, role: role))
            }
        }
        state = target.isSubset(of: assigned) ? .stable : .unreleased
    }

    /// A report that lacks tasks which the member keeps is late, or the member is still starting an earlier
    /// assignment. Either way it may run the revoked tasks, and will report again.
    private func awaitsRevocation(_ owned: TaskSet?) -> Bool {
        if revoking.isEmpty { return false }
        guard let owned else { return true }
        let runsRevoked = revoking.contains { one in
            assigned.role(of: one.task) == nil ? owned.role(of: one.task) != nil : owned.contains(one)
        }
        return runsRevoked || !assigned.withWarmupsAsStandbys.isSubset(of: owned.withWarmupsAsStandbys)
    }
}

extension StreamsGroupMemberMetadataValue {
    /// Takes the fields of a heartbeat. Except in a join, an absent field means that nothing has changed.
    mutating func update(_ request: StreamsGroupHeartbeatRequest, _ caller: GroupCaller) {
        if let topology = request.topology {
            self = Self(instanceID: request.instanceID, topologyEpoch: topology.epoch)
        }
        clientID = caller.clientID
        clientHost = caller.clientHost
        rackID = request.rackID ?? rackID
        processID = request.processID ?? processID
        if request.rebalanceTimeoutMilliseconds >= 0 {
            rebalanceTimeoutMilliseconds = request.rebalanceTimeoutMilliseconds
        }
        if let endpoint = request.userEndpoint {
            userEndpoint = .init(host: endpoint.host, port: endpoint.port)
        }
        if let tags = request.clientTags {
            clientTags = tags.sorted { $0.key < $1.key }.map { .init(key: $0.key, value: $0.value) }
        }
    }

    /// The fields whose change needs a new assignment.
    var placement: Self {
        Self(rackID: rackID, topologyEpoch: topologyEpoch, processID: processID, clientTags: clientTags)
    }
}
