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
        func refusal(_ response: Request.Response, _ node: String) -> ClientError? {
            Admin.failure(Request.apiKey, node, "\(key)", code(response), nil)
        }
        let route = CallRoute.member(self, epoch: epoch, uncertain: uncertain)
        RepeatedCall(core, request, route, versions, adapt, limits, refusal, completion).attempt()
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
                let direct = core.configuration.directAddresses[body.nodeID]
                found = .success(connection(to: direct ?? NodeAddress(host: body.host, port: port)))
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
