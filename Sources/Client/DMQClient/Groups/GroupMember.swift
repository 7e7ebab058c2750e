internal import Base
internal import KafkaProtocol
internal import NodeLinks
public import RecordFormat
internal import Transport

/// A member of a consumer group with the classic protocol. It has one user, which reads the assigned
/// partitions with a `Consumer`. `GroupConsumer` does that; `dmq consume` has a loop of its own:
///
///     var assigned = try await member.join(topics: ["events"])
///     while true {
///         if member.mustJoin() {
///             try await member.commit(positions, readBy: consumer)
///             assigned = try await member.join(topics: ["events"])
///         }
///         ...
///     }
///
/// | state | left when |
/// | --- | --- |
/// | outside | `join` is called |
/// | joining | the coordinator has received the assignment of the leader, or `leave` is called |
/// | member | the group rebalances, the coordinator has removed the member, or `leave` is called |
public final class GroupMember: GroupMembership, @unchecked Sendable {
    // @unchecked: everything that changes is inside `state` and `lastPoll`, which have locks.

    private struct State {
        var identity: GroupMemberIdentity
        var change = MembershipChange.rebalance
        /// The last assignment, for sticky assignors.
        var assigned: (partitions: Set<TopicPartition>, generation: Int32) = ([], -1)
        /// Counts calls of `leave`, which end a join.
        var leaveCount = 0
        var isJoining = false
        var heartbeat: GroupHeartbeat?
    }

    private let client: Client
    private let configuration: GroupConsumerConfiguration
    let coordinator: CoordinatorLink
    private let state: Locked<State>
    private let lastPoll = Locked<UInt64>(0)
    private let wake: @Sendable () -> Void

    private static let protocolType = "consumer"
    /// Rebalances can follow each other while members start; an unlimited number is a fault of the group.
    private static let joinLimit = 100

    /// - Parameter wake: called on the client's thread when the member has to join again.
    public init(
        _ client: Client, _ configuration: GroupConsumerConfiguration,
        wake: @escaping @Sendable () -> Void = {}
    ) {
        self.client = client
        self.configuration = configuration
        self.wake = wake
        coordinator = CoordinatorLink(client.core, .group(configuration.groupID))
        state = Locked(State(identity: GroupMemberIdentity(instanceID: configuration.instanceID)))
    }

    deinit {
        let (coordinator, heartbeat) = (coordinator, state.withLock { $0.heartbeat })
        _ = coordinator.core.lane.submit {
            heartbeat?.stop()
            coordinator.close()
        }
    }

    var releasesFirst: Bool { !configuration.isCooperative }
    var identity: GroupMemberIdentity { state.withLock { $0.identity } }

    // MARK: Joining

    private enum Outcome<Value: Sendable>: Sendable {
        case done(Value)
        /// Join again.
        case again
        /// Join again as a new member, or not at all.
        case lost(PartitionLoss)
        /// Join again with this member ID.
        case identified(String)

        /// The errors that have another outcome than the end of the call.
        init?(_ code: ErrorCode) {
            if let loss = PartitionLoss(code) {
                self = .lost(loss)
            } else if code == .rebalanceInProgress {
                self = .again
            } else {
                return nil
            }
        }
    }

    /// Joins the group, or takes part in its next rebalance. Waits until all members have joined.
    /// - Returns: the assigned partitions with their committed offsets; nil for partitions without one.
    /// - Throws: `closed` if `leave` is called in the meantime.
    public func join(topics: [String]) async throws(ClientError) -> [TopicPartition: Offset?] {
        guard case .partitions(let partitions) = try await synchronize(topics: topics, owned: []) else {
            throw .memberReplaced(group: configuration.groupID, instanceID: configuration.instanceID ?? "")
        }
        let committed = try await GroupOffsets(client, self, configuration).committed(partitions)
        return Dictionary(
            partitions.map { ($0, committed[$0]?.offset) }, uniquingKeysWith: { first, _ in first })
    }

    func synchronize(
        topics: [String], owned: Set<TopicPartition>
    ) async throws(ClientError) -> GroupAssignment {
        if !owned.isEmpty, let loss = state.withLock({ $0.change.loss }) { return .lost(loss) }
        endHeartbeat()
        let leaveCount = state.withLock { state in
            state.isJoining = true
            return state.leaveCount
        }
        defer { state.withLock { $0.isJoining = false } }
        for _ in 0..<Self.joinLimit {
            if state.withLock({ $0.leaveCount }) != leaveCount { throw .closed }
            let outcome: Outcome<Set<TopicPartition>>
            switch try await enter(topics, owned) {
            case .identified(let id): outcome = .identified(id)
            case .again: outcome = .again
            case .lost(let loss): outcome = .lost(loss)
            case .done(let joined): outcome = try await receiveAssignment(joined)
            }
            switch outcome {
            case .done(let partitions):
                beginHeartbeat(partitions)
                return .partitions(partitions)
            case .again: continue
            case .identified(let id): state.withLock { $0.identity.memberID = id }
            case .lost(let loss):
                forget()
                if !owned.isEmpty || loss == .replaced { return .lost(loss) }
            }
        }
        throw .refused(
            broker: "", api: .joinGroup, subject: "group \(configuration.groupID)",
            code: .rebalanceInProgress, message: "the group does not stop rebalancing")
    }

