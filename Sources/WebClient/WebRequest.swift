internal import CCurl

/// A request to the web server of a token issuer or a collector, with libcurl.
public struct WebRequest: Sendable {
    let url: String
    /// Whole lines, without control characters.
    public var headers = ["Accept: application/json"]
    /// For POST, a form unless a header names another type; nil: GET.
    public var content: [UInt8]?
    /// A PEM file with the certificates of authorities; nil: those of the system, else those of the archive.
    public var authorities: String?
    /// The certificates of `authorities`, if that file has another format than PEM.
    public var authoritiesPEM: String?
    var connectMilliseconds = 10_000
    public var totalMilliseconds = 10_000

    public init(url: String) { self.url = url }

    /// A response, with any status.
    public struct Answer: Sendable {
        public let status: Int
        public let body: [UInt8]
        /// Of a Retry-After header; 0 without one.
        public let retrySeconds: Int
    }

    /// Responses are key sets, tokens and status reports, which are far smaller.
    public static let maximumBodyByteCount = 1 << 20

    private static let isReady = dmq_web_begin() != 0

    /// Waits for the answer: not for lanes.
    /// - Throws: why there is none, or none that fits `maximumBodyByteCount`.
    public func send() throws(WebError) -> Answer {
        if !Self.isReady { throw WebError("\(url): libcurl is missing; install the package libcurl4") }
        var body = [UInt8](repeating: 0, count: Self.maximumBodyByteCount)
        var answer = dmq_web_answer()
        let code = dmq_web_ask(
            url, headers.map { $0 + "\0" }.joined(), content, content?.count ?? 0, authorities,
            authoritiesPEM,
            connectMilliseconds, totalMilliseconds, &body, body.count, &answer)
        guard code == CURLE_OK else {
            let reason =
                code == CURLE_WRITE_ERROR
                ? "the answer has more than \(body.count) bytes" : String(cString: dmq_web_error(code))
            throw WebError("\(url): \(reason)")
        }
        return Answer(
            status: answer.status, body: Array(body.prefix(answer.count)),
            retrySeconds: Int(answer.retry_seconds))
    }
}

/// Why a request has no response.
public struct WebError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The URL and the cause.
    public let description: String

    init(_ description: String) { self.description = description }
}
