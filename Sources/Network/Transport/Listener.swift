public import Base
public import SystemIO

/// The configuration of a listener: name, address, limits, HTTP and TLS.
public struct ListenerConfiguration: Sendable {
    /// The listener's name in the setting `listeners`, such as `PLAINTEXT` or `INTERNAL`.
    public var name: String
    /// The address to listen on. With port 0 the kernel chooses a free port.
    public var address: SocketAddress
    public var settings: TransportSettings
    /// Takes over connections that speak HTTP. If nil, HTTP requests get a 404 response.
    public var http: (any HTTPHandler)?
    /// The keys and certificates of listeners with TLS; nil for plain text.
    public var tls: TLSKeys?

    public init(
        name: String, address: SocketAddress, settings: TransportSettings = TransportSettings(),
        http: (any HTTPHandler)? = nil, tls: TLSKeys? = nil
    ) {
        self.name = name
        self.address = address
        self.settings = settings
        self.http = http
        self.tls = tls
    }
}

/// A listening socket. One lane (thread) accepts all its connections, and assigns each new connection to the
/// lane that has the fewest connections.
public final class Listener: @unchecked Sendable {
    // @unchecked: `acceptor` is accessed only on its lane, and the other properties are immutable.

    public let name: String
    /// The bound address, with the actual port if port 0 was configured.
    public let address: SocketAddress
    public let limits: ConnectionLimits
    private let acceptor: Acceptor

    /// Binds the address and listens on it. Connections are accepted only after `start`.
    /// - Parameters:
    ///   - limits: may be shared by the listeners of a node.
    ///   - makeHandler: called once for each lane, on that lane, when it gets its first connection.
    /// - Throws: `addressInUse` with the address if another socket already listens on it.
    public init(
        _ configuration: ListenerConfiguration, lanes: LaneGroup, limits: ConnectionLimits, log: Logger,
        makeHandler: @escaping @Sendable (Lane) -> any FrameHandler
    ) throws(IOError) {
        let socket = try Socket.listen(
            on: configuration.address, backlog: configuration.settings.listenBacklog,
            options: configuration.settings.socket)
        Self.noteBuffers(configuration.settings.socket, log)
        name = configuration.name
        self.limits = limits
        address = try socket.localAddress()
        let sides = lanes.lanes.map { lane in
            ListenerSide(lane, configuration, limits, log, makeHandler)
        }
        ListenerSide.link(sides)
        acceptor = Acceptor(
            socket, name: configuration.name, sides: sides, on: lanes.laneForAccepting(), limits, log)
    }

    /// Logs each configured socket buffer size that exceeds the kernel's maximum. Such a size is ignored, and
    /// the kernel chooses the buffer size instead; see `SocketBufferLimits`.
    private static func noteBuffers(_ options: SocketOptions, _ log: Logger) {
        let limits = SocketBufferLimits.ofKernel
        for (parameter, wanted, maximum) in [
            ("net.core.wmem_max", options.sendBufferByteCount, limits.sendByteCount),
            ("net.core.rmem_max", options.receiveBufferByteCount, limits.receiveByteCount),
        ] {
            guard let wanted, wanted > maximum else { continue }
            log.log(
                .debug, "socket buffers are sized by the kernel",
                [LogField("bytes", wanted), LogField("maximum", maximum), LogField("parameter", parameter)])
        }
    }

    /// Starts accepting connections.
    /// - Returns: false if the lanes have stopped.
    @discardableResult
    public func start() -> Bool {
        let acceptor = self.acceptor
        return acceptor.lane.submit { acceptor.start() }
    }

    /// Adds an in-process connection, as if it had been accepted on the listener's port.
    /// - Returns: false if the lanes have stopped.
    @discardableResult
    public func acceptConnection(_ socket: Socket) -> Bool {
        let acceptor = self.acceptor
        return acceptor.lane.submit { acceptor.acceptConnection(socket) }
    }

    /// Closes the listening socket. Existing connections stay open.
    /// - Returns: false if the lanes have stopped.
    @discardableResult
    public func stopAccepting() -> Bool {
        let acceptor = self.acceptor
        return acceptor.lane.submit { acceptor.stop() }
    }
}

/// Accepts the connections of one listener. Runs on one lane.
private final class Acceptor: AcceptHandler, @unchecked Sendable {
    // @unchecked: mutable state is accessed only on `lane`.
    let lane: Lane
    private var socket: Socket?
    private var channel: ChannelID?
    private let name: String
    private let sides: [ListenerSide]
    private let limits: ConnectionLimits
    private let log: Logger
    private var nextSide = 0

