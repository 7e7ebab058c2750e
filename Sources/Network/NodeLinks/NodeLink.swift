internal import Base
public import KafkaProtocol
public import SystemIO
public import Transport

/// The connection to one node. It is opened for the first request, and opened again after it was lost. On one
/// lane.
///
/// | state | meaning | left when |
/// | --- | --- | --- |
/// | idle | not connected, and no request waits | a request comes |
/// | pausing | the last attempt failed | the backoff is over |
/// | opening | resolving the name, connecting, asking for ApiVersions, authenticating | success or failure |
/// | ready | requests are sent as they come | the connection is lost |
/// | closed | `close` was called | never |
public final class NodeLink: RPCChannelDelegate {
    enum State { case idle, pausing, opening, ready, closed }

    /// Maximum of requests that wait for a connection. More are the work of a loop without an end.
    static let waitingLimit = 100_000

    public private(set) var address: NodeAddress
    /// For messages: `1 (127.0.0.1:9092)`, or only the address if the node ID is unknown.
    public private(set) var name: String
    public let nodeID: Int32?
    let lane: Lane
    let configuration: LinkConfiguration
    let resolver: NameResolver
    private(set) var state = State.idle
    private var channel: RPCChannel?
    var addresses: [SocketAddress] = []
    /// What all connection attempts since the name was resolved have in common; nil before the first failure.
    private var connectFailure: ConnectFailure?
    private var waiting = Backlog<Exchange>()
    private(set) var inFlight: [Exchange] = []
    private var nextCorrelationID = SerialNumber.nearWrap
    /// As the last connection has found them.
    public private(set) var versions = PeerVersions()
    public private(set) var identity: NodeIdentity?
    var misunderstoodAPIs: Set<Int16> = []
    private var writer = MessageWriter(capacity: 4096)
    private var backoff: Backoff
    private var random: SeededGenerator
    private var openTimer: TimerID?
    /// When the latest part of an incomplete frame arrived, on a connection with pushes.
    private var lastPartTime: UInt64?
    private var throttle = ThrottleTime()
    /// Counts connection attempts: callbacks of an earlier attempt are ignored.
    private(set) var attempt = 0
    /// The session ends soon, and authenticating again has begun (KIP-368). Requests wait for that.
    var isRenewingSession = false
    /// The renewal has not sent anything yet, because responses are outstanding.
    var isRenewalWaiting = false
    /// The attempt that waits for a Kerberos ticket.
    var ticketAttempt: Int?
    /// The last login was refused or reached the wrong node, and the log says so.
    var hasLoggedRefusal = false
    /// A response has shown that the node accepts this link's security protocol.
    private var hasServed = false
    /// Called when the connection is lost, and when an attempt fails and no other address is tried.
    public var lost: (LinkError) -> Void = { _ in }
    /// Called when the connection is ready for requests.
    public var opened: () -> Void = {}
    /// Receives the frames that begin with `pushID`. Without it, such a frame ends the connection.
    public var pushed: ((BufferSlice) -> Void)?
    /// Called when bytes have arrived that leave a frame incomplete.
    public var receivedPart: (() -> Void)?
    /// The correlation ID of a frame that answers no request. Those of requests are not negative.
    public static let pushID: Int32 = -1

    /// - Parameters:
    ///   - nodeID: nil if only the address is known.
    ///   - seed: for the jitter of the backoff.
    public init(
        _ address: NodeAddress, nodeID: Int32?, _ lane: Lane, _ configuration: LinkConfiguration,
        _ resolver: NameResolver, seed: UInt64
    ) {
        self.address = address
        self.nodeID = nodeID
        name = Self.name(nodeID, address)
        self.lane = lane
        self.configuration = configuration
        self.resolver = resolver
        backoff = Backoff(
            first: configuration.backoffMilliseconds, longest: configuration.longestBackoffMilliseconds)
        random = SeededGenerator(seed: seed)
    }

    /// Negative IDs stand for nodes of which only the address is known.
    private static func name(_ nodeID: Int32?, _ address: NodeAddress) -> String {
        guard let nodeID, nodeID >= 0 else { return "\(address)" }
        return "\(nodeID) (\(address))"
    }

    public var isReady: Bool { state == .ready }
    public var isPausing: Bool { state == .pausing }
    /// Whether the other end has accepted the connection, and has not answered yet.
    public var awaitsVersions: Bool { state == .opening && !inFlight.isEmpty }
    /// For messages, while the node has answered and the KDC has not.
    public var awaitedTicket: String? { ticketAttempt == attempt ? "Kerberos ticket from the KDC" : nil }
    /// Bytes that the socket has not accepted yet.
    public var pendingByteCount: Int { channel?.pendingByteCount ?? 0 }
    /// Requests without a response, sent or not.
    public var openCount: Int { waiting.count + inFlight.count }

