internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import Transport

/// How long a request is repeated. Times are in milliseconds, nil stands for the client's configuration.
struct CallLimits: Sendable {
    /// From the first attempt to the last.
    var milliseconds: Int64?
    /// For one attempt.
    var requestMilliseconds: Int64?
    /// The request fails if the broker cannot be connected to for this time. Nil: no separate limit.
    var connectMilliseconds: Int64?
}

/// The connection that carries the attempts of a request.
enum CallRoute {
    /// The request uses a connection that the whole client shares.
    case shared(BrokerChoice)
    /// The request uses a member's own connection to its coordinator, until that link's epoch changes.
    /// `uncertain` is called after each failed attempt that the coordinator may have carried out.
    case member(CoordinatorLink, epoch: Int, uncertain: (() -> Void)?)
}

/// A request that is repeated until it succeeds, fails for good, or its time is over. On the client's lane.
final class RepeatedCall<Request: RequestMessage> {
    typealias Outcome = Result<Answer<Request.Response>, ClientError>
    typealias Completion = (Outcome) -> Void

    private let core: ClientCore
    private let request: Request
    private let route: CallRoute
    private let versions: ClosedRange<Int16>
    private let adapt: ((inout Request, Int16) -> Void)?
    private let limits: CallLimits
    private let refusal: (Request.Response, String) -> ClientError?
    private let completion: Completion
    private let start: UInt64
    private let deadline: UInt64
    private var backoff: Backoff
    /// Brokers that have failed or refused. Another one may be connected to more of the cluster.
    private var refused: Set<NodeAddress> = []
    private var attemptCount = 0
    /// When the first attempt of a member has failed.
    private var failingSince: UInt64?
    /// A broker needs about this time for a response. With less, a further attempt would only replace the
    /// known error by a time-out, and might still be carried out.
    private static var shortestAttempt: UInt64 { 50_000_000 }

    init(
        _ core: ClientCore, _ request: Request, _ route: CallRoute, _ versions: ClosedRange<Int16>,
        _ adapt: ((inout Request, Int16) -> Void)?, _ limits: CallLimits,
        _ refusal: @escaping (Request.Response, String) -> ClientError?, _ completion: @escaping Completion
    ) {
        self.core = core
        self.request = request
        self.route = route
        self.versions = versions
        self.adapt = adapt
        self.limits = limits
        self.refusal = refusal
        self.completion = completion
        start = core.lane.now
        deadline = core.lane.moment(
            afterMilliseconds: limits.milliseconds ?? core.configuration.apiMilliseconds)
        backoff = core.makeBackoff()
    }

    func attempt() {
        if core.isClosed || isInterrupted { return completion(.failure(.closed)) }
        switch route {
        case .member(let coordinator, _, _):
            coordinator.connect(until: deadline) { [self] result in
                switch result {
                case .success(let link): send(over: link, milliseconds: requestMilliseconds)
                case .failure(let error): completion(.failure(error))
                }
            }
        case .shared(let choice):
            if choice == .any || core.metadata.isKnown { return resolve(choice) }
            // The addresses of the controller and of node IDs come from the metadata.
            core.metadata.refresh(until: deadline) { [self] result in
                if case .failure(let error) = result { return again(after: error) }
                resolve(choice)
            }
        }
    }

    private var isInterrupted: Bool {
        if case .member(let coordinator, let epoch, _) = route { epoch != coordinator.epoch } else { false }
    }

    private var requestMilliseconds: Int64 {
        limits.requestMilliseconds ?? core.configuration.requestMilliseconds
    }

    private var millisecondsLeft: Int64 {
        Int64(clamping: (deadline - min(core.lane.now, deadline)) / 1_000_000)
    }

    private func resolve(_ choice: BrokerChoice) {
        guard case .coordinator(let key, let broker) = choice else { return send(to: choice) }
        var lookUp = limits
        lookUp.milliseconds = millisecondsLeft
        core.findCoordinator(of: key, asking: broker, limits: lookUp) { [self] result in
            switch result {
            case .success(let answer): send(to: .node(answer.body.nodeID))
            case .failure(let error): completion(.failure(error))
            }
        }
    }

