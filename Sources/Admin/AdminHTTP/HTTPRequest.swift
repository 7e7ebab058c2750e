/// A request as it has arrived, whole.
struct HTTPRequest: Sendable {
    /// `GET`, `POST`, ...; HEAD has become GET, whose body is then not sent.
    let method: String
    /// As it came: its parts may have percent signs.
    let path: String
    /// As they came. Of several with one name, most endpoints use the last.
    let query: [(name: String, value: String)]
    let body: [UInt8]
    let origin: RequestOrigin
    /// The headers `Host` and `Authorization`.
    let host: String?
    let authorization: String?
    /// A script of the console sends it, which has a login of its own.
    var isFromConsole = false
    /// The headers `Accept`, `Accept-Encoding` and `If-None-Match`, which browsers send for pages.
    var acceptedTypes: String?
    var acceptedEncodings: String?
    var knownTag: String?
}

/// What is sent back.
struct HTTPAnswer: Sendable {
    var status: Int
    var headers: [(name: String, value: String)] = []
    var contentType = "application/json"
    /// Its headers say how long it may be kept; without them not at all.
    var isCacheable = false
    var body: [UInt8]

    init(status: Int, contentType: String = "application/json", body: [UInt8]) {
        self.status = status
        self.contentType = contentType
        self.body = body
    }
}
