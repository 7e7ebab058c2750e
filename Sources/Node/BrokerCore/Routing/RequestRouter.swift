internal import Base
internal import KafkaProtocol
internal import RaftController
internal import Security
internal import Settings
internal import SystemIO
internal import Transport

/// Takes the frames of one listener on one lane and passes them to the handlers in `APITable`.
///
/// A request is rejected here, in this order, if its header cannot be parsed, if its API or version is not
/// served, or while the node starts. Clients could misread any answer, so the connection is closed with a
/// line in the log. Permissions are checked when the request is decoded, see `AccessRule`.
package final class RequestRouter: FrameHandler, @unchecked Sendable {
    // @unchecked: called on its lane only.

    private let broker: BrokerLane
    private let core: LaneCore
    private let apis: APITable
    /// Samples requests for traces; nil without a collector.
    private let tracer: (any RequestTracer)?
    private let listener: String
    /// The address that clients are told, if one is set; clients are watched for whether they reach it.
    private let advertised: HostAndPort?
    /// On the first lane.
    private let bootstrapWatch: BootstrapWatch
    private let gate: AuthenticationGate

    package init(
        broker: BrokerLane, listener: String, bootstrapWatch: BootstrapWatch,
        _ authentication: AuthenticationGate.Shared = AuthenticationGate.Shared()
    ) {
        gate = AuthenticationGate(broker, listener: listener, authentication)
        self.broker = broker
        core = broker.core
        apis = broker.siblings.apis
        tracer = broker.hooks.tracer
        self.listener = listener
        self.bootstrapWatch = bootstrapWatch
        advertised = core.configuration.advertised.first { $0.name == listener }?.address
    }

    func connectionOpened(_ connection: Connection) {
        let principals = principals(of: connection)
        if connection.isClosed { return }
        connection.context = ConnectionState(
            connection, openedAt: core.lane.timeSource.monotonicNanoseconds(),
            isWatched: advertised != nil && !connection.isWithinProcess,
            clientNumber: core.metrics.clients.open(),
            principals: principals, authentication(of: connection))
        if core.configuration.security.listeners[listener] != nil, !connection.isWithinProcess {
            connection.awaitLogin(milliseconds: core.settings[BrokerSettings.loginMilliseconds])
        }
    }

    /// Of a client with a certificate, which the transport has verified.
    private func principals(of connection: Connection) -> (current: Principal, former: Principal?) {
        guard let subject = connection.peerSubject,
            let tls = core.configuration.security.tls.listeners[listener]
        else { return (.anonymous, nil) }
        if let found = tls.principals.principals(for: subject) { return found }
        broker.refusals.write(
            .warn, "no principal for a certificate", now: core.lane.now,
            [
                LogField("peer", connection.peer), LogField("subject", subject),
                LogField("setting", "ssl.principal.mapping.rules"),
            ])
        connection.close(because: "no principal for the certificate of \(subject)")
        return (.anonymous, nil)
    }

    /// Requests over HTTP may authenticate on every listener, and have to where Kafka clients do.
    private func authentication(of connection: Connection) -> ConnectionAuthentication? {
        let sasl = core.configuration.security.listeners[listener]
        if connection.isWithinProcess {
            let tokens = core.configuration.security.tokens[listener]
            return ConnectionAuthentication(.withinProcess(of: sasl, tokens), isOptional: sasl == nil)
        }
        return sasl.map { ConnectionAuthentication($0) }
    }

    /// Remembers the principal of another node, so that no change of ACLs or users locks it out.
    private func register(_ state: ConnectionState, ofNode id: Int32, _ context: RequestContext) {
        // ApiVersions comes before the login, and so without the node's principal.
        guard state.authentication.map({ $0.phase == .authenticated }) ?? true, id != core.nodeID,
            context.isFromNode
        else { return }
        let caller = state.caller
        let node = ConnectedNodes.Node(
            id: id, principal: caller.principal, formerPrincipal: caller.formerPrincipal, host: caller.host,
            mechanism: caller.usesDelegationToken ? nil : state.authentication?.scramMechanism)
        state.node = node
        broker.siblings.nodeConnections.add(node)
    }

    /// A killed broker's connections are closed at once: the controller then asks whether it still exists.
    func connectionClosed(_ connection: Connection, _ reason: CloseReason) {
        guard let state = connection.context as? ConnectionState else { return }
        if !state.isNamed { state.name(isNode: state.caller.nodeID != nil, in: core.metrics) }
        core.metrics.clients.close(state.clientNumber)
        state.replicaFeed?.connectionEnded()
        if let node = state.node { broker.siblings.nodeConnections.remove(node) }
        broker.serviceIfRunning(FetchService.self)?.remembered.connectionClosed(connection)
        if let number = state.shareNumber { broker.hooks.queues?.connectionClosed(number) }
        guard let brokerID = state.heartbeatBrokerID else { return }
        broker.controller.perform { $0?.fencing.probe(brokerID) }
    }

    func frameArrived(_ frame: BufferSlice, _ ticket: ResponseTicket) {
        guard let state = ticket.connection.context as? ConnectionState else {
            invariantFailed("a frame of a connection that was not opened")
        }
        if ticket.connection.isSpare, !SpareConnections.serve(frame) {
            return ticket.connection.close(because: "a limit of connections is reached")
        }
        if state.isGuarded, !gate.admits(frame, ticket, state) { return }
        let parsed: RequestFrame
        do {
            parsed = try RequestFrame(parsing: frame.bytes, names: broker.memory.names)
        } catch {
            return refuse(ticket, nil, "its header cannot be parsed: \(error)")
        }
        let caller = state.caller(of: parsed.header)
        let api = apis[parsed.header.rawAPIKey]
        if state.isWatched { watch(state, ticket.connection, parsed.header, api) }
        if let node = caller.nodeID, core.peers.ignoredNodes.contains(node) {
            return ignore(ticket, of: node)
        }
        guard let api else { return refuse(ticket, parsed.header, "this API is not served") }
        let context = RequestContext.make(
            broker: broker, listener: listener, caller: caller, header: parsed.header, ticket: ticket,
            byteCount: frame.byteCount, client: state.clientNumber, span: tracer?.beginSpan(for: caller))
        // ApiVersions brings the library's name, and may come before the login.
        if !state.isNamed, api.key != .apiVersions { context.nameClient(state) }
        if caller.nodeID != nil, ticket.connection.peerKind == .client, context.isFromNode {
            ticket.connection.noteNode()
        }
        if let id = caller.nodeID, state.node == nil { register(state, ofNode: id, context) }
        core.metrics.noteStart(
            api.key, arrival: context.arrival, byteCount: frame.byteCount, context.clientNumber)
        guard api.versions.contains(parsed.header.apiVersion) else {
            if api.key == .apiVersions { return APIVersionsHandler.answerUnsupported(context) }
            return refuse(
                ticket, parsed.header,
                "versions \(api.versions.lowerBound) to \(api.versions.upperBound) are served")
        }
        if !broker.hasBegun, !api.traits.contains(.duringStart) {
            let reason = "the node is starting"
            // The pings of other nodes would bury the line that says what this one waits for.
            if caller.nodeID != nil { return ticket.connection.close(because: reason) }
            return refuse(ticket, parsed.header, reason)
        }
        if api.traits.contains(.namesKeystores), let change = SettingsChange(frame, parsed, context) {
            if RootLogger.isOnlySubject(of: change.request) { return serve(api, frame, parsed, context) }
            if let problem = change.cordonProblem { return change.refuse(problem) }
            if let stores = KeystoreChange(change) {
                return stores.validate { [self] in forwardOrServe(api, frame, parsed, context) }
            }
        }
        // Produce requests and small fetches are too frequent to be timed.
        if api.key == .produce || api.key == .fetch && frame.byteCount <= Self.untimedByteCount {
            return forwardOrServe(api, frame, parsed, context)
        }
        // A new token would outlast the grace period of a revoked login.
        if api.key == .createDelegationToken,
            broker.serviceIfRunning(RevokedLogins.self)?.isRevoked(state) == true
        {
            return refuse(ticket, parsed.header, RevokedLogins.reason)
        }
        core.lane.attribute(to: "\(parsed.header.name) from \(ticket.connection.peer)") {
            forwardOrServe(api, frame, parsed, context)
        }
    }

    private static let untimedByteCount = 16 << 10

    private func forwardOrServe(
        _ api: ServedAPI, _ frame: BufferSlice, _ parsed: RequestFrame, _ context: RequestContext
    ) {
        if core.quorum.isControllerElsewhere, api.traits.contains(.controller),
            !Self.findsControllerItself(api.key, context)
        {
            let request = ForwardedRequest(frame, context) { [self] in serve(api, frame, parsed, context) }
            return request.start()
        }
        serve(api, frame, parsed, context)
    }

    /// Whether a request is not forwarded. A broker of Kafka, whose client ID is its node ID, looks for the
    /// active controller only after NOT_CONTROLLER.
    private static func findsControllerItself(_ api: APIKey, _ context: RequestContext) -> Bool {
        (api == .brokerHeartbeat || api == .brokerRegistration) && Int32(context.caller.clientID) != nil
    }

    /// Leaves the request of a node that is cut off unanswered. Later responses would wait behind it,
    /// so the connection is closed when the sender has long noticed the silence.
    private func ignore(_ ticket: ResponseTicket, of node: Int32) {
        let connection = ticket.connection
        core.lane.schedule(afterMilliseconds: Self.silenceMilliseconds) {
            connection.close(because: "node \(node) is cut off")
        }
    }

    private static let silenceMilliseconds: Int64 = 10_000

    private func serve(
        _ api: ServedAPI, _ frame: BufferSlice, _ parsed: RequestFrame, _ context: RequestContext
    ) {
        var context = context
        // Before the next request is taken up: a client over its quota waits, however many are on their way.
        if api.key == .produce && broker.quotas.isActive { context = context.countingProduced() }
        let began = broker.quotas.beginWork()
        do throws(ProtocolError) {
            try api.handle(context, frame, parsed)
        } catch {
            var reason = "\(error)"
            if case .tooManyElementsInAll = error.reason {
                reason += "; \(BrokerSettings.requestElements.name) allows no more"
            }
            refuse(context.ticket, parsed.header, reason)
        }
        broker.quotas.endWork(began, context.caller)
    }

    private func watch(
        _ state: ConnectionState, _ connection: Connection, _ header: RequestHeader, _ api: ServedAPI?
    ) {
        let client = BootstrapWatch.Client(host: state.caller.host, clientID: state.caller.clientID)
        let (bootstrapWatch, now) = (bootstrapWatch, core.lane.now)
        // Only clients that have found the leader of a partition send other requests.
        guard api?.traits.contains(.anyBroker) ?? true else {
            state.isWatched = false
            broker.siblings.first.perform { _ in bootstrapWatch.noteArrival(client, now: now) }
            return
        }
        guard header.apiKey == .metadata, let advertised, let used = connection.localAddress else { return }
        if advertised.description == used.description {
            state.isWatched = false
            return
        }
        let listener = listener
        broker.siblings.first.perform { _ in
            bootstrapWatch.noteMetadata(
                client, listener: listener, advertised: advertised.description, used: used, now: now)
        }
    }

    private func refuse(_ ticket: ResponseTicket, _ header: RequestHeader?, _ reason: String) {
        broker.refusals.write(
            .warn, "request refused, connection closed", now: core.lane.now,
            [
                LogField("peer", ticket.connection.peer), LogField("client", header?.clientID ?? ""),
                LogField("request", header?.name ?? "unknown"), LogField("reason", reason),
            ])
        ticket.connection.close(because: reason)
    }
}
