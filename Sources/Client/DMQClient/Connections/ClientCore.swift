internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import SystemIO
internal import Transport

/// Which broker a request goes to.
enum BrokerChoice: Sendable, Equatable, CustomStringConvertible {
    /// Any broker that is connected.
    case any
    /// The controller; any broker as long as the controller is unknown.
    case controller
    case node(Int32)
    /// Looked up for each attempt, at the given broker or at any.
    case coordinator(of: CoordinatorKey, asking: Int32?)

    var description: String {
        switch self {
        case .any: "any broker"
        case .controller: "the controller"
        case .node(let id): "broker \(id)"
        case .coordinator(let key, _): "the coordinator of \(key)"
        }
    }
}

/// The shared state of a client: connections and cluster metadata. On the client's lane.
final class ClientCore: @unchecked Sendable {
    // @unchecked: everything that changes is touched on `lane` only.

    let lane: Lane
    let configuration: ClientConfiguration
    let metadata: MetadataCache
    let bootstrap: [NodeAddress]
    private let resolver: NameResolver
    private var nodes: [Int32: NodeLink] = [:]
    private var bootstrapConnections: [NodeLink] = []
    /// Unused connections for requests that need one to themselves.
    private var spareConnections: [NodeLink] = []
    private var nextBootstrap = 0
    private var random: SeededGenerator
    private(set) var isClosed = false
    /// Producers and consumers, which are closed with the client.
    private(set) var members: [ObjectIdentifier: any ClientMember] = [:]
    private var firstContact: FirstContact
    private(set) lazy var silentBrokers = SilentBrokers(self)
    /// The latest failures to reach a broker, for the error of a request that gives up.
    private(set) var recentFailures: [String] = []
    /// Called whenever no connection can be made to a broker of the metadata.
    var brokerUnreachable: (@Sendable () -> Void)?

    private static let recentFailureLimit = 8
    /// Enough for the watches and sessions of a program; more connections are closed after their request.
    private static let spareConnectionLimit = 8

    init(
        _ configuration: ClientConfiguration, bootstrap: [NodeAddress], _ threads: ClientThreads, thread: Int
    ) {
        self.configuration = configuration
        self.bootstrap = bootstrap
        (lane, resolver) = (threads.group.lanes[thread], threads.resolver)
        random = SeededGenerator(seed: SystemRandom.seed())
        metadata = MetadataCache()
        firstContact = FirstContact(bootstrap, configuration.noBrokerReached)
        metadata.core = self
    }

    // MARK: Connections

    /// Whether a connection to a broker has bytes that its socket has not accepted yet.
    var hasUnsentBytes: Bool { nodes.values.contains { $0.pendingByteCount > 0 } }

    func makeBackoff() -> Backoff {
        Backoff(first: configuration.backoffMilliseconds, longest: configuration.longestBackoffMilliseconds)
    }

    func pause(_ backoff: inout Backoff) -> Int64 { backoff.next(&random) }

    func randomNumber(below bound: Int) -> Int { Int(random.next() % UInt64(max(bound, 1))) }

    func makeConnection(_ endpoint: NodeAddress, nodeID: Int32?) -> NodeLink {
        let made = NodeLink(
            endpoint, nodeID: nodeID, lane, configuration.links, resolver, seed: random.next())
        made.opened = { [weak self] in self?.firstContact.succeed() }
        made.lost = { [weak self] error in
            guard let self else { return }
            if case .unreachable(let attempts) = error {
                note(attempts)
                firstContact.fail(endpoint, attempts)
                if nodeID != nil { brokerUnreachable?() }
            }
            metadata.brokerLost()
        }
        return made
    }

    /// A connection without a login, whose failures say nothing about the cluster.
    func makeProbe(_ address: NodeAddress) -> NodeLink {
        var settings = configuration.links
        (settings.login, settings.connectMilliseconds) = (nil, 2 * configuration.unavailableMilliseconds)
        return NodeLink(address, nodeID: nil, lane, settings, resolver, seed: random.next())
    }

    private func note(_ attempts: [String]) {
        recentFailures.removeAll(where: attempts.contains)
        recentFailures += attempts
        recentFailures.removeFirst(max(recentFailures.count - Self.recentFailureLimit, 0))
    }

