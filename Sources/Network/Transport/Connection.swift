internal import Base
public import SystemIO

/// Receives the events of a connection: a `ListenerSide` for accepted connections, an `RPCChannel` for
/// outgoing ones.
protocol ConnectionOwner: AnyObject {
    var settings: TransportSettings { get }
    /// Whether the connection stops reading while too much of its output is unsent (back pressure). False for
    /// outgoing connections: if both client and server stopped reading, they would deadlock.
    var readsOnlyWhatCanBeAnswered: Bool { get }
    /// Called when the connection is ready for frames: an accepted one after its protocol was detected, an
    /// outgoing one after it was established.
    func connectionOpened(_ connection: Connection)
    func frameArrived(_ frame: BufferSlice, _ connection: Connection)
    /// Called when bytes have arrived that leave a frame incomplete, and when a wait for memory ends.
    func frameAdvanced()
    /// Offers a connection that speaks HTTP to the node's HTTP server. Returns true if the server took it.
    func adoptHTTP(_ connection: Connection) -> Bool
    /// The HTTP server has finished with a TLS connection, which stays open until the peer closes it.
    func httpEnded(_ connection: Connection)
    func connectionClosed(_ connection: Connection, _ reason: CloseReason, wasOpen: Bool)
}

extension ConnectionOwner {
    func frameAdvanced() {}
}

/// A TCP connection that carries length-prefixed frames. One lane (event-loop thread) owns the object for
/// its whole life; `ResponseTicket.moveConnection` passes the socket to a new object on another lane.
///
/// | phase | what the connection does | the phase ends when |
/// | --- | --- | --- |
/// | connecting | waits for an outgoing connect | the kernel reports the result |
/// | opening | peeks at the first four bytes to detect the protocol | these bytes have arrived |
/// | securing | runs the TLS handshake | the handshake is done |
/// | open | receives and sends frames | either side closes |
/// | http | responds with 404, or relays HTTPS through `HTTPRelay` | the last response is sent |
/// | closed | nothing | never |
///
/// The connection stops reading during `pauseReading`. It also stops while it has too many requests in flight
/// or too many unsent bytes, and while no memory for requests is available.
public final class Connection: @unchecked Sendable {
    // @unchecked: all state is accessed only on `lane`.

    enum Phase { case connecting, opening, securing, open, http, closed }

    public let lane: Lane
    /// State that the frame handler keeps for this connection. The transport does not use it.
    public var context: AnyObject?
    /// The remote address: the client's for an accepted connection, the server's for an outgoing one.
    public let peer: SocketAddress
    /// The connection's socket. It is set to nil on close, so that the file descriptor is released even while
    /// unfinished requests still reference this connection.
    private(set) var socket: Socket?
    /// The TLS configuration of this connection; nil for plain text.
    let security: ConnectionSecurity?
    /// Encrypts and decrypts; nil for plain text.
    private(set) var session: TLSSession?
    let settings: TransportSettings
    private(set) var owner: (any ConnectionOwner)?
    let readsOnlyWhatCanBeAnswered: Bool
    var phase: Phase
    private var channel: ChannelID?
    var tableIndex = -1
    /// No other connection of these lanes has this number, unlike the object's address, which a later one
    /// may get. It changes when the connection moves to another lane.
    public internal(set) var number: UInt64 = 0
    public internal(set) var peerKind: PeerKind

    // The state for receiving, which Connection+Receiving.swift uses.
    var frames: FrameReader
    var isReceiving = false
    /// Whether the event loop has already been asked to resume reading from this connection.
    var isResumeNoted = false
    /// The place of the next frame in the queue for memory.
    var memoryWait: (share: BufferShare, ticket: Int)?
    var isStarving: Bool { memoryWait != nil }
    var receiveBuffer = ReceiveBuffer()
    var pause: (timer: TimerID, deadline: UInt64)?
    var isDraining = false
    var http = HTTPHead()
    /// Forwards decrypted traffic to the node's HTTP server; nil unless the peer speaks HTTP over TLS.
    var relay: HTTPRelay?

    // The state for sending, which Connection+Sending.swift uses.
    var responses = ResponseQueue()
    var extraRequests = ExtraRequests()
    var outQueue = OutQueue()
    var isDirty = false
    var closesWhenSent = false

    var timeOuts: ConnectionTimeOuts

    /// Creates a connection on `lane`. Call `begin` to start it.
    /// - Parameter security: the TLS configuration; nil for plain text.
    init(
        _ socket: Socket, on lane: Lane, _ owner: any ConnectionOwner, isConnecting: Bool,
        security: ConnectionSecurity? = nil
    ) {
        self.socket = socket
        self.security = security
        peer = socket.socketAddress
        isWithinProcess = socket.isPaired
        self.lane = lane
        self.owner = owner
        settings = owner.settings
        readsOnlyWhatCanBeAnswered = owner.readsOnlyWhatCanBeAnswered
        peerKind = settings.peerKind
        phase = isConnecting ? .connecting : .opening
        frames = FrameReader(FrameDecoder(maximumByteCount: owner.settings.maximumFrameByteCount))
        timeOuts = ConnectionTimeOuts(now: lane.now, isConnecting: isConnecting)
    }

