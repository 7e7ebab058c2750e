internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import SystemIO
internal import Transport

/// A member of a group whose coordinator assigns the partitions (KIP-848).
///
/// Heartbeats carry everything: the subscription, the partitions that the member reads, and in the responses
/// those that it is to read. One heartbeat is in flight at a time.
///
/// | state | meaning | left when |
/// | --- | --- | --- |
/// | outside | no member epoch | `synchronize` is called |
/// | joining | the first heartbeat is in flight, with epoch 0 | the coordinator has sent an epoch |
/// | member | heartbeats go on | the coordinator or the member ends it |
final class CoordinatedMember: GroupMembership, @unchecked Sendable {
    // @unchecked: `state` and `lastPoll` have locks; the rest is touched on the client's lane only.

    private struct State {
        var identity: GroupMemberIdentity
        var change = MembershipChange.rebalance
        /// The partitions that the coordinator has assigned last, by topic ID.
        var target: [TopicID: [Int32]] = [:]
        /// Counts calls of `leave`, which end waiting.
        var leaveCount = 0
    }

    private typealias Joined = (Result<Void, ClientError>) -> Void

    private let client: Client
    private let configuration: GroupConsumerConfiguration
    let coordinator: CoordinatorLink
    private let state: Locked<State>
    private let lastPoll = Locked<UInt64>(0)
    private let wake: @Sendable () -> Void

    // On the lane.
    private var topics: [String] = []
    private var owned: [TopicID: [Int32]] = [:]
    /// The coordinator does not know `topics` or `owned` yet.
    private var hasNewTopics = false
    private var hasNewOwned = false
    private var isBeating = false
    private var timer: TimerID?
    private var pauseMilliseconds: Int64 = 3_000
    /// Callers that wait for a heartbeat with the latest topics.
    private var waiting: [Joined] = []

    private static let joiningEpoch: Int32 = 0
    private static let leavingEpoch: Int32 = -1
    /// The epoch with which a static member leaves for a time.
    private static let pausingEpoch: Int32 = -2

    /// - Parameter wake: called on the client's thread when the member has to synchronize.
    init(_ client: Client, _ configuration: GroupConsumerConfiguration, wake: @escaping @Sendable () -> Void)
    {
        self.client = client
        self.configuration = configuration
        self.wake = wake
        coordinator = CoordinatorLink(client.core, .group(configuration.groupID))
        state = Locked(State(identity: GroupMemberIdentity(instanceID: configuration.instanceID)))
    }

    deinit {
        let coordinator = coordinator
        _ = coordinator.core.lane.submit { coordinator.close() }
    }

    var releasesFirst: Bool { false }
    var identity: GroupMemberIdentity { state.withLock { $0.identity } }
    private var lane: Lane { client.core.lane }

    func poll(now: UInt64) -> MembershipChange {
        lastPoll.withLock { $0 = now }
        return state.withLock { $0.change }
    }

    // MARK: Rebalances

    func synchronize(
        topics: [String], owned: Set<TopicPartition>
    ) async throws(ClientError) -> GroupAssignment {
        if let loss = beginSynchronizing(owned) { return .lost(loss) }
        let _: Bool = try await client.perform { [self] _, completion in
            let isMember = identity.generation > Self.joiningEpoch
            if isMember && self.topics == topics { return completion(.success(true)) }
            self.topics = topics
            hasNewTopics = true
            waiting.append { completion($0.map { true }) }
            beatNow()
        }
        if let loss = state.withLock({ $0.change.loss }) { return .lost(loss) }
        return .partitions(try await namedTarget(topics))
    }

    /// - Returns: a loss that the reader does not know yet.
    private func beginSynchronizing(_ owned: Set<TopicPartition>) -> PartitionLoss? {
        _ = poll(now: lane.timeSource.monotonicNanoseconds())
        return state.withLock { state in
            if let loss = state.change.loss, !owned.isEmpty { return loss }
            state.change = .none
            return nil
        }
    }

