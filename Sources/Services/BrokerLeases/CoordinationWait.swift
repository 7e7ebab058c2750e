internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO
internal import Transport

/// A pending request about leases or keys, which may wait on the lane of its connection.
///
/// The controller always responds at once. This node watches its own copy of the metadata to decide when to
/// retry, so a waiting request costs the controller nothing and survives a controller failover.
///
/// | controller's response | action until the time-out |
/// | --- | --- |
/// | another session holds the lease, or the keys are unchanged | retry after a change |
/// | there is no active controller | retry after a delay, for some seconds at least |
/// | any other | pass it to the client |
final class CoordinationWait: TimerHandler, @unchecked Sendable {
    // @unchecked: touched on the lane of the connection only.

    private let request: CoordinateRequest
    private let operation: CoordinateOperation?
    private let context: RequestContext
    private let deadline: UInt64
    /// The deadline for finding an active controller.
    private let searchDeadline: UInt64
    private var isAsking = false
    private var isOver = false
    /// Something has changed since the controller was asked.
    private var hasChanges = false
    private var timer: TimerID?

    /// As long as a reader of records may wait.
    private static let longestMilliseconds: Int32 = 30_000
    /// An election takes less than a second.
    private static let searchMilliseconds: Int64 = 5_000
    private static let retryMilliseconds: Int64 = 100

    init(_ request: CoordinateRequest, _ context: RequestContext) {
        self.request = request
        self.context = context
        operation = CoordinateOperation(rawValue: request.operation)
        let longestWait = min(max(request.maxWaitMilliseconds, 0), Self.longestMilliseconds)
        let lane = context.core.lane
        deadline = lane.moment(afterMilliseconds: Int64(longestWait))
        searchDeadline = max(deadline, lane.moment(afterMilliseconds: Self.searchMilliseconds))
    }

    private var lane: Lane { context.core.lane }

    func begin() {
        // Before the first question: a change that comes beside it is not missed.
        context.broker.service(LeaseService.self).add(self)
        ask()
    }

    private func ask() {
        isAsking = true
        hasChanges = false
        CoordinationClient(broker: context.broker).submit(request) { [self] in handleResponse($0) }
    }

    private func handleResponse(_ response: CoordinateResponse) {
        isAsking = false
        if isOver { return }
        let isLeaderless = response.errorCode == .notController && !request.isForwarded
        let end = isLeaderless ? searchDeadline : deadline
        if lane.now >= end || !(isLeaderless || isWorthWaiting(response)) { return finish(response) }
        if hasChanges { return ask() }
        let pause = isLeaderless ? Self.retryMilliseconds : silenceMilliseconds
        timer = lane.schedule(at: min(lane.moment(afterMilliseconds: pause), end), self)
    }

    private func finish(_ response: CoordinateResponse) {
        isOver = true
        if let timer { lane.cancel(timer) }
        context.broker.service(LeaseService.self).remove(self)
        context.noteCoordination(request, response)
        context.respond(response)
    }

    /// The node stops.
    func end() {
        if !isOver { finish(.refusal(.brokerNotAvailable, "the node is shutting down")) }
    }

    /// For how long nothing is asked while nothing changes. A session that waits for a lease is to be heard
    /// of, so that it does not end meanwhile.
    private var silenceMilliseconds: Int64 {
        guard operation == .acquireLease else { return .max }
        let session = context.core.metadata.coordination.sessions[SessionID(request.sessionID)]
        return session.map { $0.timeoutMilliseconds / 3 } ?? Self.retryMilliseconds
    }

    private func isWorthWaiting(_ response: CoordinateResponse) -> Bool {
        if response.errorCode != .none { return false }
        switch operation {
        case .acquireLease: return response.leases.first?.sessionID != request.sessionID
        case .readKey, .readKeys:
            return response.lastVersion == request.knownVersion && response.count == request.knownCount
        default: return false
        }
    }

    func timerFired(_ tag: UInt64) {
        timer = nil
        ask()
    }

    /// Sessions, leases or keys have changed.
    func note(_ delta: CoordinationDelta) {
        let name = request.name
        switch operation {
        case .acquireLease: hasChanges = hasChanges || delta.leases.contains(name)
        case .readKey: hasChanges = hasChanges || delta.keys.contains(name)
        default: hasChanges = hasChanges || delta.keys.contains { $0.hasPrefix(name) }
        }
        guard hasChanges, !isAsking, !isOver else { return }
        if let timer { lane.cancel(timer) }
        timer = nil
        ask()
    }
}