    /// Continues a connection that has moved here from another lane. Call `resume(with:)` to start it.
    convenience init(_ moved: MovedConnection, on lane: Lane, _ owner: any ConnectionOwner) {
        self.init(moved.socket, on: lane, owner, isConnecting: false, security: moved.security)
        phase = .open
        session = moved.session
        frames = FrameReader(moved.decoder)
        context = moved.context
        peerKind = moved.peerKind
    }

    /// The local address of the socket; nil once the connection is closed.
    public var localAddress: SocketAddress? { isClosed ? nil : try? socket?.localAddress() }

    /// The subject of the peer's certificate, such as `CN=alice,O=Example`; nil if it presented none.
    public var peerSubject: CertificateSubject? { session?.peerSubject ?? socket?.peerSubject }

    /// Whether both ends are in this process (`Socket.pair`).
    public let isWithinProcess: Bool

    /// Whether the connection is closed: nothing is received or sent any more. Read it only on its lane.
    public var isClosed: Bool { phase == .closed }

    /// The number of requests whose response is not complete yet, or waits for an earlier response.
    public var requestsInFlight: Int { responses.count }

    // MARK: Opening and closing

    /// Registers the connection with its lane and the lane's network, and waits for the socket.
    func begin() {
        lane.counters.connectionsOpened.add(1)
        socket?.apply(settings.socket)
        guard register() else { return }
        if phase == .connecting { awaitWritable() } else { awaitReadable(isMoreNeeded: false) }
    }

    /// Registers a connection that has moved here, and handles the request that it has brought.
    func resume(with frame: BufferSlice) {
        guard register() else { return }
        if let session { noteSecured(session) }
        owner?.frameArrived(frame, self)
        noteResumable()
    }

    /// - Returns: false if epoll has refused the socket; the connection is closed then.
    private func register() -> Bool {
        lane.add(self)
        guard let socket else { return false }
        do {
            channel = try lane.network.add(socket, self)
            return true
        } catch {
            close(.failed(error.errno))
            return false
        }
    }

    /// Ends this object like `close`, but leaves the socket and the TLS session open for another lane, and
    /// does not tell the owner.
    /// - Returns: nil unless the request that is being handled is all that the connection has in progress.
    func detach() -> MovedConnection? {
        guard phase == .open, responses.count == 1, outQueue.isEmpty, frames.isEmpty, !isReceiving,
            pause == nil, !isDraining, !isSpare, let socket
        else { return nil }
        let moved = MovedConnection(
            socket: socket, security: security, session: session, decoder: frames.decoder,
            context: context.take(), peerKind: peerKind)
        session = nil
        owner = nil
        close(.requested("moved to another lane"))
        return moved
    }

    /// Closes the connection immediately. Unsent bytes are discarded.
    public func close(_ reason: CloseReason) {
        invariant(lane.isCurrent, "a connection is closed on another thread than its lane's")
        if phase == .closed { return }
        let wasOpen = phase == .open
        phase = .closed
        if let channel { lane.network.remove(channel) }
        if let pause { lane.cancel(pause.timer) }
        if let wait = memoryWait.take() { wait.share.cancel(wait.ticket) }
        releaseReceiveBuffer()
        session?.finishSending()
        relay?.end()
        relay = nil
        channel = nil
        session = nil
        socket = nil
        frames.releaseBuffers()
        outQueue = OutQueue()
        let holders = responses.removeAll()
        extraRequests.remove(before: .max)
        lane.remove(self)
        let owner = self.owner
        self.owner = nil
        owner?.connectionClosed(self, reason, wasOpen: wasOpen)
        for holder in holders { holder.connectionEnded() }
    }

    /// Closes the connection immediately, with `words` as the reason in the log.
    public func close(because words: String) { close(.requested(words)) }

    /// Closes gracefully: reads no more requests, and closes once the responses to those in flight are sent.
    public func drain() {
        if phase != .open { return close(.shutdown) }
        isDraining = true
        closeIfDrained()
    }

    func closeIfDrained() {
        if isDraining && isIdle { close(.shutdown) }
    }

    // MARK: Time

    func noteActivity() { timeOuts.noteActivity(now: lane.now) }

    /// The earliest time at which one of the connection's time-outs expires, given its current state.
    var deadline: UInt64 {
        let idle = isIdle ? timeOuts.idleDeadline(milliseconds: settings.idleMilliseconds) : .max
        let waiting = min(frameDeadline, timeOuts.loginDeadline ?? .max, spareDeadline)
        return min(min(waiting, timeOuts.stallDeadline(settings)), min(idle, hoardDeadline))
    }