    /// The pause before accept is retried after it failed for lack of file descriptors or memory.
    private static let refusalMilliseconds: Int64 = 200

    init(
        _ socket: Socket, name: String, sides: [ListenerSide], on lane: Lane, _ limits: ConnectionLimits,
        _ log: Logger
    ) {
        self.socket = socket
        self.name = name
        self.sides = sides
        self.lane = lane
        self.limits = limits
        self.log = log
    }

    func start() {
        guard let socket, channel == nil else { return }
        do {
            channel = try lane.network.accept(from: socket, self)
        } catch {
            log.log(.error, "listener cannot accept", [LogField("listener", name), LogField("error", error)])
        }
    }

    func stop() {
        pause()
        socket = nil
    }

    /// Stops accepting until `start`. New connections wait in the kernel's accept queue meanwhile.
    private func pause() {
        if let channel { lane.network.remove(channel) }
        channel = nil
    }

    func accepted(_ socket: Socket) {
        let wait = limits.noteArrival(from: socket.socketAddress.host, at: name, now: lane.now)
        if wait > 0 {
            pause()
            let milliseconds = wait.millisecondsRoundedUp
            lane.schedule(afterMilliseconds: milliseconds) { [weak self] in self?.start() }
        }
        acceptConnection(socket)
    }

    /// Assigns a new connection to a lane, or refuses it if a connection limit is reached.
    func acceptConnection(_ socket: Socket) {
        let host = socket.socketAddress.host
        // Connections within the process serve HTTP, which has its own limit. In the total they would let
        // REST clients keep health probes out.
        let isInTotal = !socket.isPaired
        let refusal = limits.admit(host, at: name, now: lane.now, isInTotal: isInTotal)
        if let refusal {
            lane.counters.countRefusal(refusal)
            noteRefusal(socket.socketAddress, refusal)
            // A rate is meant to save the work of handshakes.
            guard isInTotal, refusal != .tooFastFromAddress, limits.admitSpare(host, at: name) else { return }
        }
        let (side, isSpare) = (pickSide(), refusal != nil)
        side.lane.connectionLoadChanged(by: 1)
        if side.lane === lane {
            side.begin(socket, isSpare: isSpare)
        } else if !side.lane.submit({ side.begin(socket, isSpare: isSpare) }) {
            side.forget(host, isInTotal: isInTotal, isSpare: isSpare)
        }
    }

    private func noteRefusal(_ peer: SocketAddress, _ reason: RefusalReason) {
        let bounds = limits.settings
        let (own, isOverridden) = (bounds.limit(for: peer.host), bounds.overrides[peer.host] != nil)
        let ofListener = limits.reachedLimit(of: name, for: peer.host)
        let (limit, setting): (String, String) =
            switch reason {
            case .tooManyConnections:
                ofListener.map { ("\($0)", ConnectionLimits.ListenerLimits.totalName(of: name)) }
                    ?? ("\(bounds.total)", "max.connections")
            case .tooFastFromAddress:
                ("\(bounds.rate(for: peer.host) ?? 0) a second", "connection_creation_rate")
            default: ("\(own)", "max.connections.per.ip" + (isOverridden ? ".overrides" : ""))
            }
        // A limit of 0 bans an address on purpose, so its attempts must not fail the health check.
        if own > 0 {
            limits.lastRefusal = ConnectionLimits.Refusal(
                time: lane.now, host: peer.host, setting: setting, limit: limit)
        }
        lane.refusals.write(
            .warn, "connection refused", now: lane.now,
            [
                LogField("listener", name), LogField("peer", peer), LogField("limit", limit),
                LogField("setting", setting),
            ])
    }

    /// Picks the lane with the fewest connections. Ties are broken round-robin.
    private func pickSide() -> ListenerSide {
        var best = sides[nextSide % sides.count]
        var fewest = best.lane.connectionLoad
        var number = 1
        while number < sides.count {
            let side = sides[(nextSide + number) % sides.count]
            let load = side.lane.connectionLoad
            if load < fewest {
                fewest = load
                best = side
            }
            number += 1
        }
        nextSide = (nextSide + 1) % sides.count
        return best
    }

    func acceptFailed(_ error: Errno) {
        lane.refusals.write(
            .error, "connections cannot be accepted", now: lane.now,
            [
                LogField("listener", name), LogField("error", error),
                LogField("hint", "raise the limit of open files (ulimit -n)"),
            ])
        lane.schedule(afterMilliseconds: Self.refusalMilliseconds) { [weak self] in
            guard let self, let channel = self.channel else { return }
            lane.network.resumeAccepting(channel)
        }
    }
}