    /// End of the throttle time that the broker has asked for. Requests wait until then.
    public var throttleEnd: UInt64 { throttle.end }
    public var isThrottled: Bool { throttle.end > lane.now }

    /// The newest version of an API that both sides support; nil if there is none, or before ApiVersions.
    public func version(_ api: APIKey, _ ours: ClosedRange<Int16>) -> Int16? {
        guard let theirs = versions[api], theirs.overlaps(ours) else { return nil }
        return min(ours.upperBound, theirs.upperBound)
    }

    /// The node has another address now.
    public func move(to address: NodeAddress) {
        if address == self.address { return }
        self.address = address
        name = Self.name(nodeID, address)
        addresses = []
        drop("the node has moved to \(address)")
    }

    /// Fails all requests without a response. Used when another node has taken over and this one may never
    /// respond.
    public func abandon(_ reason: String) {
        if state == .closed { return }
        failWaiting(reason)
        if !inFlight.isEmpty { drop(reason) }
    }

    /// Opens the connection before a request needs it.
    public func prepare() { if state == .idle { open() } }

    /// Closes an unused connection. The next request opens it again.
    public func retire() {
        if state != .ready || openCount > 0 { return }
        state = .idle
        let channel = self.channel
        self.channel = nil
        channel?.close()
    }

    // MARK: Requests

    /// Sends a request as soon as the connection is ready. Its completion is called exactly once.
    public func send(_ exchange: Exchange) {
        exchange.connection = self
        if state == .closed { return exchange.fail(.closed) }
        if waiting.count >= Self.waitingLimit {
            return exchange.fail(
                .malformed(node: name, api: exchange.api, reason: "too many requests wait"))
        }
        exchange.startTimer(on: lane)
        // Waiting requests go first. The completion of a request without a response (acks=0) may send the
        // next one while `sendWaiting` still works.
        if state == .ready && waiting.isEmpty && !isThrottled && !isRenewingSession {
            return transmit(exchange)
        }
        waiting.append(exchange)
        if state == .idle { open() }
    }

    private func transmit(_ exchange: Exchange) {
        guard let version = version(exchange.api, exchange.ours) else {
            let api = exchange.api
            let error = LinkError.unsupportedAPI(
                node: name, api: api, ours: exchange.ours, theirs: versions[api])
            return finish(exchange) { $0.fail(self.noting(error, of: api)) }
        }
        put(exchange, version: version)
    }

    /// Sends a request of the connection's own before all that wait.
    func putFirst(_ exchange: Exchange, version: Int16) {
        if state == .opening, !configuration.hasFixedTimeOuts { startOpenTimer() }
        exchange.connection = self
        exchange.startTimer(on: lane)
        put(exchange, version: version)
    }

    private func put(_ exchange: Exchange, version: Int16) {
        guard let channel else { return }
        exchange.version = version
        exchange.correlationID = nextCorrelationID
        nextCorrelationID = SerialNumber.next(after: nextCorrelationID)
        writer.removeAll()
        do {
            try exchange.encode(into: &writer, clientID: configuration.clientID)
        } catch {
            return finish(exchange) {
                $0.fail(
                    self.noting(
                        .malformed(node: self.name, api: $0.api, reason: "\(error)"), of: $0.api))
            }
        }
        let payload = exchange.payload(of: writer, lane)
        if exchange.sent == nil {
            exchange.state = .inFlight
            inFlight.append(exchange)
        }
        if !channel.send(payload) { return drop("the connection has ended") }
        if let sent = exchange.sent { finish(exchange) { _ in sent() } }
    }

    private func finish(_ exchange: Exchange, _ tell: (Exchange) -> Void) {
        if exchange.state == .done { return }
        exchange.state = .done
        if let timer = exchange.timer { lane.cancel(timer) }
        exchange.timer = nil
        tell(exchange)
    }

    /// Fails an exchange that has timed out, unless its response or an earlier one is still arriving.
    func timeOut(_ exchange: Exchange) {
        if !configuration.hasFixedTimeOuts || exchange.api == .fetch {
            // This side has stopped reading, so the silence is not the node's.
            if exchange.state == .inFlight, channel?.awaitsMemory == true {
                return exchange.startTimer(on: lane)
            }
            if exchange.deadline > lane.now {
                exchange.timer = lane.schedule(at: exchange.deadline, exchange)
                return
            }
        }
        let error = LinkError.timedOut(
            node: name, api: exchange.api, milliseconds: exchange.milliseconds)
        let wasInFlight = exchange.state == .inFlight
        inFlight.removeAll { $0 === exchange }
        finish(exchange) { $0.fail(error) }
        // Responses come in order: without this one, no later one can come.
        if wasInFlight { drop("\(exchange.api.name) timed out") }
    }