    /// How often the names of new topics are looked up. Brokers learn about a topic within milliseconds.
    private static let nameAttempts = 10

    /// The target assignment with names instead of topic IDs.
    private func namedTarget(_ topics: [String]) async throws(ClientError) -> Set<TopicPartition> {
        for _ in 0..<Self.nameAttempts {
            let target = state.withLock { $0.target }
            if target.isEmpty { return [] }
            var names: [TopicID: String] = [:]
            for (name, topic) in try await Admin(client).describeTopics(topics) {
                if case .success(let topic) = topic { names[topic.id] = name }
            }
            if target.keys.allSatisfy({ names[$0] != nil }) {
                return Set(
                    target.flatMap { id, partitions in
                        partitions.map { TopicPartition(topic: names[id] ?? "", partition: $0) }
                    })
            }
            let _: Bool = try await client.perform { core, completion in
                core.retry(afterMilliseconds: core.configuration.backoffMilliseconds) {
                    completion(.success(true))
                } closed: {
                    completion(.failure(.closed))
                }
            }
        }
        throw .unknownPartition(
            topic: topics.joined(separator: ", "), partition: nil,
            reason: "the group has an assigned topic that no broker knows")
    }

    func confirm(_ owned: Set<TopicPartition>, hasReleased: Bool) async throws(ClientError) {
        var ids: [String: TopicID] = [:]
        let names = Set(owned.map(\.topic)).sorted()
        if !names.isEmpty {
            for (name, topic) in try await Admin(client).describeTopics(names) {
                if case .success(let topic) = topic { ids[name] = topic.id }
            }
        }
        var byID: [TopicID: [Int32]] = [:]
        for partition in owned {
            byID[ids[partition.topic] ?? TopicID.none, default: []].append(partition.partition)
        }
        byID[TopicID.none] = nil
        let confirmed = byID.mapValues { $0.sorted() }
        _ = lane.submit { [self] in
            self.owned = confirmed
            hasNewOwned = true
            beatNow()
        }
    }

    func requestRebalance() { recordChange(.rebalance) }

    func lose(_ loss: PartitionLoss) {
        forget()
        recordChange(.lost(loss))
    }

    private func forget() {
        state.withLock { state in
            state.identity.generation = -1
            state.target = [:]
        }
    }

    private func recordChange(_ change: MembershipChange) {
        let isNew = state.withLock { $0.change.mergeChange(change) }
        if isNew { wake() }
    }

    // MARK: Heartbeats, on the lane

    private func beatNow() {
        if let timer { lane.cancel(timer) }
        timer = nil
        if !isBeating { beat() }
    }

    private func schedule() {
        timer = lane.schedule(afterMilliseconds: pauseMilliseconds) { [weak self] in self?.beat() }
    }

    private func beat() {
        timer = nil
        let known = identity
        let isJoining = known.generation <= Self.joiningEpoch
        if isJoining && waiting.isEmpty { return }
        if !isJoining, lane.isOver(configuration.pollMilliseconds, since: lastPoll.withLock({ $0 })) {
            // The other members get the partitions at once, and not after the session time-out.
            sendLeave(known)
            return lose(.readerTooSlow)
        }
        if known.memberID.isEmpty {
            let (high, low) = SystemRandom.identifier()
            state.withLock { $0.identity.memberID = UniqueID(high: high, low: low).description }
        }
        isBeating = true
        let leaveCount = state.withLock { $0.leaveCount }
        let told = waiting
        waiting = []
        let request = request(isJoining: isJoining)
        (hasNewTopics, hasNewOwned) = (false, false)
        let limits = CallLimits(
            milliseconds: isJoining
                ? client.configuration.apiMilliseconds : Int64(configuration.sessionMilliseconds))
        coordinator.call(request, limits: limits, code: { $0.errorCode }) { [weak self] result in
            guard let self else { return told.forEach { $0(.failure(.closed)) } }
            isBeating = false
            if state.withLock({ $0.leaveCount }) == leaveCount {
                handleHeartbeatResult(result, isJoining: isJoining, told)
            } else {
                told.forEach { $0(.failure(.closed)) }
            }
            if !waiting.isEmpty { beatNow() }
        }
    }