    /// The connection to a broker of the cluster; nil if the metadata contains no such broker.
    func connection(_ nodeID: Int32) -> NodeLink? {
        if let known = nodes[nodeID] { return known }
        guard let endpoint = metadata.brokers[nodeID], !isClosed else { return nil }
        let made = makeConnection(endpoint, nodeID: nodeID)
        nodes[nodeID] = made
        return made
    }

    /// A connection to some broker: a ready one if possible, otherwise one that is not in its backoff.
    /// - Parameter refused: addresses to use only if there are no others.
    func anyConnection(avoiding refused: Set<NodeAddress> = []) -> NodeLink? {
        if isClosed { return nil }
        let ready = nodes.values.filter { $0.isReady && !refused.contains($0.address) }
        if let idlest = ready.filter({ !$0.isThrottled }).min(by: { $0.openCount < $1.openCount })
            ?? ready.min(by: { $0.throttleEnd < $1.throttleEnd })
        {
            return idlest
        }
        if bootstrapConnections.isEmpty { beginWithBootstrap() }
        let known = metadata.brokers.keys.sorted().compactMap { connection($0) }
        let candidates = (bootstrapConnections + known).filter { !refused.contains($0.address) }
        if candidates.isEmpty { return refused.isEmpty ? nil : anyConnection() }
        if let ready = candidates.first(where: \.isReady) { return ready }
        for step in 0..<candidates.count {
            let candidate = candidates[(nextBootstrap + step) % candidates.count]
            if candidate.isPausing { continue }
            nextBootstrap = (nextBootstrap + step + 1) % candidates.count
            return candidate
        }
        return candidates.first
    }

    private func beginWithBootstrap() {
        bootstrapConnections = bootstrap.map { makeConnection($0, nodeID: nil) }
        nextBootstrap = randomNumber(below: bootstrap.count)
        lane.schedule(afterMilliseconds: FirstContact.silenceMilliseconds) { [weak self] in
            guard let self else { return }
            firstContact.timeOut(bootstrapConnections)
        }
    }

    /// - Parameter refused: addresses to avoid if another broker can process the request too.
    func connection(_ choice: BrokerChoice, avoiding refused: Set<NodeAddress> = []) -> NodeLink? {
        switch choice {
        case .any: return anyConnection(avoiding: refused)
        case .node(let nodeID): return connection(nodeID)
        // Only `RepeatedCall` can wait for the look-up.
        case .coordinator: return nil
        case .controller:
            if let controller = metadata.controllerID, let known = connection(controller),
                !refused.contains(known.address)
            {
                return known
            }
            return anyConnection(avoiding: refused)
        }
    }

    /// A connection to some broker that no other request uses. The caller returns or closes it.
    func takeExclusiveConnection(avoiding refused: Set<NodeAddress>) -> NodeLink? {
        while let spare = spareConnections.popLast() {
            if spare.isReady && !refused.contains(spare.address) { return spare }
            spare.close()
        }
        return anyConnection(avoiding: refused).map { makeConnection($0.address, nodeID: $0.nodeID) }
    }

    func returnExclusiveConnection(_ connection: NodeLink) {
        if spareConnections.count == Self.spareConnectionLimit { spareConnections.removeFirst().close() }
        spareConnections.append(connection)
    }

    /// Takes over the addresses of new metadata.
    func brokersChanged() {
        for (nodeID, connection) in nodes {
            if let endpoint = metadata.brokers[nodeID] {
                connection.move(to: endpoint)
            } else {
                nodes[nodeID] = nil
                connection.discard()
            }
        }
        // From now on brokers are reached at the addresses in the metadata.
        if !metadata.brokers.isEmpty {
            for connection in bootstrapConnections { connection.retire() }
        }
    }

    // MARK: Requests

    /// The time-outs of an attempt at a request that any broker can answer; nil if there is only one broker.
    /// One whose process is paused, or that is cut off, should not use up the time of the others. The
    /// time-outs double with each attempt, because all brokers may be slow.
    func attemptLimits(_ number: Int) -> (milliseconds: Int64, connectMilliseconds: Int64)? {
        if max(bootstrap.count, metadata.brokers.count) < 2 { return nil }
        let milliseconds = Backoff(first: configuration.unavailableMilliseconds).pause(after: number)
        return (milliseconds, milliseconds / 3)
    }