    private func forget() {
        state.withLock { state in
            state.identity.memberID = ""
            state.identity.generation = -1
        }
    }

    private struct Joined: Sendable {
        let protocolName: String?
        /// Empty unless this member is the leader, which assigns the partitions.
        let members: [JoinGroupResponse.JoinGroupResponseMember]
    }

    /// Asks the coordinator. A rebalance may take until all members have joined.
    private func ask<Request: RequestMessage, Value: Sendable>(
        _ request: Request, code: @escaping @Sendable (Request.Response) -> ErrorCode,
        _ read: @escaping @Sendable (Request.Response) -> Outcome<Value>
    ) async throws(ClientError) -> Outcome<Value> {
        let (coordinator, subject) = (coordinator, "group \(configuration.groupID)")
        let rebalanceTimeout = Int64(configuration.pollMilliseconds)
        let limits = CallLimits(
            milliseconds: rebalanceTimeout + client.configuration.apiMilliseconds,
            requestMilliseconds: rebalanceTimeout + client.configuration.requestMilliseconds)
        return try await client.perform { _, completion in
            coordinator.call(request, limits: limits, code: code) { result in
                completion(
                    result.flatMap { answer in
                        let code = code(answer.body)
                        if let outcome = Outcome<Value>(code) { return .success(outcome) }
                        if code == .none || code == .memberIDRequired { return .success(read(answer.body)) }
                        return .failure(
                            .refused(
                                broker: answer.node, api: Request.apiKey, subject: subject,
                                code: code,
                                message: nil))
                    })
            }
        }
    }

    private func enter(
        _ topics: [String], _ owned: Set<TopicPartition>
    ) async throws(ClientError) -> Outcome<Joined> {
        let (identity, assigned) = state.withLock { ($0.identity, $0.assigned) }
        var protocols: [JoinGroupRequest.JoinGroupRequestProtocol] = []
        for assignor in configuration.assignors {
            let subscription = GroupSubscription(
                topics: topics, owned: assignor == .sticky ? assigned.partitions : owned,
                generation: assigned.generation)
            protocols.append(
                .init(name: assignor.rawValue, metadata: try subscription.encoded(for: assignor)))
        }
        let request = JoinGroupRequest(
            groupID: configuration.groupID, sessionTimeoutMilliseconds: configuration.sessionMilliseconds,
            rebalanceTimeoutMilliseconds: configuration.pollMilliseconds, memberID: identity.memberID,
            groupInstanceID: identity.instanceID, protocolType: Self.protocolType, protocols: protocols)
        return try await ask(request, code: { $0.errorCode }) { [state] response in
            if response.errorCode == .memberIDRequired { return .identified(response.memberID) }
            state.withLock { state in
                state.identity.memberID = response.memberID
                state.identity.generation = response.generationID
            }
            let assigns = response.leader == response.memberID && !response.skipAssignment
            return .done(
                Joined(protocolName: response.protocolName, members: assigns ? response.members : []))
        }
    }

    /// Sends the assignment if this member is the leader, and receives its own one.
    private func receiveAssignment(_ joined: Joined) async throws(ClientError) -> Outcome<Set<TopicPartition>>
    {
        let identity = identity
        let request = SyncGroupRequest(
            groupID: configuration.groupID, generationID: identity.generation, memberID: identity.memberID,
            groupInstanceID: identity.instanceID, protocolType: Self.protocolType,
            protocolName: joined.protocolName, assignments: try await assignments(joined))
        return try await ask(request, code: { $0.errorCode }) { response in
            // A group with more members than partitions has empty assignments.
            let assignment = try? ConsumerProtocolAssignment(
                decodingVersioned: response.assignment.span.bytes)
            return .done(
                Set(
                    (assignment?.assignedPartitions ?? []).flatMap { topic in
                        topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
                    }))
        }
    }

    private func assignments(
        _ joined: Joined
    ) async throws(ClientError) -> [SyncGroupRequest.SyncGroupRequestAssignment] {
        if joined.members.isEmpty { return [] }
        guard let assignor = joined.protocolName.flatMap({ PartitionAssignor(rawValue: $0) }) else {
            throw .malformed(
                node: "", api: .joinGroup,
                reason:
                    "the group uses \(joined.protocolName ?? "no assignor"), which this member does not have")
        }
        let subscribers = joined.members.map {
            GroupSubscription(decoding: $0.metadata, for: assignor).subscriber(
                $0.memberID, $0.groupInstanceID)
        }
        let names = subscribers.reduce(into: NameSet()) { $0.formUnion($1.topics) }
        var counts: NameDictionary<Int> = [:]
        for (name, topic) in try await Admin(client).describeTopics(names.sorted()) {
            if case .success(let topic) = topic { counts[name] = topic.partitions.count }
        }
        return assignor.assign(subscribers, counts).map { id, partitions in
            let topics = NameDictionary(grouping: partitions, by: \.topic).sorted { $0.key < $1.key }
            let assignment = ConsumerProtocolAssignment(
                assignedPartitions: topics.map {
                    .init(topic: $0, partitions: $1.map(\.partition).sorted())
                })
            // Names from the metadata and partition numbers fit every version.
            return .init(memberID: id, assignment: (try? assignment.encodedVersioned(0)) ?? [])
        }
    }

