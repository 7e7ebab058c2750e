internal import Base
internal import SystemIO

/// Forwards HTTP between a TLS connection and the HTTP interface, which reads and writes plain text on one
/// end of an in-process socket pair. Runs on the connection's lane.
///
/// | direction | buffers at most |
/// | --- | --- |
/// | to the HTTP interface | the bytes of one receive; the next receive starts when they are written |
/// | to the peer | `waitingByteCount`; then reading from the HTTP interface stops |
final class HTTPRelay: ChannelHandler {
    /// The TLS connection. Weak, because it owns this relay.
    private weak var connection: Connection?
    private let lane: Lane
    private var inner: Socket?
    private var channel: ChannelID?
    /// Decrypted bytes that could not be written to the HTTP interface yet.
    private var rest: BufferSlice?
    private var isReading = false

    static let readByteCount = 64 << 10
    private static let waitingByteCount = 256 << 10
    private static let retryMilliseconds: Int64 = 10

    /// Registers the relay with the lane's network back end.
    /// - Parameter inner: the relay's end of the socket pair; the HTTP interface has the other end.
    init(_ connection: Connection, _ inner: Socket) throws(IOError) {
        self.connection = connection
        lane = connection.lane
        self.inner = inner
        channel = try lane.backend.add(inner, self)
    }

    /// Starts forwarding in both directions.
    func start() {
        read()
        connection?.receiveHTTP()
    }

    /// Closes the relay's end of the socket pair, which ends the connection for the HTTP interface.
    func end() {
        if let channel { lane.backend.remove(channel) }
        channel = nil
        inner = nil
        rest = nil
    }

    // MARK: To the HTTP interface

    /// Writes decrypted bytes to the HTTP interface. Receives more from the peer once all are written.
    func take(_ slice: BufferSlice) {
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
        if let channel { lane.backend.awaitWritable(channel) }
    }

    func channelWritable() {
        guard let slice = rest else { return }
        rest = nil
        take(slice)
    }

    // MARK: To the peer

    /// Resumes reading from the HTTP interface after the connection has sent bytes to the peer.
    func noteSent() { read() }

    private func read() {
        guard let channel, let connection, !isReading,
            connection.outMemoryByteCount < Self.waitingByteCount
        else { return }
        isReading = true
        lane.backend.receive(channel, into: nil, sharedLimit: Self.readByteCount)
    }

    func channelReceived(ownByteCount: Int, shared: BufferSlice?) {
        isReading = false
        if let shared { connection?.enqueueRaw(shared) }
        read()
    }

    func channelStarved() {
        isReading = false
        lane.schedule(afterMilliseconds: Self.retryMilliseconds) { [weak self] in self?.read() }
    }

    func channelReadable() {}

    /// Called when the HTTP interface has closed its end. Its queued output is still sent to the peer.
    func channelEnded(_ error: Errno?) { finish() }

    private func finish() {
        end()
        connection?.endHTTP()
    }
}
