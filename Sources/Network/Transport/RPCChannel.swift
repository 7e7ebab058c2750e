internal import Base
public import SystemIO

/// Receives the events of an `RPCChannel`, on the channel's lane.
public protocol RPCChannelDelegate: AnyObject {
    /// Called when the connection is established and frames can be sent.
    func channelConnected(_ channel: RPCChannel)

    /// Delivers a complete frame, without its length prefix. Kafka responds in the order of the requests.
    func channel(_ channel: RPCChannel, received frame: BufferSlice)

    /// Called when bytes have arrived that leave a frame incomplete, and when a wait for memory ends.
    func channelReceivedPart(_ channel: RPCChannel)

    /// Called once, when the connection has closed or could not be established.
    func channelClosed(_ channel: RPCChannel, _ reason: CloseReason)
}

/// An outgoing connection that sends and receives frames, on one lane. The caller matches responses to
/// requests.
public final class RPCChannel: ConnectionOwner {
    public let lane: Lane
    let settings: TransportSettings
    var readsOnlyWhatCanBeAnswered: Bool { false }
    private var connection: Connection?
    private weak var delegate: (any RPCChannelDelegate)?
    private var connectTimer: TimerID?
    /// Whether the connection is established and not closed. True does not mean that the frames passed to
    /// `send` have reached the server.
    public private(set) var isConnected = false

    /// The default settings for outgoing connections, with shorter time-outs than for accepted ones. The peer
    /// is a server, and a healthy server reads continuously. So it is considered dead if it stops reading or
    /// stops acknowledging TCP data.
    public static let defaultSettings: TransportSettings = {
        var settings = TransportSettings()
        settings.peerKind = .node
        settings.stallMilliseconds = 60_000
        // Many connections may share a thin link. The time-outs of requests notice a silent server.
        settings.leastBytesPerSecond = 4 << 10
        settings.socket.unacknowledgedMilliseconds = settings.socket.keepAliveMilliseconds
        return settings
    }()

    /// Starts connecting to `address`, and reports the result to `delegate`.
    /// - Parameters:
    ///   - connectMilliseconds: the time-out for establishing the connection.
    ///   - security: the TLS configuration; nil for plain text.
    ///   - delegate: is referenced weakly.
    /// - Throws: errors that occur immediately, such as no route or no file descriptors.
    public init(
        to address: SocketAddress, on lane: Lane, settings: TransportSettings = RPCChannel.defaultSettings,
        connectMilliseconds: Int64 = 10_000, security: ConnectionSecurity? = nil,
        delegate: any RPCChannelDelegate
    ) throws(IOError) {
        invariant(lane.isCurrent, "a channel is made on another thread than its lane's")
        self.lane = lane
        self.settings = settings
        self.delegate = delegate
        let socket = try lane.connect(address, settings.socket)
        let connection = Connection(socket, on: lane, self, isConnecting: true, security: security)
        self.connection = connection
        connectTimer = lane.schedule(afterMilliseconds: connectMilliseconds) { [weak connection] in
            connection?.close(.connectTimedOut)
        }
        connection.begin()
    }

    /// The address of the server; nil once the channel is closed.
    public var peer: SocketAddress? { connection?.peer }

    /// The unsent bytes in memory. `send` has no limit, so callers that send continuously must check this.
    public var pendingByteCount: Int { connection?.outQueue.memoryByteCount ?? 0 }

    /// Whether a frame has begun to arrive, and is not read until there is memory for it.
    public var awaitsMemory: Bool { connection?.isStarving ?? false }

    /// Queues a frame, which is sent at the end of the lane's turn or once the connection is established.
    /// - Returns: false if the channel is closed.
    @discardableResult
    public func send(_ payload: OutboundPayload) -> Bool {
        guard let connection else { return false }
        connection.enqueue(payload)
        return true
    }

    /// Closes the connection immediately.
    public func close() { connection?.close(.requested("closed")) }

    /// Stops reading responses for `milliseconds`.
    public func pauseReading(milliseconds: Int64) { connection?.pauseReading(milliseconds: milliseconds) }

    // MARK: ConnectionOwner

    func connectionOpened(_ connection: Connection) {
        if let connectTimer { lane.cancel(connectTimer) }
        connectTimer = nil
        isConnected = true
        delegate?.channelConnected(self)
        connection.flush()
    }

    func frameArrived(_ frame: BufferSlice, _ connection: Connection) {
        delegate?.channel(self, received: frame)
    }

    func frameAdvanced() { delegate?.channelReceivedPart(self) }

    func adoptHTTP(_ connection: Connection) -> Bool { false }

    func httpEnded(_ connection: Connection) {}

    func connectionClosed(_ connection: Connection, _ reason: CloseReason, wasOpen: Bool) {
        if let connectTimer { lane.cancel(connectTimer) }
        connectTimer = nil
        self.connection = nil
        isConnected = false
        delegate?.channelClosed(self, reason)
    }
}
