internal import Base
internal import CMicrohttpd

/// A request from its head to its response.
final class HTTPExchange: @unchecked Sendable {
    // @unchecked: touched by the thread of the library only, except in `resume`, which takes a lock.

    let connection: HTTPConnection
    let method: String
    let path: String
    private let origin: RequestOrigin
    private let host: String?
    private let authorization: String?
    private let isFromConsole: Bool
    private let acceptedTypes: String?
    private let acceptedEncodings: String?
    private let knownTag: String?
    private(set) var query: [(name: String, value: String)] = []
    private(set) var body: [UInt8] = []
    private let bodyLimit: Int
    /// Bytes of the body that came, those that were thrown away included.
    private var receivedByteCount = 0
    /// The answer is under way: nothing more is to be done about it.
    var isAnswered = false
    /// Head and body are here.
    var isComplete = false
    /// The connection is in the reserve, and ends after the response.
    var isLast = false
    /// The library's connection; valid while it is suspended.
    private let handle: OpaquePointer
    private let found = Locked<HTTPAnswer?>(nil)

    init(_ call: dmq_http_call, on connection: HTTPConnection, bodyLimit: Int) {
        self.connection = connection
        self.bodyLimit = bodyLimit
        handle = call.connection
        let word = String(cString: call.method)
        method = word
        path = String(cString: call.url)
        origin = RequestOrigin(
            origin: Self.header("Origin", call), site: Self.header("Sec-Fetch-Site", call),
            forwardedHost: Self.header("X-Forwarded-Host", call),
            forwardedPrefix: Self.header("X-Forwarded-Prefix", call))
        host = Self.header("Host", call)
        // Some clients send an empty user and password when they have none.
        authorization = Self.header("Authorization", call).flatMap { $0 == "Basic Og==" ? nil : $0 }
        isFromConsole = Self.header("X-Requested-With", call) == "dmq-console"
        acceptedTypes = Self.header("Accept", call)
        acceptedEncodings = Self.header("Accept-Encoding", call)
        knownTag = Self.header("If-None-Match", call)
        MHD_get_connection_values(
            call.connection, .GET_ARGUMENT_KIND,
            { context, _, name, value in
                guard let context, let name else { return .NO }
                let exchange = Unmanaged<HTTPExchange>.fromOpaque(context).takeUnretainedValue()
                exchange.query.append((String(cString: name), value.map { String(cString: $0) } ?? ""))
                return .YES
            }, Unmanaged.passUnretained(self).toOpaque())
    }

    /// Has the library leave the connection alone until `resume`. Only within its call for the request.
    func suspend() { MHD_suspend_connection(handle) }

    /// Has the library call again for `foundAnswer`. From any thread.
    func resume(with answer: HTTPAnswer) {
        found.withLock { $0 = answer }
        MHD_resume_connection(handle)
    }

    var foundAnswer: HTTPAnswer? { found.withLock { $0 } }

    /// Takes a part of the body.
    /// - Returns: false when so much has come that nothing more is worth to be read.
    func appendBody(_ call: dmq_http_call) -> Bool {
        let count = call.byte_count.pointee
        call.byte_count.pointee = 0
        receivedByteCount += count
        if isTooLong {
            body = []
            return receivedByteCount <= bodyLimit * Self.discardLimitFactor
        }
        guard let bytes = call.bytes else { return true }
        body.append(
            contentsOf: [UInt8](unsafeUninitializedCapacity: count) { room, filled in
                for position in 0..<count { room[position] = UInt8(bitPattern: bytes[position]) }
                filled = count
            })
        return true
    }

    /// A body that is too long is read to its end, so that its sender can be told, up to so many times the
    /// limit.
    private static let discardLimitFactor = 8

    var isTooLong: Bool { receivedByteCount > bodyLimit }

    /// How the head says that the body is too long; a body without a length is looked at as it comes.
    static func announcesTooMuch(_ call: dmq_http_call, limit: Int) -> Bool {
        guard let text = header("Content-Length", call) else { return false }
        // More digits than a number has are more than any limit.
        return (Int(text) ?? .max) > limit
    }

    private static func header(_ name: String, _ call: dmq_http_call) -> String? {
        MHD_lookup_connection_value(call.connection, .HEADER_KIND, name).map { String(cString: $0) }
    }

    /// Whether the head says that a body follows. Some proxies send a length of 0 with each GET.
    static func announcesBody(_ call: dmq_http_call) -> Bool {
        (header("Content-Length", call) ?? "0") != "0" || header("Transfer-Encoding", call) != nil
    }

    var request: HTTPRequest {
        HTTPRequest(
            method: method == "HEAD" ? "GET" : method, path: path, query: query, body: body,
            origin: origin, host: host, authorization: authorization,
            isFromConsole: isFromConsole, acceptedTypes: acceptedTypes,
            acceptedEncodings: acceptedEncodings, knownTag: knownTag)
    }
}
