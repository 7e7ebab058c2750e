internal import TextFormats
internal import WebClient

/// Where a key set or a token is, as Kafka's settings name it: `file:///PATH`, `http://...` or `https://...`.
public enum TokenAddress: Hashable, Sendable {
    case file(String)
    case web(String)

    public init(_ text: String) throws(TokenError) {
        let url = URLParts(text)
        if url?.isWebInAnyCase == true {
            self = .web(text)
        } else if let url, url.scheme.lowercased() == "file", url.rest.hasPrefix("/") {
            self = .file(url.rest)
        } else if url == nil, text.lowercased().hasPrefix("file:/") {
            self = .file(String(text.dropFirst("file:".count)))
        } else {
            throw TokenError("it must be file:///PATH, http://... or https://...")
        }
    }

    /// Reads a key set from there. Waits: not for lanes.
    /// - Parameter authorities: the path of a truststore; nil: the authorities of the system.
    func readKeys(authorities: String?, password: String?) throws(TokenError) -> KeySet {
        switch self {
        case .file(let path):
            return try KeySet(parsing: TokenFile.read(path, maximumByteCount: KeySet.maximumByteCount))
        case .web(let url):
            var request = WebRequest(url: url)
            try request.useTruststore(authorities, password: password)
            let answer = try request.sendToIssuer()
            guard answer.status == 200 else {
                throw TokenError("\(url) answers with status \(answer.status)")
            }
            do throws(TokenError) {
                return try KeySet(parsing: answer.body)
            } catch {
                throw TokenError("\(url) is no key set: \(error)")
            }
        }
    }
}

extension KeySetCache {
    /// The keys at an address.
    public convenience init(
        _ address: TokenAddress, authorities: String?, password: String?, refreshMilliseconds: Int64,
        pauseMilliseconds: ClosedRange<Int64>
    ) {
        self.init(refreshMilliseconds: refreshMilliseconds, pauseMilliseconds: pauseMilliseconds) {
            () throws(TokenError) in try address.readKeys(authorities: authorities, password: password)
        }
    }
}

extension WebRequest {
    /// Sends the request and waits for the response. A failure becomes the reason why there is no token.
    func sendToIssuer() throws(TokenError) -> Answer {
        do { return try send() } catch { throw TokenError(error.description) }
    }
}
