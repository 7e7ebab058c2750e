internal import Base
internal import KafkaProtocol
internal import Transport

/// Sends the heartbeats of a member of a classic group until it is stopped, or the member has lost its place.
/// On the client's lane.
final class GroupHeartbeat: @unchecked Sendable {
    // @unchecked: everything that changes is touched on the client's lane only.

    private let coordinator: CoordinatorLink
    private let configuration: GroupConsumerConfiguration
    private let identity: GroupMemberIdentity
    /// When the reader has last shown that it is alive.
    private let lastPoll: Locked<UInt64>
    private let changed: @Sendable (MembershipChange) -> Void
    private var timer: TimerID?
    private var isStopped = false

    /// - Parameter changed: called on the lane when the group rebalances, and when the member has lost its
    ///   place.
    init(
        _ coordinator: CoordinatorLink, _ configuration: GroupConsumerConfiguration,
        _ identity: GroupMemberIdentity, lastPoll: Locked<UInt64>,
        _ changed: @escaping @Sendable (MembershipChange) -> Void
    ) {
        self.coordinator = coordinator
        self.configuration = configuration
        self.identity = identity
        self.lastPoll = lastPoll
        self.changed = changed
    }

    private var lane: Lane { coordinator.core.lane }

    func start() {
        if isStopped { return }
        timer = lane.schedule(afterMilliseconds: configuration.heartbeatMilliseconds) { [weak self] in
            self?.beat()
        }
    }

    func stop() {
        isStopped = true
        if let timer { lane.cancel(timer) }
        timer = nil
    }

    private func beat() {
        timer = nil
        if isStopped { return }
        if lane.isOver(configuration.pollMilliseconds, since: lastPoll.withLock { $0 }) {
            return lose(.readerTooSlow)
        }
        let request = HeartbeatRequest(
            groupID: configuration.groupID, generationID: identity.generation, memberID: identity.memberID,
            groupInstanceID: identity.instanceID)
        coordinator.call(
            request, limits: CallLimits(milliseconds: Int64(configuration.sessionMilliseconds)),
            code: { $0.errorCode }
        ) { [weak self] result in
            guard let self, !isStopped else { return }
            switch result {
            case .failure: lose(.sessionExpired)
            case .success(let answer):
                if let loss = PartitionLoss(answer.body.errorCode) { return lose(loss) }
                // The member keeps its place in the group until it joins again.
                if answer.body.errorCode == .rebalanceInProgress { changed(.rebalance) }
                start()
            }
        }
    }

    private func lose(_ loss: PartitionLoss) {
        stop()
        changed(.lost(loss))
    }
}

extension Lane {
    /// Whether a time has passed since a moment of the monotonic clock.
    func isOver(_ milliseconds: Int32, since start: UInt64) -> Bool {
        now > start && now - start >= UInt64.nanoseconds(milliseconds: milliseconds)
    }
}
