internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import Transport

/// A Coordinate request, repeated at other brokers as long as that is safe. On the client's lane.
///
/// It has a connection to itself: responses come in the order of the requests, so that a watch would delay
/// records and the renewals of sessions.
final class CoordinationCall {
    private let core: ClientCore
    private let request: CoordinateRequest
    private let result: PendingResult<CoordinateResponse>
    private let attemptMilliseconds: Int64
    private let deadline: UInt64
    private var backoff: Backoff
    private var failed: Set<NodeAddress> = []
    private var link: NodeLink?
    private var isEnded = false

    init(
        _ core: ClientCore, _ request: CoordinateRequest, _ limits: CallLimits,
        _ result: PendingResult<CoordinateResponse>
    ) {
        self.core = core
        self.request = request
        self.result = result
        let wait = Int64(request.maxWaitMilliseconds)
        let total = limits.milliseconds ?? core.configuration.apiMilliseconds
        let attempt = limits.requestMilliseconds ?? core.configuration.requestMilliseconds
        attemptMilliseconds = min(attempt, .max - wait) + wait
        deadline = core.lane.moment(afterMilliseconds: min(total, .max - wait) + wait)
        backoff = core.makeBackoff()
    }

    func start() {
        if core.metadata.isKnown { return attempt() }
        // The metadata names the brokers that can replace the bootstrap server.
        core.metadata.refresh(until: deadline) { [self] outcome in
            if case .failure(let error) = outcome { return result.finish(.failure(error)) }
            attempt()
        }
    }

    /// Stops repeating, and closes the connection of a request in flight.
    func end() {
        isEnded = true
        link.take()?.close()
    }

    private func attempt() {
        if isEnded { return }
        guard let link = core.takeExclusiveConnection(avoiding: failed) else {
            return result.finish(.failure(.closed))
        }
        self.link = link
        let left = Int64(clamping: (deadline - min(core.lane.now, deadline)) / 1_000_000)
        core.send(request, to: link, milliseconds: max(1, min(left, attemptMilliseconds)), isRepeatable: true)
        { [self] outcome in
            if isEnded { return }
            self.link = nil
            failed.insert(link.address)
            switch outcome {
            case .success(let answer):
                core.returnExclusiveConnection(link)
                guard let error = refusal(answer) else { return result.finish(.success(answer.body)) }
                retry(after: error)
            case .failure(let error):
                // Later, because the link is still handling its failure.
                _ = core.lane.schedule(afterMilliseconds: 0) { link.close() }
                retry(after: error)
            }
        }
    }

    private func refusal(_ answer: Answer<CoordinateResponse>) -> ClientError? {
        switch answer.body.errorCode {
        case .unknownMemberID: .sessionEnded(request.sessionID)
        case .invalidUpdateVersion: .versionConflict(key: request.name)
        case let code:
            Admin.failure(
                .coordinate, answer.node, request.name.isEmpty ? "the cluster" : "\"\(request.name)\"", code,
                answer.body.errorMessage)
        }
    }

    private func retry(after error: ClientError) {
        guard error.isRetriable || error.code == .brokerNotAvailable else {
            return result.finish(.failure(error))
        }
        if mayHaveChangedKey(error) {
            return result.finish(.failure(.keyUncertain(key: request.name, lastError: error.fact)))
        }
        let pause = core.pause(&backoff)
        if core.lane.moment(afterMilliseconds: pause) >= deadline { return result.finish(.failure(error)) }
        core.metadata.markStale()
        core.lane.schedule(afterMilliseconds: pause) { [self] in attempt() }
    }

    /// A second write could undo what another program has written since the first one.
    private func mayHaveChangedKey(_ error: ClientError) -> Bool {
        let operation = CoordinateOperation(rawValue: request.operation)
        if case .link(.unreachable) = error { return false }
        return (operation == .putKey || operation == .deleteKey) && error.code != .notController
    }
}