    // MARK: Membership

    /// Whether the member has to commit its offsets and call `join` again. Must be called at least every
    /// `pollMilliseconds`.
    public func mustJoin() -> Bool { poll() != .none }

    private func poll() -> MembershipChange { poll(now: client.core.lane.timeSource.monotonicNanoseconds()) }

    func poll(now: UInt64) -> MembershipChange {
        lastPoll.withLock { $0 = now }
        return state.withLock { $0.change }
    }

    private func beginHeartbeat(_ partitions: Set<TopicPartition>) {
        _ = poll()
        let heartbeat = state.withLock { state in
            let heartbeat = GroupHeartbeat(coordinator, configuration, state.identity, lastPoll: lastPoll) {
                [weak self] in self?.recordChange($0)
            }
            state.change = .none
            state.assigned = (partitions, state.identity.generation)
            state.heartbeat = heartbeat
            return heartbeat
        }
        _ = client.core.lane.submit { heartbeat.start() }
    }

    private func endHeartbeat() {
        let heartbeat = state.withLock { $0.heartbeat.take() }
        _ = client.core.lane.submit { heartbeat?.stop() }
    }

    /// Records a membership change that a heartbeat or a commit reported.
    private func recordChange(_ change: MembershipChange) {
        let isNew = state.withLock { $0.change.mergeChange(change) }
        if case .lost(let loss) = change {
            // The other members get the partitions at once, and not after the session time-out.
            if loss == .readerTooSlow { sendLeave(identity) }
            forget()
        }
        if isNew { wake() }
    }

    func requestRebalance() { recordChange(.rebalance) }

    func lose(_ loss: PartitionLoss) {
        endHeartbeat()
        recordChange(.lost(loss))
    }

    func confirm(_ owned: Set<TopicPartition>, hasReleased: Bool) {
        // The partitions that this member has released are assigned in another rebalance (KIP-429).
        if hasReleased { requestRebalance() }
    }

    /// Commits offsets: for each partition the offset of the next record to read. If the member has lost its
    /// partitions in the meantime, nothing is committed, and `mustJoin` returns true.
    public func commit(_ offsets: [TopicPartition: Offset]) async throws(ClientError) {
        try await commit(groupOffsets: offsets.mapValues { GroupOffset(offset: $0) })
    }

    /// Commits offsets with the leader epochs of the records before them, so that the partition's next reader
    /// can detect a truncation (KIP-320). Call it before `consumer` gets another assignment.
    public func commit(
        _ offsets: [TopicPartition: Offset], readBy consumer: Consumer
    ) async throws(ClientError) {
        try await commit(groupOffsets: consumer.commits(offsets))
    }

    private func commit(groupOffsets: [TopicPartition: GroupOffset]) async throws(ClientError) {
        do throws(ClientError) {
            try await GroupOffsets(client, self, configuration).commit(groupOffsets)
        } catch {
            if error.code == .rebalanceInProgress { return requestRebalance() }
            guard let loss = error.code.flatMap({ PartitionLoss($0) }) else { throw error }
            lose(loss)
        }
    }

    /// Whether `join` waits for the other members.
    public var isJoining: Bool { state.withLock { $0.isJoining } }

    func interrupt() {
        state.withLock { $0.leaveCount += 1 }
        let coordinator = coordinator
        _ = coordinator.core.lane.submit { coordinator.interrupt() }
    }

    /// Leaves the group, so that the other members get the partitions at once. Commit before. A `join` in
    /// progress throws `closed`. A static member keeps its partitions until the session time-out.
    public func leave() async {
        interrupt()
        endHeartbeat()
        let identity = state.withLock { state in
            state.change = .rebalance
            return state.identity
        }
        forget()
        await withCheckedContinuation { continuation in
            sendLeave(identity) { continuation.resume() }
        }
    }

    /// If it fails, the coordinator removes the member after the session time-out.
    private func sendLeave(
        _ identity: GroupMemberIdentity, _ completion: @escaping @Sendable () -> Void = {}
    ) {
        if identity.memberID.isEmpty || identity.instanceID != nil { return completion() }
        let request = LeaveGroupRequest(
            groupID: configuration.groupID, memberID: identity.memberID,
            members: [.init(memberID: identity.memberID)])
        let (coordinator, milliseconds) = (coordinator, client.configuration.unavailableMilliseconds)
        let isTaken = coordinator.core.lane.submit {
            coordinator.call(
                request,
                adapt: { request, version in
                    // Version 3 and later can remove several members.
                    if version >= 3 { request.memberID = "" } else { request.members = [] }
                }, limits: CallLimits(milliseconds: milliseconds), code: { $0.errorCode }
            ) { _ in completion() }
        }
        if !isTaken { completion() }
    }
}