    /// After the first heartbeat, a subscription that has not changed is left out. The partitions are always
    /// there: with them a coordinator accepts the heartbeat of a member that has missed the last response.
    private func request(isJoining: Bool) -> ConsumerGroupHeartbeatRequest {
        let identity = identity
        var request = ConsumerGroupHeartbeatRequest(
            groupID: configuration.groupID, memberID: identity.memberID,
            memberEpoch: isJoining ? Self.joiningEpoch : identity.generation, instanceID: identity.instanceID)
        if isJoining {
            request.rebalanceTimeoutMilliseconds = configuration.pollMilliseconds
            request.serverAssignor = configuration.serverAssignor
            request.topicPartitions = []
            owned = [:]
        } else {
            request.topicPartitions = owned.map { .init(topicID: $0, partitions: $1) }
        }
        if isJoining || hasNewTopics { request.subscribedTopicNames = topics }
        return request
    }

    private func handleHeartbeatResult(
        _ result: Result<Answer<ConsumerGroupHeartbeatResponse>, ClientError>, isJoining: Bool,
        _ told: [Joined]
    ) {
        let body: ConsumerGroupHeartbeatResponse
        switch result {
        case .failure(let error):
            if !isJoining { lose(.sessionExpired) }
            return told.forEach { $0(.failure(error)) }
        case .success(let answer):
            body = answer.body
            if let loss = PartitionLoss(body.errorCode) {
                lose(loss)
                return told.forEach { $0(.success(())) }
            }
            if body.errorCode != .none {
                let error = ClientError.refused(
                    broker: answer.node, api: .consumerGroupHeartbeat, subject: "\(coordinator.key)",
                    code: body.errorCode, message: body.errorMessage)
                if !isJoining { lose(.removed) }
                return told.forEach { $0(.failure(error)) }
            }
        }
        pauseMilliseconds = Int64(max(body.heartbeatIntervalMilliseconds, 1))
        let hasNewTarget = state.withLock { state in
            state.identity.generation = body.memberEpoch
            if let id = body.memberID, !id.isEmpty { state.identity.memberID = id }
            guard let assignment = body.assignment else { return false }
            let target = Dictionary(
                assignment.topicPartitions.map { ($0.topicID, $0.partitions.sorted()) },
                uniquingKeysWith: { first, _ in first })
            defer { state.target = target }
            return state.target != target
        }
        if hasNewTarget && told.isEmpty { recordChange(.rebalance) }
        told.forEach { $0(.success(())) }
        if hasNewTopics || hasNewOwned { beatNow() } else { schedule() }
    }

    // MARK: Leaving

    func interrupt() {
        state.withLock { $0.leaveCount += 1 }
        let coordinator = coordinator
        _ = lane.submit { coordinator.interrupt() }
    }

    func leave() async {
        interrupt()
        let identity = state.withLock { state in
            state.change = .rebalance
            return state.identity
        }
        forget()
        await withCheckedContinuation { continuation in
            let isTaken = lane.submit { [self] in
                if let timer { lane.cancel(timer) }
                timer = nil
                sendLeave(identity) { continuation.resume() }
            }
            if !isTaken { continuation.resume() }
        }
    }

    /// If it fails, the coordinator removes the member after the session time-out. On the lane.
    private func sendLeave(_ identity: GroupMemberIdentity, _ completion: @escaping () -> Void = {}) {
        if identity.generation <= Self.joiningEpoch { return completion() }
        let request = ConsumerGroupHeartbeatRequest(
            groupID: configuration.groupID, memberID: identity.memberID,
            memberEpoch: identity.instanceID == nil ? Self.leavingEpoch : Self.pausingEpoch,
            instanceID: identity.instanceID)
        coordinator.call(
            request, limits: CallLimits(milliseconds: client.configuration.unavailableMilliseconds),
            code: { $0.errorCode }
        ) { _ in completion() }
    }
}