/// A listener has one `ListenerSide` for each lane (thread). It owns the listener's connections on that lane,
/// and passes their frames to the lane's `FrameHandler`.
final class ListenerSide: ConnectionOwner, @unchecked Sendable {
    // @unchecked: mutable state is accessed only on `lane`.
    let lane: Lane
    private let configuration: ListenerConfiguration
    private let limits: ConnectionLimits
    private let log: Logger
    private let makeHandler: @Sendable (Lane) -> any FrameHandler
    private var handler: (any FrameHandler)?
    /// Connections that the HTTP server has adopted. Those with TLS stay open here to relay its bytes.
    private var adopted: Set<ObjectIdentifier> = []
    /// All sides of the listener. Set once, before the first connection.
    private var siblings: [Sibling] = []

    private struct Sibling { weak var side: ListenerSide? }

    init(
        _ lane: Lane, _ configuration: ListenerConfiguration, _ limits: ConnectionLimits, _ log: Logger,
        _ makeHandler: @escaping @Sendable (Lane) -> any FrameHandler
    ) {
        self.lane = lane
        self.configuration = configuration
        self.limits = limits
        self.log = log
        self.makeHandler = makeHandler
    }

    var settings: TransportSettings { configuration.settings }
    var readsOnlyWhatCanBeAnswered: Bool { true }
    var listenerName: String { configuration.name }

    /// Starts a connection on this lane. `ConnectionLimits` has already admitted and counted it.
    func begin(_ socket: Socket, isSpare: Bool = false) {
        // In-process connections skip TLS.
        let context = socket.isPaired ? nil : configuration.tls?.current
        let connection = Connection(
            socket, on: lane, self, isConnecting: false, security: context.map { ConnectionSecurity($0) })
        if isSpare {
            connection.timeOuts.spareEnd = lane.moment(afterMilliseconds: Connection.spareMilliseconds.total)
        }
        connection.begin()
    }

    /// Allows connections to move between the sides of one listener.
    static func link(_ sides: [ListenerSide]) {
        for side in sides { side.siblings = sides.map { Sibling(side: $0) } }
    }

    /// The listener's side on another lane; nil if it is gone.
    func sibling(on lane: Lane) -> ListenerSide? { siblings.first { $0.side?.lane === lane }?.side }

    /// Continues a connection of another lane on this one, beginning with the request in `frame`.
    func resume(_ moved: MovedConnection, with frame: BufferSlice) {
        _ = knownHandler()
        Connection(moved, on: lane, self).resume(with: frame)
    }

    /// Subtracts a closed connection from the connection counts of the lane and of `ConnectionLimits`.
    func forget(_ host: HostAddress, isInTotal: Bool, isSpare: Bool = false) {
        lane.connectionLoadChanged(by: -1)
        if isSpare { return limits.releaseSpare() }
        limits.release(host, at: listenerName, isInTotal: isInTotal)
    }

    private func knownHandler() -> any FrameHandler {
        if let handler { return handler }
        let made = makeHandler(lane)
        handler = made
        return made
    }

    func connectionOpened(_ connection: Connection) { knownHandler().connectionOpened(connection) }

    func frameArrived(_ frame: BufferSlice, _ connection: Connection) {
        let ticket = ResponseTicket(connection: connection, sequence: connection.responses.add())
        handler?.frameArrived(frame, ticket)
    }

    func adoptHTTP(_ connection: Connection) -> Bool {
        guard let http = configuration.http, let socket = connection.socketForHTTP() else { return false }
        if !connection.isWithinProcess, !connection.isSpare,
            adopted.insert(ObjectIdentifier(connection)).inserted
        {
            limits.removeFromTotal(at: listenerName)
        }
        http.adopt(socket, listener: configuration.name)
        return true
    }

    /// The HTTP server's limit no longer counts the connection, so the node's total must.
    func httpEnded(_ connection: Connection) {
        if adopted.remove(ObjectIdentifier(connection)) != nil { limits.addToTotal(at: listenerName) }
    }

    func connectionClosed(_ connection: Connection, _ reason: CloseReason, wasOpen: Bool) {
        let isAdopted = adopted.remove(ObjectIdentifier(connection)) != nil
        forget(
            connection.peer.host, isInTotal: !isAdopted && !connection.isWithinProcess,
            isSpare: connection.isSpare)
        log.log(
            .debug, "connection closed",
            [
                LogField("listener", listenerName), LogField("peer", connection.peer),
                LogField("reason", reason),
            ])
        if wasOpen { handler?.connectionClosed(connection, reason) }
    }
}
