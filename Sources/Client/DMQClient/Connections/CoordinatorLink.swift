internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import Transport

/// A connection to the coordinator of one group member or transactional producer. Others cannot use it: a
/// broker processes the requests of a connection one after the other, and JoinGroup waits for all members. On
/// the client's lane.
final class CoordinatorLink: ClientMember, @unchecked Sendable {
    // @unchecked: everything that changes is touched on the client's lane only.

    typealias Found = (Result<NodeLink, ClientError>) -> Void

    let core: ClientCore
    let key: CoordinatorKey
    private var link: NodeLink?
    /// The coordinator has moved, or does not respond: it is looked up before the next request.
    private var isOutdated = true
    private var waiting: [Found] = []
    private var isClosed = false
    /// Counts calls of `interrupt`: requests that were made before are not repeated.
    private(set) var epoch = 0

    init(_ core: ClientCore, _ key: CoordinatorKey) {
        self.core = core
        self.key = key
    }

    /// Sends a request, and repeats it while the coordinator moves, loads its state or cannot be reached.
    /// - Parameters:
    ///   - limits: how long; `connectMilliseconds` is not used.
    ///   - uncertain: called after each failed attempt that the coordinator may have carried out.
    ///   - code: finds the error code of the whole response. Errors that do not pass are successes here.
    // Not specialized, for the build time: decision 0020.
    @_semantics("optimize.sil.specialize.generic.never")
    func call<Request: RequestMessage>(
        _ request: Request, versions: ClosedRange<Int16> = Request.versions,
        adapt: ((inout Request, Int16) -> Void)? = nil, limits: CallLimits = CallLimits(),
        uncertain: (() -> Void)? = nil, code: @escaping (Request.Response) -> ErrorCode,
        _ completion: @escaping (Result<Answer<Request.Response>, ClientError>) -> Void
    ) {
        if !isClosed { core.join(self) }
        let call = CoordinatorCall(self, request, versions, adapt, limits, code, completion)
        call.uncertain = uncertain
        call.attempt()
    }

    /// Finds the coordinator, unless it is known.
    func connect(until deadline: UInt64, _ completion: @escaping Found) {
        if isClosed || core.isClosed { return completion(.failure(.closed)) }
        if let link, !isOutdated { return completion(.success(link)) }
        waiting.append(completion)
        if waiting.count > 1 { return }
        let left = Int64(clamping: (deadline - min(core.lane.now, deadline)) / 1_000_000)
        // Requests may wait for other members for minutes, but not for a coordinator.
        let limits = CallLimits(milliseconds: min(left, core.configuration.apiMilliseconds))
        core.findCoordinator(of: key, limits: limits) { [self] result in learn(result) }
    }

    private func learn(_ result: Result<Answer<FindCoordinatorResponse>, ClientError>) {
        var found: Result<NodeLink, ClientError>
        switch result {
        case .failure(let error): found = .failure(error)
        case .success(let answer):
            let body = answer.body
            if let port = UInt16(exactly: body.port), port > 0, !body.host.isEmpty {
                found = .success(connection(to: NodeAddress(host: body.host, port: port)))
            } else {
                found = .failure(
                    .malformed(
                        node: answer.node, api: .findCoordinator,
                        reason: "the coordinator has the address \(body.host):\(body.port)"))
            }
        }
        if isClosed { found = .failure(.closed) }
        let told = waiting
        waiting = []
        for completion in told { completion(found) }
    }

    private func connection(to address: NodeAddress) -> NodeLink {
        isOutdated = false
        if let link {
            link.move(to: address)
            return link
        }
        let made = core.makeConnection(address, nodeID: nil)
        link = made
        return made
    }

    /// Looks up the coordinator before the next request.
    func markOutdated() { isOutdated = true }

    /// Fails the requests that wait for a response, with `closed`. Later ones use a new connection.
    func interrupt() {
        epoch += 1
        link?.abandon("the client does not wait any longer")
    }

    /// Ends the connection. Requests fail from now on.
    func close() {
        core.leave(self)
        clientClosed()
    }

    func clientClosed() {
        if isClosed { return }
        isClosed = true
        link?.close()
        link = nil
    }
}

/// A request to a coordinator that is repeated until it succeeds, fails for good, or its time is over. On the
/// client's lane.
private final class CoordinatorCall<Request: RequestMessage> {
    typealias Completion = (Result<Answer<Request.Response>, ClientError>) -> Void

    private let coordinator: CoordinatorLink
    private let request: Request
    private let versions: ClosedRange<Int16>
    private let adapt: ((inout Request, Int16) -> Void)?
    private let code: (Request.Response) -> ErrorCode
    private let completion: Completion
    private let requestMilliseconds: Int64
    private let deadline: UInt64
    private let epoch: Int
    /// When the first attempt has failed.
    private var failingSince: UInt64?
    private var backoff: Backoff
    var uncertain: (() -> Void)?
    private var core: ClientCore { coordinator.core }

    init(
        _ coordinator: CoordinatorLink, _ request: Request, _ versions: ClosedRange<Int16>,
        _ adapt: ((inout Request, Int16) -> Void)?, _ limits: CallLimits,
        _ code: @escaping (Request.Response) -> ErrorCode, _ completion: @escaping Completion
    ) {
        let core = coordinator.core
        self.coordinator = coordinator
        self.request = request
        self.versions = versions
        self.adapt = adapt
        self.code = code
        self.completion = completion
        requestMilliseconds = limits.requestMilliseconds ?? core.configuration.requestMilliseconds
        deadline = core.lane.moment(
            afterMilliseconds: limits.milliseconds ?? core.configuration.apiMilliseconds)
        epoch = coordinator.epoch
        backoff = core.makeBackoff()
    }

    func attempt() {
        if epoch != coordinator.epoch { return completion(.failure(.closed)) }
        coordinator.connect(until: deadline) { [self] result in
            switch result {
            case .success(let link): send(to: link)
            case .failure(let error): completion(.failure(error))
            }
        }
    }

    private func send(to link: NodeLink) {
        let left = Int64(clamping: (deadline - min(core.lane.now, deadline)) / 1_000_000)
        core.send(
            request, to: link, versions: versions, adapt: adapt,
            milliseconds: max(1, min(left, requestMilliseconds))
        ) { [self] result in
            if epoch != coordinator.epoch { return completion(.failure(.closed)) }
            switch result {
            case .success(let answer):
                let code = code(answer.body)
                if code != .none && code.mayFollowCoordinatorAppend { uncertain?() }
                if code == .none || !code.isRetriable { return completion(result) }
                if code == .notCoordinator || code == .coordinatorNotAvailable { coordinator.markOutdated() }
                again(
                    after: .refused(
                        broker: answer.node, api: Request.apiKey, subject: "\(coordinator.key)", code: code,
                        message: nil))
            case .failure(let error):
                if error.mayFollowRequest { uncertain?() }
                coordinator.markOutdated()
                error.isRetriable ? again(after: error) : completion(result)
            }
        }
    }

    private func again(after error: ClientError) {
        let pause = core.pause(&backoff)
        let since = failingSince ?? core.lane.now
        failingSince = since
        let timeoutNanoseconds = UInt64.nanoseconds(milliseconds: core.configuration.apiMilliseconds)
        let next = core.lane.moment(afterMilliseconds: pause)
        if next >= deadline || next - since >= timeoutNanoseconds { return completion(.failure(error)) }
        core.lane.schedule(afterMilliseconds: pause) { [self] in attempt() }
    }
}
