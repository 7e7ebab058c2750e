internal import CCurl

/// Supplies the content of a request and receives the response, piece by piece, on the calling thread.
public protocol WebStream: AnyObject {
    /// Passes up to `byteCount` bytes of an upload to `send`, none at its end. Without that call the request
    /// fails.
    func sendContent(atMost byteCount: Int, _ send: (RawSpan) -> Void)
    /// Reports how much of the upload the socket has taken so far, before each `shouldContinue`.
    func noteSent(totalByteCount: Int64)
    /// The status line or a header, without its line end.
    func receiveHeader(_ line: String)
    /// - Returns: false to end the request.
    func receiveBody(_ bytes: RawSpan) -> Bool
    /// Asked at least once a second.
    func shouldContinue() -> Bool
}

/// A handle of libcurl, which keeps its connections open between requests.
public final class WebConnection: @unchecked Sendable {
    // @unchecked: one thread at a time may use it, as libcurl requires.
    private let handle: UnsafeMutableRawPointer

    private static let isReady = dmq_web_begin() != 0

    /// Loads libcurl at the first call.
    /// - Parameter url: for the error.
    public init(for url: String) throws(WebError) {
        guard Self.isReady, let handle = dmq_web_open() else {
            throw WebError("\(url): libcurl is missing; install the package libcurl4", isPermanent: true)
        }
        self.handle = handle
    }

    deinit { dmq_web_close(handle) }

    /// Sends a request and waits for the end of its response: not for lanes.
    /// - Parameter uploadByteCount: the size of the content that `stream` supplies for a PUT.
    /// - Returns: the status, and the seconds of a Retry-After header.
    public func perform(
        _ request: WebRequest, uploadByteCount: Int64? = nil, _ stream: any WebStream
    ) throws(WebError) -> (status: Int, retrySeconds: Int) {
        let context = Unmanaged.passRetained(StreamReference(stream))
        defer { context.release() }
        var transfer = transferWithCallbacks()
        transfer.context = context.toOpaque()
        transfer.upload_count = uploadByteCount ?? -1
        transfer.connect_milliseconds = request.connectMilliseconds
        transfer.total_milliseconds = request.totalMilliseconds
        transfer.uses_proxy = request.usesProxy ? 1 : 0
        let lines = request.headers.map { $0 + "\0" }.joined()
        var code = request.identity.map { dmq_web_identify(handle, $0.certificate, $0.key) } ?? CURLE_OK
        if code == CURLE_OK {
            code = dmq_web_ask(
                handle, request.method, request.url, lines, request.content, request.content?.count ?? 0,
                request.authorities, request.authoritiesPEM, &transfer)
        }
        guard code == CURLE_OK else {
            throw WebError(
                "\(request.url): \(String(cString: dmq_web_error(code)))",
                isPermanent: dmq_web_is_permanent(code) != 0)
        }
        return (transfer.status, Int(transfer.retry_seconds))
    }
}

/// What the callbacks get from libcurl.
private final class StreamReference {
    let stream: any WebStream

    init(_ stream: any WebStream) { self.stream = stream }
}

private func stream(of context: UnsafeMutableRawPointer?) -> (any WebStream)? {
    context.map { Unmanaged<StreamReference>.fromOpaque($0).takeUnretainedValue().stream }
}

/// libcurl passes 1 as the size of an item.
private func transferWithCallbacks() -> dmq_web_transfer {
    var transfer = dmq_web_transfer()
    transfer.send = { room, _, count, context in
        let target = UnsafeMutableRawBufferPointer(start: room, count: count)
        var sent = Int(CURL_READFUNC_ABORT)
        stream(of: context)?.sendContent(atMost: count) { bytes in
            if bytes.byteCount > count { return }
            bytes.withUnsafeBytes { target.copyMemory(from: $0) }
            sent = bytes.byteCount
        }
        return sent
    }
    transfer.receive_header = { start, _, count, context in
        let line = UnsafeRawBufferPointer(start: start, count: count).prefix { $0 != 13 && $0 != 10 }
        stream(of: context)?.receiveHeader(String(decoding: line, as: UTF8.self))
        return count
    }
    transfer.receive_body = { start, _, count, context in
        guard let receiver = stream(of: context) else { return 0 }
        let buffer = UnsafeRawBufferPointer(start: start, count: count)
        return receiver.receiveBody(RawSpan(_unsafeBytes: buffer)) ? count : 0
    }
    transfer.must_end = { context, _, _, _, sentCount in
        guard let receiver = stream(of: context) else { return 1 }
        receiver.noteSent(totalByteCount: sentCount)
        return receiver.shouldContinue() ? 0 : 1
    }
    return transfer
}

/// Collects a small response.
final class CollectedBody: WebStream {
    private(set) var bytes: [UInt8] = []
    private(set) var isTooLarge = false
    private let limit: Int

    init(limit: Int) { self.limit = limit }

    func sendContent(atMost byteCount: Int, _ send: (RawSpan) -> Void) {}
    func noteSent(totalByteCount: Int64) {}
    func receiveHeader(_ line: String) {}
    func shouldContinue() -> Bool { true }

    func receiveBody(_ piece: RawSpan) -> Bool {
        isTooLarge = piece.byteCount > limit - bytes.count
        if !isTooLarge { piece.withUnsafeBytes { bytes.append(contentsOf: $0) } }
        return !isTooLarge
    }
}