    private func send(to choice: BrokerChoice) {
        guard let connection = core.connection(choice, avoiding: refused) else {
            if core.isClosed { return completion(.failure(.closed)) }
            return again(after: .absent(choice))
        }
        var wanted = requestMilliseconds
        var connecting = limits.connectMilliseconds
        if choice == .any, let attempt = core.attemptLimits(attemptCount) {
            wanted = min(wanted, attempt.milliseconds)
            connecting = min(connecting ?? .max, attempt.connectMilliseconds)
        }
        attemptCount += 1
        send(over: connection, milliseconds: wanted, connectMilliseconds: connecting)
    }

    private func send(over connection: NodeLink, milliseconds: Int64, connectMilliseconds: Int64? = nil) {
        // No other broker can replace one that the caller has named, so keep waiting for its connection.
        var isRepeatable = true
        if case .shared(.node) = route { isRepeatable = connection.isReady }
        core.send(
            request, to: connection, versions: versions, adapt: adapt,
            milliseconds: max(1, min(millisecondsLeft, milliseconds)),
            connectMilliseconds: connectMilliseconds, isRepeatable: isRepeatable
        ) { [self] result in
            if isInterrupted { return completion(.failure(.closed)) }
            switch result {
            case .success(var answer):
                answer.nodeID = connection.nodeID
                guard let error = refusal(answer.body, answer.node) else {
                    return completion(.success(answer))
                }
                handleRefusal(error, in: answer, from: connection)
            case .failure(let error): handleFailure(error, of: connection)
            }
        }
    }

    private func handleRefusal(
        _ error: ClientError, in answer: Answer<Request.Response>, from connection: NodeLink
    ) {
        if case .member(let coordinator, _, let uncertain) = route, let code = error.code {
            if code.mayFollowCoordinatorAppend { uncertain?() }
            if code == .notCoordinator || code == .coordinatorNotAvailable { coordinator.markOutdated() }
        }
        if !error.isRetriable { return completion(.success(answer)) }
        refused.insert(connection.address)
        again(after: error, orElse: .success(answer))
    }

    private func handleFailure(_ error: ClientError, of connection: NodeLink) {
        refused.insert(connection.address)
        if case .member(let coordinator, _, let uncertain) = route {
            if error.mayFollowRequest { uncertain?() }
            coordinator.markOutdated()
        } else if case .link(.timedOut) = error, !connection.isReady {
            // The request was never sent: the reason is the missing connection.
            let missing = connection.awaitedTicket ?? "connection"
            return again(after: .unreachable(attempts: ["\(connection.name): no \(missing) in time"]))
        }
        again(after: error)
    }

    /// - Parameter last: the result on a shared connection if no attempt follows. Members get the error.
    private func again(after error: ClientError, orElse last: Outcome? = nil) {
        let pause = core.pause(&backoff)
        let next = core.lane.moment(afterMilliseconds: pause)
        switch route {
        case .member:
            // A request may wait for other members for minutes, but may not keep failing for so long.
            let since = failingSince ?? core.lane.now
            failingSince = since
            let end = min(deadline, since.adding(milliseconds: core.configuration.apiMilliseconds))
            if !error.isRetriable || next >= end { return completion(.failure(error)) }
        case .shared(let choice):
            let isFinal = !error.isRetriable || isUnreachable(error) || isAbsent(error)
            if isFinal || next + Self.shortestAttempt >= deadline {
                return completion(last ?? .failure(explained(error, choice)))
            }
            // New metadata may contain brokers that are better connected.
            core.metadata.markStale()
        }
        core.retry(afterMilliseconds: pause, attempt, closed: { self.completion(.failure(.closed)) })
    }

    /// Names all brokers that were tried, unless the request goes to one whose address is known.
    private func explained(_ error: ClientError, _ choice: BrokerChoice) -> ClientError {
        let isKnownNode = choice != .any && choice != .controller && core.metadata.isKnown
        guard case .link(.unreachable) = error, !isKnownNode, !core.recentFailures.isEmpty else {
            return error
        }
        return .unreachable(attempts: core.recentFailures)
    }

    /// How long a broker may not know a topic that was created at another one.
    private static var newTopicNanoseconds: UInt64 { 1_000_000_000 }

    /// Whether a topic that no broker knows is not a new one either.
    private func isAbsent(_ error: ClientError) -> Bool {
        error.code == .unknownTopicOrPartition && core.lane.now - start >= Self.newTopicNanoseconds
    }

    /// Whether the time for connecting is over.
    private func isUnreachable(_ error: ClientError) -> Bool {
        guard case .link(.unreachable) = error, let limit = limits.connectMilliseconds else { return false }
        return core.lane.now - start >= UInt64.nanoseconds(milliseconds: limit)
    }
}
