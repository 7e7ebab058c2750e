internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import SystemIO
internal import Transport

/// Carries the requests of this node's controller to the other members of the quorum. On the first lane.
final class QuorumLinks: QuorumPeers {
    private let links: PeerLinks
    private let milliseconds: Int64
    private let longestMilliseconds: Int64
    /// Looks up a quorum member's address by node ID; returns nil if it is unknown.
    private let address: (Int32) -> NodeAddress?
    /// The latest fetch from each node.
    private var transfers: [Int32: (exchange: QuorumExchange, address: NodeAddress)] = [:]
    private var preparationTime: UInt64 = 0
    /// Called when a member was not reached at an address.
    var notReached: (Int32, NodeAddress) -> Void = { _, _ in }
    /// The other voters, if this node is one.
    var otherVoters: () -> [Int32] = { [] }
    /// How much longer slow disks may hold up a response.
    var diskDelay: () -> Duration = { .zero }

    /// How often closed connections to other voters are opened again.
    private static let preparationMilliseconds: Int64 = 1_000

    /// - Parameters:
    ///   - milliseconds: the time-out of requests to a node that is being added as a voter.
    ///   - longestMilliseconds: the time-out of Raft requests; only an upper bound, as Raft has its own.
    init(
        _ links: PeerLinks, milliseconds: Int64, longestMilliseconds: Int64,
        address: @escaping (Int32) -> NodeAddress?
    ) {
        self.links = links
        self.milliseconds = milliseconds
        self.longestMilliseconds = longestMilliseconds
        self.address = address
    }

    func send(
        _ request: QuorumRequest, to node: Int32, progress: @escaping () -> Void,
        completion: @escaping (Result<QuorumResponse, QuorumRequestFailure>) -> Void
    ) {
        // What is sent to an isolated node is lost without a report, as on a network that fails.
        guard let address = address(node), !links.isolatedNodes.contains(node) else { return }
        let use: PeerLinks.Use = request.isTransfer ? .metadataLog : .elections
        let finish: QuorumExchange.Completion = { [weak self] result in
            // Kafka does not say which node it is when a connection opens.
            if case .success(let response) = result, let code = response.misdirection {
                self?.notReached(node, address)
                self?.links.leaveWrongNode(node, use, "it answers \(code.name)")
            }
            if case .success(let response) = result, response.errorCode == .clusterAuthorizationFailed {
                self?.links.noteDenial()
            }
            completion(result)
        }
        // Responses come in order, so a repeated fetch could only bring the same bytes again, and later.
        if let (earlier, used) = transfers[node], earlier.completion != nil, used == address,
            request.repeats(earlier.request)
        {
            (earlier.progress, earlier.completion) = (progress, finish)
            return
        }
        let limit = longestMilliseconds.addingSaturated(diskDelay().wholeMilliseconds)
        let exchange = QuorumExchange(request, milliseconds: limit, finish)
        if request.isTransfer { transfers[node] = (exchange, address) }
        exchange.progress = progress
        exchange.notConnected = { [weak self] in self?.notReached(node, address) }
        links.send(exchange, to: node, at: address, use)
        if request.isTransfer { prepareForElection() }
    }

    /// Over a distance, a login takes longer than a new leader waits for the first fetches.
    private func prepareForElection() {
        guard links.securesControllers, links.lane.now >= preparationTime else { return }
        preparationTime = links.lane.moment(afterMilliseconds: Self.preparationMilliseconds)
        for voter in otherVoters() {
            guard let address = address(voter) else { continue }
            links.prepare(voter, at: address, .elections)
            links.prepare(voter, at: address, .metadataLog)
        }
    }
}

extension QuorumLinks {
    func ask<Request: RequestMessage>(
        _ request: Request, of node: Int32, at endpoint: KRaftVoter.Endpoint?,
        completion: @escaping (Request.Response) -> Void
    ) {
        let given = endpoint.map { NodeAddress(host: $0.host, port: $0.port) }
        guard let address = given ?? self.address(node) else { return }
        links.ask(request, of: node, at: address, .voters, milliseconds: milliseconds) { result in
            if case .success(let answer) = result { completion(answer.body) }
        }
    }
}

/// A request between members of the quorum on its way.
private final class QuorumExchange: Exchange {
    typealias Completion = (Result<QuorumResponse, QuorumRequestFailure>) -> Void

    let request: QuorumRequest
    /// Nil once the exchange has ended.
    var completion: Completion?
    var progress: () -> Void = {}
    /// Called before `completion` if no connection could be opened.
    var notConnected: () -> Void = {}

    init(_ request: QuorumRequest, milliseconds: Int64, _ completion: @escaping Completion) {
        self.request = request
        self.completion = completion
        super.init(request.apiKey, request.versions, milliseconds: milliseconds)
    }

    override func encode(into writer: inout MessageWriter, clientID: String) throws(ProtocolError) {
        try request.write(to: &writer, version: version, correlationID: correlationID, clientID: clientID)
    }

    override func noteProgress() { progress() }

    override func succeed(_ frame: BufferSlice, from node: String) {
        do {
            let header = try ResponseHeader(parsing: frame.bytes, apiKey: api, version: version)
            let response = try QuorumResponse(
                to: request, version: version, decoding: frame.bytes, from: header.bodyPosition)
            completion.take()?(.success(response))
        } catch {
            failToDecode(error, from: node)
        }
    }

    override func fail(_ error: LinkError) {
        guard let completion = completion.take() else { return }
        switch error {
        case .disconnected, .unreachable: completion(.failure(.disconnected))
        case .unsupportedAPI(_, _, _, .some):
            if let response = request.assumedPreVote { completion(.success(response)) }
        // Raft has its own time-outs. Repeated at once, a request would meet the other errors again.
        case .timedOut, .unsupportedAPI, .malformed, .authenticationFailed, .insecure, .closed: break
        }
    }

    override func fail(_ error: LinkError, connecting failure: ConnectFailure) {
        notConnected()
        completion.take()?(.failure(failure == .refused ? .refused : .disconnected))
    }
}