    // MARK: Opening

    private func open() {
        state = .opening
        attempt += 1
        let attempt = self.attempt
        lastPartTime = nil
        startOpenTimer()
        if let next = addresses.popLast() { return connect(to: next) }
        resolver.resolve(address, lane) { [weak self] result in
            guard let self, state == .opening, self.attempt == attempt else { return }
            switch result {
            case .success(let found):
                // The preferred address comes last, because `popLast` takes it.
                addresses = found.reversed()
                connectFailure = nil
                if let next = addresses.popLast() { connect(to: next) }
            case .failure(let error): connectionLost("\(error)")
            }
        }
    }

    private func connect(to socketAddress: SocketAddress) {
        var settings = RPCChannel.defaultSettings
        if configuration.isForMirror { settings.peerKind = .mirror }
        do {
            channel = try RPCChannel(
                to: socketAddress, on: lane, settings: settings,
                connectMilliseconds: configuration.connectMilliseconds,
                security: configuration.tls.map {
                    ConnectionSecurity($0.current, hostName: address.host)
                }, delegate: self)
        } catch {
            connectionLost("\(error)", ConnectFailure(error))
        }
    }

    /// Asks for the supported versions once the connection is established.
    public func channelConnected(_ channel: RPCChannel) {
        // Version 5 adds only what `NodeIdentity` does, and would cost a round trip with older brokers.
        if channel === self.channel { negotiate(version: 4) }
    }

    /// Sends ApiVersions. A broker that does not support this version of the request responds in version 0
    /// with the versions that it supports.
    private func negotiate(version: Int16) {
        var request = APIVersionsRequest(clientSoftwareName: "dmq", clientSoftwareVersion: Release.version)
        if version >= 3 {
            request.unknownTaggedFields = NodeIdentity.question(clusterID: configuration.clusterID)
            if let rack = configuration.rack, !rack.isEmpty {
                request.unknownTaggedFields.append(ClientRackField.make(text: rack))
            }
        }
        let exchange = VersionExchange(request, milliseconds: configuration.requestMilliseconds)
        exchange.completion = { [weak self] result in
            guard let self, state == .opening else { return }
            switch result {
            case .success(let response): learn(response, askedIn: version)
            case .failure(let error): drop("\(error)")
            }
        }
        putFirst(exchange, version: version)
    }

    private func learn(_ response: APIVersionsResponse, askedIn version: Int16) {
        if response.errorCode == .unsupportedVersion && version > 0 {
            let own = response.apiKeys.first { $0.apiKey == APIKey.apiVersions.rawValue }
            return negotiate(version: min(own?.maxVersion ?? 0, version - 1))
        }
        if response.errorCode != .none { return drop("ApiVersions failed with \(response.errorCode.name)") }
        if let reason = NodeIdentity.mismatch(response, expecting: nodeID) { return leaveWrongNode(reason) }
        (versions, identity) = (PeerVersions(response), NodeIdentity(response))
        if let login = configuration.login { return authenticate(login) }
        becomeReady()
    }

    /// Sends requests from now on.
    func becomeReady() {
        state = .ready
        hasLoggedRefusal = false
        backoff.reset()
        cancelOpenTimer()
        opened()
        sendWaiting()
    }

    func sendWaiting() {
        while state == .ready && !isThrottled && !isRenewingSession, let exchange = waiting.removeFirst() {
            if exchange.state == .waiting { transmit(exchange) }
        }
    }

    /// Sends no request for the throttle time. It applies to the node, so a new connection does not end it.
    func hold(milliseconds: Int64) {
        let bounded = min(milliseconds, configuration.longestThrottleMilliseconds)
        if bounded <= 0 || !throttle.extend(to: lane.moment(afterMilliseconds: bounded)) { return }
        configuration.log.log(
            .debug, "throttled by a quota",
            [LogField("broker", name), LogField("milliseconds", milliseconds)])
        lane.schedule(afterMilliseconds: bounded) { [weak self] in self?.sendWaiting() }
    }

    // MARK: The channel

    /// Matches a response to its request.
    public func channel(_ channel: RPCChannel, received frame: BufferSlice) {
        guard channel === self.channel else { return }
        discountTimeWithinFrame()
        let correlationID = try? ResponseHeader.correlationID(of: frame.bytes)
        if correlationID == Self.pushID, let pushed { return pushed(frame) }
        guard let index = inFlight.firstIndex(where: { $0.correlationID == correlationID })
        else { return drop("a response to an unknown request came") }
        let exchange = inFlight.remove(at: index)
        if exchange.api != .apiVersions { hasServed = true }
        finish(exchange) { $0.succeed(frame, from: self.name) }
        if isRenewalWaiting { renewSessionIfAnswered() }
    }

