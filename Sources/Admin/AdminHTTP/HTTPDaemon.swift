internal import Base
internal import CMicrohttpd

/// libmicrohttpd: reads requests and writes responses, on one thread that waits for no client.
///
/// It knows connections by a descriptor of its own, which it closes at the end. A connection is suspended
/// while the server works on its request.
struct HTTPDaemon {
    private let daemon: OpaquePointer

    /// Nil when there is no memory or no thread for it.
    /// - Parameter server: has to stay until `stop` has returned.
    init?(_ server: AdminServer) {
        var settings = dmq_http_settings()
        // The server counts them; here only against a mistake of ours.
        settings.connections = UInt32(clamping: server.settings.connectionCount + 16)
        settings.idle_seconds = UInt32(clamping: server.settings.idleMilliseconds.addingSaturated(999) / 1000)
        settings.connection_memory = 32 << 10
        // The reserve, and as many that are being closed.
        settings.connections += UInt32(2 * AdminServer.Places.reserveCount)
        settings.context = Unmanaged.passUnretained(server).toOpaque()
        settings.requested = { context, connection, url, method, _, bytes, byteCount, slot in
            guard let context, let connection, let url, let method, let byteCount, let slot else {
                return .NO
            }
            return HTTPDaemon.requested(
                dmq_http_call(
                    context: context, connection: connection, url: url, method: method, bytes: bytes,
                    byte_count: byteCount, slot: slot))
        }
        settings.completed = { context, _, slot, _ in
            guard let context, let kept = slot?.pointee else { return }
            slot?.pointee = nil
            let exchange = Unmanaged<HTTPExchange>.fromOpaque(kept).takeRetainedValue()
            Unmanaged<AdminServer>.fromOpaque(context).takeUnretainedValue()
                .requestCompleted(on: exchange.connection)
        }
        settings.connected = { context, connection, _, event in
            guard let context, let connection, event == .CONNECTION_NOTIFY_CLOSED else { return }
            Unmanaged<AdminServer>.fromOpaque(context).takeUnretainedValue()
                .connectionEnded(dmq_http_descriptor(connection))
        }
        guard let started = dmq_http_start(&settings) else { return nil }
        daemon = started
    }

    /// Hands a connection over.
    /// - Parameter descriptor: closed by the daemon, in any case.
    func add(_ descriptor: Int32) -> Bool { dmq_http_add(daemon, descriptor) != 0 }

    /// Ends all connections and waits for the thread. No connection may be suspended.
    func stop() { MHD_stop_daemon(daemon) }

    // MARK: Calls of the library

    /// Called with the head of a request, then with each part of its body, then until it has a response.
    private static func requested(_ call: dmq_http_call) -> MHD_Result {
        let server = Unmanaged<AdminServer>.fromOpaque(call.context).takeUnretainedValue()
        guard let kept = call.slot.pointee else { return began(call, server) }
        let exchange = Unmanaged<HTTPExchange>.fromOpaque(kept).takeUnretainedValue()
        if call.byte_count.pointee > 0 { return exchange.appendBody(call) ? .YES : .NO }
        if exchange.isAnswered { return .YES }
        if let answer = exchange.foundAnswer { return send(answer, exchange, server, call.connection) }
        if exchange.isComplete {
            exchange.suspend()
            server.answer(exchange.request, on: exchange.connection) { exchange.resume(with: $0) }
            return .YES
        }
        exchange.isComplete = true
        server.requestArrived(on: exchange.connection, isReading: exchange.request.method == "GET")
        let answer =
            exchange.isTooLong
            ? RequestRefusal.bodyTooLong.answer(at: exchange.path) : server.immediateAnswer(exchange.request)
        if let answer { return send(answer, exchange, server, call.connection) }
        // Suspended in the next call. If it were now, the library would read once more when it resumes, and
        // drop the response for a client that has shut down its sending side.
        return .YES
    }

    private static func began(_ call: dmq_http_call, _ server: AdminServer) -> MHD_Result {
        guard let connection = server.connection(dmq_http_descriptor(call.connection)) else { return .NO }
        let exchange = HTTPExchange(call, on: connection, bodyLimit: server.settings.bodyByteCount)
        call.slot.pointee = Unmanaged.passRetained(exchange).toOpaque()
        exchange.isLast = !server.requestBegan(on: connection)
        if exchange.isLast && !EndpointTable.isForMonitoring(exchange.request) {
            server.counters.noteRefusedConnection()
            var answer = RequestRefusal.tooManyConnections.answer(at: exchange.path)
            answer.headers.append(("Retry-After", "1"))
            return send(answer, exchange, server, call.connection)
        }
        // What is refused for its head is refused before its body is read.
        if HTTPExchange.announcesTooMuch(call, limit: server.settings.bodyByteCount) {
            return send(
                RequestRefusal.bodyTooLong.answer(at: exchange.path), exchange, server, call.connection)
        }
        if HTTPExchange.announcesBody(call), let refusal = server.refusal(ofHead: exchange.request) {
            return send(refusal.answer(at: exchange.path), exchange, server, call.connection)
        }
        return .YES
    }

    private static func send(
        _ answer: HTTPAnswer, _ exchange: HTTPExchange, _ server: AdminServer, _ connection: OpaquePointer
    ) -> MHD_Result {
        exchange.isAnswered = true
        server.counters.noteAnswer(status: answer.status)
        server.answerFound(on: exchange.connection)
        var body = answer.body
        guard let response = MHD_create_response_from_buffer(body.count, &body, .RESPMEM_MUST_COPY) else {
            return .NO
        }
        defer { MHD_destroy_response(response) }
        MHD_add_response_header(response, "Content-Type", answer.contentType)
        if exchange.isLast { MHD_add_response_header(response, "Connection", "close") }
        if !answer.isCacheable { MHD_add_response_header(response, "Cache-Control", "no-store") }
        for header in answer.headers { MHD_add_response_header(response, header.name, header.value) }
        return MHD_queue_response(connection, UInt32(clamping: answer.status), response)
    }
}