    /// Sends a request once.
    /// - Parameters:
    ///   - connectMilliseconds: the request fails if there is no connection after this time. Nil: it waits
    ///     for a connection as long as for the response.
    ///   - isRepeatable: whether the caller sends the request again if its connection is lost. It then fails
    ///     early if the broker is silent, see `SilentBrokers`.
    ///   - sent: called instead of `completion` if the request has no response.
    func send<Request: RequestMessage>(
        _ request: Request, to connection: NodeLink, versions: ClosedRange<Int16> = Request.versions,
        adapt: ((inout Request, Int16) -> Void)? = nil, pieces: [BufferSlice] = [],
        milliseconds: Int64? = nil, connectMilliseconds: Int64? = nil, isRepeatable: Bool = false,
        sent: (() -> Void)? = nil,
        _ completion: @escaping (Result<Answer<Request.Response>, ClientError>) -> Void
    ) {
        if let connectMilliseconds, !connection.isReady {
            lane.schedule(afterMilliseconds: connectMilliseconds) { [weak connection] in
                if let connection, !connection.isReady {
                    connection.abandon("no connection within \(connectMilliseconds) ms")
                }
            }
        }
        let start = lane.now
        let wait = isRepeatable && sent == nil ? silentBrokers.beginWait(on: connection) : nil
        connection.send(
            TypedExchange(
                request, versions: versions, adapt: adapt, pieces: pieces,
                milliseconds: milliseconds ?? configuration.requestMilliseconds, sent: sent
            ) { [weak self, lane, observer = configuration.observer] result in
                if let wait { self?.silentBrokers.endWait(wait) }
                let result = result.mapError { ClientError($0) }
                if let observer {
                    let (api, broker) = (Request.apiKey, connection.name)
                    var error: ClientError?
                    switch result {
                    case .failure(let failure): error = failure
                    case .success(let answer):
                        let pause = Int64(answer.body.throttleTimeMilliseconds)
                        if pause > 0 { observer.requestThrottled(api, broker: broker, milliseconds: pause) }
                    }
                    observer.requestEnded(api, broker: broker, nanoseconds: lane.now - start, error: error)
                }
                completion(result)
            })
    }

    /// Sends a request, and repeats it after failures that may pass.
    /// - Parameter refusal: finds an error in the response.
    // Not specialized, for the build time: decision 0020.
    @_semantics("optimize.sil.specialize.generic.never")
    func call<Request: RequestMessage>(
        _ request: Request, to choice: BrokerChoice, versions: ClosedRange<Int16> = Request.versions,
        adapt: ((inout Request, Int16) -> Void)? = nil, limits: CallLimits = CallLimits(),
        refusal: @escaping (Request.Response, String) -> ClientError? = { _, _ in nil },
        _ completion: @escaping (Result<Answer<Request.Response>, ClientError>) -> Void
    ) {
        RepeatedCall(self, request, .shared(choice), versions, adapt, limits, refusal, completion).attempt()
    }

    // MARK: The end

    func join(_ member: any ClientMember) {
        if isClosed { return member.clientClosed() }
        members[ObjectIdentifier(member)] = member
    }

    func leave(_ member: any ClientMember) { members[ObjectIdentifier(member)] = nil }

    /// Fails everything that waits for a response.
    func close() {
        if isClosed { return }
        isClosed = true
        for member in members.values { member.clientClosed() }
        members = [:]
        brokerUnreachable = nil
        for connection in nodes.values { connection.close() }
        for connection in bootstrapConnections + spareConnections { connection.close() }
        spareConnections = []
        nodes = [:]
        bootstrapConnections = []
        silentBrokers.close()
        metadata.close()
    }
}

extension NodeLink {
    /// Closes the connection to a broker that has left the cluster. Its requests may succeed at another one,
    /// which the error has to tell: `close` is for the end of the client.
    func discard() {
        abandon("the broker has left the cluster")
        close()
    }
}

/// A part of a client with callers that wait, such as a producer.
protocol ClientMember: AnyObject {
    /// Fails these callers. On the lane.
    func clientClosed()
}