    private var isIdle: Bool { responses.count == 0 && outQueue.isEmpty }
    private var frameDeadline: UInt64 {
        min(timeOuts.frameDeadline(byteCount: frames.awaitedByteCount, settings), abandonDeadline)
    }

    /// Whether the connection was admitted beyond a limit on their number, so that an operator can still
    /// examine the node and raise that limit. The handler closes it if its requests are of another kind.
    public var isSpare: Bool { timeOuts.spareEnd != nil }

    /// There are few spare connections, so each gets the time of one command, and little of it in silence.
    static let spareMilliseconds: (total: Int64, idle: Int64) = (30_000, 2_000)

    private var spareDeadline: UInt64 {
        guard let end = timeOuts.spareEnd else { return .max }
        let idle = Self.spareMilliseconds.idle
        return min(
            end, isIdle ? timeOuts.idleDeadline(milliseconds: idle) : lane.moment(afterMilliseconds: idle))
    }

    /// A client that falls silent within a frame loses the frame's buffer early if others wait for memory.
    private var abandonDeadline: UInt64 {
        guard peerKind == .client, timeOuts.awaitsFrame, frames.awaitedByteCount > 0 else { return .max }
        let deadline = timeOuts.idleDeadline(milliseconds: Self.abandonMilliseconds)
        if deadline > lane.now || frameShares.hasWaiters { return deadline }
        return lane.nextMoment(everyMilliseconds: Self.abandonMilliseconds)
    }

    /// TCP has time for three retransmissions.
    private static let abandonMilliseconds: Int64 = 3_000

    /// Whether this connection has reached its memory limit, counting unsent responses and long-running
    /// requests such as waiting fetches.
    var holdsMuch: Bool {
        outQueue.memoryByteCount + responses.memoryByteCount >= settings.pendingOutByteCount
    }

    /// The time at which this connection is closed to free memory: one second after its last activity. This
    /// applies only while the node is short of memory for responses and this connection is at its own memory
    /// limit. Otherwise the value is `.max`.
    private var hoardDeadline: UInt64 {
        guard holdsMuch, lane.arena.isShort else { return .max }
        return timeOuts.idleDeadline(milliseconds: Self.hoardMilliseconds)
    }

    static let hoardMilliseconds: Int64 = 1_000

    /// Closes the connection after `deadline` has passed, with the expired time-out as the reason.
    func timeOut() {
        if phase == .connecting { return close(.connectTimedOut) }
        if phase == .http { return close(.http) }
        if spareDeadline <= lane.now { return close(because: "a limit of connections is reached") }
        if phase == .securing { return refuseHandshake(TLSFailure.tooSlow) }
        if timeOuts.loginDeadline ?? .max <= lane.now {
            return refuse(.loginTooSlow, .requested("no login within dmq.login.timeout.ms"))
        }
        if frameDeadline <= lane.now { return refuse(.frameTooSlow, .frameTooSlow) }
        if timeOuts.stallDeadline(settings) <= lane.now { return refuse(.stalled, .stalled) }
        if hoardDeadline <= lane.now { return refuse(.memoryShort, .memoryShort) }
        // Other lanes may have freed the memory whose lack had made the deadline pass.
        guard isIdle, timeOuts.idleDeadline(milliseconds: settings.idleMilliseconds) <= lane.now else {
            return
        }
        lane.counters.countRefusal(.idle)
        close(.idle)
    }

    /// Closes the connection because of a fault, usually the peer's. Counts it and logs a warning.
    func refuse(_ refusal: RefusalReason, _ reason: CloseReason) {
        noteRefusal(refusal, "connection aborted", [LogField("reason", reason)])
        close(reason)
    }

    func noteRefusal(
        _ refusal: RefusalReason, _ message: StaticString, _ fields: @autoclosure () -> [LogField]
    ) {
        lane.counters.countRefusal(refusal)
        lane.refusals.write(.warn, message, now: lane.now, [LogField("peer", peer)] + fields())
    }

    // MARK: Calls to the lane's network

    func awaitReadable(isMoreNeeded: Bool) {
        if let channel { lane.network.awaitReadable(channel, isMoreNeeded: isMoreNeeded) }
    }

    func awaitWritable() {
        if let channel { lane.network.awaitWritable(channel) }
    }

    /// Starts the TLS handshake. The whole handshake must finish within the frame time-out.
    func beginHandshake(_ security: ConnectionSecurity) {
        phase = .securing
        timeOuts.endFrame()
        noteFrameBegun()
        guard let socket else { return }
        session = TLSSession(security.context, on: socket, hostName: security.hostName)
        continueHandshake()
    }

    /// Makes the lane's network decrypt all further input. Called when the TLS handshake is done.
    func noteSecured(_ session: TLSSession) {
        if let channel { lane.network.secure(channel, with: session) }
    }

    func receive(into own: BufferSlice?, sharedLimit: Int) {
        guard let channel, !isReceiving else { return }
        isReceiving = true
        lane.network.receive(channel, into: own, sharedLimit: sharedLimit)
    }
}
