/// A request to the web server of a token issuer, a collector or an object store, with libcurl.
public struct WebRequest: Sendable {
    let url: String
    /// Nil: GET, or POST if there is content.
    public var method: String?
    /// Whole lines, without control characters.
    public var headers = ["Accept: application/json"]
    /// For POST, a form unless a header names another type; nil: GET.
    public var content: [UInt8]?
    /// A PEM file with the certificates of authorities; nil: those of the system, else those of the archive.
    public var authorities: String?
    /// The certificates of `authorities`, if that file has another format than PEM.
    public var authoritiesPEM: String?
    /// The PEM files for a server that asks for a certificate.
    public var identity: (certificate: String, key: String)?
    var connectMilliseconds = 10_000
    /// 0: no limit.
    public var totalMilliseconds = 10_000
    /// Whether variables such as `https_proxy` apply.
    public var usesProxy = true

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

    /// Waits for the answer: not for lanes.
    /// - Parameter connection: nil for a new one.
    /// - Throws: why there is none, or none that fits the limit.
    public func send(over connection: WebConnection? = nil, limit: Int = maximumBodyByteCount)
        throws(WebError) -> Answer
    {
        let body = CollectedBody(limit: limit)
        do throws(WebError) {
            let used = if let connection { connection } else { try WebConnection(for: url) }
            let (status, retrySeconds) = try used.perform(self, body)
            return Answer(status: status, body: body.bytes, retrySeconds: retrySeconds)
        } catch {
            guard body.isTooLarge else { throw error }
            throw WebError("\(url): the answer has more than \(limit) bytes")
        }
    }
}

/// Why a request has no response.
public struct WebError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The URL and the cause.
    public let description: String
    /// Whether the URL, a certificate or the installation is at fault, so that a retry cannot help.
    public let isPermanent: Bool

    init(_ description: String, isPermanent: Bool = false) {
        self.description = description
        self.isPermanent = isPermanent
    }
}
