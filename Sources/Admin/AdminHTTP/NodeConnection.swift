internal import AdminViews
internal import Base
internal import KafkaProtocol
internal import SystemIO

/// The way to the lanes of the node for one HTTP connection: Kafka's protocol over a connection within the
/// process, one request after the other. The lanes never wait for it.
final class NodeConnection {
    private let socket: Socket
    /// The ID of the last request.
    private var correlationID = SerialNumber.nearWrap
    private var writer = MessageWriter(capacity: 1024)
    /// No more can be asked here.
    private(set) var hasFailed = false
    /// The API of the last request.
    private(set) var lastKey: APIKey?
    /// When the user has to authenticate again, in nanoseconds of the monotonic clock.
    var sessionEnd = UInt64.max
    /// From this time on, the next HTTP request checks the user's credentials again.
    var recheckTime = UInt64.max

    /// A browser or proxy keeps its connection open for hours, and a removed user must lose access sooner.
    /// Checking each request would cost a key derivation each time.
    static let recheckMilliseconds: Int64 = 5_000

    static let clientID = ClientAdvice.restClientID

    init(_ socket: Socket) { self.socket = socket }

    /// - Returns: the answer, and the bytes that it was read from.
    /// - Throws: `unavailable` when the node does not answer in time or has ended the connection.
    // Not specialized, for the build time: decision 0020.
    @_semantics("optimize.sil.specialize.generic.never")
    func ask<Request: RequestMessage>(
        _ request: Request, version: Int16
    ) throws(RequestRefusal) -> (Request.Response, BufferSlice) {
        try send(request, version: version)
        return try receive(Request.self, version: version)
    }

    /// As `ask`, but returns the wait for the response.
    @_semantics("optimize.sil.specialize.generic.never")
    func begin<Request: RequestMessage>(
        _ request: Request, version: Int16, milliseconds: Int64
    ) throws(RequestRefusal) -> CallStep<(Request.Response, BufferSlice)> {
        try send(request, version: version)
        return .waiting(CallWait(for: socket, atMostMilliseconds: milliseconds)) {
            [self] (end: CallWait.End) throws(RequestRefusal) -> CallStep<(Request.Response, BufferSlice)> in
            if end == .readable { return .done(try receive(Request.self, version: version)) }
            throw fail(Request.apiKey, end == .timedOut ? .wouldBlock : .connectionAborted)
        }
    }

    /// Gives up the connection, whose request has no response.
    private func fail(_ key: APIKey, _ errno: Errno) -> RequestRefusal {
        hasFailed = true
        if errno == .wouldBlock {
            return .unanswered(
                key, "The node has not answered in time; what was asked may take effect yet.",
                hint: "Look whether it did, then try again.")
        }
        return .unanswered(
            key, "The node has ended the request: \(errno).",
            hint: "It may be stopping, or have as many connections as it allows. Try again later.")
    }

    private func receive<Request: RequestMessage>(
        _ type: Request.Type, version: Int16
    ) throws(RequestRefusal) -> (Request.Response, BufferSlice) {
        let frame: BufferSlice
        do throws(IOError) {
            frame = try receiveFrame()
        } catch {
            throw fail(Request.apiKey, error.errno)
        }
        do throws(ProtocolError) {
            let header = try ResponseHeader(
                parsing: frame.bytes, apiKey: Request.apiKey, version: version)
            invariant(header.correlationID == correlationID, "an answer to another request")
            let response = try Request.Response(
                decoding: frame.bytes, version: version, from: header.bodyPosition)
            return (response, frame)
        } catch {
            hasFailed = true
            throw Self.unreadable("\(error)")
        }
    }

    private static func unreadable(_ reason: String) -> RequestRefusal {
        RequestRefusal(
            500, "internal", "The node's answer could not be read: \(reason).",
            hint: "This is a mistake in dmq; please report it.")
    }

    private func send<Request: RequestMessage>(_ request: Request, version: Int16) throws(RequestRefusal) {
        lastKey = Request.apiKey
        correlationID = SerialNumber.next(after: correlationID)
        writer.removeAll()
        do throws(ProtocolError) {
            try writer.writeRequest(
                request, version: version, correlationID: correlationID, clientID: Self.clientID)
        } catch {
            throw .badRequest(
                "The request does not fit Kafka's protocol: \(error).", hint: "Use shorter names and values.")
        }
        do throws(IOError) {
            try socket.send(BufferSlice(IOBuffer(copying: writer.bytes)))
        } catch {
            throw fail(Request.apiKey, error.errno)
        }
    }

    private func receiveFrame() throws(IOError) -> BufferSlice {
        let prefix = try receive(MessageWriter.lengthPrefixByteCount)
        return try receive(Int(prefix.buffer.bigEndianUInt32(at: 0)))
    }

    private func receive(_ count: Int) throws(IOError) -> BufferSlice {
        let buffer = IOBuffer(byteCount: max(count, 1))
        var filled = 0
        while filled < count {
            let more = try socket.receive(into: buffer, filled..<count)
            if more == 0 { throw IOError(.receive, socket.address, .connectionReset) }
            filled += more
        }
        return BufferSlice(buffer, 0..<count)
    }
}