    /// Counts a part of a response as progress for all requests in flight, since responses come in order.
    public func channelReceivedPart(_ channel: RPCChannel) {
        guard channel === self.channel else { return }
        receivedPart?()
        if pushed != nil {
            discountTimeWithinFrame()
            lastPartTime = lane.now
            return
        }
        for exchange in inFlight {
            exchange.deadline = lane.moment(afterMilliseconds: exchange.milliseconds)
            exchange.noteProgress()
        }
    }

    /// A push delays the responses behind it, but does not show that they will come. So their time-outs stand
    /// still while it arrives, and do not begin again.
    private func discountTimeWithinFrame() {
        guard let since = lastPartTime.take() else { return }
        for exchange in inFlight { exchange.deadline = exchange.deadline.addingSaturated(lane.now - since) }
    }

    /// The connection was closed, or could not be established.
    public func channelClosed(_ channel: RPCChannel, _ reason: CloseReason) {
        guard channel === self.channel else { return }
        if case .tlsFailed(let failure) = reason, failure.isLasting {
            return refuseConnection(
                .insecure(node: name, reason: failure.reason), event: "no TLS connection to a node")
        }
        let mismatch =
            hasServed ? nil : ProtocolMismatch(reason, configuration, versions)
        connectionLost("\(reason)" + (mismatch.map { "; \($0.rawValue)" } ?? ""), ConnectFailure(reason))
    }

    /// Closes the connection. Requests in flight fail, waiting requests wait for the next connection.
    func drop(_ reason: String) { drop(reason, nil) }

    /// - Parameter refusal: the error of waiting requests, which another attempt would only repeat.
    func drop(_ reason: String, _ refusal: LinkError?) {
        let channel = self.channel
        self.channel = nil
        channel?.close()
        connectionLost(reason, refusal: refusal)
    }

    /// - Parameter refusal: the error of waiting requests if it is not the missing connection.
    private func connectionLost(
        _ reason: String, _ failure: ConnectFailure = .other, refusal: LinkError? = nil
    ) {
        if state == .closed || state == .idle || state == .pausing { return }
        let wasOpening = state == .opening
        let common = (connectFailure ?? failure) == failure ? failure : .other
        connectFailure = wasOpening ? common : .other
        channel = nil
        isRenewingSession = false
        cancelOpenTimer()
        attempt += 1
        let open = inFlight
        inFlight = []
        configuration.log.log(
            .debug, "connection lost", [LogField("broker", name), LogField("reason", reason)])
        if wasOpening && addresses.isEmpty {
            pause()
            failWaiting(reason, common, refusal)
        } else {
            // If the name has several addresses, the next one is tried at once.
            state = .idle
        }
        for exchange in open {
            finish(exchange) {
                $0.fail(.disconnected(node: self.name, api: $0.api, reason: reason))
            }
        }
        if wasOpening && state == .idle && !waiting.isEmpty { return self.open() }
        lost(refusal ?? .unreachable(attempts: ["\(name): \(reason)"]))
        if state == .idle && !waiting.isEmpty { self.open() }
    }

    private func pause() {
        state = .pausing
        lane.schedule(afterMilliseconds: backoff.next(&random)) { [weak self] in
            guard let self, state == .pausing else { return }
            state = .idle
            if !waiting.isEmpty { open() }
        }
    }

    /// Fails the requests that waited for this attempt: their callers may know another broker.
    private func failWaiting(
        _ reason: String, _ failure: ConnectFailure = .other, _ refusal: LinkError? = nil
    ) {
        var failed = Backlog<Exchange>()
        swap(&failed, &waiting)
        let error = refusal ?? .unreachable(attempts: ["\(name): \(reason)"])
        while let exchange = failed.removeFirst() {
            finish(exchange) { $0.fail(error, connecting: failure) }
        }
    }

    private func startOpenTimer() {
        cancelOpenTimer()
        let attempt = self.attempt
        openTimer = lane.schedule(afterMilliseconds: configuration.connectMilliseconds) { [weak self] in
            guard let self, self.attempt == attempt else { return }
            drop("no \(awaitedTicket ?? "connection") within \(configuration.connectMilliseconds) ms")
        }
    }

    private func cancelOpenTimer() {
        if let openTimer { lane.cancel(openTimer) }
        openTimer = nil
    }

    /// Closes the connection for good.
    public func close() {
        if state == .closed { return }
        state = .closed
        cancelOpenTimer()
        channel?.close()
        channel = nil
        let open = inFlight
        inFlight = []
        for exchange in open { finish(exchange) { $0.fail(.closed) } }
        while let exchange = waiting.removeFirst() { finish(exchange) { $0.fail(.closed) } }
    }
}
