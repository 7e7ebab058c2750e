internal import Base
internal import SystemIO

/// Forwards traffic between a TLS connection and the node's HTTP server, which handles only plain text. The
/// relay and the server each hold one end of a socket pair. Runs on the connection's lane (thread).
///
/// Buffering is bounded in both directions. The relay reads more from the client only after it has written
/// the previous bytes to the server. It stops reading from the server while `waitingByteCount` bytes wait to
/// be sent to the client.
final class HTTPRelay: ChannelHandler {
    /// The TLS connection. Weak, because it owns this relay.
    private weak var connection: Connection?
    private let lane: Lane
    private var inner: Socket?
    private var channel: ChannelID?
    /// Decrypted bytes that could not be written to the HTTP server yet.
    private var rest: BufferSlice?
    private var isReading = false

    static let readByteCount = 64 << 10
    private static let waitingByteCount = 256 << 10

    /// Registers the relay with the lane's network.
    /// - Parameter inner: the relay's end of the socket pair; the HTTP server has the other end.
    init(_ connection: Connection, _ inner: Socket) throws(IOError) {
        self.connection = connection
        lane = connection.lane
        self.inner = inner
        channel = try lane.network.add(inner, self)
    }

    /// Starts forwarding in both directions.
    func start() {
        read()
        connection?.receiveHTTP()
    }

    /// Closes the relay's end of the socket pair, so that the HTTP server sees its connection end.
    func end() {
        if let channel { lane.network.remove(channel) }
        channel = nil
        inner = nil
        rest = nil
    }

    // MARK: To the HTTP server

    /// Writes decrypted bytes to the HTTP server. Receives more from the client once all are written.
    func forwardBytes(_ slice: BufferSlice) {
        guard let inner else { return }
        switch inner.sendNow([slice], skip: 0, moreFollows: false) {
        case .moved(let count) where count == slice.byteCount: connection?.receiveHTTP()
        case .moved(let count):
            rest = BufferSlice(slice.buffer, (slice.range.lowerBound + count)..<slice.range.upperBound)
            awaitWritable()
        case .wouldBlock:
            rest = slice
            awaitWritable()
        case .ended, .failed: finish()
        }
    }

    private func awaitWritable() {
        if let channel { lane.network.awaitWritable(channel) }
    }

    func channelWritable() {
        guard let slice = rest else { return }
        rest = nil
        forwardBytes(slice)
    }

    // MARK: To the peer

    /// Resumes reading from the HTTP server after the connection has sent bytes to the client.
    func noteSent() { read() }

    private func read() {
        guard let channel, let connection, !isReading,
            connection.outQueue.memoryByteCount < Self.waitingByteCount
        else { return }
        isReading = true
        lane.network.receive(channel, into: nil, sharedLimit: Self.readByteCount)
    }

    func channelReceived(ownByteCount: Int, shared: BufferSlice?) {
        isReading = false
        if let shared { connection?.enqueueRaw(shared) }
        read()
    }

    func channelReadable() {}

    /// Called when the HTTP server has closed its end. Its queued output is still sent to the client.
    func channelEnded(_ error: Errno?) { finish() }

    private func finish() {
        end()
        connection?.endHTTP()
    }
}
