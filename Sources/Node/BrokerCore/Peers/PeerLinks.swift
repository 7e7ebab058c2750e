internal import Base
package import KafkaProtocol
package import NodeLinks
internal import SystemIO
package import Transport

/// Another broker, at the address where it listens for brokers.
package struct PeerBroker: Hashable, Sendable {
    package let id: Int32
    package let address: NodeAddress
}

/// The connections of one lane to other nodes, opened on first use.
package final class PeerLinks {
    /// How long another broker may take for an answer; longer than an ordinary request takes there.
    package static let answerMilliseconds: Int64 = 5_000

    /// Requests that share a connection. Answers come in the order of the requests, so requests that may wait
    /// at the other node have a connection of their own.
    package enum Use: Hashable {
        /// Fetches of the metadata log, which wait for new records.
        case metadataLog
        /// Votes, the announcements of leaders, and the keep-alives of followers.
        case elections
        /// Requests about voters of the metadata quorum.
        case voters
        /// The questions of `FoundingWatch`, which nodes of other clusters may answer too.
        case standings
        /// Registration and heartbeats of this broker: short, and time-critical.
        case membership
        /// Reports about replicas, which wait while the controller moves the leaders of a whole broker.
        case replicaReports
        /// Commands for the controller, which take as long as its quorum does.
        case commands
        /// Forwarded ElectLeaders requests, which wait until the leaders have handed over.
        case leaderElections
        /// Reports for the balancer, which may be large.
        case loadReports
        /// Requests to leaders of partitions and to coordinators.
        case partitions
        /// Records that are forwarded to the new leaders of their partitions.
        case forwardedRecords
        /// Records that this broker writes itself, see `TopicWriter`.
        case ownRecords
        /// Such records and transaction markers for topics whose replication waits for a `RecordRelay`.
        case relayedWrites
        /// Requests to share coordinators, and questions to leaders that may have to ask one first.
        case shareState, queueFigures
        /// Questions for the number of dead letters, which wait while a leader reads them.
        case letterCounts
        /// Questions about the progress of mirrors, and the group offsets that they copy.
        case mirrorReports, mirrorCommits
        /// Questions whether a node is there.
        case probes
        /// The probes of `ContactSurvey`.
        case brokerContact, voterContact
        /// The requests of `ScrubRelay` to voters that are no brokers.
        case voterScrubs
        /// The regular pings of `PeerWatch`.
        case pings
        /// Fetches of followers, which wait for new records.
        case replicaFetches
        /// Fetches of followers that only report their progress and are answered at once.
        case replicaProgress
        /// The replication stream from one lane of a leader.
        case replicaStream(lane: Int)
        /// The replication streams of several lanes of this broker.
        case sharedReplicaStreams
        /// Reads of other replicas for the repair of a damaged one.
        case repairs
        /// A request that may wait at the other node, see `askWaiting`.
        case waiting(Int)

        /// Whether these requests go to the listener of controllers.
        var isForController: Bool {
            switch self {
            case .voterScrubs, .standings, .replicaReports, .leaderElections: true
            case .metadataLog, .elections, .voters, .membership, .commands, .loadReports, .voterContact: true
            case .partitions, .forwardedRecords, .ownRecords, .probes, .replicaFetches, .replicaProgress,
                .pings, .brokerContact, .shareState, .queueFigures, .mirrorReports, .mirrorCommits, .repairs,
                .replicaStream, .sharedReplicaStreams, .relayedWrites, .letterCounts, .waiting:
                false
            }
        }
    }

    private struct Key: Hashable {
        let node: Int32
        let use: Use
    }

    let lane: Lane
    private let configuration: LinkConfiguration
    private let controllers: LinkConfiguration
    package let resolver: NameResolver
    private var links: [Key: NodeLink] = [:]
    private var random: SeededGenerator
    private var isClosed = false
    /// The numbers of `Use.waiting` that have an open request.
    private var waiting: Set<Int> = []
    /// Nodes that the requests of this one do not reach, see `Isolation`.
    private(set) var isolatedNodes: Set<Int32> = []
    /// Nodes whose requests do not reach this one.
    private(set) var ignoredNodes: Set<Int32> = []
    /// While it is set, requests to all nodes wait, see `IdentityGuard`.
    var isHolding = false { didSet { sendHeld() } }
    /// When another node last denied a vote or a fetch of this one, on the lane's clock.
    private(set) var lastDenial: UInt64?
    private lazy var refusals = BoundedLog(configuration.log)
    private lazy var held = HeldRequests(lane)
    /// Called with the node ID for each new connection to a controller, before its first request is sent.
    var controllerConnected: (Int32, PeerVersions) -> Void = { _, _ in }

    /// - Parameters:
    ///   - configuration: of connections to brokers.
    ///   - controllers: of connections to controllers; nil: the same.
    ///   - clusterID: connections to nodes of other clusters are closed.
    ///   - seed: of the jitter between attempts to connect.
    package init(
        _ lane: Lane, _ configuration: LinkConfiguration, controllers: LinkConfiguration? = nil,
        clusterID: String? = nil, _ resolver: NameResolver, seed: UInt64
    ) {
        var (brokers, controllers) = (configuration, controllers ?? configuration)
        brokers.clusterID = clusterID
        controllers.clusterID = clusterID
        self.lane = lane
        self.configuration = brokers
        self.controllers = controllers
        self.resolver = resolver
        random = SeededGenerator(seed: seed)
    }

    /// Separate connections with the same settings, which are not held.
    func makeSibling() -> PeerLinks {
        PeerLinks(
            lane, configuration, controllers: controllers, clusterID: configuration.clusterID, resolver,
            seed: random.next())
    }

    /// Sends an exchange to a node that currently listens at `address`.
    func send(_ exchange: Exchange, to node: Int32, at address: NodeAddress, _ use: Use) {
        if isClosed { return exchange.fail(.closed) }
        if isHolding || isolatedNodes.contains(node) {
            return held.add(HeldRequests.Request(exchange: exchange, node: node, address: address, use: use))
        }
        link(Key(node: node, use: use), at: address).send(exchange)
    }

    /// Whether a new connection to a controller needs the round trips of TLS or SASL.
    var securesControllers: Bool { controllers.tls != nil || controllers.login != nil }

    /// Opens a connection before a request needs it.
    func prepare(_ node: Int32, at address: NodeAddress, _ use: Use) {
        if isClosed || isHolding || isolatedNodes.contains(node) { return }
        link(Key(node: node, use: use), at: address).prepare()
    }

    private func link(_ key: Key, at address: NodeAddress) -> NodeLink {
        let link = links[key] ?? makeLink(key, address)
        link.move(to: address)
        return link
    }

    /// Nil before the first request.
    func link(to node: Int32, _ use: Use) -> NodeLink? { links[Key(node: node, use: use)] }

    private func makeLink(_ key: Key, _ address: NodeAddress) -> NodeLink {
        var settings = key.use.isForController ? controllers : configuration
        if key.use == .standings { settings.clusterID = nil }
        let link = NodeLink(address, nodeID: key.node, lane, settings, resolver, seed: random.next())
        links[key] = link
        if key.use.isForController, key.use != .standings {
            link.opened = { [weak self, unowned link] in self?.controllerConnected(key.node, link.versions) }
        }
        return link
    }

    /// Sends a request to a node that currently listens at `address`.
    /// - Parameters:
    ///   - versions: the highest of these that the node serves is used.
    ///   - completion: called once, on this lane.
    package func ask<Request: RequestMessage>(
        _ request: Request, versions: ClosedRange<Int16> = Request.versions, of node: Int32,
        at address: NodeAddress, _ use: Use, milliseconds: Int64,
        _ completion: @escaping (Result<Answer<Request.Response>, LinkError>) -> Void
    ) {
        send(
            TypedExchange(
                request, versions: versions, pieces: [], milliseconds: milliseconds, sent: nil,
                completion), to: node, at: address, use)
    }

    /// Forwards a producer's request.
    /// - Parameter pieces: its records.
    func forward(
        _ request: ProduceRequest, version: Int16, _ pieces: [BufferSlice], to peer: PeerBroker,
        milliseconds: Int64, _ completion: @escaping (Result<Answer<ProduceResponse>, LinkError>) -> Void
    ) {
        // Version 12 differs only with transaction.version 2, which no cluster with Kafka 3.9 has.
        let versions = min(version, 11)...version
        send(
            TypedExchange(
                request, versions: versions, pieces: pieces, milliseconds: milliseconds, sent: nil,
                completion), to: peer.id, at: peer.address, .forwardedRecords)
    }

    /// Sends a request that may wait at the other node. It has a connection to itself, which later ones use
    /// again.
    /// - Parameter version: an older one is used if the node lacks it, and if that can carry the request.
    package func askWaiting<Request: RequestMessage>(
        _ request: Request, version: Int16, of peer: PeerBroker, milliseconds: Int64,
        _ completion: @escaping (Result<Answer<Request.Response>, LinkError>) -> Void
    ) {
        var number = 0
        while !waiting.insert(number).inserted { number += 1 }
        ask(
            request, versions: Request.versions.lowerBound...version, of: peer.id, at: peer.address,
            .waiting(number),
            milliseconds: milliseconds
        ) { [weak self] answer in
            self?.waiting.remove(number)
            completion(answer)
        }
    }

    /// Logs the error code of another node's response, unless it is usual while leaders change.
    package func noteRefusal(_ code: ErrorCode, of api: APIKey) {
        if code == .none || code.isRetriable { return }
        // Other requests may be forwarded ones, which are denied for their client.
        if api == .fetch || api == .replicaStream,
            code == .clusterAuthorizationFailed || code == .topicAuthorizationFailed
        {
            noteDenial()
        }
        refusals.write(
            .warn, "request refused by another node", now: lane.now,
            [LogField("request", api.name), LogField("error", code)])
    }

    func noteDenial() { lastDenial = lane.now }

    /// Fails the unanswered requests to a node, so that other nodes are asked instead.
    func abandon(_ node: Int32, _ uses: [Use], _ reason: String) {
        for use in uses { links[Key(node: node, use: use)]?.abandon(reason) }
        for request in held.remove(where: { $0.node == node && uses.contains($0.use) }) {
            request.exchange.fail(.unreachable(attempts: ["\(node): \(reason)"]))
        }
    }

    /// Sets `isolatedNodes` and `ignoredNodes`, and sends the requests that have waited for a cut to end.
    package func isolate(from unreachable: Set<Int32>, ignoring ignored: Set<Int32>) {
        isolatedNodes = unreachable
        ignoredNodes = ignored
        sendHeld()
    }

    private func sendHeld() {
        for request in held.remove(where: { !isHolding && !isolatedNodes.contains($0.node) }) {
            send(request.exchange, to: request.node, at: request.address, request.use)
        }
    }

    /// Closes a connection on which a response has shown that another node is at its end.
    func leaveWrongNode(_ node: Int32, _ use: Use, _ reason: String) {
        links[Key(node: node, use: use)]?.leaveWrongNode(reason)
    }

    /// Closes one connection. The next request opens a new one without a backoff.
    func close(_ node: Int32, _ use: Use) {
        links.removeValue(forKey: Key(node: node, use: use))?.close()
        abandon(node, [use], "the connection was closed")
    }

    /// Closes all connections; unanswered requests fail.
    func close() {
        isClosed = true
        let open = links
        links = [:]
        for link in open.values { link.close() }
        for request in held.remove(where: { _ in true }) { request.exchange.fail(.closed) }
    }
}
