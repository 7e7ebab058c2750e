internal import SystemIO
internal import TextFormats

/// Finds the end of the headers of an HTTP request. A listener that does not serve HTTP uses this to know
/// when to send its error response.
struct HTTPHead {
    /// After this many bytes the response is sent even if the request head has not ended.
    static let byteLimit = 16 << 10

    /// How many bytes of the CR LF CR LF that ends the head have been matched.
    private var matched = 0
    private var byteCount = 0

    /// Scans the next bytes of the request.
    /// - Returns: whether the head has ended or has reached `byteLimit`.
    mutating func consumeBytes(_ slice: BufferSlice) -> Bool {
        var position = slice.range.lowerBound
        while position < slice.range.upperBound {
            let byte = slice.buffer.byte(at: position)
            let isReturn = byte == UInt8(ascii: "\r")
            let isNewline = byte == UInt8(ascii: "\n")
            switch (matched, isReturn, isNewline) {
            case (0, true, _), (2, true, _), (1, _, true), (3, _, true): matched += 1
            default: matched = isReturn ? 1 : 0
            }
            if matched == 4 { return true }
            position += 1
        }
        byteCount += slice.byteCount
        return byteCount >= Self.byteLimit
    }

    /// The response of a node without an HTTP interface.
    static let notServed = answer(
        "404 Not Found", "not_found",
        "This address speaks the Kafka protocol; no HTTP interface is served here.",
        hint: "Connect a Kafka client: kcat -b <this host and port> -L")

    /// The response to plain text at a listener with TLS. A browser would only report a closed connection.
    static let tlsRequired = answer(
        "400 Bad Request", "tls_required", "This listener requires TLS.",
        hint: "Use https:// instead of http://.")

    private static func answer(_ status: String, _ code: String, _ message: String, hint: String) -> [UInt8] {
        var json = JSONText()
        json.object { json in
            json.field("error", code)
            json.field("message", message)
            json.field("hint", hint)
        }
        let body = json.bytes
        let head =
            "HTTP/1.1 \(status)\r\nContent-Type: application/json\r\n"
            + "Content-Length: \(body.count)\r\nConnection: close\r\n\r\n"
        return Array(head.utf8) + body
    }
}
