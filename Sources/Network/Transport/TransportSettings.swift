public import SystemIO

/// The limits and time-outs of a listener's connections. Names of Kafka's settings are in parentheses.
public struct TransportSettings: Sendable {
    /// The maximum frame size (socket.request.max.bytes). A larger frame is refused by its length prefix,
    /// before memory is allocated for it.
    public var maximumFrameByteCount = 100 << 20
    /// Reading from a connection stops while this many of its requests await their responses.
    public var requestsInFlightPerConnection = 256
    /// Reading from a connection stops while this many bytes in memory wait to be sent on it.
    public var pendingOutByteCount = 1 << 20
    /// A connection with no request in flight is closed after this time without traffic
    /// (connections.max.idle.ms).
    public var idleMilliseconds: Int64 = 600_000
    /// The time-out for receiving the rest of a frame after its first bytes. Large frames get extra time:
    /// their size divided by `leastBytesPerSecond`.
    public var frameMilliseconds: Int64 = 30_000
    public var leastBytesPerSecond = 64 << 10
    /// A connection is closed if its peer reads none of the pending bytes for this time
    /// (dmq.connections.max.stall.ms). The default is long, because a client may pause for minutes to process
    /// a large response; Kafka waits for connections.max.idle.ms. If the node is short of memory for
    /// responses, a stalled connection with many unsent bytes is closed after only a second.
    public var stallMilliseconds: Int64 = 600_000
    /// Socket options: buffer sizes (socket.send.buffer.bytes, socket.receive.buffer.bytes) and the TCP
    /// keep-alive that detects dead peers.
    public var socket = SocketOptions()
    /// Connections that the kernel holds until they are accepted (socket.listen.backlog.size).
    public var listenBacklog = 1024
    public var peerKind = PeerKind.client

    public init() {}
}

/// The configuration of a `LaneGroup`: threads and memory limits.
public struct LaneSettings: Sendable {
    /// The number of lanes, each with its own thread.
    public var laneCount: Int
    /// The memory limit for requests in flight, for all lanes together (queued.max.request.bytes). It is
    /// raised if needed to fit a receive buffer for each lane.
    public var requestMemoryByteCount = 256 << 20
    /// The soft limit on response memory, for all lanes together. Above it, connections that hold many unsent
    /// bytes and do not read them are closed.
    public var responseMemoryByteCount = 256 << 20
    /// What may wait in the sockets of clients, for all lanes together.
    public var socketMemoryByteCount = Int.max
    /// How much freed memory the buffer pool keeps for reuse by later requests.
    public var keptMemoryByteCount = 64 << 20

    public init(laneCount: Int) { self.laneCount = laneCount }
}
