internal import Base
internal import SystemIO

/// A connection that speaks HTTP, from its adoption to its end.
///
/// libmicrohttpd reads and writes it by a descriptor of its own; this one is there to end it when it takes
/// too long.
final class HTTPConnection: @unchecked Sendable {
    // @unchecked: `node` and `authorization` are touched by one step of a request at a time, and when the
    // connection has ended. Everything else changes with the server's lock held only.

    let socket: Socket
    /// The name of the listener that it came in at.
    let listener: String
    /// When it is ended unless something comes to its end before; on the monotonic clock.
    var deadline = UInt64.max
    /// A request is here, and not answered to its end.
    var isAnswering = false
    /// That request has no answer yet.
    var isWorking = false
    /// That request changes nothing.
    var isReading = false
    /// What `node` waits at, so that the wait can be ended.
    var nodeSocket: Socket?
    /// The way to the lanes, made with the first request that needs one.
    var node: NodeConnection?
    /// The header `Authorization` of the last request, whose user `node` has authenticated as.
    var authorization: String?

    init(_ socket: Socket, listener: String) {
        self.socket = socket
        self.listener = listener
    }

    /// Answers on the socket itself, for connections that libmicrohttpd does not get.
    func refuse(_ refusal: RequestRefusal) {
        let body = refusal.answer.body
        let head =
            "HTTP/1.1 \(refusal.status) Service Unavailable\r\nContent-Type: application/json\r\n"
            + "Content-Length: \(body.count)\r\nRetry-After: 1\r\nConnection: close\r\n\r\n"
        let bytes = BufferSlice(IOBuffer(copying: Array(head.utf8) + body))
        _ = socket.sendNow([bytes], skip: 0, moreFollows: false)
        // What came is taken, so that the kernel does not end the connection before the answer is read.
        let waste = IOBuffer(byteCount: 16 << 10)
        _ = try? socket.receive(into: waste, 0..<waste.byteCount)
        try? socket.finishSending()
    }
}

extension HTTPConnection: Hashable {
    static func == (left: HTTPConnection, right: HTTPConnection) -> Bool { left === right }

    func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
