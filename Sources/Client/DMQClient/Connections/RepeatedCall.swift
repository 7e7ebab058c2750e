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

/// A request that is repeated until it succeeds, fails for good, or its time is over. On the client's lane.
final class RepeatedCall<Request: RequestMessage> {
    typealias Completion = (Result<Answer<Request.Response>, ClientError>) -> Void

    private let core: ClientCore
    private let request: Request
    private let choice: BrokerChoice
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
    /// A broker needs about this time for a response. With less, a further attempt would only replace the
    /// known error by a time-out, and might still be carried out.
    private static var shortestAttempt: UInt64 { 50_000_000 }

    init(
        _ core: ClientCore, _ request: Request, _ choice: BrokerChoice, _ versions: ClosedRange<Int16>,
        _ adapt: ((inout Request, Int16) -> Void)?, _ limits: CallLimits,
        _ refusal: @escaping (Request.Response, String) -> ClientError?, _ completion: @escaping Completion
    ) {
        self.core = core
        self.request = request
        self.choice = choice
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
        if core.isClosed { return completion(.failure(.closed)) }
        // The addresses of the controller and of node IDs come from the metadata.
        if choice != .any && !core.metadata.isKnown {
            return core.metadata.refresh(until: deadline) { [self] result in
                if case .failure(let error) = result { return again(after: error) }
                send()
            }
        }
        send()
    }

    private var millisecondsLeft: Int64 {
        Int64(clamping: (deadline - min(core.lane.now, deadline)) / 1_000_000)
    }

    private func send() {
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
            return again(after: .unreachable(attempts: ["\(choice) is not part of the cluster"]))
        }
        var wanted = limits.requestMilliseconds ?? core.configuration.requestMilliseconds
        var connecting = limits.connectMilliseconds
        if choice == .any, let attempt = core.attemptLimits(attemptCount) {
            wanted = min(wanted, attempt.milliseconds)
            connecting = min(connecting ?? .max, attempt.connectMilliseconds)
        }
        attemptCount += 1
        core.send(
            request, to: connection, versions: versions, adapt: adapt,
            milliseconds: max(1, min(millisecondsLeft, wanted)),
            connectMilliseconds: connecting
        ) { [self] result in
            switch result {
            case .success(let answer):
                if let error = refusal(answer.body, answer.node), error.isRetriable {
                    refused.insert(connection.address)
                    return again(after: error, orElse: result)
                }
                completion(result)
            case .failure(let error):
                refused.insert(connection.address)
                if case .link(.timedOut) = error, !connection.isReady {
                    // The request was never sent: the reason is the missing connection.
                    return again(after: .unreachable(attempts: ["\(connection.name): no connection in time"]))
                }
                again(after: error)
            }
        }
    }

    private func again(
        after error: ClientError, orElse last: Result<Answer<Request.Response>, ClientError>? = nil
    ) {
        let pause = core.pause(&backoff)
        let next = core.lane.moment(afterMilliseconds: pause)
        let isFinal = !error.isRetriable || isUnreachable(error) || isAbsent(error)
        if isFinal || next + Self.shortestAttempt >= deadline {
            var final = error
            if case .link(.unreachable) = error, !isKnownNode, !core.recentFailures.isEmpty {
                final = .unreachable(attempts: core.recentFailures)
            }
            return completion(last ?? .failure(final))
        }
        // New metadata may contain brokers that are better connected.
        core.metadata.markStale()
        core.lane.schedule(afterMilliseconds: pause) { [self] in attempt() }
    }

    /// Whether the request goes to one broker whose address is known. Failures of others say nothing then.
    private var isKnownNode: Bool { choice != .any && choice != .controller && core.metadata.isKnown }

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
